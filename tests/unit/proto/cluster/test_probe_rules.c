/* SPDX-License-Identifier: Apache-2.0 */
/* The boundary cases of each rule in probe.c. The tests set the core's private tables directly. test_probe.c and the
 * simulator test how the rules interact. */
#include "proto/cluster/core_parts.h"
#include "tests/lib/core_rig.h"

#include <stdio.h>

#define DEAD_MS 4000 /* dead_after of the rig */
#define MS      NS_PER_MS

/* A node with so many members, all connected over QUIC: member i by conn i. */
static void meet(struct rig *r, unsigned members)
{
	rig_begin(r, members);
	for (unsigned i = 1; i < members; i++) {
		char from[64];

		(void)snprintf(from, sizeof(from), "/ip4/10.0.0.%u/udp/4100/quic-v1", i + 1);
		assert_int_equal(rig_up_from(r, i, (uint8_t)(SELF + i), from), CORE_MEMBER);
		core_protocols(r->c, i, CORE_SPEAKS_SUSPECT, r->wall, r->now);
	}
	rig_look(r);
}

static mono_t ago(const struct rig *r, int64_t ms)
{
	return mono_add_ms(r->now, -ms);
}

/* Time passes, and nothing that is due happens. */
static void later(struct rig *r, int64_t ms)
{
	r->now = mono_add_ms(r->now, ms);
	r->wall = wall_add_ns(r->wall, ms * MS);
}

static void round_trips_are_smoothed_as_tcp_does(void **state)
{
	struct link *l;
	struct rig r;

	(void)state;
	meet(&r, 3);
	later(&r, 1000);
	l = link_find(r.c, 1);
	probe_pong(r.c, l, -1, r.wall, r.now); /* not measured */
	assert_false(l->rtt.is_known);
	probe_pong(r.c, l, 0, r.wall, r.now);
	assert_true(l->rtt.is_known);
	l = link_find(r.c, 2);
	probe_pong(r.c, l, 100 * MS, r.wall, r.now);
	assert_true(l->rtt.smoothed_ns == 100 * MS && l->rtt.variation_ns == 50 * MS);
	assert_int_equal(l->met.ns, ago(&r, 100).ns);
	probe_pong(r.c, l, 180 * MS, r.wall, r.now);
	assert_true(l->rtt.smoothed_ns == 110 * MS && l->rtt.variation_ns == 57500000);
	probe_pong(r.c, l, 30 * MS, r.wall, r.now);
	assert_true(l->rtt.smoothed_ns == 100 * MS && l->rtt.variation_ns == 63125000);
	rig_end(&r);
}

static void only_retransmitted_responses_are_late(void **state)
{
	static const struct {
		bool is_quic;
		int64_t answer_ms, rtt_ms;
		uint8_t pongs, late; /* after it, in all */
	} rows[] = {
		{true, 30, 8, 1, 0}, /* 22 ms beyond the round trip */
		{true, 31, 8, 2, 1},
		{true, 0, 8, 2, 1}, /* it answers nothing that was asked */
		{true, 50, -1, 2, 1},
		{true, 5, 0, 3, 1},
		{false, 10, 10, 1, 0}, /* of TCP the quickest answer says what is usual */
		{false, 190, 10, 2, 0},
		{false, 191, 10, 3, 1},
		{false, 5, 5, 4, 1},
		{false, 186, 5, 5, 2},
	};
	struct rig r;

	(void)state;
	meet(&r, 3);
	link_find(r.c, 2)->is_quic = false;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct link *l = link_find(r.c, rows[i].is_quic ? 1 : 2);

		l->asked = true;
		l->asked_at = ago(&r, rows[i].answer_ms);
		probe_pong(r.c, l, rows[i].rtt_ms * MS, r.wall, r.now);
		assert_int_equal(l->rtt.responses, rows[i].pongs);
		assert_int_equal(l->rtt.late, rows[i].late);
		l->asked = false;
	}
	link_find(r.c, 2)->is_quic = true;
	rig_end(&r);
}

