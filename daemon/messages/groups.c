/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/messages/groups.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/unicode.h"

#define LEFT_BYTES 8 /* the bit mask `left`, which precedes the signed list on disk */

struct stored_group {
	struct group_list group;
	struct buf list; /* as its creator signed it */
};

struct groups {
	struct messenger *messenger;
	const struct key_pair *identity;
	const struct core *core;
	struct contacts *contacts;
	struct contacts *participants; /* beyond CONTACTS_MAX, further ones are left out */
	struct peer_id self;
	struct stored_group *all;
	size_t count;
	json_t *former; /* the names of former groups by their IDs, oldest first; the last GROUPS_MAX are kept */
	bool is_loaded;
};

static struct stored_group *find_group(const struct groups *g, const struct message_id *id)
{
	for (size_t i = 0; i < g->count; i++)
		if (message_id_eq(&g->all[i].group.id, id))
			return &g->all[i];
	return NULL;
}

const struct group_list *groups_at(const struct groups *g, size_t i)
{
	return i < g->count ? &g->all[i].group : NULL;
}

static bool is_in_cluster(const struct groups *g, const struct peer_id *peer)
{
	return peer_id_eq(peer, &g->self) || core_is_member(g->core, peer);
}

bool groups_can_reach(const struct groups *g, const struct peer_id *peer)
{
	return is_in_cluster(g, peer) || contacts_get_status(g->contacts, peer) == CONTACTS_KNOWN;
}

/* Counts the groups of that name that were created inside the cluster, or outside it. */
static size_t find_named(const struct groups *g, struct bytes name, bool inside, const struct group_list **ret)
{
	size_t found = 0;

	for (size_t i = 0; i < g->count; i++)
		if (unicode_equals(bytes_str(g->all[i].group.name), name) &&
			is_in_cluster(g, &g->all[i].group.creator) == inside) {
			*ret = &g->all[i].group;
			found++;
		}
	return found;
}

int groups_find(const struct groups *g, struct bytes word, const struct group_list **ret)
{
	struct message_id id;
	const struct stored_group *h = message_id_parse(word, &id) == 0 ? find_group(g, &id) : NULL;
	size_t found = 0;

	*ret = h ? &h->group : NULL;
	if (!h)
		found = find_named(g, word, true, ret);
	if (!*ret) /* a contact cannot make the name of a cluster's group ambiguous */
		found = find_named(g, word, false, ret);
	return found > 1 ? P2P_ERR_EXISTS : *ret ? 0 : P2P_ERR_NOT_FOUND;
}

/* ---- participants ---- */

static enum group_creator classify_creator(const struct groups *g, const struct peer_id *creator)
{
	if (peer_id_eq(creator, &g->self))
		return GROUP_BY_SELF;
	if (core_is_member(g->core, creator))
		return GROUP_BY_MEMBER;
	return contacts_get_status(g->contacts, creator) == CONTACTS_KNOWN ? GROUP_BY_CONTACT : GROUP_BY_OTHER;
}

/* Returns true if `peer` is a participant of `h`. Without an introduction, `ret` has only the peer ID. */
static bool find_participant(
	const struct groups *g, const struct stored_group *h, const struct peer_id *peer, struct contact *ret)
{
	*ret = (struct contact){.peer = *peer};
	return group_has(&h->group, peer) && !is_in_cluster(g, peer) &&
	       contacts_get_status(g->contacts, peer) == CONTACTS_UNKNOWN &&
	       group_admits(
		       classify_creator(g, &h->group.creator), group_find_introduction(buf_bytes(&h->list), peer, ret));
}

bool groups_is_participant(const struct groups *g, const struct peer_id *peer, const struct message_id *id)
{
	const struct stored_group *h;
	struct contact unused;

	if (!contacts_get(g->participants, peer))
		return false;
	h = id ? find_group(g, id) : NULL;
	return !id || (h && find_participant(g, h, peer, &unused));
}

