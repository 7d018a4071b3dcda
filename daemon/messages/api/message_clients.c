/* SPDX-License-Identifier: Apache-2.0 */
/* message_clients.c: msg.take and msg.read. A message is given to one client at a time, and is delivered again unless
 * that client confirms it. */
#include "daemon/messages/api/message_clients.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/control/client.h"
#include "daemon/control/events.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/sys/log.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

#define WAIT_MS_MAX   50000
#define QUORUM_POLL_MS    1000 /* between rounds, while signed commands wait for quorum */
#define NO_MESSAGES       BYTES_LIT("{\"messages\":[]}")
#define NO_QUORUM         BYTES_LIT("{\"messages\":[],\"waits_for\":\"quorum\"}")

/* A message that a client is processing. */
struct claim {
	struct list node;
	struct message_id id;
	int64_t number;
	struct peer_id from;
	const struct client *client;
	bool is_command;
	bool is_newest;  /* of the commands that one call has taken */
	bool is_started; /* from msg.start to msg.finish */
	struct command_needs needs;
	mono_t until;
	UT_hash_handle hh; /* in message_clients.by_id */
};

/* A call of msg.take. */
struct take_call {
	struct list node;
	struct message_clients *owner; /* NULL: the control server has closed */
	struct ticket *ticket;
	const struct client *client;
	char topic[MESSAGE_TOPIC_MAX + 1];
	size_t limit;
	bool has_filter, admins; /* only senders in `from`; also messages signed by an admin */
	json_t *from;            /* selectors; each message is matched anew, because tags change during the wait */
	struct peer_id *postponed; /* senders; the size of a request limits their number */
	size_t postponed_count;
	bool holds;
	bool defers_start; /* the client calls msg.start before it acts on a message */
	mono_t until;
	bool is_querying;      /* a database query is running, or the node is catching up for the next one */
	bool is_taking;        /* that query marks its results as running */
	bool must_requery;      /* a message may have arrived or been skipped meanwhile */
	size_t cleared;        /* the number of commands for which the node has just caught up */
	size_t unsigned_count; /* those of them before the first signed one; they need no quorum */
	struct command_facts facts; /* for command_gate_check() */
	struct command_stamp newest; /* of the commands in the result */
	int64_t cluster_ms;          /* at the time of the query */
	struct claim *newest_claim;
	struct timer timer;
};

/* A connected client that has called msg.take. Between two calls, it is busy with a message. */
struct reader {
	struct list node;
	const struct client *client;
	char topic[MESSAGE_TOPIC_MAX + 1]; /* of its last call */
};

struct message_clients {
	const struct control_node *node;
	struct list claims; /* struct claim */
	struct claim *by_id;
	size_t claim_count;
	struct list take_calls;
	struct list readers;
};

/* ---- readers ---- */

/* With NULL, it forgets all clients. */
static void forget_reader(struct message_clients *b, const struct client *client)
{
	list_each (node, &b->readers) {
		struct reader *r = list_entry(node, struct reader, node);

		if (client && r->client != client)
			continue;
		list_remove(node);
		free(r);
	}
}

static void note_reader(const struct take_call *k)
{
	struct reader *r = xcalloc(1, sizeof(*r));

	forget_reader(k->owner, k->client);
	r->client = k->client;
	memcpy(r->topic, k->topic, sizeof(r->topic));
	list_append(&k->owner->readers, &r->node);
}

bool message_clients_has_reader(const struct control *c, const char *topic)
{
	list_each (node, &messages_of(c->node)->clients->readers)
		if (strcmp(list_entry(node, struct reader, node)->topic, topic) == 0)
			return true;
	list_each (node, &messages_of(c->node)->clients->take_calls)
		if (strcmp(list_entry(node, struct take_call, node)->topic, topic) == 0)
			return true;
	return false;
}

/* ---- msg.take ---- */

static mono_t now(const struct message_clients *b)
{
	return loop_now(b->node->loop);
}

