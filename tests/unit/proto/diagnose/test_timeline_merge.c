/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/timeline_merge.h"

#include <string.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define SEC    1000000
#define EVENTS 16

/* The histories of several nodes. Times are in milliseconds on each node's own clock. */
struct recording {
	struct timeline_node nodes[3];
	struct timeline_event events[EVENTS];
	size_t count;
};

static void begin(struct recording *t)
{
	memset(t, 0, sizeof(*t));
	for (uint8_t i = 0; i < 3; i++)
		t->nodes[i] = (struct timeline_node){.id = person_id(i), .is_compared = true, .within_us = 1000};
}

static struct history_event *wrote(struct recording *t, size_t node, int64_t ms, const char *item)
{
	struct timeline_event *x = &t->events[t->count++];

	*x = (struct timeline_event){.node = node, .item = item};
	x->e.at = wall_add_ns(at("2026-02-21T02:00:00Z"), ms * NS_PER_MS);
	x->e.rtt_ms = -1;
	return &x->e;
}

static void presence(struct recording *t, size_t node, int64_t ms, const char *what, uint8_t about, const char *reason)
{
	struct history_event *e = wrote(t, node, ms, what);

	e->kind = HISTORY_PRESENCE;
	e->peer = person_id(about);
	e->what = what;
	e->reason = reason;
	e->change_key_len = history_measure_change_key(reason);
}

static void list(struct recording *t, size_t node, int64_t ms, const char *source)
{
	struct history_event *e = wrote(t, node, ms, source);

	e->kind = HISTORY_SNAPSHOT;
	e->what = "applied";
	e->hash = "00ff";
	e->source = source;
}

static void state_became(struct recording *t, size_t node, int64_t ms, const char *to, const char *reason)
{
	struct history_event *e = wrote(t, node, ms, to);

	e->kind = HISTORY_STATE;
	e->to = to;
	e->reason = reason;
}

/* `order` lists the expected items, separated by spaces. `~` marks an item that may have preceded the previous one. */
static void assert_order(struct recording *t, const char *order)
{
	char got[512] = "";

	timeline_merge(t->nodes, 3, t->events, t->count);
	for (size_t i = 0; i < t->count; i++)
		snprintf(got + strlen(got), sizeof(got) - strlen(got), "%s%s%s", i ? " " : "",
			t->events[i].is_unsure ? "~" : "", (const char *)t->events[i].item);
	assert_string_equal(got, order);
}

static int64_t told_ms(const struct recording *t, size_t i)
{
	return wall_diff_ms(t->events[i].at, at("2026-02-21T02:00:00Z"));
}

static void a_clock_that_is_ahead_is_corrected(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	t.nodes[1].ahead_us = 90 * SEC;
	presence(&t, 0, 1000, "up", 2, "handshake");
	presence(&t, 0, 5000, "down", 2, "silence");
	presence(&t, 1, 93000, "addr_change", 2, "");
	assert_order(&t, "up addr_change down");
	assert_int_equal(told_ms(&t, 1), 3000);
}

static void a_state_change_follows_its_cause(void **state)
{
	char reason[PEER_ID_TEXT_SIZE + 16], id[PEER_ID_TEXT_SIZE];
	const struct peer_id two = person_id(2);
	struct recording t;

	(void)state;
	begin(&t);
	snprintf(reason, sizeof(reason), "silence:%s", peer_id_text(&two, id));
	state_became(&t, 0, 1000, "degraded", reason);
	presence(&t, 0, 1001, "up", 1, "handshake");
	presence(&t, 0, 1001, "down", 2, "silence");
	state_became(&t, 0, 2000, "healthy", "quorum");
	presence(&t, 0, 2500, "up", 2, "handshake"); /* too late to be the cause */
	assert_order(&t, "up down degraded healthy up");
}