static void a_short_silence_is_reported_only_on_good_paths(void **state)
{
	static const struct {
		uint8_t late;
		int64_t srtt_ms, rttvar_ms; /* 0: never measured */
		bool told;
	} rows[] = {{0, 0, 0, true}, {2, 0, 0, true}, {1, 999, 0, true}, {2, 999, 0, false}, {2, 1000, 0, true},
		{0, 100, 100, true}, {0, 100, 101, false}, {0, 299, 101, false}, {0, 300, 101, true}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct link *l;
		struct rig r;

		meet(&r, 5);
		l = link_find(r.c, 1);
		l->rtt.late = rows[i].late;
		l->rtt.responses = RTT_WINDOW;
		l->rtt.is_known = rows[i].srtt_ms > 0;
		l->rtt.smoothed_ns = rows[i].srtt_ms * MS;
		l->rtt.variation_ns = rows[i].rttvar_ms * MS;
		probe_ask(r.c, l, r.now);
		later(&r, 1000);
		probe_timer(r.c, l, r.wall, r.now);
		rig_look(&r);
		assert_int_equal(r.said[CORE_SEND_SUSPECT] > 0, rows[i].told);
		later(&r, 999);
		probe_timer(r.c, l, r.wall, r.now);
		rig_look(&r);
		assert_int_equal(r.said[CORE_SEND_SUSPECT], 0);
		later(&r, 1); /* by now it is more than a moment */
		probe_timer(r.c, l, r.wall, r.now);
		rig_look(&r);
		assert_true(r.said[CORE_SEND_SUSPECT] > 0);
		rig_end(&r);
	}
}

/* ---- doubts about ourselves ---- */

static void half_of_the_connections_silent_indicates_a_local_fault(void **state)
{
	static const struct {
		unsigned members;
		size_t suspected;
		bool doubts;
	} rows[] = {{2, 1, false}, {5, 2, true}, {6, 2, false}, {6, 3, true}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct rig r;

		meet(&r, rows[i].members);
		r.c->suspected = rows[i].suspected;
		assert_int_equal(probe_doubt(r.c, r.now) != NULL, rows[i].doubts);
		r.c->suspected = 0;
		rig_end(&r);
	}
}

static void after_a_stall_all_members_are_probed_first(void **state)
{
	struct rig r;

	(void)state;
	meet(&r, 4);
	later(&r, 5000);
	core_stalled(r.c, 999, r.wall, r.now);
	assert_null(probe_doubt(r.c, r.now));
	core_stalled(r.c, 1000, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PING], 3);
	later(&r, 10);
	core_heard(r.c, 1, r.wall, r.now);
	core_heard(r.c, 2, r.wall, r.now);
	assert_string_equal(probe_doubt(r.c, r.now), "stalled");
	core_heard(r.c, 3, r.wall, r.now);
	assert_null(probe_doubt(r.c, r.now));
	later(&r, 5000);
	core_stalled(r.c, 1000, r.wall, r.now);
	later(&r, DEAD_MS - 1);
	assert_string_equal(probe_doubt(r.c, r.now), "stalled");
	later(&r, 1); /* who has not been heard by now is silent */
	assert_null(probe_doubt(r.c, r.now));
	rig_end(&r);

	rig_begin(&r, 4); /* with nobody to hear */
	core_stalled(r.c, 1000, r.wall, r.now);
	assert_string_equal(probe_doubt(r.c, r.now), "stalled");
	rig_end(&r);
}

/* ---- what a conn is worth ---- */

