/* SPDX-License-Identifier: Apache-2.0 */
/* msg.take and msg.read: each message to one program at a time, again when it did not say that it is done. */
#include "daemon/api/message_clients.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/control/client.h"
#include "daemon/control/events.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

#define WAIT_MS_MAX   50000
#define NOTHING       BYTES_LIT("{\"messages\":[]}")
#define ADMINS        "admins" /* among the words of `from`: whoever sends it, an admin has signed it */

/* A message in the hands of a client. */
struct taken {
	struct list node;
	struct message_id id;
	int64_t number;
	const struct client *client;
	mono_t until;
	UT_hash_handle hh; /* in mailbox.by_id */
};

/* A call of msg.take. */
struct taker {
	struct list node;
	struct mailbox *box; /* NULL: the socket is closed */
	struct ticket *ticket;
	const struct client *client;
	char topic[MESSAGE_TOPIC_MAX + 1];
	size_t limit;
	bool is_choosy, admins; /* those of `from` alone, and what admins signed */
	struct peer_id *from;
	size_t from_count;
	bool holds;
	mono_t until;
	bool is_asking;      /* the disk */
	bool is_called;      /* another one came meanwhile */
	struct timer timer;
};

struct mailbox {
	struct control *control;
	struct list taken; /* struct taken */
	struct taken *by_id;
	size_t taken_count;
	struct list takers;
};

/* ---- taking ---- */

static mono_t now(const struct mailbox *b)
{
	return loop_now(b->control->loop);
}

static void release(struct mailbox *b, struct taken *t)
{
	assert(b->by_id); /* what stands in `taken` stands there too */
	list_remove(&t->node);
	HASH_DEL(b->by_id, t);
	b->taken_count--;
	free(t);
}

static struct taken *find(const struct mailbox *b, const struct message_id *id)
{
	struct taken *t;

	HASH_FIND(hh, b->by_id, id, sizeof(*id), t);
	return t;
}

static void look(struct taker *k);

void mailbox_wake(struct mailbox *b)
{
	list_each (node, &b->takers)
		look(list_entry(node, struct taker, node));
}

void mailbox_release(struct mailbox *b, const struct message_id *id)
{
	struct taken *t = find(b, id);
	bool was_full = b->taken_count == MAILBOX_TAKEN_MAX;

	if (!t)
		return;
	release(b, t);
	if (was_full)
		mailbox_wake(b);
}

static void hand_over(struct taker *k, const struct message_id *id, int64_t number)
{
	struct taken *t = find(k->box, id);

	if (t)
		release(k->box, t); /* somebody had it for too long */
	t = xcalloc(1, sizeof(*t));
	t->id = *id;
	t->number = number;
	t->client = k->client;
	t->until = k->holds ? MONO_NEVER : mono_add_ms(now(k->box), MAILBOX_TAKEN_MS);
	list_append(&k->box->taken, &t->node);
	HASH_ADD(hh, k->box->by_id, id, sizeof(t->id), t);
	k->box->taken_count++;
}

static void taker_end(struct taker *k, struct bytes result)
{
	ticket_ok_text(k->ticket, result);
	if (k->box)
		loop_timer_stop(k->box->control->loop, &k->timer);
	list_remove(&k->node);
	free(k->from);
	free(k);
}

static bool may_have(const struct taker *k, const struct message *m)
{
	const struct control_node *n = k->box->control->node;
	struct peer_id signer;

	for (size_t i = 0; i < k->from_count; i++)
		if (peer_id_eq(&k->from[i], &m->from))
			return true;
	/* What is for programs comes from members, unless a contact is named. */
	if (!k->is_choosy)
		return !k->topic[0] || core_is_member(n->core, &m->from);
	return k->admins && mailbox_signer(n, m, &signer);
}

