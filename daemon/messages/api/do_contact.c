/* SPDX-License-Identifier: Apache-2.0 */
/* do_contact.c: the contact.* methods. A contact is a peer outside the cluster whose key is pinned to a name. */
#include <stdio.h>
#include <stdlib.h>

#include "daemon/api/cluster/join_string.h"
#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/known.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define INVITE_MS       86400000 /* the default validity of an invitation */
#define LISTED_MAX 500
#define FIND_LIMIT      100 /* the default for contact.find, which keeps a search fast */

static int64_t unix_ms(const struct control_node *n)
{
	return wall_to_ms(loop_wall(n->loop));
}

static json_t *shape_unix_ms(int64_t ms)
{
	return ms ? shape_time(wall_from_ms((uint64_t)ms)) : json_null();
}

static json_t *shape_learned(const struct contact *c)
{
	struct maddr addrs[CONTACT_LEARNED_MAX];
	size_t count = contact_learned(c, addrs);
	json_t *list = json_array();

	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, shape_addr(&addrs[i]));
	return list;
}

/* Returns CONTACT of rpc-methods.md. */
static json_t *shape_contact(const struct control_node *n, const struct contact *c)
{
	struct swarm_conn conn;
	bool is_connected = swarm_get(n->swarm, swarm_find(n->swarm, &c->peer), &conn);
	bool is_known = c->is_blocked || contacts_is_watched(messages_of(n)->contacts, &c->peer);
	const char *status = is_connected ? "connected" : is_known ? "away" : "unknown";
	char groups[CONTACT_GROUPS_SIZE], words[CONTACT_WORDS_SIZE];

	contact_fingerprint(&c->peer, groups, words);
	return json_pack("{s:o, s:o, s:o, s:s, s:o, s:o, s:o, s:b, s:b, s:s, s:s, s:o, s:s?, s:o, s:s?, s:b}",
		"peer_id", shape_peer(&c->peer), "name",
		c->name.len ? json_stringn((const char *)c->name.at, c->name.len) : json_null(), "address",
		shape_bytes(c->address), "status", status, "last_seen_at",
		shape_unix_ms(is_connected ? unix_ms(n) : c->seen_ms), "added_at", shape_unix_ms(c->added_ms), "notes",
		c->notes.len ? json_stringn((const char *)c->notes.at, c->notes.len) : json_null(), "blocked",
		c->is_blocked, "verified", c->is_verified, "fingerprint", groups, "words", words, "error",
		is_connected ? json_null() : shape_err(contacts_error(messages_of(n)->contacts, &c->peer)), "transport",
		is_connected ? conn.transport : NULL, "learned_addresses", shape_learned(c), "answer",
		contact_answer_name(contacts_get_answer(messages_of(n)->contacts, &c->peer)), "block_only",
		c->is_block_only);
}

/* ---- queries ---- */

static struct answer *list_contacts(struct call *c, const char *text)
{
	struct answer *answer = call_require_messaging(c);
	const struct control_node *n = call_node(c);
	const struct contact *contact;
	uint64_t from, limit;
	json_t *found;
	size_t i;

	if (!answer)
		answer = call_uint(c, "from", 0, CONTACTS_MAX, 0, &from);
	if (!answer)
		answer = call_uint(c, "limit", 1, LISTED_MAX, text ? FIND_LIMIT : LISTED_MAX, &limit);
	if (answer)
		return answer;
	found = json_array();
	for (i = (size_t)from; json_array_size(found) < limit && (contact = contacts_at(messages_of(n)->contacts, i));
		i++)
		if (!contact->is_removed && (!text || contact_matches(contact, bytes_str(text))))
			json_array_append_new(found, shape_contact(n, contact));
	return call_ok(c, json_pack("{s:o, s:o}", "contacts", found, "next",
				  contacts_at(messages_of(n)->contacts, i) ? json_integer((json_int_t)i) : json_null()));
}

struct answer *do_CONTACT_LIST(struct call *c)
{
	return list_contacts(c, NULL);
}

struct answer *do_CONTACT_FIND(struct call *c)
{
	return list_contacts(c, call_text(c, "text"));
}

