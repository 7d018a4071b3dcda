/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/cluster/history.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/cluster/drive_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/p2pos/protocols.h"
#include "proto/p2pos/versions.h"

#define CLIENTS_MAX     64 /* members whose requests are counted; while all are active, others are refused */
#define WINDOW_MS       10000              /* each may send WINDOW_REQUESTS in this time; further ones are refused */
#define WINDOW_REQUESTS 64
#define CLOCK_SLACK_NS  (300 * NS_PER_SEC) /* a clock may have been set since; the reader filters exactly */

static const struct json_limits request_limits = HISTORY_REQUEST_LIMITS;
static const struct json_limits answer_limits = HISTORY_RESPONSE_LIMITS;

struct client {
	struct peer_id peer;
	mono_t since;
	unsigned requests;
};

struct histories {
	struct drive *d;
	mono_t started;
	struct client clients[CLIENTS_MAX];
	struct list collections; /* struct collection */
	size_t collection_count;
	struct list served;  /* struct served: calls that wait for the database */
	struct claims_table claims;
};

/* ---- this node's own ---- */

struct history_event history_of_row(const struct store_row *r, char hash[2 * SNAPSHOT_HASH_BYTES + 1])
{
	struct history_event e = {.at = r->at, .peer = r->peer, .members = r->members, .rtt_ms = r->rtt_ms};

	switch (r->kind) {
	case STORE_ROW_STATE:
		e.kind = HISTORY_STATE;
		e.from = r->prev;
		e.to = r->next;
		e.online = r->online;
		e.reason = r->reason;
		return e;
	case STORE_ROW_PRESENCE:
		e.kind = HISTORY_PRESENCE;
		e.what = r->what;
		e.seq = (uint64_t)r->id;
		e.author = author_parse(bytes_str(r->addr));
		e.address = e.author.name.len ? NULL : r->addr;
		e.reason = r->reason;
		return e;
	case STORE_ROW_SNAPSHOT:
	case STORE_ROW_EVIDENCE: break;
	}
	e.kind = HISTORY_SNAPSHOT;
	e.what = r->kind == STORE_ROW_EVIDENCE ? "evidence" : "applied";
	e.issued_at = r->stamp.issued_at;
	e.source = r->what;
	e.hash = sodium_bin2hex(hash, 2 * SNAPSHOT_HASH_BYTES + 1, r->stamp.hash, SNAPSHOT_HASH_BYTES);
	return e;
}

static struct history_self self_of(struct drive *d)
{
	struct history_self s = {.version = P2POS_VERSION,
		.protocol = CLUSTER_PROTOCOL_VERSION,
		.data_format = DATA_FORMAT_VERSION,
		.uptime_s = (uint64_t)(mono_since_ms(drive_now(d), d->histories->started) / 1000),
		.issued_at = WALL_ZERO};
	struct core_view v;

	core_view(d->o.core, drive_wall(d), drive_now(d), &v);
	(void)text_copy(s.state, sizeof(s.state), bytes_str(core_state_name(v.state)));
	(void)text_copy(s.reason, sizeof(s.reason), bytes_str(v.reason ? v.reason : ""));
	s.since = v.state_since;
	if (v.snapshot) {
		s.issued_at = v.snapshot->issued_at;
		(void)sodium_bin2hex(s.hash, sizeof(s.hash), v.snapshot->hash, SNAPSHOT_HASH_BYTES);
	}
	return s;
}

/* The members to which this node is directly connected. */
static json_t *links_of(struct drive *d)
{
	json_t *links = json_object();
	struct core_member m;

	for (size_t i = 0; core_next_member(d->o.core, &i, CORE_PICK_CONNECTED, drive_wall(d), drive_now(d), &m);) {
		char text[PEER_ID_TEXT_SIZE];
		const int64_t us = m.rtt_ns / 1000;

		if (!m.self && m.conn && !peer_id_is_none(&m.peer) && json_object_size(links) < HISTORY_LINKS_MAX)
			json_object_set_new(links, peer_id_text(&m.peer, text),
				m.has_rtt ? json_real((double)us / 1000.0) : json_null());
	}
	return links;
}

/* A member of an older release refuses it. A lost receipt can only cause a second notification. */
static void push_receipt(struct drive *d, struct bytes receipt)
{
	struct ask_opts o = {.protocol = PROTOCOL_HISTORY, .question = receipt, .answer_limits = &answer_limits,
		.timeout_ms = HISTORY_TOTAL_MS};
	struct core_member m;

	for (size_t i = 0; core_next_member(d->o.core, &i, CORE_PICK_CONNECTED, drive_wall(d), drive_now(d), &m);) {
		o.conn = m.conn;
		if (!m.self && m.conn)
			(void)ask_send(d->o.streams, &o, NULL);
	}
}

