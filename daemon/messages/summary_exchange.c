/* SPDX-License-Identifier: Apache-2.0 */
/* summary_exchange.c: compares unsettled messages with their recipients (proto/messages/summary.h).
 *
 * A comparison runs when a peer connects, and then every SUMMARY_INTERVAL_MS while a message is unsettled. It never
 * dials, and it sends nothing if all messages are settled. */
#include <assert.h>
#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "proto/p2pos/protocols.h"

#define REQUESTS_MAX 64 /* incoming requests that wait for the database; further ones are reset */

/* A peer that may have unsettled messages from this node. */
struct comparison {
	struct peer_id peer;
	struct summaries *owner;
	struct summary *page; /* NULL between comparisons */
	struct ask *request;  /* NULL unless one is in flight */
	int64_t cursor;       /* the number of the last message of the page */
	bool has_next_page;
	bool is_unsettled; /* another comparison is needed after the interval */
	bool must_repeat;  /* another comparison is needed at once */
	UT_hash_handle hh;
};

struct summaries {
	struct messenger *m;
	struct comparison *comparisons;
	struct timer timer;
	size_t request_count;
};

static void start_comparison(struct comparison *c);

static void arm_timer(struct summaries *s)
{
	if (!timer_is_armed(&s->timer))
		loop_timer_in_ms(s->m->o.loop, &s->timer, SUMMARY_INTERVAL_MS);
}

static void free_comparison(struct comparison *c)
{
	if (c->request)
		ask_cancel(c->request);
	assert(c->owner->comparisons); /* it contains `c` */
	HASH_DEL(c->owner->comparisons, c);
	free(c->page);
	free(c);
}

static void finish_comparison(struct comparison *c, int err)
{
	free(c->page);
	c->page = NULL;
	if (c->must_repeat)
		start_comparison(c);
	else if (err || c->is_unsettled)
		arm_timer(c->owner);
	else
		free_comparison(c);
}

/* ---- the sender's side ---- */

static void on_listed(void *arg, const struct msgdb_result *a);

static void list_page(struct comparison *c)
{
	struct messenger *m = c->owner->m;

	msgdb_list_unsettled(m->msgdb, &c->peer, c->cursor, c->page, on_listed, c);
}

static void finish_page(struct comparison *c, int err)
{
	if (!err && c->has_next_page)
		list_page(c);
	else
		finish_comparison(c, err);
}

void summaries_execute(struct messenger *m, const struct peer_id *peer, const struct summary_entry *e)
{
	struct messenger_event event = {.kind = MESSENGER_DELIVERED, .id = e->id, .peer = *peer};

	switch (e->action) {
	case SUMMARY_SETTLE:
	case SUMMARY_WAIT: return;
	case SUMMARY_RESEND:
		delivery_on_backlog(m->delivery, peer, loop_now(m->o.loop));
		messenger_schedule_delivery(m);
		return;
	case SUMMARY_MARK_DELIVERED: break;
	case SUMMARY_MARK_READ: event.kind = MESSENGER_READ; break;
	case SUMMARY_MARK_CANCELLED:
		event.kind = MESSENGER_DEAD;
		event.why = MESSAGE_CANCELLED;
		break;
	}
	m->o.on_news(m->o.arg, &event);
}

static void on_applied(void *arg, const struct msgdb_result *a)
{
	struct comparison *c = arg;

	for (size_t i = 0; i < c->page->count && !a->err; i++) {
		const struct summary_entry *e = &c->page->entries[i];

		c->is_unsettled |= e->action == SUMMARY_WAIT;
		c->must_repeat |= e->action == SUMMARY_MARK_DELIVERED; /* it may have been read as well */
		summaries_execute(c->owner->m, &c->peer, e);
	}
	finish_page(c, a->err);
}

static void on_response(void *arg, int err, struct bytes response)
{
	struct comparison *c = arg;
	struct messenger *m = c->owner->m;

	c->request = NULL;
	if (!err)
		err = summary_parse_response(response, c->page);
	if (err)
		finish_comparison(c, err);
	else
		msgdb_apply_summary(m->msgdb, &c->peer, c->page, messenger_unix_ms(m), on_applied, c);
}

int summaries_send(struct messenger *m, const struct peer_id *peer, const struct summary *summary, struct ask_opts opts,
	void *arg, struct ask **ret)
{
	struct buf request = BUF_INIT;
	int err;

	summary_encode_request(&request, summary);
	opts.conn = swarm_find(m->o.swarm, peer);
	opts.protocol = PROTOCOL_MESSAGE_SUMMARY;
	opts.question = buf_bytes(&request);
	opts.answer_limits = &summary_limits;
	opts.arg = arg;
	err = ask_send(m->o.streams, &opts, ret);
	buf_deinit(&request);
	return err;
}