static void a_stop_precedes_the_loss_of_the_member(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	t.nodes[1].within_us = 5000;
	presence(&t, 0, 1000, "down", 1, "remote_close");
	presence(&t, 0, 1001, "addr_change", 2, "");
	presence(&t, 1, 1004, "stopped", 1, "sigterm");
	presence(&t, 1, 1005, "lease_lost", 1, "db");
	presence(&t, 2, 1003, "lease_taken", 2, "db");
	assert_order(&t, "stopped down addr_change ~lease_lost lease_taken");
}

static void unrelated_events_are_not_reordered(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	presence(&t, 0, 1000, "up", 1, "handshake");
	presence(&t, 0, 1300, "down", 1, "silence");
	presence(&t, 1, 1500, "started", 1, "");
	presence(&t, 1, 1600, "stopped", 1, "");
	assert_order(&t, "up down started stopped");
	assert_int_equal(told_ms(&t, 0), 1000);
}

static void a_snapshot_corrects_an_unmeasured_clock(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	t.nodes[1].is_compared = false;
	list(&t, 0, 100000, "local");
	presence(&t, 0, 101000, "up", 1, "handshake");
	presence(&t, 1, 9000, "started", 1, "");
	list(&t, 1, 10000, "push");
	presence(&t, 1, 14000, "stopped", 1, "");
	assert_order(&t, "started ~local push ~up stopped");
	assert_int_equal(told_ms(&t, 4), 104000);
	assert_int_equal(t.events[4].within_us, TIMELINE_ASSUMED_ERROR_US);
}

static void a_clock_may_differ_before_a_restart(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	list(&t, 0, 100000, "local");
	list(&t, 1, 40000, "push"); /* a minute slow, and corrected while it was down */
	presence(&t, 1, 41000, "stopped", 1, "");
	presence(&t, 1, 120000, "started", 1, "");
	assert_order(&t, "local push stopped started");
	assert_int_equal(told_ms(&t, 2), 101000);
	assert_int_equal(told_ms(&t, 3), 120000);
}

static void times_before_a_clock_step_are_corrected(void **state)
{
	char ahead[32], back[32];
	struct recording t;

	(void)state;
	begin(&t);
	assert_string_equal(timeline_format_jump(60 * SEC, ahead), "+60.000 s");
	assert_string_equal(timeline_format_jump(-SEC / 2, back), "-0.500 s");
	presence(&t, 0, 12000, "up", 2, "handshake");
	presence(&t, 1, -49000, "down", 2, "silence"); /* at 11,000 */
	presence(&t, 1, 13000, "clock_jump", 1, ahead);
	presence(&t, 1, 14000, "addr_change", 2, "");
	assert_order(&t, "down up clock_jump addr_change");
	assert_int_equal(told_ms(&t, 0), 11000);
	/* The clock was set back by half a second, so 13.4 occurs twice. The sequence numbers give the order. */
	begin(&t);
	presence(&t, 1, 13000, "clock_jump", 1, back);
	presence(&t, 1, 13300, "up", 2, "handshake");
	state_became(&t, 1, 13301, "healthy", "first");
	presence(&t, 1, 13400, "down", 2, "silence");
	state_became(&t, 1, 13401, "degraded", "second");
	t.events[0].e.seq = 2;
	t.events[1].e.seq = 1;
	t.events[3].e.seq = 3;
	assert_order(&t, "up healthy clock_jump down degraded");
	assert_int_equal(told_ms(&t, 0), 12800);
	assert_int_equal(told_ms(&t, 3), 13400);
}

static void a_cause_must_have_the_same_subject(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	t.nodes[0].within_us = t.nodes[1].within_us = t.nodes[2].within_us = 5000;
	/* Another lease, another starting node and another snapshot follow shortly, but are not causes. */
	presence(&t, 0, 1000, "lease_taken", 0, "db");
	presence(&t, 1, 1002, "lease_lost", 1, "ip");
	presence(&t, 0, 2000, "up", 1, "handshake");
	presence(&t, 2, 2002, "started", 2, "");
	list(&t, 0, 3000, "push");
	list(&t, 1, 3002, "local");
	t.events[5].e.hash = "11";
	presence(&t, 0, 4000, "down", 1, "silence");
	presence(&t, 1, 4002, "stopped", 1, "");
	assert_order(&t, "lease_taken ~lease_lost up ~started push ~local down ~stopped");
}