static void release_claim(struct message_clients *b, struct claim *t)
{
	assert(b->by_id); /* the list and the hash table hold the same claims */
	list_remove(&t->node);
	HASH_DEL(b->by_id, t);
	b->claim_count--;
	free(t);
}

static struct claim *find_claim(const struct message_clients *b, const struct message_id *id)
{
	struct claim *t;

	HASH_FIND(hh, b->by_id, id, sizeof(*id), t);
	return t;
}

static void query_unread(struct take_call *k);

void message_clients_wake(struct message_clients *b)
{
	list_each (node, &b->take_calls)
		query_unread(list_entry(node, struct take_call, node));
}

void message_clients_release(struct message_clients *b, const struct message_id *id)
{
	struct claim *t = find_claim(b, id);
	bool was_full = b->claim_count == MESSAGE_CLAIMS_MAX;

	if (!t)
		return;
	release_claim(b, t);
	if (was_full)
		message_clients_wake(b);
}

void message_clients_set_started(struct message_clients *b, const struct message_id *id, bool is_started)
{
	struct claim *t = find_claim(b, id);

	if (t)
		t->is_started = is_started;
}

struct command_needs message_clients_get_needs(const struct message_clients *b, const struct message *m)
{
	const struct claim *t = find_claim(b, &m->id);

	return t ? t->needs : (struct command_needs){.admin = m->is_signed};
}

static void claim_message(struct take_call *k, const struct message *m, int64_t number, struct command_needs needs)
{
	struct claim *t = find_claim(k->owner, &m->id);

	if (t)
		release_claim(k->owner, t); /* the previous claim has expired */
	t = xcalloc(1, sizeof(*t));
	t->id = m->id;
	t->from = m->from;
	t->number = number;
	t->needs = needs;
	t->client = k->client;
	t->is_command = command_is_topic(bytes_str(k->topic));
	t->until = k->holds ? MONO_NEVER : mono_add_ms(now(k->owner), MESSAGE_CLAIM_MS);
	list_append(&k->owner->claims, &t->node);
	HASH_ADD(hh, k->owner->by_id, id, sizeof(t->id), t);
	k->owner->claim_count++;
}

static void finish_take(struct take_call *k, struct bytes result)
{
	ticket_ok_text(k->ticket, result);
	if (k->owner)
		loop_timer_stop(k->owner->node->loop, &k->timer);
	list_remove(&k->node);
	json_decref(k->from);
	free(k->postponed);
	free(k);
}

static bool accepts_sender(const struct take_call *k, const struct message *m, bool has_admin)
{
	const struct control_node *n = k->owner->node;

	if (selectors_match_sender(n, k->from, &m->from))
		return true;
	/* Without a filter, messages with a topic are accepted only from members. */
	if (!k->has_filter)
		return !k->topic[0] || core_is_member(n->core, &m->from);
	return k->admins && has_admin;
}

/* A command must be marked on disk before such a client gets it. Otherwise it could still be withdrawn. */
static bool will_act_at_once(const struct take_call *k)
{
	return !k->defers_start && command_is_topic(bytes_str(k->topic)) && ticket_is_wanted(k->ticket);
}

/* Such a client runs the commands of admins without calling msg.start, so msg.take must make the same checks. */
static bool is_gated(const struct take_call *k)
{
	return k->admins && will_act_at_once(k);
}

static void interrupt_command(const struct message_clients *b, int64_t number)
{
	messenger_apply_event(messages_of(b->node)->messenger,
		(struct msgdb_event){.number = number, .event = COMMAND_ON_INTERRUPT}, NULL, NULL);
}