static void on_listed(void *arg, const struct msgdb_result *a)
{
	const struct ask_opts opts = {.timeout_ms = ASK_ANSWER_MS, .on_done = on_response};
	struct comparison *c = arg;
	int err;

	c->cursor = a->last;
	c->has_next_page = a->more;
	if (a->err || c->page->count == 0) {
		finish_page(c, a->err);
		return;
	}
	c->page->has_commands = true;
	err = summaries_send(c->owner->m, &c->peer, c->page, opts, c, &c->request);
	if (err) {
		c->request = NULL;
		finish_comparison(c, err);
	}
}

static void start_comparison(struct comparison *c)
{
	const struct messenger *m = c->owner->m;

	if (!messenger_can_reach(m, &c->peer) || peer_id_eq(&c->peer, swarm_self(m->o.swarm))) {
		free_comparison(c); /* the next connection starts a new one */
		return;
	}
	c->page = xcalloc(1, sizeof(*c->page));
	c->cursor = 0;
	c->is_unsettled = c->must_repeat = false;
	list_page(c);
}

static void on_timer(void *arg, mono_t at)
{
	struct summaries *s = arg;
	struct comparison *c, *next;

	(void)at;
	HASH_ITER(hh, s->comparisons, c, next)
		if (!c->page)
			start_comparison(c);
}

static struct comparison *get_comparison(struct summaries *s, const struct peer_id *peer)
{
	struct comparison *c;

	HASH_FIND(hh, s->comparisons, peer, sizeof(*peer), c);
	if (c)
		return c;
	c = xcalloc(1, sizeof(*c));
	c->peer = *peer;
	c->owner = s;
	HASH_ADD(hh, s->comparisons, peer, sizeof(c->peer), c);
	return c;
}

void summaries_compare_now(struct summaries *s, const struct peer_id *peer)
{
	struct comparison *c;

	if (!msgdb_exists(s->m->msgdb))
		return;
	c = get_comparison(s, peer);
	c->must_repeat = true;
	if (!c->page)
		start_comparison(c);
}

void summaries_compare_later(struct summaries *s, const struct peer_id *peer)
{
	get_comparison(s, peer)->is_unsettled = true;
	arm_timer(s);
}

/* ---- the recipient's side ---- */

struct request {
	struct summaries *owner;
	struct ask_call *call;
	struct peer_id from;
	struct summary summary;
};

static void on_states(void *arg, const struct msgdb_result *a)
{
	struct request *r = arg;
	struct buf response = BUF_INIT;

	if (a->err) {
		command_queries_note_failure(r->owner->m, &r->from, &r->summary);
		ask_refuse(r->call);
	} else {
		command_queries_find_unhandled(r->owner->m, &r->summary, a);
		summary_encode_response(&response, &r->summary);
		ask_answer(r->call, buf_bytes(&response));
	}
	buf_deinit(&response);
	r->owner->request_count--;
	free(r);
}

static void on_request(void *arg, struct ask_call *call, int err, struct bytes text)
{
	struct summaries *s = arg;
	struct request *r = xcalloc(1, sizeof(*r));

	if (err || s->request_count == REQUESTS_MAX || summary_parse_request(text, &r->summary)) {
		ask_refuse(call);
		free(r);
		return;
	}
	r->owner = s;
	r->call = call;
	r->from = *ask_call_peer(call);
	s->request_count++;
	msgdb_get_states(s->m->msgdb, ask_call_peer(call), &r->summary, messenger_unix_ms(s->m), on_states, r);
}

struct summaries *summaries_new(struct messenger *m)
{
	struct summaries *s = xcalloc(1, sizeof(*s));
	const struct ask_service service = {
		.protocol = PROTOCOL_MESSAGE_SUMMARY, .limits = &summary_limits, .on_question = on_request, .arg = s};

	s->m = m;
	s->timer = TIMER(on_timer, s);
	(void)ask_serve(m->o.streams, &service); /* the table has room for every protocol of the daemon */
	return s;
}

void summaries_free(struct summaries *s)
{
	struct comparison *c, *next;

	loop_timer_stop(s->m->o.loop, &s->timer);
	HASH_ITER(hh, s->comparisons, c, next)
		free_comparison(c);
	free(s);
}