bool drive_set_claims(struct drive *d, const char *hook, const json_t *claims)
{
	struct claims_table *t = &d->histories->claims;
	json_t *before = claims_table_get(t, hook, drive_now(d));
	bool has_changed = claims_table_set(t, hook, claims, drive_now(d));
	json_t *after = claims_table_get(t, hook, drive_now(d));
	struct buf receipt = BUF_WITH_MAX(request_limits.bytes_max);

	if (claims_encode_receipt(&receipt, hook, before, after, drive_wall(d)))
		push_receipt(d, buf_bytes(&receipt));
	buf_deinit(&receipt);
	json_decref(before);
	json_decref(after);
	return has_changed;
}

static json_t *get_claims(struct drive *d, const struct history_request *q)
{
	return q->hook[0] ? claims_table_get(&d->histories->claims, q->hook, drive_now(d)) : NULL;
}

static json_t *list_problems(struct drive *d, const struct history_request *q)
{
	json_t *all = q->problems && d->watch.list_problems ? d->watch.list_problems(d->watch.arg) : NULL;
	json_t *summary = history_summarize_problems(all);

	json_decref(all);
	return summary;
}

/* Requests one extra row, which shows whether more are left. */
static int query_rows(struct drive *d, const struct history_request *q, store_rows_fn *fn, void *arg)
{
	struct store_query query = {.states = true, .presence = true, .snapshots = true, .since = q->since,
		.until = q->until, .newest_first = true, .limits_routine = q->limits_routine,
		.max_routine = q->max_routine, .filter = q->filter, .self = *self_peer(d->o.self),
		.limit = q->limit < STORE_QUERY_ROWS_MAX ? q->limit + 1 : STORE_QUERY_ROWS_MAX};

	query.filter.keeps_context = true;
	return store_query(d->o.store, &query, fn, arg);
}

/* Returns the newest `limit` rows, newest first. A page ends between two timestamps, so that the next one can begin at
 * `ret_more`. If the rows of one timestamp fill a whole page, the rest of them is skipped. */
static json_t *page_of(const struct store_row *rows, size_t count, size_t limit, wall_t *ret_more)
{
	char hash[2 * SNAPSHOT_HASH_BYTES + 1];
	size_t n = count > limit ? limit : count;
	json_t *list = json_array();

	*ret_more = WALL_ZERO;
	if (count > limit) {
		*ret_more = rows[limit].at;
		while (n > 0 && wall_cmp(rows[n - 1].at, *ret_more) == 0)
			n--;
		if (n == 0) {
			n = limit;
			*ret_more = wall_add_ns(*ret_more, -1000);
		}
	}
	for (size_t i = 0; i < n; i++) {
		const struct history_event e = history_of_row(&rows[i], hash);

		json_array_append_new(list, history_event_json(&e, true));
	}
	return list;
}

/* ---- server ---- */

struct served {
	struct list node;
	struct drive *d; /* NULL after the driver, and with it the call, has been freed */
	struct ask_call *call;
	struct history_request q;
};

static void send_response(
	struct drive *d, struct ask_call *call, const struct history_request *q, json_t *take_events, wall_t more)
{
	const struct history_response a = {.now = drive_wall(d),
		.self = self_of(d),
		.links = q->links ? links_of(d) : NULL,
		.claims = get_claims(d, q),
		.problems = list_problems(d, q),
		.events = take_events,
		.more = more};
	struct buf out = BUF_WITH_MAX(answer_limits.bytes_max);

	if (history_response_encode(&out, &a))
		ask_refuse(call);
	else
		ask_answer(call, buf_bytes(&out));
	buf_deinit(&out);
	json_decref(a.links);
	json_decref(a.claims);
	json_decref(a.problems);
	json_decref(take_events);
}

static void on_served_rows(void *arg, int err, const struct store_row *rows, size_t count)
{
	struct served *s = arg;
	wall_t more;
	json_t *page;

	if (s->d) {
		list_remove(&s->node);
		if (err) {
			ask_refuse(s->call);
		} else {
			page = page_of(rows, count, s->q.limit, &more);
			send_response(s->d, s->call, &s->q, page, more);
		}
	}
	free(s);
}