static void the_latest_preceding_cause_is_chosen(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	presence(&t, 0, 1500, "down", 1, "remote_close");
	presence(&t, 0, 2000, "up", 1, "handshake");
	presence(&t, 0, 2500, "down", 1, "remote_close");
	presence(&t, 1, 1499, "stopped", 1, "");
	presence(&t, 1, 1900, "started", 1, "");
	presence(&t, 1, 2501, "stopped", 1, "");
	presence(&t, 1, 2900, "started", 1, "");
	/* Without a cause, the order of the last loss and the stop would be uncertain. */
	assert_order(&t, "stopped down started up stopped down started");
}

static void events_of_one_instant_stay_together(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	for (int i = 0; i < 9; i++)
		presence(&t, 0, i, "addr_change", 2, "9 s"); /* not a clock step, although the reason looks like one */
	state_became(&t, 0, 1000, "healthy", "quorum");
	state_became(&t, 0, 1001, "degraded", "stalled");
	presence(&t, 0, 1002, "addr_change", 2, "quorum");
	presence(&t, 0, 1003, "up", 1, "handshake");
	presence(&t, 0, 1004, "stopped", 0, "");
	assert_order(&t, "addr_change addr_change addr_change addr_change addr_change addr_change addr_change addr_change "
			"addr_change degraded addr_change up healthy stopped");
	assert_int_equal(told_ms(&t, 0), 0);
	assert_int_equal(told_ms(&t, 12), 1003);
}

static void with_two_unmeasured_clocks_the_effect_moves(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	t.nodes[0].is_compared = t.nodes[1].is_compared = false;
	list(&t, 0, 100000, "local");
	list(&t, 1, 10000, "push");
	t.events[1].e.at = at("1970-01-01T00:00:01Z");
	assert_order(&t, "local push");
	assert_int_equal(told_ms(&t, 0), 100000);
	assert_int_equal(told_ms(&t, 1), 100000);
	/* Without a clock step, old timestamps stay unchanged. */
	begin(&t);
	presence(&t, 0, 0, "up", 1, "");
	t.events[0].e.at = at("1970-01-01T00:00:00.25Z");
	assert_order(&t, "up");
	assert_int_equal(wall_cmp(t.events[0].at, at("1970-01-01T00:00:00.25Z")), 0);
}

static void invalid_events_are_tolerated(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	t.nodes[0].ahead_us = INT64_MAX / 4;
	presence(&t, 0, 0, "clock_jump", 1, "1e300");
	presence(&t, 0, 0, "clock_jump", 1, "nan");
	presence(&t, 0, 0, "clock_jump", 1, "-9e9 s");
	t.events[0].e.at = at("9999-12-31T23:59:59Z");
	t.events[1].e.at = WALL_ZERO;
	state_became(&t, 1, 0, "degraded", NULL);
	list(&t, 2, 0, "push");
	timeline_merge(t.nodes, 3, t.events, t.count);
	for (size_t i = 0; i < t.count; i++)
		assert_true(t.events[i].at.sec >= 0 && t.events[i].at.sec <= at("9999-12-31T23:59:59Z").sec);
	timeline_merge(t.nodes, 3, t.events, 0);
}

static void assert_firsts(struct recording *t, const char *wanted)
{
	char firsts[EVENTS + 1] = "";

	timeline_merge(t->nodes, 3, t->events, t->count);
	timeline_find_repeats(t->events, t->count);
	for (size_t i = 0; i < t->count; i++)
		firsts[i] = (char)('0' + t->events[i].first);
	assert_string_equal(firsts, wanted);
}