/* Finds the contact in the parameter `contact`. It is borrowed until any contact changes. On failure, returns NULL and
 * sets the error response. With `removed`, it also finds a removed contact whose name is still pinned. */
static const struct contact *find_contact(struct call *c, bool removed, struct answer **ret_refused)
{
	const struct contacts *all = messages_of(call_node(c))->contacts;
	const char *word = call_text(c, "contact");
	char names[KNOWN_NAMES_SIZE];
	struct peer_id found[KNOWN_CANDIDATES_MAX];
	const struct contact *named;
	size_t count;

	*ret_refused = call_require_messaging(c);
	if (*ret_refused)
		return NULL;
	named = removed ? contacts_find_by_name(all, text_trim(bytes_str(word))) : NULL;
	if (named)
		return named;
	count = known_contacts(call_node(c), word, found, KNOWN_CANDIDATES_MAX);
	if (count == 1)
		return contacts_get(all, &found[0]);
	*ret_refused = count ? call_refuse_param(c, "contact", "matches several contacts: %s",
		known_names(found, count, names))
			     : call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the contacts: p2posctl contact list",
			       "%.64s is not a contact", word);
	return NULL;
}

struct answer *do_CONTACT_SHOW(struct call *c)
{
	struct answer *refused;
	const struct contact *contact = find_contact(c, false, &refused);

	return !contact ? refused : call_ok(c, json_pack("{s:o}", "contact", shape_contact(call_node(c), contact)));
}

/* ---- changes ---- */

struct change {
	struct ticket *ticket;
	struct peer_id peer;
	json_t *result; /* the contact is added to it, unless it was removed */
};

static void on_stored(void *arg, const struct msgdb_result *a)
{
	struct change *x = arg;
	const struct control_node *n = ticket_node(x->ticket);
	const struct contact *contact =
		messages_of(n)->contacts ? contacts_get(messages_of(n)->contacts, &x->peer) : NULL;

	if (a->err) { /* the change lasts only until the next restart */
		json_decref(x->result);
		ticket_fail(x->ticket, RPC_ERR_STORAGE, NULL);
	} else {
		if (contact && !contact->is_removed)
			json_object_set_new(x->result, "contact", shape_contact(n, contact));
		ticket_ok(x->ticket, x->result);
	}
	free(x);
}

static struct change *change_new(const struct peer_id *peer, json_t *take_result)
{
	struct change *x = xcalloc(1, sizeof(*x));

	x->peer = *peer;
	x->result = take_result;
	return x;
}

/* Addresses are learned from identify, which may have run on this connection before the peer became a contact. */
static void request_addresses(const struct control_node *n, const struct peer_id *peer)
{
	const uint64_t conn = swarm_find(n->swarm, peer);

	if (!conn || contacts_get_status(messages_of(n)->contacts, peer) != CONTACTS_KNOWN)
		return;
	(void)identify_ask(n->identify, conn); /* a request that is already running serves as well */
	identify_push(n->identify, conn);      /* makes the peer repeat its contact request, which is now accepted */
}

/* Stores the contact in place of `before`, which is usually the same peer. */
static struct answer *store_contact(
	struct call *c, const struct contact *what, const struct peer_id *before, json_t *take_result)
{
	struct change *x = change_new(&what->peer, take_result);
	struct answer *later = call_later(c, &x->ticket);
	const struct peer_id peer = what->peer; /* contacts_put() may invalidate `what` */
	int err = contacts_put(messages_of(call_node(c))->contacts, what, before, on_stored, x);

	if (!err) {
		request_addresses(call_node(c), &peer);
		return later;
	}
	if (err == P2P_ERR_FULL)
		ticket_fail_with(x->ticket, RPC_ERR_QUEUE_FULL, NULL,
			"remove a contact first: p2posctl contact remove NAME --purge",
			"the limit of %d contacts is reached", CONTACTS_MAX);
	else
		ticket_fail(x->ticket, RPC_ERR_PARAMS, "the address is too long");
	json_decref(x->result);
	free(x);
	return later;
}