/* Nobody is to act on it, now or later. */
static void refuse(const struct taker *k, const struct message *m)
{
	const struct msgdb_mark mark = {.id = m->id, .state = MSGDB_READ, .now_ms = m->created_ms};

	log_warn("MESSAGE", "message_refused", kv_peer("peer_id", &m->from), kv_text("topic", k->topic),
		kv_text("reason", k->admins ? "not_signed_by_an_admin" : "sender_not_wanted"));
	msgdb_mark(messenger_db(k->box->control->node->messenger), &mark, NULL, NULL);
	if (k->topic[0])
		mailbox_report_rejected(k->box->control->node, m, k->admins ? "the command is not signed by an admin"
			: "the handler does not accept this sender");
}

/* Waits for another one, or for one that somebody took and did not confirm. */
static void wait_more(struct taker *k)
{
	mono_t when = k->until;

	if (mono_reached(k->until, now(k->box))) {
		taker_end(k, NOTHING);
		return;
	}
	list_each (node, &k->box->taken) {
		mono_t until = list_entry(node, struct taken, node)->until;

		if (!mono_reached(until, now(k->box)))
			when = mono_min(when, until);
	}
	loop_timer_set(k->box->control->loop, &k->timer, when);
}

static void on_unread(void *arg, const struct msgdb_result *a)
{
	struct taker *k = arg;
	struct buf result = BUF_INIT; /* no maximum */
	const struct taken *t;
	struct message m;
	size_t count = 0;

	k->is_asking = false;
	if (!k->box || a->err || !ticket_is_wanted(k->ticket)) {
		taker_end(k, NOTHING); /* an error of the disk shows where messages are sent */
		return;
	}
	(void)buf_put_str(&result, "{\"messages\":[");
	for (size_t i = 0; i < a->count && count < k->limit; i++) {
		if (message_parse(a->rows[i].raw, &m) || k->box->taken_count >= MAILBOX_TAKEN_MAX)
			continue;
		t = find(k->box, &m.id);
		if (t && !mono_reached(t->until, now(k->box))) { /* while the disk was asked: there may be others behind it, too */
			k->is_called = true;
			continue;
		}
		if (!may_have(k, &m)) {
			refuse(k, &m);
			k->is_called = true;
			continue;
		}
		hand_over(k, &m.id, a->rows[i].number);
		(void)buf_put_str(&result, count++ ? "," : "");
		mailbox_print(&result, k->box->control->node, &a->rows[i]);
	}
	(void)buf_put_str(&result, "]}");
	if (count)
		taker_end(k, buf_bytes(&result));
	else if (k->is_called)
		look(k);
	else
		wait_more(k);
	buf_deinit(&result);
}

static void look(struct taker *k)
{
	int64_t taken[MAILBOX_TAKEN_MAX];
	struct msgdb_query q = {.what = MSGDB_FIND_UNREAD, .topic = k->topic, .limit = k->limit, .skip = taken};

	k->is_called = k->is_asking;
	if (k->is_asking)
		return;
	for (const struct list *n = k->box->taken.next; n != &k->box->taken; n = n->next) {
		const struct taken *t = list_entry(n, struct taken, node);

		if (!mono_reached(t->until, now(k->box)))
			taken[q.skip_count++] = t->number;
	}
	k->is_asking = true;
	msgdb_find(messenger_db(k->box->control->node->messenger), &q, on_unread, k);
}

static void on_timer(void *arg, mono_t at)
{
	(void)at;
	look(arg);
}

/* Whose messages it wants. */
static struct answer *read_from(struct call *c, struct taker *k)
{
	const json_t *words = call_param(c, "from"), *word;
	size_t i;

	k->is_choosy = words != NULL;
	json_array_foreach(words, i, word)
		k->admins |= strcmp(json_string_value(word), ADMINS) == 0;
	return words && !(k->admins && i == 1) ? call_receivers(c, "from", &k->from, &k->from_count) : NULL;
}

struct answer *do_MSG_TAKE(struct call *c)
{
	struct mailbox *b = call_client(c)->control->mailbox;
	const char *topic = call_text(c, "topic");
	uint64_t limit, wait_ms;
	struct answer *answer = call_uint(c, "limit", 1, 100, 1, &limit);
	struct taker *k;