static void a_broken_connection_is_not_shown(void **state)
{
	static const struct {
		bool silent, suspected;
		int64_t heard_ms, asked_ms, signed_ms; /* ago */
		bool broken;
	} rows[] = {{true, false, 0, 0, 0, true}, {true, true, 0, 0, 0, true}, {false, false, 5000, 5000, 0, false},
		{false, true, DEAD_MS, 100, 9000, true}, {false, true, DEAD_MS - 1, 100, 9000, false},
		{false, true, 2000, 1500, 1000, true}, {false, true, 2000, 1499, 1000, false},
		{false, true, 2000, 1500, 1500, false}};
	struct link *l;
	struct rig r;

	(void)state;
	meet(&r, 3);
	later(&r, 10000);
	l = link_find(r.c, 1);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		l->silent = rows[i].silent;
		l->suspected = rows[i].suspected;
		l->heard = ago(&r, rows[i].heard_ms);
		l->asked_at = ago(&r, rows[i].asked_ms);
		l->peer->alive.signed_at = ago(&r, rows[i].signed_ms);
		assert_int_equal(probe_is_broken(r.c, l, r.now), rows[i].broken);
	}
	l->silent = l->suspected = false;
	rig_end(&r);
}

static void confirmations_count_for_two_seconds(void **state)
{
	struct reporters *t;
	struct peer *p;
	struct rig r;

	(void)state;
	meet(&r, 5);
	later(&r, 10000);
	p = link_find(r.c, 1)->peer;
	assert_int_equal(probe_witnesses(r.c, p, r.now), 0);
	p->reports = xcalloc(1, sizeof(*p->reports));
	t = &p->reports->received;
	t->count = 2;
	t->list[0].at = ago(&r, 2000);
	t->list[1].at = ago(&r, 2001);
	t->list[2].at = r.now; /* behind the last */
	assert_int_equal(probe_witnesses(r.c, p, r.now), 1);
	rig_end(&r);
}

/* Conn 1 of a node, with a question that may be open. */
struct question {
	bool silent, asked;
	int64_t heard_ms, asked_ms; /* ago */
	int64_t pinged_ms, met_ms;  /* ago; pinged 0 = never */
	uint8_t late;
	int64_t srtt_ms, last_ms; /* the last answer took so long, the quickest 1 ms */
	bool unanswered, overdue;
};

static void set(struct rig *r, struct link *l, const struct question *q)
{
	l->silent = q->silent;
	l->asked = q->asked;
	l->heard = ago(r, q->heard_ms);
	l->asked_at = ago(r, q->asked_ms);
	l->pinged = q->pinged_ms ? ago(r, q->pinged_ms) : MONO_ZERO;
	l->met = ago(r, q->met_ms);
	l->rtt.late = q->late;
	l->rtt.responses = RTT_WINDOW;
	l->rtt.is_known = q->srtt_ms > 0;
	l->rtt.smoothed_ns = q->srtt_ms * MS;
	l->rtt.last_ns = q->last_ms * MS;
	l->rtt.min_response_ns = MS;
}

static void silence_or_a_missing_response_makes_a_connection_overdue(void **state)
{
	static const struct question rows[] = {
		{.silent = true, .overdue = true},
		{.heard_ms = 9000},
		{.asked = true, .heard_ms = 3500, .asked_ms = 1334, .overdue = true},
		{.asked = true, .heard_ms = 3499, .asked_ms = 1334},
		{.asked = true, .heard_ms = 3500, .asked_ms = 1332},
		{.pinged_ms = 999, .met_ms = 999},
		{.pinged_ms = 1000, .met_ms = 1000, .unanswered = true},
		{.pinged_ms = 1000, .met_ms = 1000, .late = 1, .unanswered = true},
		{.pinged_ms = DEAD_MS - 1, .met_ms = 9000, .late = 2},
		{.pinged_ms = 9000, .met_ms = 9000, .srtt_ms = 199, .unanswered = true, .overdue = true},
		{.pinged_ms = DEAD_MS - 1, .met_ms = 9000, .srtt_ms = 200},
		{.pinged_ms = 2499, .met_ms = 3500, .unanswered = true},
		{.pinged_ms = 2500, .met_ms = 3499, .unanswered = true},
		{.pinged_ms = 2500, .met_ms = 3500, .unanswered = true, .overdue = true},
		/* After a late answer the next one decides, on bad lines, too. */
		{.pinged_ms = 1103, .met_ms = 4400, .late = 4, .last_ms = 1002, .unanswered = true, .overdue = true},
		{.pinged_ms = 1103, .met_ms = 4400, .late = 4, .last_ms = 1001},
		{.pinged_ms = 1, .met_ms = 4400, .late = 4, .last_ms = 3000, .unanswered = true, .overdue = true},
		{.pinged_ms = 1103, .met_ms = 4399, .late = 4, .last_ms = 1002},
		/* And a question that is open for dead_after counts on every line. */
		{.pinged_ms = DEAD_MS, .met_ms = DEAD_MS, .late = 2, .unanswered = true, .overdue = true},
		{.pinged_ms = DEAD_MS, .met_ms = DEAD_MS, .srtt_ms = 200, .unanswered = true, .overdue = true},
	};
	struct link *l;
	struct rig r;

	(void)state;
	meet(&r, 3);
	later(&r, 20000);
	l = link_find(r.c, 1);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		set(&r, l, &rows[i]);
		assert_int_equal(probe_is_unanswered(r.c, l, r.now), rows[i].unanswered);
		assert_int_equal(probe_is_overdue(r.c, l, r.now), rows[i].overdue);
	}
	set(&r, l, &(struct question){0});
	rig_end(&r);
}