/* Claims or rejects the message. Returns whether the client gets it. */
static bool admit_message(struct take_call *k, const struct msgdb_row *row, const struct message *m)
{
	const struct control_node *n = k->owner->node;
	struct peer_id signer;
	/* The client is told the signer, and may rely on it whatever its filter is. */
	const struct command_needs needs = {.admin = find_admin_signer(n, m, &signer), .member = !k->has_filter};
	enum command_verdict verdict = COMMAND_MAY_START;

	k->facts.is_late = row->is_late;
	if (!accepts_sender(k, m, needs.admin))
		verdict = k->admins ? COMMAND_NO_ADMIN : COMMAND_WRONG_SENDER;
	else if (is_gated(k))
		verdict = command_gate_check(n, row, m, needs, k->facts);
	if (verdict == COMMAND_AWAITS_CLOCK) /* since count_decidable(); the query has marked it as running */
		interrupt_command(k->owner, row->number);
	if (verdict != COMMAND_MAY_START) {
		command_gate_reject(n, row, m, verdict);
		return false;
	}
	claim_message(k, m, row->number, needs);
	return true;
}

/* Adds a claimed message to the result. Only such a command makes others late, so a rejected one has no effect. */
static void write_message(struct take_call *k, struct msgdb_row row, const struct message *m, struct buf *out)
{
	const struct control_node *n = k->owner->node;
	const struct command_stamp stamp =
		command_make_stamp(row.number, m, row.delivered_ms, k->cluster_ms);

	row.is_late |= command_is_late(&stamp, &k->newest, k->cluster_ms);
	if (row.is_late) {
		log_warn("MESSAGE", "message_late", kv_peer("peer_id", &m->from), kv_text("topic", k->topic));
	} else if (k->is_taking && !command_is_older(&stamp, &k->newest, k->cluster_ms)) {
		k->newest = stamp;
		k->newest_claim = find_claim(k->owner, &m->id);
	}
	message_json_write(out, n, &row, k->defers_start && k->limit == 1); /* several would exceed the reply limit */
}

/* The query has marked these commands as running, but its client is gone. */
static void interrupt_unclaimed(const struct message_clients *b, const struct msgdb_result *a)
{
	struct message m;

	for (size_t i = 0; i < a->count; i++)
		if (message_parse(a->rows[i].raw, &m) == 0 && !find_claim(b, &m.id))
			interrupt_command(b, a->rows[i].number);
}

/* Waits for a new message, or for a claim to expire. */
static void wait_more(struct take_call *k)
{
	mono_t when = k->until;

	if (mono_reached(k->until, now(k->owner))) {
		finish_take(k, NO_MESSAGES);
		return;
	}
	list_each (node, &k->owner->claims) {
		mono_t until = list_entry(node, struct claim, node)->until;

		if (!mono_reached(until, now(k->owner)))
			when = mono_min(when, until);
	}
	loop_timer_set(k->owner->node->loop, &k->timer, when);
}

static void on_caught_up(void *arg, enum command_round round)
{
	struct take_call *k = arg;

	k->is_querying = false;
	k->facts.round = round;
	if (round == COMMAND_ROUND_NONE) {
		finish_take(k, NO_MESSAGES);
		return;
	}
	/* The next query marks its results as running, so the wait for quorum must come before it. */
	if (round == COMMAND_ROUND_NO_QUORUM && !k->facts.may_lack_quorum)
		k->cleared = k->unsigned_count;
	if (k->cleared > 0)
		query_unread(k);
	else if (mono_reached(k->until, now(k->owner)))
		finish_take(k, NO_QUORUM);
	else
		loop_timer_in_ms(k->owner->node->loop, &k->timer, QUORUM_POLL_MS);
}

/* Returns the number of commands before the first one that waits for the clock. */
static size_t count_decidable(const struct take_call *k, const struct msgdb_result *a)
{
	const struct messenger *messenger = messages_of(k->owner->node)->messenger;
	struct message m;

	for (size_t i = 0; i < a->count; i++)
		if (message_parse(a->rows[i].raw, &m) == 0 && messenger_is_expiry_unknown(messenger, &m))
			return i;
	return a->count;
}