/* A list introduces every node outside its creator's cluster, so the others were members when it was signed. */
static bool was_removed(const struct groups *g, const struct stored_group *h, const struct peer_id *peer)
{
	struct contact unused;

	if (is_in_cluster(g, peer) || contacts_get_status(g->contacts, peer) != CONTACTS_UNKNOWN)
		return false;
	if (!core_is_member(g->core, &g->self) || classify_creator(g, &h->group.creator) == GROUP_BY_CONTACT)
		return false;
	if (group_find_introduction(buf_bytes(&h->list), &g->self, &unused))
		return false; /* the list is from another cluster */
	return !group_find_introduction(buf_bytes(&h->list), peer, &unused);
}

bool groups_has_member(const struct groups *g, const struct group_list *list, const struct peer_id *peer)
{
	return group_has(list, peer) && !was_removed(g, find_group(g, &list->id), peer);
}

bool groups_has_introduced(const struct groups *g, const struct peer_id *peer, struct bytes name)
{
	const struct contact *participant = contacts_get(g->participants, peer);
	struct contact introduced;

	if (participant)
		return name.len && bytes_eq(participant->name, name);
	for (size_t i = 0; i < g->count && name.len; i++)
		if (group_find_introduction(buf_bytes(&g->all[i].list), peer, &introduced) &&
			bytes_eq(introduced.name, name))
			return true;
	return false;
}

struct contacts *groups_participants(const struct groups *g)
{
	return g->participants;
}

struct contacts *groups_find_table(const struct groups *g, const struct peer_id *peer)
{
	return contacts_get(g->participants, peer) ? g->participants : g->contacts;
}

static void add_participant(struct groups *g, const struct contact *introduced)
{
	const struct contact *old = contacts_get(g->participants, &introduced->peer);
	struct contact what = old ? *old : (struct contact){.peer = introduced->peer};
	char id[PEER_ID_TEXT_SIZE], address[sizeof("/p2p/") + PEER_ID_TEXT_SIZE];
	struct maddr addrs[CONTACT_LEARNED_MAX];
	const size_t count = contact_learned(introduced, addrs);

	(void)snprintf(address, sizeof(address), "/p2p/%s", peer_id_text(&introduced->peer, id));
	what.address = bytes_str(address);
	what.name = introduced->name;
	/* The creator of another group cannot rename a participant. */
	if (!old || (!old->name.len && what.name.len))
		(void)contacts_put(g->participants, &what, &introduced->peer, NULL, NULL);
	for (size_t i = 0; i < count && i < GROUP_ADDRS_MAX; i++)
		contacts_add_hint(g->participants, &introduced->peer, &addrs[i]);
}

/* Adds, updates or removes one participant. */
static void review_peer(struct groups *g, const struct peer_id *peer)
{
	struct contact introduced;
	bool is_participant = false;

	for (size_t i = 0; i < g->count; i++)
		if (find_participant(g, &g->all[i], peer, &introduced)) {
			add_participant(g, &introduced);
			is_participant = true;
		}
	if (!is_participant && contacts_get(g->participants, peer))
		contacts_drop(g->participants, peer, NULL, NULL);
}

/* `list` may be a former list, or that of a group that no longer exists. */
static void review_list(struct groups *g, const struct group_list *list)
{
	for (size_t i = 0; i < list->count; i++)
		if (contacts_get(g->participants, &list->members[i]) || !groups_can_reach(g, &list->members[i]))
			review_peer(g, &list->members[i]);
}

void groups_review(struct groups *g, const struct peer_id *changed)
{
	for (size_t i = 0; i < g->count; i++)
		if (!changed || peer_id_eq(changed, &g->all[i].group.creator))
			review_list(g, &g->all[i].group);
	if (changed)
		review_peer(g, changed);
}

/* ---- storage ---- */

static void add_former(struct groups *g, const struct group_list *group)
{
	char id[MESSAGE_ID_TEXT_SIZE], *text;

	json_object_set_new(g->former, message_id_text(&group->id, id), json_string(group->name));
	if (json_object_size(g->former) > GROUPS_MAX)
		json_object_del(g->former, json_object_iter_key(json_object_iter(g->former)));
	text = json_dumps(g->former, JSON_COMPACT);
	msgdb_put_record(
		messenger_db(g->messenger), MSGDB_RECORD_FORMER_GROUPS, BYTES_LIT("all"), bytes_str(text), NULL, NULL);
	free(text);
}