static void a_delayed_response_triggers_the_next_probe(void **state)
{
	struct link *l;
	struct rig r;

	(void)state;
	meet(&r, 3);
	later(&r, 10000);
	l = link_find(r.c, 1);
	l->rtt.min_response_ns = MS;
	core_pong(r.c, 1, 1001 * MS, r.wall, r.now);
	assert_true(l->pinged.ns == MONO_ZERO.ns && !(l->wants & WANT_PING));
	core_pong(r.c, 1, 1002 * MS, r.wall, r.now);
	assert_true(l->pinged.ns == r.now.ns && l->wants & WANT_PING);
	later(&r, 1);
	core_pong(r.c, 1, MS, r.wall, r.now);
	assert_true(l->pinged.ns == MONO_ZERO.ns);
	rig_end(&r);
}

/* A look shortly before that does not put it off. */
static void a_missing_answer_is_noticed_at_its_limit(void **state)
{
	struct link *l;
	mono_t limit;
	struct rig r;

	(void)state;
	meet(&r, 3);
	later(&r, 10000);
	l = link_find(r.c, 1);
	l->rtt.min_response_ns = MS;
	core_pong(r.c, 1, 1002 * MS, r.wall, r.now);
	limit = mono_add_ms(r.now, DEAD_MS * 11 / 10 - 1002);
	later(&r, mono_since_ms(limit, r.now) - 100);
	probe_pong_missing(r.c, l, r.wall, r.now);
	assert_int_equal(l->pong_timer.at.ns, limit.ns);
	later(&r, 101);
	probe_pong_missing(r.c, l, r.wall, r.now);
	assert_true(mono_reached(mono_add_ms(r.now, CORE_CLOSE_LOOK_MS), l->pong_timer.at));
	rig_end(&r);
}

static void a_removed_member_does_not_count_for_quorum(void **state)
{
	struct rig r;

	(void)state;
	meet(&r, 4);
	core_conn_down(r.c, 3, CORE_DOWN_REMOTE, "bye", r.wall, r.now);
	assert_false(core_is_close(r.c, r.now));
	link_find(r.c, 2)->peer->is_member = false; /* and not counted anew yet */
	assert_true(core_is_close(r.c, r.now));
	link_find(r.c, 2)->peer->is_member = true;
	rig_end(&r);
}