static void on_unread(void *arg, const struct msgdb_result *a)
{
	struct take_call *k = arg;
	struct buf result = BUF_INIT; /* unbounded */
	const struct claim *t;
	struct message m;
	size_t count = 0;

	k->is_querying = false;
	if (k->owner && k->is_taking && !ticket_is_wanted(k->ticket))
		interrupt_unclaimed(k->owner, a);
	if (!k->owner || a->err || !ticket_is_wanted(k->ticket)) {
		finish_take(k, NO_MESSAGES); /* a storage error is reported by msg.send */
		return;
	}
	if (is_gated(k) && !k->is_taking && a->count > 0) {
		k->cleared = count_decidable(k, a);
		if (k->cleared == 0) {
			wait_more(k);
			return;
		}
		k->is_querying = true;
		for (k->unsigned_count = 0; k->unsigned_count < k->cleared; k->unsigned_count++)
			if (message_parse(a->rows[k->unsigned_count].raw, &m) || m.is_signed)
				break;
		command_gate_catch_up(k->owner->node->control, on_caught_up, k);
		return;
	}
	(void)buf_put_str(&result, "{\"messages\":[");
	for (size_t i = 0; i < a->count && count < k->limit; i++) {
		if (message_parse(a->rows[i].raw, &m) || k->owner->claim_count >= MESSAGE_CLAIMS_MAX)
			continue;
		t = find_claim(k->owner, &m.id);
		if (t && !mono_reached(t->until, now(k->owner))) { /* claimed during the query; more may follow it */
			k->must_requery = true;
			continue;
		}
		if (!admit_message(k, &a->rows[i], &m)) {
			k->must_requery = true;
			continue;
		}
		(void)buf_put_str(&result, count++ ? "," : "");
		write_message(k, a->rows[i], &m, &result);
	}
	if (k->newest_claim)
		k->newest_claim->is_newest = true;
	(void)buf_put_str(&result, "]}");
	k->cleared = 0;
	if (count)
		finish_take(k, buf_bytes(&result));
	else if (k->must_requery)
		query_unread(k);
	else
		wait_more(k);
	buf_deinit(&result);
}

static void query_unread(struct take_call *k)
{
	int64_t taken[MESSAGE_CLAIMS_MAX];
	struct msgdb_query q = {.what = MSGDB_FIND_UNREAD, .topic = k->topic, .limit = k->limit, .skip = taken};

	k->must_requery = k->is_querying;
	if (k->is_querying)
		return;
	for (const struct list *n = k->owner->claims.next; n != &k->owner->claims; n = n->next) {
		const struct claim *t = list_entry(n, struct claim, node);

		if (!mono_reached(t->until, now(k->owner)))
			taken[q.skip_count++] = t->number;
	}
	if (k->topic[0])
		q.cluster_ms = k->cluster_ms = messenger_cluster_ms(messages_of(k->owner->node)->messenger);
	q.skip_senders = k->postponed;
	q.skip_sender_count = k->postponed_count;
	if (k->cleared > 0)
		q.limit = k->cleared;
	if (is_gated(k) && k->owner->node->is_stopping)
		q.limit = 0; /* the commands stay `waiting` */
	if (will_act_at_once(k) && q.limit > MESSAGE_CLAIMS_MAX - k->owner->claim_count)
		q.limit = MESSAGE_CLAIMS_MAX - k->owner->claim_count; /* marks only what the client can get */
	if (q.limit == 0) {
		k->cleared = 0;
		wait_more(k);
		return;
	}
	k->is_querying = true;
	k->is_taking = q.takes = is_gated(k) ? k->cleared > 0 : will_act_at_once(k);
	msgdb_find(messenger_db(messages_of(k->owner->node)->messenger), &q, on_unread, k);
}

static void on_timer(void *arg, mono_t at)
{
	(void)at;
	query_unread(arg);
}

/* Reads the sender filter. A removed sender is an error only if no other is left. */
static struct answer *read_from(struct call *c, struct take_call *k)
{
	const json_t *words = call_param(c, "from"), *word;
	struct answer *refused;
	struct peer_id *peers;
	size_t i, count;

