/* SPDX-License-Identifier: Apache-2.0 */
/* Recovery after a snapshot was signed while a clock was ahead. Each test has one core that holds such a
 * snapshot, and whose clock shows 13:00. */
#include "proto/cluster/inspect.h"
#include "proto/membership/accept.h"
#include "proto/p2pos/exchange.h"
#include "tests/lib/core_rig.h"

#define AHEAD "2026-06-01T14:00:00Z"

static struct snapshot ahead, fresh; /* `fresh` comes with `reset` */
static struct reset reset;

static int make(void **state)
{
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);

	(void)state;
	ahead = snapshot_of(AHEAD, 3);
	fresh = snapshot_of("2026-06-01T13:00:00Z", 4);
	reset = (struct reset){.number = 1, .from = fresh.issued_at, .until = ahead.issued_at};
	(void)reset_void(&reset, ahead.hash);
	reset_sign(&reset, "prod", &system);
	return snapshot_put_reset(&fresh, &reset);
}

static int drop(void **state)
{
	(void)state;
	snapshot_deinit(&ahead);
	snapshot_deinit(&fresh);
	return 0;
}

/* Starts a core with the future-dated snapshot, as after a restart. */
static void stuck(struct rig *r)
{
	struct core_memory m = {.snapshot = buf_bytes(&ahead.raw), .floor = snapshot_stamp(&ahead)};

	rig_begin(r, 0);
	core_load(r->c, &m, r->wall, r->now);
	rig_look(r);
	assert_int_equal(core_snapshot(r->c)->member_count, 3);
}

static void a_snapshot_with_a_reset_replaces_a_future_one(void **state)
{
	struct core_view v;
	struct rig r;

	(void)state;
	stuck(&r);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_int_equal(rig_push(&r, 1, &fresh), SNAPSHOT_OK);
	assert_int_equal(core_snapshot(r.c)->member_count, 4);
	core_view(r.c, r.wall, r.now, &v);
	assert_int_equal(v.floor.reset, 1);
	/* The old snapshot stays rejected, even with the reset attached. */
	assert_int_equal(rig_push(&r, 1, &ahead), SNAPSHOT_STALE);
	assert_int_equal(rig_push(&r, 0, &ahead), SNAPSHOT_STALE);
	r.wall = at(AHEAD);
	assert_int_equal(rig_push(&r, 1, &ahead), SNAPSHOT_STALE);
	assert_ok(snapshot_put_reset(&ahead, &reset));
	assert_int_equal(rig_push(&r, 1, &ahead), SNAPSHOT_RESET);
	assert_int_equal(core_snapshot(r.c)->member_count, 4);
	rig_end(&r);
}

/* The admin who recovered never saw the future-dated snapshot, so the reset does not name it. Its date still voids
 * it. */
static void a_future_snapshot_is_replaced_without_being_named(void **state)
{
	const struct reset none = {0};
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct reset unaware = reset_after(&none, fresh.issued_at, NULL);
	struct rig r;

	(void)state;
	reset_sign(&unaware, "prod", &system);
	assert_ok(snapshot_put_reset(&fresh, &unaware));
	stuck(&r);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_int_equal(rig_push(&r, 1, &fresh), SNAPSHOT_OK);
	assert_int_equal(core_snapshot(r.c)->member_count, 4);
	rig_end(&r);
}

/* Pushes a future-dated snapshot a second later. Returns whether `explain` gets that as a new rejection. */
static bool is_reported_as_new(struct rig *r, const struct snapshot *s)
{
	struct core_details details;

	rig_pass_responding(r, 1000, 1);
	assert_int_equal(rig_push(r, 1, s), SNAPSHOT_FUTURE);
	core_inspect(r->c, r->now, &details);
	return wall_cmp(details.rejection->at, r->wall) == 0;
}

/* The member that holds the future-dated snapshot may push it once more before the reset reaches it. */
static void a_rejection_is_not_reported_again_after_the_recovery(void **state)
{
	struct snapshot another = snapshot_of("2026-06-01T15:00:00Z", 3);
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct reset unaware = reset_after(&(struct reset){0}, fresh.issued_at, NULL);
	struct rig r;

	(void)state;
	reset_sign(&unaware, "prod", &system);
	assert_ok(snapshot_put_reset(&fresh, &unaware));
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_true(is_reported_as_new(&r, &ahead));
	assert_true(is_reported_as_new(&r, &ahead));
	assert_int_equal(rig_push(&r, 0, &fresh), SNAPSHOT_OK);
	assert_false(is_reported_as_new(&r, &ahead));
	assert_true(is_reported_as_new(&r, &another));
	snapshot_deinit(&another);
	rig_end(&r);
}

static void a_foreign_reset_has_no_effect(void **state)
{
	struct key_pair stranger = person(STRANGER);
	struct reset forged = reset;
	struct core_view v;
	struct rig r;

	(void)state;
	forged.number = 1000;
	reset_sign(&forged, "prod", &stranger);
	assert_ok(snapshot_put_reset(&fresh, &forged));
	stuck(&r);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_int_equal(rig_push(&r, 1, &fresh), SNAPSHOT_RESET);
	core_view(r.c, r.wall, r.now, &v);
	assert_int_equal(v.floor.reset, 0);
	assert_int_equal(core_snapshot(r.c)->member_count, 3);
	rig_end(&r);
}