static bool is_within_rate(struct histories *h, const struct peer_id *peer, mono_t now)
{
	struct client *a = NULL;

	for (size_t i = 0; i < CLIENTS_MAX; i++) {
		struct client *x = &h->clients[i];

		if (peer_id_eq(&x->peer, peer)) {
			a = x;
			break;
		}
		if (x->requests == 0 || mono_since_ms(now, x->since) >= WINDOW_MS)
			a = x;
	}
	if (!a)
		return false;
	if (!peer_id_eq(&a->peer, peer) || mono_since_ms(now, a->since) >= WINDOW_MS)
		*a = (struct client){.peer = *peer, .since = now};
	return a->requests++ < WINDOW_REQUESTS;
}

static void on_question(void *arg, struct ask_call *call, int err, struct bytes json)
{
	struct drive *d = arg;
	struct history_request q;
	struct served *s;

	/* A burst of receipts must not use up the rate, or the requests for claims would fail. */
	if (!err && claims_table_take_receipt(&d->histories->claims, json, drive_wall(d))) {
		ask_answer(call, BYTES_LIT("{}"));
		return;
	}
	if (!err)
		err = history_request_parse(json, &q);
	if (!err && !is_within_rate(d->histories, ask_call_peer(call), drive_now(d)))
		err = P2P_ERR_FULL;
	if (err) {
		log_info("NETWORK", "message_refused", kv_peer("peer_id", ask_call_peer(call)),
			kv_text("protocol", "history"), kv_err("reason", err));
		ask_refuse(call);
		return;
	}
	if (!q.limit) {
		send_response(d, call, &q, NULL, WALL_ZERO);
		return;
	}
	s = xcalloc(1, sizeof(*s));
	s->d = d;
	s->call = call;
	s->q = q;
	list_append(&d->histories->served, &s->node);
	if (query_rows(d, &q, on_served_rows, s)) {
		list_remove(&s->node);
		ask_refuse(call);
		free(s);
	}
}

/* ---- client ---- */

struct source {
	struct collection *g;
	struct ask *ask;    /* the request in progress */
	uint64_t conn;
	mono_t asked_at;
	bool is_clock_known;        /* its first response has arrived; time ranges need its clock offset */
	wall_t since, until; /* of the next page, by its clock */
	struct history_report report;
};

struct collection {
	struct list node;
	struct drive *d; /* NULL after `on_done` has been called */
	struct history_request q;
	history_done_fn *on_done;
	void *arg;
	size_t count, open;
	bool waits_for_rows;
	struct timer timer;
	struct source *sources;
};

static void collection_free(struct collection *g)
{
	for (size_t i = 0; i < g->count; i++) {
		json_decref(g->sources[i].report.links);
		json_decref(g->sources[i].report.claims);
		json_decref(g->sources[i].report.problems);
		json_decref(g->sources[i].report.receipts);
		json_decref(g->sources[i].report.events);
	}
	free(g->sources);
	free(g);
}

/* Pages arrive newest first. */
static void reverse_events(json_t *events)
{
	size_t n = json_array_size(events);

	for (size_t i = 0; i < n / 2; i++) {
		json_t *a = json_incref(json_array_get(events, i)), *b = json_incref(json_array_get(events, n - 1 - i));

		json_array_set_new(events, i, b);
		json_array_set_new(events, n - 1 - i, a);
	}
}

static void finish_collection(struct collection *g, int err)
{
	struct history_report *report = xcalloc(g->count, sizeof(*report));

	loop_timer_stop(g->d->o.loop, &g->timer);
	list_remove(&g->node);
	g->d->histories->collection_count--;
	g->d = NULL;
	for (size_t i = 0; i < g->count; i++) {
		struct source *t = &g->sources[i];

		if (t->ask) {
			ask_cancel(t->ask);
			t->ask = NULL;
			if (!t->report.events)
				t->report.err = P2P_ERR_TIMEOUT;
		}
		reverse_events(t->report.events);
		report[i] = t->report;
	}
	g->on_done(g->arg, err, report, g->count);
	free(report);
	if (!g->waits_for_rows)
		collection_free(g);
}

static void finish_source(struct collection *g)
{
	if (--g->open == 0)
		finish_collection(g, 0);
}

static void on_timeout(void *arg, mono_t now)
{
	(void)now;
	finish_collection(arg, 0);
}

static void request_page(struct source *t);

static int64_t diff_ns(wall_t a, wall_t b)
{
	const int64_t most = INT64_MAX / NS_PER_SEC - 1; /* 292 years */
	int64_t sec = a.sec - b.sec;

	return (sec > most ? most : sec < -most ? -most : sec) * NS_PER_SEC + a.nsec - b.nsec;
}