	k->has_filter = words != NULL;
	json_array_foreach(words, i, word)
		k->admins |= strcmp(json_string_value(word), MESSAGE_FROM_ADMINS) == 0;
	if (!words)
		return NULL;
	refused = call_select_peers(c, "from", SELECT_SENDERS, &peers, &count);
	if (!refused && !k->admins && count == 0)
		refused = call_receivers(c, "from", &peers, &count); /* for its error */
	free(peers);
	if (!refused)
		k->from = json_deep_copy(words);
	return refused;
}

static struct answer *read_postponed(struct call *c, struct take_call *k)
{
	const json_t *ids = call_param(c, "postpone"), *id;
	size_t i;

	k->postponed_count = json_array_size(ids);
	k->postponed = ids ? xcalloc(k->postponed_count + 1, sizeof(*k->postponed)) : NULL;
	json_array_foreach (ids, i, id)
		if (peer_id_parse(bytes_str(json_string_value(id)), &k->postponed[i]))
			return call_refuse_param(c, "postpone", "must contain only peer IDs");
	return NULL;
}

static void release_postponed(const struct take_call *k)
{
	for (size_t i = 0; i < k->postponed_count; i++)
		list_each (node, &k->owner->claims) {
			struct claim *t = list_entry(node, struct claim, node);

			if (t->client == k->client && peer_id_eq(&t->from, &k->postponed[i]))
				release_claim(k->owner, t);
		}
}

struct answer *do_MSG_TAKE(struct call *c)
{
	struct message_clients *b = messages_of(call_node(c))->clients;
	const char *topic = call_text(c, "topic");
	uint64_t limit, wait_ms;
	struct answer *answer = call_uint(c, "limit", 1, 100, 1, &limit);
	struct take_call *k;

	if (!answer && !messages_of(call_node(c))->messenger)
		answer = call_fail(c, RPC_ERR_UNSUPPORTED, "messaging is disabled on this node: msg.mode is off");
	if (!answer)
		answer = call_uint(c, "wait_ms", 0, WAIT_MS_MAX, 0, &wait_ms);
	if (!answer && topic && !message_topic_is_valid(bytes_str(topic)))
		answer = call_refuse_param(c, "topic", "must be 1 to 64 characters from a-z 0-9 . _ -");
	if (answer)
		return answer;
	k = xcalloc(1, sizeof(*k));
	answer = read_postponed(c, k);
	if (!answer)
		answer = read_from(c, k);
	if (answer) {
		free(k->postponed);
		free(k);
		return answer;
	}
	answer = call_later(c, &k->ticket);
	k->owner = b;
	k->client = call_client(c);
	k->limit = (size_t)limit;
	k->holds = call_flag(c, "hold");
	k->defers_start = call_flag(c, "defer_start");
	k->facts.may_lack_quorum = call_flag(c, "without_quorum");
	k->until = mono_add_ms(now(b), (int64_t)wait_ms);
	k->timer = TIMER(on_timer, k);
	if (topic)
		(void)text_copy(k->topic, sizeof(k->topic), bytes_str(topic));
	list_append(&b->take_calls, &k->node);
	note_reader(k);
	release_postponed(k);
	query_unread(k);
	return answer;
}

static const struct claim *find_claim_by_ref(const struct message_clients *b, const char *ref)
{
	struct msgdb_query q;

	if (!parse_message_ref(ref, &q))
		return NULL;
	if (q.has_id)
		return find_claim(b, &q.id);
	list_each (node, &b->claims)
		if (list_entry(node, struct claim, node)->number == q.before)
			return list_entry(node, struct claim, node);
	return NULL;
}

/* A command that counts as done could no longer be stopped, and its result would be lost. */
struct answer *do_MSG_READ(struct call *c)
{
	const json_t *refs = call_param(c, "ids"), *ref;
	size_t i;