/* The admin who recovered did not know the current snapshot. */
static void a_snapshot_that_is_later_than_the_reset_stays(void **state)
{
	static const struct {
		const char *held, *incoming;
		bool stays;
	} rows[] = {
		{"2026-06-01T13:01:00Z", "2026-06-01T13:00:00Z", false}, /* the last instant that the reset covers */
		{"2026-06-01T13:01:01Z", "2026-06-01T13:00:00Z", true},
		{"2026-06-01T13:02:00Z", "2026-06-01T13:02:00Z", false},
		{"2026-06-01T13:05:00Z", "2026-06-01T13:00:00Z", true}, /* as far ahead of the clock as is allowed */
		{"2026-06-01T13:05:01Z", "2026-06-01T13:00:00Z", false},
	};
	struct reset brief = {.number = 1, .from = fresh.issued_at, .until = at("2026-06-01T13:01:00Z")};
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);

	(void)state;
	reset_sign(&brief, "prod", &system);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct snapshot held = snapshot_of(rows[i].held, 5), incoming = snapshot_of(rows[i].incoming, 4);
		struct rig r;

		assert_ok(snapshot_put_reset(&incoming, &brief));
		rig_begin(&r, 0);
		core_load(r.c, &(struct core_memory){.snapshot = buf_bytes(&held.raw)}, r.wall, r.now);
		assert_int_equal(rig_push(&r, 0, &incoming), SNAPSHOT_OK);
		assert_int_equal(core_snapshot(r.c)->member_count, rows[i].stays ? 5 : 4);
		assert_int_equal(core_snapshot(r.c)->reset.number, 1);
		snapshot_deinit(&held);
		snapshot_deinit(&incoming);
		rig_end(&r);
	}
}

/* Tools and nodes that do not support resets omit them. */
static void a_snapshot_without_the_reset_needs_its_issuer_or_a_later_date(void **state)
{
	struct snapshot next = snapshot_of("2026-06-01T13:00:10Z", 5), later = snapshot_of("2026-06-01T14:00:01Z", 6),
			bare = snapshot_of("2026-06-01T13:00:00Z", 4), another = snapshot_of(AHEAD, 7);
	struct rig r;

	(void)state;
	stuck(&r);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_int_equal(rig_up(&r, 2, GOLDEN_ADMIN_SEED), CORE_ADMIN);
	assert_int_equal(rig_push(&r, 1, &fresh), SNAPSHOT_OK);
	assert_int_equal(rig_push(&r, 1, &bare), SNAPSHOT_OK); /* the same snapshot without the reset */
	assert_true(r.verdict.unchanged);
	/* From another peer, it could be another future-dated snapshot. */
	assert_int_equal(rig_push(&r, 1, &next), SNAPSHOT_STALE);
	assert_int_equal(rig_push(&r, 2, &next), SNAPSHOT_OK);
	assert_int_equal(core_snapshot(r.c)->member_count, 5);
	assert_int_equal(core_snapshot(r.c)->reset.number, 1);
	/* Now a member that forwards it without the reset agrees. */
	assert_int_equal(rig_push(&r, 1, &next), SNAPSHOT_OK);
	assert_true(r.verdict.unchanged);
	r.wall = at("2026-06-01T14:00:00Z");
	assert_int_equal(rig_push(&r, 1, &another), SNAPSHOT_STALE);
	assert_int_equal(rig_push(&r, 1, &later), SNAPSHOT_OK);
	assert_int_equal(core_snapshot(r.c)->member_count, 6);
	assert_int_equal(core_snapshot(r.c)->reset.number, 1);
	snapshot_deinit(&next);
	snapshot_deinit(&later);
	snapshot_deinit(&bare);
	snapshot_deinit(&another);
	rig_end(&r);
}

static void a_local_snapshot_needs_no_reset(void **state)
{
	struct snapshot next = snapshot_of("2026-06-01T13:00:10Z", 5), old = snapshot_of("2026-06-01T12:59:59Z", 6);
	struct rig r;

	(void)state;
	stuck(&r);
	assert_int_equal(rig_push(&r, 0, &next), SNAPSHOT_STALE);
	assert_int_equal(rig_push(&r, 0, &fresh), SNAPSHOT_OK);
	assert_int_equal(rig_push(&r, 0, &old), SNAPSHOT_STALE);
	assert_int_equal(rig_push(&r, 0, &next), SNAPSHOT_OK);
	assert_int_equal(core_snapshot(r.c)->member_count, 5);
	snapshot_deinit(&next);
	snapshot_deinit(&old);
	rig_end(&r);
}

static void an_offline_member_gets_the_reset_on_reconnect(void **state)
{
	struct buf json = BUF_INIT;
	struct rig r;

	(void)state;
	stuck(&r);
	assert_int_equal(rig_push(&r, 0, &fresh), SNAPSHOT_OK);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	core_protocols(r.c, 1, CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH, r.wall, r.now);
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PULL], 1);
	assert_ok(pull_answer_print(&json, &ahead, NULL));
	core_pull_done(r.c, 1, buf_bytes(&json), 0, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PUSH], 1);
	buf_deinit(&json);
	rig_end(&r);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, make, drop)
	const struct CMUnitTest tests[] = {
		CASE(a_snapshot_with_a_reset_replaces_a_future_one),
		CASE(a_future_snapshot_is_replaced_without_being_named),
		CASE(a_rejection_is_not_reported_again_after_the_recovery),
		CASE(a_foreign_reset_has_no_effect),
		CASE(a_snapshot_that_is_later_than_the_reset_stays),
		CASE(a_snapshot_without_the_reset_needs_its_issuer_or_a_later_date),
		CASE(a_local_snapshot_needs_no_reset),
		CASE(an_offline_member_gets_the_reset_on_reconnect),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