/* Parses an address from the parameter `param`. `text` receives its canonical form. */
static struct answer *parse_address(
	struct call *c, const char *param, const char *typed, char text[MADDR_TEXT_MAX + 1], struct peer_id *ret)
{
	struct peer_id self;
	struct maddr addr;
	int err = contact_address_parse(bytes_str(typed), &addr, ret);

	key_pair_peer_id(call_node(c)->identity, &self);
	if (err == P2P_ERR_UNSUPPORTED)
		return call_refuse_param(c, param, "%s", maddr_fault(&addr) ? maddr_fault(&addr)
			: "cannot be dialled");
	if (!err)
		err = maddr_append_peer(&addr, ret);
	if (err)
		return call_fail_with(c, RPC_ERR_PARAMS, json_pack("{s:s}", "param", param),
			"to print the address, run on that node: p2posctl node id --share",
			"%.200s is not a node address such as /ip4/192.0.2.7/tcp/4100/p2p/ID or "
			"ID@192.0.2.7:4100, nor a peer ID",
			typed);
	if (peer_id_ed25519(ret, &(struct bytes){0}))
		return call_refuse_param(c, param, "has the ID of an RSA or other key, but p2pos accepts only Ed25519");
	if (peer_id_eq(ret, &self))
		return call_fail_with(c, RPC_ERR_PARAMS, json_pack("{s:s}", "param", param),
			"run this command on the other person's node", "a node cannot be its own contact");
	if (core_is_member(call_node(c)->core, ret))
		return call_refuse_param(c, param, "belongs to a member, which does not need to be a contact");
	(void)maddr_text(&addr, text);
	return NULL;
}

static struct answer *read_address(struct call *c, char text[MADDR_TEXT_MAX + 1], struct peer_id *ret)
{
	return parse_address(c, "address", call_text(c, "address"), text, ret);
}

/* A name stays pinned to the first key that was seen with it (M-35). */
static struct answer *refuse_key(
	struct call *c, const struct contact *known, const struct peer_id *other, const char *address)
{
	char groups[CONTACT_GROUPS_SIZE], words[CONTACT_WORDS_SIZE], name[NODE_NAME_SIZE], hint[MADDR_TEXT_MAX + 256];

	contact_fingerprint(other, groups, words);
	(void)text_copy(name, sizeof(name), known->name);
	(void)snprintf(hint, sizeof(hint),
		"compare the words by phone with the output on that node: p2posctl node id --share; if they match: "
		"p2posctl contact verify %s %s",
		name, address);
	return call_fail_with(c, RPC_ERR_PEER_ID_MISMATCH,
		json_pack("{s:o, s:o, s:s, s:s}", "known_peer_id", shape_peer(&known->peer), "peer_id",
			shape_peer(other), "fingerprint", groups, "words", words),
		hint, "%s previously had a different key; the fingerprint words of the new key are %s", name, words);
}

/* Reads the parameter `name`, which defaults to `proposed`. Without either, `ret` is unchanged. `address` is NULL if
 * the peer is already a contact, so that a name in use cannot mean a new key. */
static struct answer *read_name(
	struct call *c, const char *proposed, const struct peer_id *peer, const char *address, struct bytes *ret)
{
	const struct control_node *n = call_node(c);
	const char *name = call_text(c, "name") ? call_text(c, "name") : proposed;
	const struct contact *known;
	struct peer_id member;

	if (!name)
		return NULL;
	*ret = text_trim(bytes_str(name));
	if (!contact_name_is_valid(*ret))
		return call_refuse_param(c, "name",
			"must be 1 to 63 bytes of letters in any script, digits and . _ - "
			"and start with a letter or digit");
	if (core_named(n->core, *ret, &member, 1))
		return call_refuse_param(c, "name", "is already used by a member");
	known = contacts_find_by_name(messages_of(n)->contacts, *ret);
	if (!known || peer_id_eq(&known->peer, peer))
		return NULL;
	if (address)
		return refuse_key(c, known, peer, address);
	if (known->is_removed)
		return call_refuse_param(c, "name", "belongs to a removed contact; 'contact remove --purge' frees it");
	return call_refuse_param(c, "name", "belongs to another contact");
}

