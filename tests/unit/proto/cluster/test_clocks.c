/* SPDX-License-Identifier: Apache-2.0 */
/* Clock skew, as seen by one node that receives hand-written heartbeats. */
#include <stdio.h>

#include "proto/cluster/core_parts.h"
#include "tests/lib/core_rig.h"

static char words[200]; /* of the last alert about a clock */

/* Connects `count` members that each send a heartbeat. `off` is the error of each one's clock, in seconds. */
static void meet(struct rig *r, size_t count, const int64_t *off)
{
	struct buf b = BUF_INIT;

	for (size_t i = 0; i < count; i++) {
		uint8_t who = (uint8_t)(FRIEND + i);

		assert_int_equal(rig_up(r, 1 + i, who), CORE_MEMBER);
		assert_int_equal(core_heartbeat_in(r->c, 1 + i, rig_beat(&b, who, wall_add_sec(r->wall, off[i])), r->wall, r->now),
			HEARTBEAT_OK);
	}
	buf_deinit(&b);
}

/* Returns the nodes that the alerts name, as bits: 1 for this node, 2 for FRIEND, 4 for THIRD, and so on. */
static unsigned blamed(struct rig *r)
{
	struct core_decision d;
	unsigned who = 0;

	/* Clocks are reviewed every 15 s, but a connection whose pings are unanswered lasts only 4 s. */
	for (unsigned s = 0; s < 16; s++) {
		rig_pass(r, 1000);
		for (uint64_t conn = 1; conn <= 4; conn++)
			core_pong(r->c, conn, NS_PER_MS, r->wall, r->now);
	}
	while (core_next(r->c, &d))
		for (uint8_t i = 0; i < 5; i++) {
			struct peer_id id = person_id((uint8_t)(SELF + i));

			if (d.kind == CORE_ALERT && strcmp(d.why, "clock_skew") == 0 && peer_id_eq(&d.peer, &id)) {
				who |= 1u << i;
				(void)snprintf(words, sizeof(words), "%s", d.text);
			}
		}
	return who;
}

static void only_the_wrong_clock_is_reported(void **state)
{
	static const struct {
		unsigned members, blamed;
		int64_t off[4];
	} rows[] = {
		{3, 0, {0, 0}},
		{3, 4, {0, 60}}, /* this node's clock is right */
		{3, 4, {0, -60}},
		{3, 1, {60, 60}}, /* this node's clock is the wrong one */
		{3, 1, {-60, -60}},
		{4, 8, {0, 0, 60}},
		{4, 1, {60, 60, 60}},
		{5, 16, {0, 0, 0, -60}},
		{5, 24, {0, 0, 60, 60}},
		{5, 24, {0, 0, 60, -60}},
		{2, 1, {60}}, /* two nodes cannot tell which clock is wrong */
		{3, 0, {2, 2}}, /* two seconds are tolerated */
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct core_view v;
		struct rig r;

		rig_begin(&r, rows[i].members);
		meet(&r, rows[i].members - 1, rows[i].off);
		assert_int_equal(blamed(&r), rows[i].blamed);
		core_view(r.c, r.wall, r.now, &v);
		assert_true(v.has_skew);
		assert_int_equal(v.clocks_off, rows[i].blamed != 0);
		assert_int_equal(v.skew_ms, rows[i].blamed & 1 ? -1000 * rows[i].off[0] : rows[i].off[0] == 2 ? -2000 : 0);
		rig_end(&r);
	}
}

static void a_corrected_clock_is_no_longer_reported(void **state)
{
	struct core_view v;
	struct buf b = BUF_INIT;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	meet(&r, 2, (int64_t[]){0, -60});
	assert_int_equal(blamed(&r), 4);
	assert_int_equal(core_heartbeat_in(r.c, 2, rig_beat(&b, FRIEND + 1, r.wall), r.wall, r.now), HEARTBEAT_OK);
	assert_int_equal(blamed(&r), 0);
	core_view(r.c, r.wall, r.now, &v);
	assert_false(v.clocks_off);
	buf_deinit(&b);
	rig_end(&r);
}