static void a_one_way_connection_is_lost_if_quorum_depends_on_it(void **state)
{
	static const struct {
		unsigned members, connected; /* the others besides conn 1 answer */
		struct question q;
		int64_t urged_ms, again_ms; /* ago; urged 0 = it did not complain */
		bool stalled, given_up;
	} rows[] = {
		{3, 2, {.pinged_ms = 5000, .met_ms = 5000}, 0, 0, false, false}, /* there is another one */
		{3, 1, {.pinged_ms = 5000, .met_ms = 5000}, 0, 0, false, true},
		{3, 1, {.pinged_ms = 5000, .met_ms = 5000}, 0, 0, true, false},
		{3, 1, {.pinged_ms = DEAD_MS - 1, .met_ms = 5000, .late = 2}, 0, 0, false, false},
		{3, 1, {.pinged_ms = DEAD_MS, .met_ms = 5000, .late = 2}, 0, 0, false, true},
		{3, 1, {.pinged_ms = 2400, .met_ms = 5000}, 0, 0, false, false},
		{4, 1, {.pinged_ms = 2400, .met_ms = 5000}, 0, 0, false, false}, /* not even if all depends on it */
		{3, 2, {0}, 3000, 1500, false, true}, /* it goes on saying so */
		{3, 2, {0}, 3000, 1501, false, false},
		{3, 2, {0}, 2999, 0, false, false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct link *l;
		struct rig r;

		meet(&r, rows[i].members);
		for (unsigned conn = rows[i].connected + 1; conn < rows[i].members; conn++)
			core_conn_down(r.c, conn, CORE_DOWN_REMOTE, "bye", r.wall, r.now);
		later(&r, 10000);
		for (unsigned conn = 1; conn <= rows[i].connected; conn++)
			core_pong(r.c, conn, MS, r.wall, r.now);
		l = link_find(r.c, 1);
		set(&r, l, &rows[i].q);
		l->urged_at = rows[i].urged_ms ? ago(&r, rows[i].urged_ms) : MONO_ZERO;
		l->urged_again_at = ago(&r, rows[i].again_ms);
		if (rows[i].stalled) {
			r.c->doubt_from = mono_add_ms(r.now, 1);
			r.c->doubt_until = mono_add_ms(r.now, 1000);
		}
		probe_pong_missing(r.c, l, r.wall, r.now);
		assert_int_equal(l->one_way, rows[i].given_up);
		rig_end(&r);
	}
}

static void recent_data_without_responses_is_an_asymmetric_partition(void **state)
{
	(void)state;
	for (int64_t heard_ms = DEAD_MS / 2 - 1; heard_ms <= DEAD_MS / 2; heard_ms++) {
		struct link *l;
		struct rig r;

		meet(&r, 2);
		later(&r, 10000);
		l = link_find(r.c, 1);
		set(&r, l, &(struct question){.heard_ms = heard_ms, .pinged_ms = 5000, .met_ms = 5000});
		probe_pong_missing(r.c, l, r.wall, r.now);
		assert_int_equal(l->peer->alive.loss, heard_ms < DEAD_MS / 2 ? LOSS_DEAF : LOSS_SILENCE);
		rig_end(&r);
	}
}

static void complaints_count_only_on_the_primary_quic_connection(void **state)
{
	struct link *l;
	struct rig r;

	(void)state;
	meet(&r, 3);
	l = link_find(r.c, 1);
	l->is_quic = false;
	probe_urged(r.c, l, r.now);
	assert_int_equal(l->urged_at.ns, MONO_ZERO.ns);
	l->is_quic = true;
	l->peer->link = NULL;
	probe_urged(r.c, l, r.now);
	assert_int_equal(l->urged_at.ns, MONO_ZERO.ns);
	l->peer->link = l;
	probe_urged(r.c, l, r.now);
	assert_int_equal(l->urged_at.ns, r.now.ns);
	rig_end(&r);
}

/* ---- whom to ask ---- */

static void the_first_unanswered_probe_is_remembered(void **state)
{
	struct link *l;
	mono_t first;
	struct rig r;

	(void)state;
	meet(&r, 3);
	later(&r, 2000);
	first = r.now;
	l = link_find(r.c, 1);
	probe_ask(r.c, l, r.now);
	assert_int_equal(l->pinged.ns, first.ns);
	assert_int_equal(l->pong_timer.at.ns, mono_add_ms(first, DEAD_MS / 4).ns);
	later(&r, 100);
	core_heard(r.c, 1, r.wall, r.now); /* something else that it said */
	probe_ask(r.c, l, r.now);
	assert_int_equal(l->asked_at.ns, r.now.ns);
	assert_int_equal(l->pinged.ns, first.ns);
	rig_end(&r);
}

/* Who is asked now; all of them answer at once. */
static unsigned asked(struct rig *r, uint64_t *ret_last)
{
	struct core_decision d;
	unsigned n = 0;

	while (core_next(r->c, &d))
		if (d.kind == CORE_PING) {
			n++;
			*ret_last = d.conn;
			core_pong(r->c, d.conn, MS, r->wall, r->now);
		}
	return n;
}

static void a_suspicion_triggers_at_most_one_probe_round_per_second(void **state)
{
	uint64_t last;
	struct link *l;
	struct rig r;

	(void)state;
	meet(&r, 20);
	later(&r, 3000);
	probe_doubted(r.c, r.now);
	assert_int_equal(asked(&r, &last), 16);
	later(&r, 999);
	probe_doubted(r.c, r.now);
	assert_int_equal(asked(&r, &last), 0);
	r.c->suspected = 2; /* two are silent: then it is all */
	probe_doubted(r.c, r.now);
	r.c->suspected = 0;
	assert_int_equal(asked(&r, &last), 19);
	later(&r, 1000);
	probe_doubted(r.c, r.now);
	assert_int_equal(asked(&r, &last), 16);
	rig_end(&r);

	/* Because one is silent: only those that were not heard of just now. */
	meet(&r, 5);
	l = link_find(r.c, 1);
	probe_ask(r.c, l, r.now);
	later(&r, 700);
	core_heard(r.c, 2, r.wall, r.now);
	later(&r, 1);
	core_heard(r.c, 3, r.wall, r.now);
	later(&r, 299);
	probe_timer(r.c, l, r.wall, r.now);
	l->wants = 0; /* the silent one itself */
	list_remove(&l->dirty);
	assert_int_equal(asked(&r, &last), 2);
	rig_end(&r);
}

static void a_small_cluster_probes_the_quietest_member(void **state)
{
	(void)state;
	for (unsigned members = 4; members <= 5; members++) {
		uint64_t last = 0, seen = 0;
		struct rig r;

		meet(&r, members);
		for (unsigned turn = 1; turn < members; turn++) {
			for (unsigned conn = 1; conn < members; conn++)
				core_pong(r.c, conn, MS, r.wall, r.now);
			later(&r, 1000);
			probe_next(r.c, r.wall, r.now);
			assert_int_equal(asked(&r, &last), 1);
			seen |= UINT64_C(1) << last;
		}
		assert_int_equal(seen, members == 4 ? 0x2 : 0x1e); /* of more each in its turn */
		rig_end(&r);
	}
}

static void a_small_quic_cluster_probes_more_often(void **state)
{
	static const struct {
		unsigned members;
		int64_t turn_ms;
	} rows[] = {{2, 400}, {3, 400}, {4, 500}, {5, 0}, {18, 0}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		int64_t turn_ms = rows[i].turn_ms;
		struct rig r;

		meet(&r, rows[i].members);
		probe_next(r.c, r.wall, r.now);
		if (turn_ms) {
			assert_in_range(mono_since_ms(r.c->global[TIMER_PROBE].at, r.now), turn_ms * 9 / 10, turn_ms * 11 / 10);
		} else {
			/* Of more, each has a moment of its own in every second. */
			later(&r, mono_since_ms(r.c->global[TIMER_PROBE].at, r.now));
			probe_next(r.c, r.wall, r.now);
			assert_in_range(mono_since_ms(r.c->global[TIMER_PROBE].at, r.now), 999, 1001);
		}
		rig_end(&r);
	}
}

static void five_members_probe_in_separate_phases(void **state)
{
	struct rig r;

	(void)state;
	meet(&r, 5);
	for (size_t place = 0; place < 5; place++) {
		r.c->me->listed_at = place;
		probe_next(r.c, r.wall, r.now);
		assert_int_equal(wall_add_ns(r.wall, mono_since_ns(r.c->global[TIMER_PROBE].at, r.now)).nsec, place * 200 * MS);
	}
	rig_end(&r);
}

static void a_slow_path_is_probed_every_second(void **state)
{
	static const int64_t answers_ms[] = {0, 2500}; /* none; each after so long */

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		mono_t sent[16];
		size_t count = 0, answered = 0;
		struct link *l;
		struct rig r;

		meet(&r, 5);
		timer_stop(&r.c->timers, &r.c->global[TIMER_PROBE]);
		l = link_find(r.c, 1);
		probe_ask(r.c, l, r.now);
		for (int64_t ms = 0; ms < 9900; ms += 100) {
			probe_heard(r.c, l); /* its silence is another matter */
			if (answers_ms[i] && answered < count && mono_since_ms(r.now, sent[answered]) == answers_ms[i]) {
				probe_pong(r.c, l, answers_ms[i] * MS, r.wall, r.now);
				answered++;
			}
			if (timer_is_armed(&l->pong_timer) && mono_reached(l->pong_timer.at, r.now))
				probe_pong_missing(r.c, l, r.wall, r.now);
			if (l->wants & WANT_PING) {
				assert_true(count == 0 || mono_since_ms(r.now, sent[count - 1]) == 1000);
				sent[count++] = r.now;
			}
			rig_look(&r);
			later(&r, 100);
		}
		assert_int_equal(count, answers_ms[i] ? 10 : 3);
		rig_end(&r);
	}
}