static json_t *own_address(struct call *c)
{
	struct maddr addr;
	struct peer_id self;
	const char *only_here;

	key_pair_peer_id(call_node(c)->identity, &self);
	if (!join_string_contact_address(c, &addr, &only_here) || maddr_append_peer(&addr, &self))
		return json_null();
	return shape_addr(&addr);
}

/* Reads the parameter `own_name`, which defaults to `otherwise`. Without either, `ret` is unchanged. */
static struct answer *read_own_name(struct call *c, const char *otherwise, struct bytes *ret)
{
	const char *name = call_text(c, "own_name");

	if (name && !contact_claim_is_valid(bytes_str(name)))
		return call_refuse_param(c, "own_name", CONTACT_CLAIM_RULE);
	if (name || (otherwise && contact_claim_is_valid(bytes_str(otherwise))))
		*ret = bytes_str(name ? name : otherwise);
	return NULL;
}

static struct answer *require_contacts(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	const struct control_node *n = call_node(c);

	if (!answer && !core_is_member(n->core, swarm_self(n->swarm)) &&
		(n->config->system_keys.count || n->config->insecure_accept_any_issuer))
		answer = call_fail(c, RPC_ERR_UNCONFIGURED,
			"this node cannot have contacts while it waits to join a cluster");
	return answer;
}

struct answer *do_CONTACT_ADD(struct call *c)
{
	struct answer *answer = require_contacts(c);
	const struct control_node *n = call_node(c);
	char address[MADDR_TEXT_MAX + 1], proposed[NODE_NAME_SIZE];
	const char *notes = call_text(c, "notes");
	struct contact what = {0};
	const struct contact *old;
	struct peer_id peer;

	if (!answer)
		answer = read_address(c, address, &peer);
	if (answer)
		return answer;
	old = contacts_get(messages_of(n)->contacts, &peer);
	if (old)
		what = *old;
	invitations_propose_name(messages_of(n)->invitations, &peer, proposed);
	answer = read_name(c, what.name.len || !proposed[0] ? NULL : proposed, &peer, address, &what.name);
	if (!answer)
		answer = read_own_name(c, what.own_name.len ? NULL : n->name, &what.own_name);
	if (!answer && notes && !contact_notes_are_valid(bytes_str(notes)))
		answer = call_refuse_param(c, "notes", "must be text of at most %d bytes", CONTACT_NOTES_MAX);
	if (answer)
		return answer;
	what.peer = peer;
	if (!old || !bytes_starts(bytes_str(address), BYTES_LIT("/p2p/"))) /* a peer ID alone erases no address */
		what.address = bytes_str(address);
	what.notes = notes ? bytes_str(notes) : what.notes;
	contact_admit(&what);
	what.added_ms = old ? old->added_ms : unix_ms(n);
	return store_contact(c, &what, &peer, json_pack("{s:b, s:o}", "changed", 1, "self", own_address(c)));
}

/* Stores a changed record, or deletes one that is no longer needed. */
static struct answer *store_or_drop(struct call *c, const struct contact *what, json_t *take_result)
{
	struct change *x;
	struct answer *later;

	if (contact_needs_record(what))
		return store_contact(c, what, &what->peer, take_result);
	x = change_new(&what->peer, take_result);
	later = call_later(c, &x->ticket);
	contacts_drop(messages_of(call_node(c))->contacts, &x->peer, on_stored, x);
	return later;
}

static size_t count_introduced(const struct control_node *n, const struct contacts *table, const char *name,
	struct peer_id *ret)
{
	const struct contact *one;
	size_t count = 0;

	for (size_t i = 0; (one = contacts_at(table, i)); i++) {
		if (table == messages_of(n)->contacts && !one->is_block_only)
			continue;
		if (groups_has_introduced(messages_of(n)->groups, &one->peer, bytes_str(name))) {
			*ret = one->peer;
			count++;
		}
	}
	return count;
}