static void records_of_one_event_point_to_the_first(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	list(&t, 0, 0, "local");
	presence(&t, 0, 1000, "down", 2, "silence");
	state_became(&t, 0, 1500, "degraded", NULL);
	presence(&t, 1, 2000, "down", 2, "conn_error");
	state_became(&t, 1, 2500, "degraded", NULL);
	list(&t, 2, 900000, "push"); /* it was offline */
	assert_firsts(&t, "012140");
}

static void a_second_loss_is_another_event(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	presence(&t, 0, 1000, "down", 2, "silence");
	presence(&t, 0, 2000, "up", 2, "bytes");
	presence(&t, 1, 3000, "down", 2, "silence");
	presence(&t, 0, 60000, "down", 2, "silence");
	presence(&t, 0, 61000, "drained", 1, NULL);
	presence(&t, 0, 62000, "drained", 1, NULL);
	assert_firsts(&t, "012345");
}

static void a_failover_is_identified_by_its_name_and_token(void **state)
{
	struct recording t;

	(void)state;
	begin(&t);
	presence(&t, 0, 1000, "service_moved", 1, "web token=7 from=X cause=offline gap_ms=900");
	presence(&t, 1, 1100, "service_moved", 1, "db token=7 from=X cause=offline gap_ms=900");
	presence(&t, 1, 1200, "service_moved", 1, "web token=7 from=X cause=offline gap_ms=910");
	presence(&t, 2, 1300, "service_moved", 1, "web token=71 from=X cause=offline");
	assert_firsts(&t, "0103");
}

static void an_outage_is_total_only_while_every_reporting_node_is_down(void **state)
{
	char text[4][HISTORY_TEXT_MAX];
	struct recording t;

	(void)state;
	begin(&t);
	presence(&t, 0, 100, "started", 0, history_unclean_text(50, text[0]));
	presence(&t, 1, 200, "started", 1, history_unclean_text(50, text[1]));
	presence(&t, 0, 9000, "started", 0, history_unclean_text(8000, text[2]));
	presence(&t, 1, 9500, "started", 1, history_unclean_text(7500, text[3]));
	timeline_merge(t.nodes, 3, t.events, t.count);
	timeline_find_outages(t.events, t.count, 3, 3);
	timeline_find_outages(t.events, t.count, 4, 2);
	assert_int_equal(t.events[2].outage_nodes, 0);
	timeline_find_outages(t.events, t.count, 3, 2);
	assert_int_equal(t.events[2].outage_nodes, 2);
	assert_int_equal(t.events[2].outage_ms, 7000);
	assert_int_equal(t.events[0].outage_nodes + t.events[1].outage_nodes + t.events[3].outage_nodes, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_outage_is_total_only_while_every_reporting_node_is_down),
		cmocka_unit_test(a_clock_that_is_ahead_is_corrected),
		cmocka_unit_test(a_state_change_follows_its_cause),
		cmocka_unit_test(a_stop_precedes_the_loss_of_the_member),
		cmocka_unit_test(unrelated_events_are_not_reordered),
		cmocka_unit_test(a_snapshot_corrects_an_unmeasured_clock),
		cmocka_unit_test(a_clock_may_differ_before_a_restart),
		cmocka_unit_test(times_before_a_clock_step_are_corrected),
		cmocka_unit_test(a_cause_must_have_the_same_subject),
		cmocka_unit_test(the_latest_preceding_cause_is_chosen),
		cmocka_unit_test(events_of_one_instant_stay_together),
		cmocka_unit_test(with_two_unmeasured_clocks_the_effect_moves),
		cmocka_unit_test(invalid_events_are_tolerated),
		cmocka_unit_test(records_of_one_event_point_to_the_first),
		cmocka_unit_test(a_failover_is_identified_by_its_name_and_token),
		cmocka_unit_test(a_second_loss_is_another_event),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
