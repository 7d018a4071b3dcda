/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/messages/api/quota_status.h"

#include "daemon/control/events.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/server.h"
#include "daemon/messages/feature.h"
#include "daemon/sys/log.h"

#define PEER_LIMITS "(msg.limits.messages, msg.limits.receiver)"

static json_t *describe_quota(const struct control_node *n, const struct msgdb_full_quota *full)
{
	char id[PEER_ID_TEXT_SIZE];
	const char *name = "";

	if (!peer_id_is_none(&full->peer))
		name = peer_names_get(n, &full->peer);
	if (!name)
		name = peer_id_text(&full->peer, id);
	switch (full->quota) {
	case MSGDB_QUOTA_OUTBOX:
		return json_sprintf("the outbox for %s is full, so new messages to it are refused " PEER_LIMITS, name);
	case MSGDB_QUOTA_UNREAD:
		return json_sprintf("too many messages from %s are unread, so new ones wait there " PEER_LIMITS, name);
	case MSGDB_QUOTA_MAILBOX:
		return json_sprintf(
			"the mailbox for %s is full, so messages wait on their senders (msg.mailbox)", name);
	case MSGDB_QUOTA_TOTAL:
		return json_string("the message queues are full, so large ones refuse new messages (msg.limits.total)");
	case MSGDB_QUOTA_DISK: return json_string("the last write to messages.db failed: the disk is full or faulty");
	case MSGDB_QUOTA_SKIPPED:
		return json_string("a queue was full, so old unread messages were marked as read");
	case MSGDB_QUOTA_DEAD: break;
	}
	return json_sprintf("more than %d messages have failed, so the oldest of them were deleted", MSGDB_DEAD_MAX);
}

static json_t *list_problems(const struct control_node *n)
{
	struct msgdb_full_quota full[QUOTA_STATUS_ALERTS_MAX];
	json_t *texts = json_array();
	size_t count = 0;

	if (messages_of(n)->messenger)
		count = msgdb_list_full_quotas(messenger_db(messages_of(n)->messenger), full, QUOTA_STATUS_ALERTS_MAX);
	for (size_t i = 0; i < count && i < QUOTA_STATUS_ALERTS_MAX; i++)
		json_array_append_new(texts, describe_quota(n, &full[i]));
	if (count > QUOTA_STATUS_ALERTS_MAX)
		json_array_append_new(texts, json_sprintf("%zu message queues are full in all", count));
	return texts;
}

static void add_alert(struct view_alerts *alerts, const char *type, json_t *text, bool is_informational)
{
	struct view_alert *alert = view_add_alert(alerts, type, NULL, json_incref(text));

	alert->is_informational = is_informational;
	alert->states_need = true;
}

/* Returns NULL unless the conversations are close to their limit. */
static json_t *describe_history(const struct control_node *n)
{
	const unsigned percent = messages_of(n)->messenger ? msgdb_get_history_warning(messenger_db(messages_of(n)->messenger)) : 0;

	if (percent == 0)
		return NULL;
	return json_sprintf("conversations use %u%% of msg.limits.history; %s", percent,
		percent < 100 ? "at that limit, new messages will be refused" : "new messages are refused");
}

static void add_count_alert(struct view_alerts *alerts, const char *type, size_t count, const char *one, const char *many)
{
	json_t *text;

	if (count == 0)
		return;
	text = json_sprintf("%zu %s", count, count == 1 ? one : many);
	add_alert(alerts, type, text, false);
	json_decref(text);
}

static void add_failure_alerts(const struct messenger *m, struct view_alerts *alerts)
{
	const struct msgdb_failures f = m ? messenger_get_failures(m) : (struct msgdb_failures){0};

	add_count_alert(alerts, "command_expired", f.rejected, "command has expired or was rejected",
		"commands have expired or were rejected");
	add_count_alert(alerts, "message_failed", f.other, "message, file or command has failed",
		"messages, files or commands have failed");
}

void quota_status_add_alerts(const struct control_node *n, struct node_status *s)
{
	struct view_alerts *alerts = &s->view.alerts;
	const size_t first = alerts->count;
	json_t *texts = list_problems(n), *text;
	json_t *past = describe_quota(n, &(struct msgdb_full_quota){.quota = MSGDB_QUOTA_DEAD}); /* nothing undoes it */
	size_t i;

	json_array_foreach (texts, i, text)
		add_alert(alerts, "message_queue_full", text, json_equal(text, past));
	text = describe_history(n);
	if (text)
		add_alert(alerts, "message_history_full", text, false);
	json_decref(text);
	status_note_alerts(s, first);
	add_failure_alerts(messages_of(n)->messenger, alerts);
	json_decref(past);
	json_decref(texts);
}

void quota_status_announce(struct control *c)
{
	json_t *texts = list_problems(c->node), *text;
	size_t i;

	json_array_foreach (texts, i, text) {
		log_warn("NODE", "alert", kv_text("reason", "message_queue_full"),
			kv_text("text", json_string_value(text)));
		events_send(c, EVENT_ALERT,
			json_pack("{s:s, s:O, s:n}", "alert", "message_queue_full", "text", text, "peer_id"));
	}
	json_decref(texts);
}