/* Finds any non-member by its full ID, or a participant by its ~name, even while it is blocked. */
static bool find_other_peer(const struct control_node *n, const char *word, struct peer_id *ret)
{
	if (known_parse(word, ret) == 0)
		return !core_is_member(n->core, ret) && !peer_id_eq(ret, swarm_self(n->swarm));
	if (word[0] != '~')
		return false;
	return count_introduced(n, groups_participants(messages_of(n)->groups), word + 1, ret) +
		       count_introduced(n, messages_of(n)->contacts, word + 1, ret) ==
	       1;
}

/* Finds the peer to block or unblock. `ret` may borrow from `ret_address`. */
static struct answer *find_peer(struct call *c, struct contact *ret, char ret_address[CONTACT_BARE_ADDRESS_SIZE])
{
	const struct control_node *n = call_node(c);
	const struct contact *stored;
	struct answer *refused = NULL;
	struct peer_id peer;

	if (messages_of(n)->contacts && find_other_peer(n, call_text(c, "contact"), &peer)) {
		stored = contacts_get(messages_of(n)->contacts, &peer);
		*ret = stored ? *stored : contact_for_stranger(&peer, unix_ms(n), ret_address);
		return NULL;
	}
	stored = find_contact(c, false, &refused);
	if (stored)
		*ret = *stored;
	return refused;
}

struct answer *do_CONTACT_BLOCK(struct call *c)
{
	char address[CONTACT_BARE_ADDRESS_SIZE];
	struct contact what = {0};
	struct answer *refused = find_peer(c, &what, address);
	const bool changed = !what.is_blocked || what.is_removed;

	if (refused)
		return refused;
	contact_block(&what);
	return store_or_drop(c, &what, json_pack("{s:b}", "changed", changed));
}

struct answer *do_CONTACT_UNBLOCK(struct call *c)
{
	char address[CONTACT_BARE_ADDRESS_SIZE];
	struct contact what = {0};
	struct answer *refused = find_peer(c, &what, address);
	const bool changed = what.is_blocked && !what.is_removed;
	json_t *shown;

	if (refused)
		return refused;
	contact_unblock(&what);
	if (changed && !what.is_removed)
		files_decline_ended_offers(messages_of(call_node(c))->files, &what.peer);
	shown = shape_contact(call_node(c), &what); /* the record may be deleted before the response is sent */
	json_object_set_new(shown, "block_only", json_boolean(what.is_removed));
	return store_or_drop(c, &what, json_pack("{s:b, s:o}", "changed", changed, "contact", shown));
}

struct answer *do_CONTACT_RENAME(struct call *c)
{
	struct answer *refused;
	const struct contact *contact = find_contact(c, false, &refused);
	struct contact what;

	if (!contact)
		return refused;
	what = *contact;
	refused = read_name(c, NULL, &what.peer, NULL, &what.name);
	if (refused)
		return refused;
	return store_contact(c, &what, &what.peer, json_pack("{s:b}", "changed", !bytes_eq(what.name, contact->name)));
}

struct answer *do_CONTACT_VERIFY(struct call *c)
{
	struct answer *refused;
	const struct contact *contact = find_contact(c, call_text(c, "address") != NULL, &refused);
	char address[MADDR_TEXT_MAX + 1];
	struct peer_id before;
	struct contact what;
	bool changed;

	if (!contact)
		return refused;
	what = *contact;
	before = contact->peer;
	if (call_text(c, "address")) {
		refused = read_address(c, address, &what.peer);
		what.address = bytes_str(address);
	}
	if (refused)
		return refused;
	changed = !what.is_verified || what.is_removed || !peer_id_eq(&what.peer, &before);
	what.is_verified = true;
	if (call_text(c, "address"))
		contact_admit(&what);
	if (!peer_id_eq(&what.peer, &before)) {
		what.added_ms = unix_ms(call_node(c));
		what.seen_ms = 0;
		what.learned = what.secret = BYTES_NONE;
	}
	return store_contact(c, &what, &before, json_pack("{s:b}", "changed", changed));
}

struct answer *do_CONTACT_REMOVE(struct call *c)
{
	struct answer *refused;
	const struct contact *contact = find_contact(c, call_flag(c, "purge"), &refused);
	struct contact what;