/* Of five, one is missed and one has been silent for longer than it may if it matters. Then a living one is put out. */
static void a_new_snapshot_ends_the_grace_of_a_silent_member(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 4);
	struct rig r;

	(void)state;
	meet(&r, 5);
	core_conn_down(r.c, 2, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
	probe_ask(r.c, link_find(r.c, 1), r.now);
	later(&r, DEAD_MS * 7 / 8);
	for (unsigned conn = 3; conn <= 4; conn++)
		core_pong(r.c, conn, MS, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.c->online, 4);
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	assert_int_equal(r.c->state, CORE_DEGRADED);
	rig_end(&r);
	snapshot_deinit(&s);
}

/* ---- giving up ---- */

/* After how long without a word conn 1 is closed. */
static int64_t closed_after(unsigned members, int64_t died_ms, size_t also_silent, bool loses_packets)
{
	struct link *l;
	int64_t ms = 0;
	struct rig r;

	meet(&r, members);
	later(&r, 10000);
	for (unsigned conn = 1; conn < members; conn++)
		core_pong(r.c, conn, MS, r.wall, r.now);
	rig_look(&r);
	l = link_find(r.c, 1);
	probe_ask(r.c, l, r.now);
	while (link_find(r.c, 1)) {
		assert_true(ms < 20000);
		later(&r, 100);
		ms += 100;
		for (unsigned conn = 2; conn < members; conn++)
			core_pong(r.c, conn, MS, r.wall, r.now);
		if (died_ms)
			r.c->died_at = ago(&r, died_ms);
		r.c->health.late_at = loses_packets ? r.now : MONO_ZERO;
		r.c->suspected += also_silent;
		probe_timer(r.c, l, r.wall, r.now);
		r.c->suspected -= also_silent;
	}
	rig_end(&r);
	return ms;
}