/* The member read `now` from its clock at some time between the request and the response. The loop's cached time would
 * leave a stall during this turn out of the round trip, although the wall clock includes it. */
static void compare_clocks(struct source *t, wall_t now)
{
	struct drive *d = t->g->d;
	wall_t received = drive_wall(d);
	int64_t took = mono_since_ns(loop_clock(d->o.loop), t->asked_at);

	if (t->report.events && took / 2 >= t->report.within_ns)
		return; /* an earlier page gave a better estimate */
	t->report.within_ns = took / 2;
	t->report.ahead_ns = diff_ns(now, wall_add_ns(received, -took / 2));
}

static wall_t to_peer_clock(const struct source *t, wall_t at, int64_t slack_ns)
{
	return wall_is_zero(at) ? at : wall_add_ns(at, t->report.ahead_ns + slack_ns);
}

static void on_answer(void *arg, int err, struct bytes json)
{
	struct source *t = arg;
	struct history_response a;
	size_t have;

	t->ask = NULL;
	if (!err)
		err = history_response_parse(json, &a);
	if (err) {
		if (!t->report.events)
			t->report.err = err;
		finish_source(t->g);
		return;
	}
	compare_clocks(t, a.now);
	t->report.self = a.self;
	if (!t->report.links)
		t->report.links = json_incref(a.links);
	json_decref(a.links);
	json_decref(t->report.claims);
	t->report.claims = a.claims;
	json_decref(t->report.problems);
	t->report.problems = a.problems;
	if (!t->report.events)
		t->report.events = json_array();
	if (!t->is_clock_known && t->g->q.limit) {
		json_decref(a.events);
		t->is_clock_known = true;
		t->since = to_peer_clock(t, t->g->q.since, -CLOCK_SLACK_NS);
		t->until = to_peer_clock(t, t->g->q.until, CLOCK_SLACK_NS);
		request_page(t);
		return;
	}
	json_array_extend(t->report.events, a.events);
	json_decref(a.events);
	have = json_array_size(t->report.events);
	t->report.complete = wall_is_zero(a.more);
	/* A member that always reports more events must not cause endless requests. */
	if (t->report.complete || have >= t->g->q.limit ||
		(!wall_is_zero(t->until) && wall_cmp(a.more, t->until) >= 0)) {
		finish_source(t->g);
		return;
	}
	t->until = a.more;
	request_page(t);
}

static void request_page(struct source *t)
{
	struct drive *d = t->g->d;
	struct history_request q = t->g->q;
	struct buf text = BUF_WITH_MAX(request_limits.bytes_max);
	struct ask_opts o = {.conn = t->conn, .protocol = PROTOCOL_HISTORY, .answer_limits = &answer_limits,
		.timeout_ms = HISTORY_TOTAL_MS, .on_done = on_answer, .arg = t};
	int err;

	q.limit = t->is_clock_known ? q.limit - json_array_size(t->report.events) : 0;
	q.links = q.links && !t->is_clock_known;
	q.since = t->since;
	q.until = t->until;
	(void)history_request_encode(&text, &q); /* always fits */
	o.question = buf_bytes(&text);
	t->asked_at = drive_now(d);
	err = ask_send(d->o.streams, &o, &t->ask);
	buf_deinit(&text);
	if (err) {
		t->ask = NULL;
		if (!t->report.events)
			t->report.err = err;
		finish_source(t->g);
	}
}

static bool supports_history(const struct drive *d, uint64_t conn)
{
	return identify_has_protocol(d->o.identify, conn, PROTOCOL_HISTORY);
}

/* Copies the version from the agent string of identify, such as "p2pos/20261120-0800". */
static void copy_version(const struct drive *d, struct source *t)
{
	const char *agent = identify_agent(d->o.identify, t->conn);

	(void)text_copy(t->report.self.version, sizeof(t->report.self.version),
		bytes_str(strncmp(agent, "p2pos/", 6) == 0 ? agent + 6 : agent));
}

static void on_own_rows(void *arg, int err, const struct store_row *rows, size_t count)
{
	struct collection *g = arg;
	struct history_report *own = &g->sources[0].report;
	wall_t more;

	g->waits_for_rows = false;
	if (!g->d) {
		collection_free(g);
		return;
	}
	own->err = err;
	if (!err) {
		own->events = page_of(rows, count, g->q.limit, &more);
		own->complete = wall_is_zero(more) && count < STORE_QUERY_ROWS_MAX;
	}
	finish_source(g);
}

