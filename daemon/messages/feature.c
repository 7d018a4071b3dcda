/* SPDX-License-Identifier: Apache-2.0 */
/* feature.c: connects messages, files, contacts and groups to the node. */
#include "daemon/messages/feature.h"

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/messages/api/quota_status.h"
#include "daemon/control/known.h"
#include "daemon/control/status.h"
#include "daemon/discover/feature.h"
#include "daemon/nat/feature.h"

static void on_mail(void *arg, const struct messenger_event *news)
{
	struct message_feature *f = arg;

	if (f->files)
		files_on_message_event(f->files, news);
	if (f->contacts && news->kind != MESSENGER_DEAD)
		contacts_on_activity(groups_find_table(f->groups, &news->peer), &news->peer);
	if (f->node->control)
		control_send_message_event(f->node->control, news);
}

static bool on_quota_full(void *arg)
{
	struct message_feature *f = arg;

	if (f->node->control)
		quota_status_announce(f->node->control);
	return f->node->control != NULL;
}

static bool has_reader(void *arg, const char *topic)
{
	const struct message_feature *f = arg;

	return f->node->control && message_clients_has_reader(f->node->control, topic);
}

static void on_wanted(void *arg, const struct peer_id *peer)
{
	struct message_feature *f = arg;

	if (!f->node->is_stopping)
		drive_need(f->node->drive, peer);
}

static void on_waiting(void *arg, const struct peer_id *to)
{
	struct message_feature *f = arg;

	if (f->contacts)
		contacts_on_demand(groups_find_table(f->groups, to), to);
	on_wanted(f, to);
}

static void on_participant(void *arg, const struct peer_id *peer)
{
	struct message_feature *f = arg;

	drive_contact(f->node->drive, peer);
	uplinks_review(nat_of(f->node));
}

static void on_contact(void *arg, const struct peer_id *peer)
{
	struct message_feature *f = arg;

	invitations_on_contact(f->invitations, peer);
	groups_review(f->groups, peer);
	if (f->files && !groups_can_reach(f->groups, peer)) {
		files_end_offers(f->files, peer);
		if (contacts_get_status(f->contacts, peer) == CONTACTS_UNKNOWN) {
			messenger_cancel_queued(f->messenger, peer);
			files_cancel_offers_to(f->files, peer);
		}
	}
	if (f->files && swarm_find(f->node->swarm, peer))
		files_on_connect(f->files, peer); /* its offers may no longer need approval */
	on_participant(f, peer);
}

static void on_contacts_loaded(void *arg)
{
	uplinks_review(nat_of(((struct message_feature *)arg)->node));
}

static void on_file(void *arg, const struct files_event *news)
{
	struct message_feature *f = arg;

	if (f->node->control)
		control_send_file_event(f->node->control, news);
}

static void on_lost(void *arg, const struct peer_id *peer)
{
	struct message_feature *f = arg;

	discovery_find(discovery_of(f->node), peer);
}

static bool is_participant_of(void *arg, const struct peer_id *peer, const struct message_id *group)
{
	const struct message_feature *f = arg;

	return f->groups && groups_is_participant(f->groups, peer, group);
}

static bool is_contact(void *arg, const struct peer_id *peer)
{
	const struct message_feature *f = arg;

	return f->contacts && contacts_get_status(f->contacts, peer) == CONTACTS_KNOWN;
}

/* A participant may not have the group's list yet, and an inviter may not have this node's request yet. */
static bool is_being_introduced(void *arg, const struct peer_id *peer)
{
	const struct message_feature *f = arg;
	const struct contact *contact = f->contacts ? contacts_get(f->contacts, peer) : NULL;

	return (contact && contact->secret.len) || is_participant_of(arg, peer, NULL);
}

static size_t list_relays(void *arg, struct maddr ret[CONTACTS_RELAYS_MAX])
{
	const struct message_feature *f = arg;
	size_t count = 0;

	for (; count < f->node->config->relay.via_count && count < CONTACTS_RELAYS_MAX; count++)
		ret[count] = f->node->config->relay.via[count];
	return count;
}

static void retry_contacts(struct message_feature *f)
{
	if (!f->contacts)
		return;
	contacts_retry(f->contacts);
	contacts_retry(groups_participants(f->groups));
}