static void an_unconfirmed_suspicion_has_a_longer_timeout(void **state)
{
	(void)state;
	assert_int_equal(closed_after(5, 0, 0, false), DEAD_MS + 2000); /* its signature may come round */
	assert_int_equal(closed_after(5, DEAD_MS - 1, 0, false), DEAD_MS);
	assert_int_equal(closed_after(5, DEAD_MS, 0, false), DEAD_MS + 2000);
	assert_int_equal(closed_after(5, 0, 1, false), DEAD_MS); /* half of all are */
	assert_int_equal(closed_after(5, 0, 1, true), DEAD_MS + 2000);
	assert_int_equal(closed_after(2, 0, 0, false), DEAD_MS * 7 / 8);
	assert_int_equal(closed_after(2, 0, 0, true), DEAD_MS * 7 / 8); /* the majority depends on it */
}

static void a_member_is_alive_until_its_signature_expires(void **state)
{
	struct link *l;
	struct peer *p;
	mono_t last;
	struct rig r;

	(void)state;
	meet(&r, 5);
	later(&r, 10000);
	l = link_find(r.c, 1);
	p = l->peer;
	probe_ask(r.c, l, r.now);
	later(&r, 500);
	last = p->alive.signed_at = r.now; /* through others */
	for (int64_t ms = DEAD_MS - 1; ms > 0; ms = ms > 1 ? 1 : 0) {
		later(&r, ms);
		for (unsigned conn = 2; conn < 5; conn++)
			core_pong(r.c, conn, MS, r.wall, r.now);
		assert_non_null(link_find(r.c, 1));
		probe_timer(r.c, l, r.wall, r.now);
	}
	assert_null(link_find(r.c, 1));
	assert_int_equal(p->alive.lost.ns, last.ns); /* that was its end */
	rig_end(&r);
}