static void the_alert_states_size_and_direction(void **state)
{
	static const struct {
		unsigned members;
		int64_t off[2];
		const char *words;
	} rows[] = {
		{3, {60, 60}, "this node's clock is 60.0 s behind the median of 2 others"},
		{3, {-60, -60}, "this node's clock is 60.0 s ahead of the median of 2 others"},
		{2, {60}, "this node's clock is 60.0 s behind the median of 1 other"},
		{3, {0, 60}, "the peer's clock is 60.0 s ahead of the other members"},
		{3, {0, -60}, "the peer's clock is 60.0 s behind the other members"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct rig r;

		rig_begin(&r, rows[i].members);
		meet(&r, rows[i].members - 1, rows[i].off);
		(void)blamed(&r);
		assert_string_equal(words, rows[i].words);
		rig_end(&r);
	}
}

/* Receives a heartbeat that was signed `ms` after the first and delayed by `late_ms`. Returns how far the estimate of
 * the peer's clock is now behind the first estimate. */
static int64_t learn(struct peer *p, int64_t ms, int64_t late_ms)
{
	peer_clock_update(&p->clock, wall_add_ns((wall_t){1000, 0}, ms * NS_PER_MS), mono_add_ms((mono_t){5 * NS_PER_SEC}, ms + late_ms));
	return 995 * NS_PER_SEC - p->clock.offset_ns;
}

static void the_fastest_heartbeat_sets_the_offset(void **state)
{
	struct peer p = {0};

	(void)state;
	assert_int_equal(learn(&p, 0, 0), 0);
	assert_int_equal(learn(&p, 1000, 160), 10 * NS_PER_MS); /* a sixteenth of the difference */
	assert_int_equal(learn(&p, 2000, -5), -5 * NS_PER_MS);
	assert_int_equal(learn(&p, 3000, 10000), -5 * NS_PER_MS); /* a clock step, or a delayed heartbeat */
	assert_int_equal(learn(&p, 4000, 10000), 10 * NS_PER_SEC); /* confirmed: a clock step */
	assert_int_equal(learn(&p, 5000, 30000), 10 * NS_PER_SEC);
	assert_int_equal(learn(&p, 6000, 10000), 10 * NS_PER_SEC);
	assert_int_equal(learn(&p, 7000, 30000), 10 * NS_PER_SEC); /* the two samples must be consecutive */
}

/* The cluster has 400 members with correct clocks, of which a sample is enough. */
static void timestamps_fall_back_only_behind_rejected_ones(void **state)
{
	static const struct {
		int64_t clock, signs; /* seconds ahead */
	} rows[] = {
		{0, 0}, /* an earlier run had signed a day ahead */
		{-86400, 0}, {600, 600}, {0, 0},
		{200, 200}, {86400, 86400}, {0, 200},
		{HEARTBEAT_WINDOW_SEC + 5, HEARTBEAT_WINDOW_SEC + 5}, {0, HEARTBEAT_WINDOW_SEC - 1}, /* one of them may be 5 s ahead */
	};
	static struct peer others[400], me;
	static struct core c;
	const wall_t right = {1000000, 0};

	(void)state;
	for (size_t i = 0; i < 400; i++) {
		others[i] = (struct peer){.is_member = true, .online = true, .clock.is_known = true};
		others[i].clock.offset_ns = right.sec * NS_PER_SEC;
		others[i].hh.next = i + 1 < 400 ? &others[i + 1] : NULL;
	}
	me.beat_ts = wall_add_sec(right, 86400);
	c.peers = others;
	c.me = &me;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_int_equal(clocks_next_ts(&c, wall_add_sec(right, rows[i].clock), (mono_t){0}).sec - right.sec, rows[i].signs);
}

static void the_first_known_offset_is_not_trusted(void **state)
{
	static const int64_t ahead[] = {60};
	struct core_view v;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 2, THIRD), CORE_MEMBER); /* has sent no heartbeat yet */
	meet(&r, 1, ahead);
	assert_int_equal(blamed(&r), 0);
	core_view(r.c, r.wall, r.now, &v);
	assert_false(v.has_skew);
	rig_end(&r);
}

static void a_single_node_has_no_skew(void **state)
{
	struct core_view v;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(blamed(&r), 0);
	core_view(r.c, r.wall, r.now, &v);
	assert_false(v.has_skew);
	rig_end(&r);
}

static void a_heartbeat_with_a_rejected_time_still_announces_a_new_snapshot(void **state)
{
	struct key_pair key = person(FRIEND);
	struct buf json = BUF_INIT;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	core_protocols(r.c, 1, CORE_SPEAKS_PULL | CORE_SPEAKS_HEARTBEAT, r.wall, r.now);
	rig_look(&r);
	core_pull_done(r.c, 1, BYTES_NONE, P2P_ERR_TIMEOUT, r.wall, r.now);
	for (unsigned is_new = 0; is_new < 2; is_new++) {
		struct heartbeat h;

		heartbeat_sign(&h, "prod", wall_add_sec(r.wall, is_new ? 3600 : 0), &key);
		h.list = heartbeat_list_mark(buf_bytes(&core_snapshot(r.c)->raw)) + is_new;
		buf_reset(&json);
		assert_ok(heartbeat_print(&json, &h));
		assert_int_equal(
			core_heartbeat_in(r.c, 1, buf_bytes(&json), r.wall, r.now), is_new ? HEARTBEAT_TIMESTAMP : HEARTBEAT_OK);
		snapshots_sync(r.c, false, r.now);
		rig_look(&r);
		assert_int_equal(r.said[CORE_PULL], is_new);
	}
	buf_deinit(&json);
	rig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_wrong_clock_is_reported),
		cmocka_unit_test(a_corrected_clock_is_no_longer_reported),
		cmocka_unit_test(the_alert_states_size_and_direction),
		cmocka_unit_test(the_fastest_heartbeat_sets_the_offset),
		cmocka_unit_test(timestamps_fall_back_only_behind_rejected_ones),
		cmocka_unit_test(the_first_known_offset_is_not_trusted),
		cmocka_unit_test(a_single_node_has_no_skew),
		cmocka_unit_test(a_heartbeat_with_a_rejected_time_still_announces_a_new_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