static void on_former_loaded(void *arg, const struct msgdb_result *a)
{
	struct groups *g = arg;

	if (a->count > 0)
		json_object_update_new(
			g->former, json_loadb((const char *)a->rows[0].raw.at, a->rows[0].raw.len, 0, NULL));
}

const char *groups_get_former_name(const struct groups *g, const char *id)
{
	return json_string_value(json_object_get(g->former, id));
}

bool groups_find_former(const struct groups *g, struct bytes name, struct message_id *ret)
{
	bool is_found = false;
	const char *id;
	json_t *former;

	json_object_foreach (g->former, id, former)
		if (unicode_equals(bytes_of(json_string_value(former), json_string_length(former)), name))
			is_found |= message_id_parse(bytes_str(id), ret) == 0;
	return is_found;
}

static void store_group(struct groups *g, const struct stored_group *h, msgdb_fn *fn, void *arg)
{
	struct buf record = BUF_INIT;

	for (int i = 0; i < LEFT_BYTES; i++)
		(void)buf_put_u8(&record, (uint8_t)(h->group.left >> (8 * i))); /* no maximum, cannot fail */
	(void)buf_put(&record, buf_bytes(&h->list));
	msgdb_put_record(messenger_db(g->messenger), MSGDB_RECORD_GROUP,
		bytes_of(h->group.id.at, sizeof(h->group.id.at)), buf_bytes(&record), fn, arg);
	buf_deinit(&record);
}

/* Replaces the group with the ID of `next`, or appends it. */
static struct stored_group *set_group(struct groups *g, const struct group_list *next, struct bytes list)
{
	struct stored_group *h = find_group(g, &next->id);

	if (!h) {
		g->all = xrealloc(g->all, (g->count + 1) * sizeof(*g->all));
		h = &g->all[g->count++];
		*h = (struct stored_group){0};
	}
	h->group = *next;
	buf_reset(&h->list);
	(void)buf_put(&h->list, list); /* no maximum */
	return h;
}

static void delete_group(struct groups *g, struct stored_group *h, msgdb_fn *fn, void *arg)
{
	add_former(g, &h->group);
	msgdb_put_record(messenger_db(g->messenger), MSGDB_RECORD_GROUP,
		bytes_of(h->group.id.at, sizeof(h->group.id.at)), BYTES_NONE, fn, arg);
	buf_deinit(&h->list);
	*h = g->all[--g->count];
}

static void on_loaded(void *arg, const struct msgdb_result *a)
{
	struct groups *g = arg;
	struct group_list group;

	g->is_loaded = true;
	for (size_t i = 0; i < a->count; i++) {
		struct bytes raw = a->rows[i].raw;

		if (raw.len < LEFT_BYTES || group_parse(bytes_from(raw, LEFT_BYTES), &group))
			continue; /* written by a later version */
		for (int k = 0; k < LEFT_BYTES; k++)
			group.left |= (uint64_t)raw.at[k] << (8 * k);
		(void)set_group(g, &group, bytes_from(raw, LEFT_BYTES));
	}
	groups_review(g, NULL);
}

/* ---- outgoing changes ---- */

static void on_sent(void *arg, int err, const struct message_id *id)
{
	(void)arg;
	(void)id;
	if (err) /* the next change carries the whole list again */
		log_warn("MESSAGE", "group_not_told", kv_err("reason", err));
}