	if (!contact)
		return refused;
	what = *contact;
	contact_remove(&what);
	if (call_flag(c, "purge"))
		what.name = BYTES_NONE;
	return store_or_drop(c, &what, json_pack("{s:b}", "changed", 1));
}

/* ---- invitations and requests ---- */

/* Answers with `take_result` through on_stored(). */
static struct change *start_change(struct call *c, json_t *take_result, struct answer **ret_later)
{
	struct change *x = change_new(&PEER_ID_NONE, take_result);

	*ret_later = call_later(c, &x->ticket);
	return x;
}

struct answer *do_CONTACT_INVITE(struct call *c)
{
	struct answer *answer = require_contacts(c);
	const struct control_node *n = call_node(c);
	struct contact_invite invite = {0};
	struct bytes name = BYTES_NONE;
	struct buf text = BUF_INIT;
	const char *only_here;
	struct change *x;
	uint64_t valid_ms;

	if (!answer)
		answer = call_uint(c, "valid_ms", CONTACT_INVITE_MS_MIN, CONTACT_INVITE_MS_MAX, INVITE_MS, &valid_ms);
	if (!answer)
		answer = read_own_name(c, n->name, &name);
	if (answer)
		return answer;
	if (!name.len)
		return call_refuse_param(c, "own_name", "is required (--as), because this node has no name");
	if (!join_string_contact_address(c, &invite.address, &only_here) ||
		maddr_append_peer(&invite.address, swarm_self(n->swarm)))
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "name a relay with --relay, or in relay.via",
			"this node has no address and no relay to put into an invitation");
	contact_invite_name_relay(&invite, n->config->relay.via, n->config->relay.via_count);
	(void)text_copy(invite.name, sizeof(invite.name), name);
	invite.expires_ms = unix_ms(n) + (int64_t)valid_ms;
	x = start_change(c, json_pack("{s:s, s:o, s:s?}", "own_name", invite.name, "expires_at",
		shape_unix_ms(invite.expires_ms), "only_here", only_here), &answer);
	if (invitations_create(messages_of(n)->invitations, &invite, on_stored, x)) {
		ticket_fail_with(x->ticket, RPC_ERR_QUEUE_FULL, NULL, "revoke them: p2posctl contact invite --revoke",
			"the limit of %d unused invitations is reached", CONTACT_INVITES_MAX);
		json_decref(x->result);
		free(x);
		return answer;
	}
	contact_invite_print(&text, &invite);
	json_object_set_new(x->result, "invitation", json_string(buf_cstr(&text)));
	buf_deinit(&text);
	return answer;
}

struct answer *do_CONTACT_REVOKE(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	struct invitations *v = messages_of(call_node(c))->invitations;

	if (answer)
		return answer;
	if (!invitations_get(v))
		return call_ok(c, json_pack("{s:b}", "changed", 0));
	invitations_revoke(v, on_stored, start_change(c, json_pack("{s:b}", "changed", 1), &answer));
	return answer;
}

struct answer *do_CONTACT_REQUESTS(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	const struct contact_invites *t = invitations_get(messages_of(call_node(c))->invitations);
	char groups[CONTACT_GROUPS_SIZE], words[CONTACT_WORDS_SIZE];
	int unused = 0;
	json_t *list;

	if (answer)
		return answer;
	list = json_array();
	for (size_t i = 0; t && i < t->request_count; i++) {
		const struct contact_waiting_request *r = &t->requests[i];

		contact_fingerprint(&r->peer, groups, words);
		json_array_append_new(list, json_pack("{s:o, s:s?, s:o, s:s, s:s}", "peer_id", shape_peer(&r->peer),
			"claimed_name", r->name[0] ? r->name : NULL, "received_at", shape_unix_ms(r->received_ms),
			"fingerprint", groups, "words", words));
	}
	for (size_t i = 0; t && i < t->unused_count; i++)
		unused += t->unused[i].expires_ms > unix_ms(call_node(c));
	return call_ok(c, json_pack("{s:o, s:o, s:i}", "requests", list, "open_until",
		shape_unix_ms(t ? t->open_until_ms : 0), "unused_invitations", unused));
}