static void query_self(struct collection *g)
{
	struct history_report *own = &g->sources[0].report;
	struct history_request q = g->q;
	int err;

	own->self = self_of(g->d);
	own->links = g->q.links ? links_of(g->d) : NULL;
	own->claims = get_claims(g->d, &g->q);
	own->problems = list_problems(g->d, &g->q);
	own->receipts = g->q.hook[0] ? claims_table_get_receipts(&g->d->histories->claims, g->q.hook) : NULL;
	if (!g->q.limit) {
		own->events = json_array();
		own->complete = true;
		finish_source(g);
		return;
	}
	g->waits_for_rows = true;
	q.since = to_peer_clock(&g->sources[0], q.since, -CLOCK_SLACK_NS);
	q.until = to_peer_clock(&g->sources[0], q.until, CLOCK_SLACK_NS);
	err = query_rows(g->d, &q, on_own_rows, g);
	if (err) {
		g->waits_for_rows = false;
		own->err = err;
		finish_source(g);
	}
}

static void query_member(struct source *t)
{
	struct drive *d = t->g->d;

	if (t->conn)
		copy_version(d, t);
	/* Before identify has finished, only the request itself can show that the member lacks the protocol. */
	if (t->conn && (supports_history(d, t->conn) || identify_is_pending(d->o.identify, t->conn))) {
		request_page(t);
		return;
	}
	t->report.err = t->conn ? P2P_ERR_UNSUPPORTED : P2P_ERR_CLOSED;
	finish_source(t->g);
}

/* This node first, whether or not it is a member. */
static void list_members(struct collection *g)
{
	struct drive *d = g->d;
	struct core_view v;
	struct core_member m;
	size_t asked = 1;

	core_view(d->o.core, drive_wall(d), drive_now(d), &v);
	g->sources = xcalloc(v.members + 1, sizeof(*g->sources));
	g->sources[0].report.peer = v.self;
	g->count = 1;
	for (size_t i = 0; core_next_member(d->o.core, &i, CORE_PICK_CONNECTED, drive_wall(d), drive_now(d), &m);) {
		if (m.self || !m.conn)
			continue;
		g->sources[g->count].report.peer = m.peer;
		g->sources[g->count].conn = m.conn;
		g->count++;
		asked++;
	}
	if (g->q.limit > HISTORY_EVENTS_MAX / asked)
		g->q.limit = HISTORY_EVENTS_MAX / asked;
}

void drive_collect_history(struct drive *d, const struct history_request *q, history_done_fn *on_done, void *arg)
{
	struct collection *g;

	if (d->histories->collection_count >= HISTORY_COLLECTIONS_MAX) {
		on_done(arg, P2P_ERR_FULL, NULL, 0);
		return;
	}
	g = xcalloc(1, sizeof(*g));
	g->d = d;
	g->q = *q;
	g->on_done = on_done;
	g->arg = arg;
	g->timer = TIMER(on_timeout, g);
	list_append(&d->histories->collections, &g->node);
	d->histories->collection_count++;
	list_members(g);
	g->open = g->count + 1; /* the extra one lasts until all are sent; a request may fail at once */
	loop_timer_in_ms(d->o.loop, &g->timer, HISTORY_TOTAL_MS);
	for (size_t i = 0; i < g->count; i++) {
		g->sources[i].g = g;
		g->sources[i].since = g->sources[i].until = WALL_ZERO;
	}
	query_self(g);
	for (size_t i = 1; i < g->count; i++)
		query_member(&g->sources[i]);
	finish_source(g);
}

/* ---- life cycle ---- */

void history_serve(struct drive *d)
{
	const struct ask_service s = {.protocol = PROTOCOL_HISTORY, .limits = &request_limits,
		.is_budgeted = true, .on_question = on_question, .arg = d};

	d->histories = xcalloc(1, sizeof(*d->histories));
	d->histories->d = d;
	d->histories->started = drive_now(d);
	list_init(&d->histories->collections);
	list_init(&d->histories->served);
	(void)ask_serve(d->o.streams, &s);
}

void history_deinit(struct drive *d)
{
	list_each(node, &d->histories->collections)
		finish_collection(list_entry(node, struct collection, node), P2P_ERR_CLOSED);
	list_each(node, &d->histories->served) {
		struct served *s = list_entry(node, struct served, node);

		ask_refuse(s->call);
		list_remove(node);
		s->d = NULL;
	}
	claims_table_deinit(&d->histories->claims);
	free(d->histories);
	d->histories = NULL;
}