/* The messages are queued for the disk together with the record, so they are stored or lost with it. */
static void notify_members(struct groups *g, const struct group_list *recipients, const struct group_list *except,
	const struct message *what)
{
	struct message m = *what;

	m.topic = BYTES_LIT(GROUP_TOPIC);
	for (size_t i = 0; i < recipients->count; i++) {
		if (!group_has(recipients, &recipients->members[i]) || peer_id_eq(&recipients->members[i], &g->self) ||
			(except && group_has(except, &recipients->members[i])) ||
			(m.body.len == 0 && !groups_can_reach(g, &recipients->members[i])))
			continue;
		m.to = recipients->members[i];
		/* The message is always valid. */
		(void)messenger_send(g->messenger, &m, MESSAGE_LIFE_MS_MAX, false, on_sent, NULL);
	}
}

/* Signs the next list of a group that this node created, and sends it to the new and the former members. */
static void publish_list(
	struct groups *g, const struct group_list *was, struct group_list *next, msgdb_fn *fn, void *arg)
{
	struct buf list = BUF_INIT, introductions = BUF_INIT;
	struct message m = {0};
	struct stored_group *h;

	next->number++;
	for (size_t i = 0; i < next->count; i++)
		if (!is_in_cluster(g, &next->members[i]) && groups_can_reach(g, &next->members[i]))
			group_introduce(&introductions, contacts_get(g->contacts, &next->members[i]));
	group_encode(&list, next, buf_bytes(&introductions), g->identity);
	buf_deinit(&introductions);
	m.body = buf_bytes(&list);
	h = set_group(g, next, m.body);
	if (next->count)
		store_group(g, h, fn, arg);
	else
		delete_group(g, h, fn, arg);
	notify_members(g, next, NULL, &m);
	if (was)
		notify_members(g, was, next, &m);
	buf_deinit(&list);
}

int groups_create(struct groups *g, const char *name, const struct peer_id *peers, size_t count,
	struct message_id *ret_id, msgdb_fn *fn, void *arg)
{
	struct group_list group = {.creator = g->self, .count = 1, .members = {g->self}};
	const struct group_list *other;
	int err = !g->is_loaded ? P2P_ERR_BUSY : g->count == GROUPS_MAX ? P2P_ERR_FULL : 0;

	if (!err && find_named(g, bytes_str(name), true, &other) > 0) /* a contact's group reserves no name */
		err = P2P_ERR_EXISTS;
	if (!err)
		err = group_change(&group, peers, count, true);
	if (err)
		return err;
	(void)snprintf(group.name, sizeof(group.name), "%s", name);
	messenger_new_id(g->messenger, &group.id);
	*ret_id = group.id;
	publish_list(g, NULL, &group, fn, arg);
	return 0;
}

int groups_change(struct groups *g, const struct message_id *id, const struct peer_id *peers, size_t count, bool is_add,
	msgdb_fn *fn, void *arg)
{
	struct group_list was = find_group(g, id)->group, next;
	int err;

	for (size_t i = 0; i < was.count; i++)
		if (!groups_has_member(g, &was, &was.members[i]))
			(void)group_leave(&was, &was.members[i]); /* it may have left already */
	next = was;
	err = peer_id_eq(&was.creator, &g->self) ? group_change(&next, peers, count, is_add) : P2P_ERR_DENIED;
	if (!err && !group_has(&next, &g->self))
		err = P2P_ERR_INVALID;
	if (!err)
		publish_list(g, &was, &next, fn, arg);
	return err;
}

void groups_leave(struct groups *g, const struct message_id *id, msgdb_fn *fn, void *arg)
{
	struct stored_group *h = find_group(g, id);
	struct group_list was = h->group, next = was;
	const struct message m = {.has_group = true, .group = *id};

	if (peer_id_eq(&was.creator, &g->self)) {
		next.count = 0;
		next.left = 0;
		publish_list(g, &was, &next, fn, arg);
		return;
	}
	delete_group(g, h, fn, arg);
	notify_members(g, &was, NULL, &m);
	review_list(g, &was); /* the participants learn of it from the creator's next list */
}

/* ---- incoming changes ---- */

static enum message_refusal acknowledge_now(msgdb_fn *on_stored, void *stored_arg)
{
	static const struct msgdb_result as_before;

	on_stored(stored_arg, &as_before);
	return MESSAGE_NONE;
}