static struct messenger_opts make_messenger_opts(struct message_feature *f)
{
	return (struct messenger_opts){.loop = f->node->loop,
		.swarm = f->node->swarm,
		.streams = f->node->streams,
		.core = f->node->core,
		.identity = f->node->identity,
		.limits = {.count = f->node->config->msg.limits.messages,
			.bytes = (size_t)f->node->config->msg.limits.receiver_mib << 20,
			.total_bytes = (size_t)f->node->config->msg.limits.total_mib << 20,
			.history_bytes = (int64_t)f->node->config->msg.limits.history_mib << 20,
			.retention_ms = f->node->config->msg.retention_days * INT64_C(86400000),
			.mailbox_bytes = (size_t)f->node->config->msg.mailbox_mib << 20},
		.dir = f->node->data_dir,
		.arg = f,
		.on_news = on_mail,
		.on_waiting = on_waiting,
		.has_reader = has_reader,
		.on_quota_full = on_quota_full,
		.is_participant = is_participant_of,
		.is_being_introduced = is_being_introduced,
		.is_contact = is_contact};
}

static struct contacts_opts make_contacts_opts(struct message_feature *f)
{
	return (struct contacts_opts){.loop = f->node->loop,
		.swarm = f->node->swarm,
		.dialer = f->node->dialer,
		.core = f->node->core,
		.msgdb = f->messenger ? messenger_db(f->messenger) : NULL,
		.arg = f,
		.on_changed = on_contact,
		.on_loaded = on_contacts_loaded,
		.on_participant_changed = on_participant,
		.list_relays = list_relays,
		.on_lost = on_lost};
}

static bool is_name_taken(void *arg, const char *name)
{
	const struct message_feature *f = arg;
	struct peer_id peer;

	if (core_short_named(f->node->core, bytes_str(name), loop_wall(f->node->loop), &peer, 1))
		return true;
	return core_named(f->node->core, bytes_str(name), &peer, 1) ||
	       contacts_find_by_name(f->contacts, bytes_str(name)) || known_contacts(f->node, name, &peer, 1);
}

/* Disconnects the peers that were admitted only because of an invitation. */
static void on_invitations_closed(void *arg)
{
	struct message_feature *f = arg;
	struct swarm_conn c;

	for (uint64_t id = 0; (id = swarm_next(f->node->swarm, id)) != 0;)
		if (swarm_get(f->node->swarm, id, &c) && c.is_up && features_refuse_stranger(f->node, &c) &&
			!core_is_member(f->node->core, &c.peer) &&
			contacts_get_status(groups_find_table(f->groups, &c.peer), &c.peer) == CONTACTS_UNKNOWN)
			swarm_close(f->node->swarm, id, "not_a_member");
}

static struct invitations_opts make_invitations_opts(struct message_feature *f)
{
	return (struct invitations_opts){.loop = f->node->loop,
		.streams = f->node->streams,
		.identify = f->node->identify,
		.core = f->node->core,
		.contacts = f->contacts,
		.msgdb = messenger_db(f->messenger),
		.arg = f,
		.is_name_taken = is_name_taken,
		.on_closed = on_invitations_closed};
}

static struct files_opts make_files_opts(struct message_feature *f)
{
	return (struct files_opts){.loop = f->node->loop,
		.swarm = f->node->swarm,
		.streams = f->node->streams,
		.identify = f->node->identify,
		.core = f->node->core,
		.messenger = f->messenger,
		.dir = f->node->data_dir,
		.accept = f->node->config->file.accept,
		.inbox = f->node->config->msg.inbox,
		.arg = f,
		.on_news = on_file,
		.reserve_mib = f->node->config->file.reserve_mib,
		.on_wanted = on_wanted,
		.is_participant = is_participant_of,
		.is_contact = is_contact};
}

/* ---- the table ---- */

static void start_parts(struct message_feature *f)
{
	const struct contacts_opts contacts = make_contacts_opts(f);
	const struct files_opts files = make_files_opts(f);
	struct invitations_opts invitations;

	f->contacts = contacts_new(&contacts);
	f->files = files_new(&files); /* after the contacts, which must be loaded before their offers are examined */
	f->groups = groups_new(f->messenger, f->node->identity, f->node->core, f->contacts, &contacts);
	f->node->contacts = &message_contact_lookup;
	invitations = make_invitations_opts(f);
	f->invitations = invitations_new(&invitations);
	msgdb_wait_idle(messenger_db(f->messenger));
}

static void start(void *state, struct control_node *n)
{
	struct message_feature *f = state;
	struct messenger_opts opts;

	f->node = n;
	f->clients = message_clients_new(n);
	opts = make_messenger_opts(f);
	if (n->config->msg.mode == MSG_MODE_ON)
		f->messenger = messenger_new(&opts);
	if (f->messenger)
		start_parts(f);
}