	if (!answer && !call_node(c)->messenger)
		answer = call_fail(c, RPC_ERR_UNSUPPORTED, "messaging is disabled on this node: msg.mode is off");
	if (!answer)
		answer = call_uint(c, "wait_ms", 0, WAIT_MS_MAX, 0, &wait_ms);
	if (!answer && topic && !message_topic_is_valid(bytes_str(topic)))
		answer = call_refuse_param(c, "topic", "must be 1 to 64 characters from a-z 0-9 . _ -");
	if (answer)
		return answer;
	k = xcalloc(1, sizeof(*k));
	answer = read_from(c, k);
	if (answer) {
		free(k);
		return answer;
	}
	answer = call_later(c, &k->ticket);
	k->box = b;
	k->client = call_client(c);
	k->limit = (size_t)limit;
	k->holds = call_flag(c, "hold");
	k->until = mono_add_ms(now(b), (int64_t)wait_ms);
	k->timer = TIMER(on_timer, k);
	if (topic)
		(void)text_copy(k->topic, sizeof(k->topic), bytes_str(topic));
	list_append(&b->takers, &k->node);
	look(k);
	return answer;
}

struct answer *do_MSG_READ(struct call *c)
{
	return mailbox_each(c, messenger_mark_read);
}

/* ---- news ---- */

static enum event_type event_of(enum messenger_event_kind kind)
{
	switch (kind) {
	case MESSENGER_RECEIVED: return EVENT_MSG_RECEIVED;
	case MESSENGER_DELIVERED: return EVENT_MSG_DELIVERED;
	case MESSENGER_READ: return EVENT_MSG_READ;
	case MESSENGER_DEAD: break;
	}
	return EVENT_MSG_DEAD;
}

void control_hear_mail(struct control *c, const struct messenger_event *news)
{
	enum event_type type = event_of(news->kind);
	char id[MESSAGE_ID_TEXT_SIZE], reply[MESSAGE_ID_TEXT_SIZE];

	if (events_wanted(c, type))
		events_send(c, type,
			json_pack("{s:s, s:o, s:o, s:o, s:o}", "id", message_id_text(&news->id, id), "peer_id",
				shape_peer(&news->peer), "topic", shape_text(news->topic), "in_reply_to",
				news->in_reply_to ? json_string(message_id_text(news->in_reply_to, reply)) : json_null(), "reason",
				news->why ? json_string(message_refusal_name(news->why)) : json_null()));
	if (news->kind != MESSENGER_RECEIVED)
		return;
	list_each (node, &c->mailbox->takers) {
		struct taker *k = list_entry(node, struct taker, node);

		if (strcmp(k->topic, news->topic) == 0)
			look(k);
	}
}

void mailbox_client_gone(struct control *c, const struct client *client)
{
	bool any = false;

	if (!c->mailbox)
		return;
	list_each (node, &c->mailbox->taken)
		if (list_entry(node, struct taken, node)->client == client) {
			release(c->mailbox, list_entry(node, struct taken, node));
			any = true;
		}
	list_each (node, &c->mailbox->takers) {
		struct taker *k = list_entry(node, struct taker, node);

		if (k->client == client)
			k->until = MONO_ZERO; /* ends as soon as somebody looks at it */
		if (any || k->client == client)
			look(k);
	}
}

/* ---- life ---- */

struct mailbox *mailbox_new(struct control *c)
{
	struct mailbox *b = xcalloc(1, sizeof(*b));

	b->control = c;
	list_init(&b->taken);
	list_init(&b->takers);
	return b;
}

void mailbox_free(struct mailbox *b)
{
	if (!b)
		return;
	list_each (node, &b->takers) {
		struct taker *k = list_entry(node, struct taker, node);

		loop_timer_stop(b->control->loop, &k->timer);
		if (k->is_asking) {
			k->box = NULL; /* the disk's answer finds nobody */
			list_remove(node);
		} else {
			taker_end(k, NOTHING);
		}
	}
	list_each (node, &b->taken)
		release(b, list_entry(node, struct taken, node));
	free(b);
}