static enum message_refusal handle_leave(
	struct groups *g, const struct message *m, msgdb_fn *on_stored, void *stored_arg)
{
	struct stored_group *h = m->has_group ? find_group(g, &m->group) : NULL;
	struct group_list was;

	if (!h || !group_has(&h->group, &m->from))
		return acknowledge_now(on_stored, stored_arg);
	was = h->group;
	(void)group_leave(&h->group, &m->from); /* it is a member */
	if (peer_id_eq(&was.creator, &g->self)) {
		struct group_list next = h->group;

		(void)group_change(&next, NULL, 0, true); /* only drops those that left */
		publish_list(g, &was, &next, on_stored, stored_arg);
	} else {
		store_group(g, h, on_stored, stored_arg);
		review_peer(g, &m->from);
	}
	return MESSAGE_NONE;
}

/* A contact may send only the lists that it has signed, and can fill only a part of the table. */
static bool accepts_from_contact(const struct groups *g, const struct peer_id *from, const struct group_list *list)
{
	size_t own = 0, outside = 0;

	if (!peer_id_eq(from, &list->creator) || !groups_can_reach(g, from))
		return false;
	for (size_t i = 0; i < g->count; i++) {
		own += peer_id_eq(&g->all[i].group.creator, from);
		outside += !is_in_cluster(g, &g->all[i].group.creator);
	}
	return find_group(g, &list->id) || (own < GROUPS_OF_CONTACT_MAX && outside < GROUPS_OF_CONTACTS_MAX);
}

static enum message_refusal handle_message(void *arg, const struct message *m, msgdb_fn *on_stored, void *stored_arg)
{
	struct groups *g = arg;
	struct group_list next, was = {0};
	struct stored_group *h;

	if (!g->is_loaded)
		return MESSAGE_FULL; /* the peer retries */
	if (m->body.len == 0)
		return handle_leave(g, m, on_stored, stored_arg);
	if (group_parse(m->body, &next))
		return MESSAGE_INVALID;
	if (!is_in_cluster(g, &m->from) && !accepts_from_contact(g, &m->from, &next))
		return MESSAGE_DENIED;
	h = find_group(g, &next.id);
	if (!group_is_newer(h ? &h->group : NULL, &next) || (!h && !group_has(&next, &g->self)))
		return acknowledge_now(on_stored, stored_arg);
	if (!h && g->count == GROUPS_MAX)
		return MESSAGE_DENIED;
	if (h)
		was = h->group;
	h = set_group(g, &next, m->body);
	if (group_has(&next, &g->self))
		store_group(g, h, on_stored, stored_arg);
	else
		delete_group(g, h, on_stored, stored_arg);
	review_list(g, &was);
	review_list(g, &next);
	return MESSAGE_NONE;
}

/* ---- lifecycle ---- */

struct groups *groups_new(struct messenger *messenger, const struct key_pair *identity, const struct core *core,
	struct contacts *contacts, const struct contacts_opts *dialling)
{
	struct groups *g = xcalloc(1, sizeof(*g));
	struct contacts_opts o = *dialling;

	o.is_for_participants = true;
	o.on_changed = o.on_participant_changed;
	g->participants = contacts_new(&o);
	g->messenger = messenger;
	g->identity = identity;
	g->core = core;
	g->contacts = contacts;
	key_pair_peer_id(identity, &g->self);
	messenger_register_topic(messenger, GROUP_TOPIC, handle_message, g);
	g->is_loaded = !msgdb_exists(messenger_db(messenger));
	g->former = json_object();
	if (!g->is_loaded) {
		msgdb_list_records(messenger_db(messenger), MSGDB_RECORD_FORMER_GROUPS, on_former_loaded, g);
		msgdb_list_records(messenger_db(messenger), MSGDB_RECORD_GROUP, on_loaded, g);
	}
	return g;
}

void groups_free(struct groups *g)
{
	if (!g)
		return;
	for (size_t i = 0; i < g->count; i++)
		buf_deinit(&g->all[i].list);
	contacts_free(g->participants);
	json_decref(g->former);
	free(g->all);
	free(g);
}