static void an_extended_timeout_is_rechecked_often(void **state)
{
	static const struct {
		int64_t heard_ms, next_ms;
	} rows[] = {{2000, 1000}, {3499, 1}, {3500, 250}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct link *l;
		struct rig r;

		meet(&r, 7);
		later(&r, 10000);
		for (unsigned conn = 1; conn < 7; conn++)
			core_pong(r.c, conn, 100 * MS, r.wall, r.now); /* no calm line */
		l = link_find(r.c, 1);
		l->heard = ago(&r, rows[i].heard_ms - 1000);
		probe_ask(r.c, l, r.now);
		later(&r, 1000);
		for (unsigned conn = 2; conn < 7; conn++)
			core_pong(r.c, conn, MS, r.wall, r.now);
		probe_timer(r.c, l, r.wall, r.now);
		assert_int_equal(mono_since_ms(l->timer.at, r.now), rows[i].next_ms);
		rig_end(&r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(round_trips_are_smoothed_as_tcp_does),
		cmocka_unit_test(only_retransmitted_responses_are_late),
		cmocka_unit_test(a_short_silence_is_reported_only_on_good_paths),
		cmocka_unit_test(half_of_the_connections_silent_indicates_a_local_fault),
		cmocka_unit_test(after_a_stall_all_members_are_probed_first),
		cmocka_unit_test(a_broken_connection_is_not_shown),
		cmocka_unit_test(confirmations_count_for_two_seconds),
		cmocka_unit_test(silence_or_a_missing_response_makes_a_connection_overdue),
		cmocka_unit_test(a_delayed_response_triggers_the_next_probe),
		cmocka_unit_test(a_missing_answer_is_noticed_at_its_limit),
		cmocka_unit_test(a_removed_member_does_not_count_for_quorum),
		cmocka_unit_test(a_one_way_connection_is_lost_if_quorum_depends_on_it),
		cmocka_unit_test(recent_data_without_responses_is_an_asymmetric_partition),
		cmocka_unit_test(complaints_count_only_on_the_primary_quic_connection),
		cmocka_unit_test(the_first_unanswered_probe_is_remembered),
		cmocka_unit_test(a_suspicion_triggers_at_most_one_probe_round_per_second),
		cmocka_unit_test(a_small_cluster_probes_the_quietest_member),
		cmocka_unit_test(a_small_quic_cluster_probes_more_often),
		cmocka_unit_test(a_new_snapshot_ends_the_grace_of_a_silent_member),
		cmocka_unit_test(five_members_probe_in_separate_phases),
		cmocka_unit_test(a_slow_path_is_probed_every_second),
		cmocka_unit_test(an_unconfirmed_suspicion_has_a_longer_timeout),
		cmocka_unit_test(a_member_is_alive_until_its_signature_expires),
		cmocka_unit_test(an_extended_timeout_is_rechecked_often),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