static void reload(void *state)
{
	struct message_feature *f = state;
	const struct config *c = f->node->config;

	if (f->files)
		files_configure(f->files, c->file.accept, c->msg.inbox, c->file.reserve_mib);
	retry_contacts(f);
}

static void note_identify(struct message_feature *f, const struct identify_news *news)
{
	if (!news->err)
		contacts_learn(groups_find_table(f->groups, news->peer), news);
	if (!f->node->is_stopping)
		invitations_on_identify(f->invitations, news);
	messenger_on_identify(f->messenger, news);
	if (f->files && !news->err)
		files_on_connect(f->files, news->peer);
}

static void on_network_event(struct message_feature *f, const struct feature_event *e)
{
	switch (e->kind) {
	case ON_CONN_UP:
		contacts_on_connection_change(groups_find_table(f->groups, &e->conn->peer), &e->conn->peer);
		break;
	case ON_CONN_GONE:
		messenger_on_disconnect(f->messenger, &e->conn->peer);
		contacts_on_connection_change(groups_find_table(f->groups, &e->conn->peer), &e->conn->peer);
		break;
	case ON_IDENTIFIED: note_identify(f, e->identify); break;
	case ON_PEER_NEARBY: contacts_add_hint(groups_find_table(f->groups, e->peer), e->peer, e->addr); break;
	case ON_CONNECTIVITY_CHANGED: retry_contacts(f); break;
	case ON_DISCONNECTING:
		contacts_stop(f->contacts);
		contacts_stop(groups_participants(f->groups));
		break;
	default: break;
	}
}

static void close_clients(struct message_feature *f)
{
	message_clients_free(f->clients);
	f->clients = NULL;
}

static void on_event(void *state, const struct feature_event *e)
{
	struct message_feature *f = state;

	if (e->kind == ON_CLIENT_GONE)
		message_clients_disconnect(f->node->control, e->client);
	else if (e->kind == ON_CONTROL_CLOSING)
		close_clients(f);
	else if (f->messenger)
		on_network_event(f, e);
}

static void on_decision(void *state, const struct core_decision *d)
{
	struct message_feature *f = state;

	if (!f->messenger)
		return;
	messenger_on_decision(f->messenger, d);
	if (d->kind != CORE_MEMBERSHIP)
		return;
	groups_review(f->groups, NULL);
	for (size_t i = 0; i < d->u.membership.removed_count; i++)
		if (!groups_can_reach(f->groups, &d->u.membership.removed[i]))
			messenger_on_removed(f->messenger, &d->u.membership.removed[i]);
}

static void status(void *state, struct node_status *s)
{
	const struct message_feature *f = state;
	const mono_t now = loop_now(f->node->loop);
	char text[MESSAGE_ID_TEXT_SIZE];
	struct message_id id;
	json_t *oldest, *number;
	const char *topic;
	uint64_t stored;

	if (!f->messenger)
		return;
	quota_status_add_alerts(f->node, s);
	oldest = messenger_get_oldest_commands(f->messenger);
	json_object_foreach (oldest, topic, number)
		stalls_observe(s->stalls, STALL_COMMAND, topic, json_integer_value(number), now);
	if (files_get_obstacle(f->files, NULL))
		view_add_alert(&s->view.alerts, "file_stalled", NULL,
			json_sprintf("files wait because %s", files_get_obstacle(f->files, NULL)));
	for (size_t i = 0; files_download_at(f->files, i, &id, &stored); i++)
		stalls_observe(s->stalls, STALL_FILE, message_id_text(&id, text), (int64_t)stored, now);
}

static void stop(void *state)
{
	struct message_feature *f = state;

	close_clients(f); /* a failed start has opened no control socket */
	files_free(f->files);
	f->files = NULL; /* what messenger_free() still has to tell is not for it */
	messenger_free(f->messenger);
	f->node->contacts = NULL;
	invitations_free(f->invitations);
	f->invitations = NULL;
	contacts_free(f->contacts);
	f->contacts = NULL;
	groups_free(f->groups);
}

const struct feature message_feature_table = {
	.state_size = sizeof(struct message_feature),
	.methods = (const struct feature_method[]){RPC_MESSAGE_METHODS(FEATURE_METHOD){0}},
	.start = start,
	.reload = reload,
	.on_event = on_event,
	.on_decision = on_decision,
	.status = status,
	.stop = stop,
};