	json_array_foreach (refs, i, ref) {
		const struct claim *t =
			find_claim_by_ref(messages_of(call_node(c))->clients, json_string_value(ref));

		if (t && t->is_command && t->is_started && t->client != call_client(c))
			return call_fail(
				c, RPC_ERR_UNSUPPORTED, "cannot mark a command as read while its handler is running");
		/* The order is stored only now, because the client might have called msg.start for each command. */
		if (t && t->is_newest)
			msgdb_apply_event(messenger_db(messages_of(call_node(c))->messenger),
				&(struct msgdb_event){.number = t->number,
					.event = COMMAND_ON_TAKE,
					.now_ms = messenger_unix_ms(messages_of(call_node(c))->messenger),
					.cluster_ms = messenger_cluster_ms(messages_of(call_node(c))->messenger)},
				NULL, NULL);
	}
	return call_for_each_message(c, messenger_mark_read);
}

/* ---- events ---- */

static enum event_type event_type_of(enum messenger_event_kind kind)
{
	switch (kind) {
	case MESSENGER_RECEIVED: return EVENT_MSG_RECEIVED;
	case MESSENGER_DELIVERED: return EVENT_MSG_DELIVERED;
	case MESSENGER_READ: return EVENT_MSG_READ;
	case MESSENGER_DEAD: break;
	}
	return EVENT_MSG_DEAD;
}

void control_send_message_event(struct control *c, const struct messenger_event *event)
{
	enum event_type type = event_type_of(event->kind);
	char id[MESSAGE_ID_TEXT_SIZE], reply[MESSAGE_ID_TEXT_SIZE];

	if (events_wanted(c, type))
		events_send(c, type,
			json_pack("{s:s, s:o, s:o, s:o, s:o}", "id", message_id_text(&event->id, id), "peer_id",
				shape_peer(&event->peer), "topic", shape_text(event->topic), "in_reply_to",
				event->in_reply_to ? json_string(message_id_text(event->in_reply_to, reply))
						   : json_null(),
				"reason", event->why ? json_string(message_refusal_name(event->why)) : json_null()));
	if (event->kind != MESSENGER_RECEIVED)
		return;
	list_each (node, &messages_of(c->node)->clients->take_calls) {
		struct take_call *k = list_entry(node, struct take_call, node);

		if (strcmp(k->topic, event->topic) == 0)
			query_unread(k);
	}
}

void message_clients_disconnect(struct control *c, const struct client *client)
{
	bool any = false;

	if (!messages_of(c->node)->clients)
		return;
	forget_reader(messages_of(c->node)->clients, client);
	list_each (node, &messages_of(c->node)->clients->claims) {
		struct claim *t = list_entry(node, struct claim, node);

		if (t->client != client)
			continue;
		if (t->is_command)
			interrupt_command(messages_of(c->node)->clients, t->number);
		release_claim(messages_of(c->node)->clients, t);
		any = true;
	}
	list_each (node, &messages_of(c->node)->clients->take_calls) {
		struct take_call *k = list_entry(node, struct take_call, node);

		if (k->client == client)
			k->until = MONO_ZERO; /* ends after its next query */
		if (any || k->client == client)
			query_unread(k);
	}
}

/* ---- lifecycle ---- */

struct message_clients *message_clients_new(const struct control_node *n)
{
	struct message_clients *b = xcalloc(1, sizeof(*b));

	b->node = n;
	list_init(&b->claims);
	list_init(&b->take_calls);
	list_init(&b->readers);
	return b;
}

void message_clients_free(struct message_clients *b)
{
	if (!b)
		return;
	list_each (node, &b->take_calls) {
		struct take_call *k = list_entry(node, struct take_call, node);

		loop_timer_stop(b->node->loop, &k->timer);
		if (k->is_querying) {
			k->owner = NULL; /* on_unread() ends the call */
			list_remove(node);
		} else {
			finish_take(k, NO_MESSAGES);
		}
	}
	list_each (node, &b->claims)
		release_claim(b, list_entry(node, struct claim, node));
	forget_reader(b, NULL);
	free(b);
}