/* Returns the inviter's relay if this node should use it, too. A member's relays are its operator's decision. */
static json_t *suggest_relay(struct call *c, const struct contact_invite *invite)
{
	const struct control_node *n = call_node(c);
	struct maddr relay, own;
	const char *only_here;
	struct peer_id id;

	(void)join_string_contact_address(c, &own, &only_here);
	if (!only_here || n->config->relay.via_count || core_is_member(n->core, swarm_self(n->swarm)) ||
		!maddr_split_circuit(&invite->address, NULL, &id) || peer_id_eq(&id, swarm_self(n->swarm)))
		return json_null();
	return contact_invite_get_relay(invite, &relay) ? shape_addr(&relay) : json_null();
}

/* Adds the node at `typed`. `invite` is NULL for a request. */
static struct answer *accept_node(
	struct call *c, const char *typed, const char *proposed, const struct contact_invite *invite)
{
	const struct control_node *n = call_node(c);
	char address[MADDR_TEXT_MAX + 1];
	const struct contact *old;
	struct contact what;
	struct peer_id peer;
	struct answer *answer = parse_address(c, "from", typed, address, &peer);

	if (answer)
		return answer;
	old = contacts_get(messages_of(n)->contacts, &peer);
	what = old ? *old : (struct contact){.peer = peer, .added_ms = unix_ms(n)};
	if (what.is_blocked && !what.is_removed)
		return call_refuse_param(c, "from", "belongs to a blocked contact");
	answer = read_name(c, what.name.len || !proposed[0] ? NULL : proposed, &peer, address, &what.name);
	if (!answer && invite)
		answer = read_own_name(c, n->name, &what.own_name);
	if (answer)
		return answer;
	if (invite || !old)
		what.address = bytes_str(address);
	if (invite)
		what.secret = bytes_of(invite->secret, sizeof(invite->secret));
	contact_admit(&what);
	return store_contact(c, &what, &peer, json_pack("{s:b, s:b, s:o}", "changed", 1, "invited", invite != NULL,
		"relay", invite ? suggest_relay(c, invite) : json_null()));
}

static struct answer *accept_invitation(struct call *c, const struct contact_invite *invite)
{
	const struct maddr address = contact_invite_get_address(invite);
	struct contacts *contacts = messages_of(call_node(c))->contacts;
	struct maddr numeric = invite->address;
	char text[MADDR_TEXT_MAX + 1];
	struct answer *answer = accept_node(c, maddr_text(&address, text), invite->name, invite);
	struct peer_id inviter;

	/* This node may be unable to resolve the relay's name. */
	if (invite->relay.len && maddr_split_peer(&numeric, &inviter))
		contacts_add_hint(contacts, &inviter, &numeric);
	return answer;
}

struct answer *do_CONTACT_ACCEPT(struct call *c)
{
	struct answer *answer = require_contacts(c);
	const struct control_node *n = call_node(c);
	const struct contact_invites *t = invitations_get(messages_of(n)->invitations);
	const char *from = call_text(c, "from");
	const struct contact_waiting_request *request;
	char text[MADDR_TEXT_MAX + 1];
	struct contact_invite invite;
	struct peer_id peer;

	if (answer)
		return answer;
	if (strstr(from, "://")) {
		if (contact_invite_parse(bytes_str(from), &invite))
			return call_fail(c, RPC_ERR_PARAMS, CONTACT_INVITE_INVALID);
		if (invite.expires_ms <= unix_ms(n))
			return call_fail(c, RPC_ERR_NOT_FOUND, "the invitation has expired; ask %s for a new one",
				invite.name);
		return accept_invitation(c, &invite);
	}
	request = t && known_parse(from, &peer) == 0 ? contact_invites_find_request(t, &peer) : NULL;
	if (!request)
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the requests: p2posctl contact requests",
			"that is neither an invitation nor the full peer ID of a contact request");
	return accept_node(c, peer_id_text(&peer, text), request->name, NULL);
}
