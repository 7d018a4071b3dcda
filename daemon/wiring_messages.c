/* SPDX-License-Identifier: Apache-2.0 */
/* wiring_messages.c: connects messages, files, contacts and groups to the rest of the node. */
#include "daemon/api/cluster/quota_status.h"
#include "daemon/api/messages/message_clients.h"
#include "daemon/control/known.h"
#include "daemon/node_private.h"

static void on_mail(void *arg, const struct messenger_event *news)
{
	struct node *n = arg;

	if (n->files)
		files_on_message_event(n->files, news);
	if (n->contacts && news->kind != MESSENGER_DEAD)
		contacts_on_activity(groups_find_table(n->groups, &news->peer), &news->peer);
	if (n->face.control)
		control_send_message_event(n->face.control, news);
}

static bool on_quota_full(void *arg)
{
	struct node *n = arg;

	if (n->face.control)
		quota_status_announce(n->face.control);
	return n->face.control != NULL;
}

static bool has_reader(void *arg, const char *topic)
{
	const struct node *n = arg;

	return n->face.control && message_clients_has_reader(n->face.control, topic);
}

static void on_wanted(void *arg, const struct peer_id *peer)
{
	struct node *n = arg;

	if (!n->face.is_stopping)
		drive_need(n->drive, peer);
}

static void on_waiting(void *arg, const struct peer_id *to)
{
	struct node *n = arg;

	if (n->contacts)
		contacts_on_demand(groups_find_table(n->groups, to), to);
	on_wanted(n, to);
}

static void on_participant(void *arg, const struct peer_id *peer)
{
	struct node *n = arg;

	drive_contact(n->drive, peer);
	uplinks_review(n);
}

static void on_contact(void *arg, const struct peer_id *peer)
{
	struct node *n = arg;

	invitations_on_contact(n->invitations, peer);
	groups_review(n->groups, peer);
	if (n->files && swarm_find(n->swarm, peer))
		files_on_connect(n->files, peer); /* its offers may no longer need approval */
	on_participant(n, peer);
}

static void on_contacts_loaded(void *arg)
{
	uplinks_review(arg);
}

static void on_file(void *arg, const struct files_event *news)
{
	struct node *n = arg;

	if (n->face.control)
		control_send_file_event(n->face.control, news);
}

static void on_lost(void *arg, const struct peer_id *peer)
{
	struct node *n = arg;

	if (n->dht && !n->face.is_stopping)
		dht_find(n->dht, peer);
	if (n->nearby && !n->face.is_stopping)
		mdns_discovery_query(n->nearby);
}

static bool is_participant_of(void *arg, const struct peer_id *peer, const struct message_id *group)
{
	const struct node *n = arg;

	return n->groups && groups_is_participant(n->groups, peer, group);
}

static bool is_contact(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;

	return n->contacts && contacts_get_status(n->contacts, peer) == CONTACTS_KNOWN;
}

/* A participant may not have the group's list yet, and an inviter may not have this node's request yet. */
static bool is_being_introduced(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;
	const struct contact *contact = n->contacts ? contacts_get(n->contacts, peer) : NULL;

	return (contact && contact->secret.len) || is_participant_of(arg, peer, NULL);
}

static size_t list_relays(void *arg, struct maddr ret[CONTACTS_RELAYS_MAX])
{
	const struct node *n = arg;
	size_t count = 0;

	for (; count < n->config->relay.via_count && count < CONTACTS_RELAYS_MAX; count++)
		ret[count] = n->config->relay.via[count];
	return count;
}

void node_retry_contacts(struct node *n)
{
	if (!n->contacts)
		return;
	contacts_retry(n->contacts);
	contacts_retry(groups_participants(n->groups));
}

void wiring_mail(struct node *n, struct messenger_opts *ret)
{
	*ret = (struct messenger_opts){.loop = n->loop,
		.swarm = n->swarm,
		.streams = n->streams,
		.core = n->core,
		.identity = n->key.pair,
		.limits = {.count = n->config->msg.limits.messages,
			.bytes = (size_t)n->config->msg.limits.receiver_mib << 20,
			.total_bytes = (size_t)n->config->msg.limits.total_mib << 20,
			.history_bytes = (int64_t)n->config->msg.limits.history_mib << 20,
			.retention_ms = n->config->msg.retention_days * INT64_C(86400000),
			.mailbox_bytes = (size_t)n->config->msg.mailbox_mib << 20},
		.dir = n->paths.data_dir,
		.arg = n,
		.on_news = on_mail,
		.on_waiting = on_waiting,
		.has_reader = has_reader,
		.on_quota_full = on_quota_full,
		.is_participant = is_participant_of,
		.is_being_introduced = is_being_introduced};
}

void wiring_contacts(struct node *n, struct contacts_opts *ret)
{
	*ret = (struct contacts_opts){.loop = n->loop,
		.swarm = n->swarm,
		.dialer = n->dialer,
		.core = n->core,
		.msgdb = n->messenger ? messenger_db(n->messenger) : NULL,
		.arg = n,
		.on_changed = on_contact,
		.on_loaded = on_contacts_loaded,
		.on_participant_changed = on_participant,
		.list_relays = list_relays,
		.on_lost = on_lost};
}

static bool is_name_taken(void *arg, const char *name)
{
	const struct node *n = arg;
	struct peer_id peer;

	if (core_short_named(n->core, bytes_str(name), loop_wall(n->loop), &peer, 1))
		return true;
	return core_named(n->core, bytes_str(name), &peer, 1) || contacts_find_by_name(n->contacts, bytes_str(name)) ||
	       known_contacts(&n->face, name, &peer, 1);
}

/* Disconnects the peers that were admitted only because of an invitation. */
static void on_invitations_closed(void *arg)
{
	struct node *n = arg;
	struct swarm_conn c;

	for (uint64_t id = 0; (id = swarm_next(n->swarm, id)) != 0;)
		if (swarm_get(n->swarm, id, &c) && c.is_up && node_refuses_stranger(n, &c) &&
			!core_is_member(n->core, &c.peer) &&
			contacts_get_status(groups_find_table(n->groups, &c.peer), &c.peer) == CONTACTS_UNKNOWN)
			swarm_close(n->swarm, id, "not_a_member");
}

void wiring_invitations(struct node *n, struct invitations_opts *ret)
{
	*ret = (struct invitations_opts){.loop = n->loop,
		.streams = n->streams,
		.identify = n->identify,
		.core = n->core,
		.contacts = n->contacts,
		.msgdb = messenger_db(n->messenger),
		.arg = n,
		.is_name_taken = is_name_taken,
		.on_closed = on_invitations_closed};
}

void wiring_files(struct node *n, struct files_opts *ret)
{
	*ret = (struct files_opts){.loop = n->loop,
		.swarm = n->swarm,
		.streams = n->streams,
		.core = n->core,
		.messenger = n->messenger,
		.dir = n->paths.data_dir,
		.accept = n->config->file.accept,
		.inbox = n->config->msg.inbox,
		.arg = n,
		.on_news = on_file,
		.reserve_mib = n->config->file.reserve_mib,
		.on_wanted = on_wanted,
		.is_contact = is_contact};
}
