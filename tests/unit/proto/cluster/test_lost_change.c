/* SPDX-License-Identifier: Apache-2.0 */
/* Two admins change the same snapshot. Each node that applied or receives the losing one reports it once. A snapshot
 * adopts a chain that arrives later. */
#include "proto/p2pos/exchange.h"
#include "tests/lib/core_rig.h"

static struct snapshot made_from(const struct snapshot *base, const char *issued_at, unsigned count)
{
	struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct snapshot s = snapshot_of(issued_at, count);

	snapshot_link(&s, chain_after(base ? base->hash : NULL, base ? &base->chain : NULL), &admin);
	return s;
}

static void in(struct rig *r, const struct snapshot *s, enum snapshot_source source, uint64_t conn)
{
	core_snapshot_in(r->c, 7, source, conn, buf_bytes(&s->raw), r->wall, r->now);
	rig_look(r);
}

static void take(struct rig *r, const struct snapshot *s)
{
	in(r, s, SNAPSHOT_LOCAL, 0);
	assert_int_equal(r->said[CORE_STORE_SNAPSHOT], 1);
	core_stored(r->c, r->store_token, true, r->wall, r->now);
	rig_look(r);
	assert_int_equal(snapshot_cmp(core_snapshot(r->c), s), 0);
}

struct lists {
	struct snapshot base, ann, bob; /* 3, 4 and 2 members; Bob's is the later one */
};

static struct lists lists(void)
{
	struct lists l = {.base = made_from(NULL, "2026-06-01T12:30:00Z", 3)};

	l.ann = made_from(&l.base, "2026-06-01T12:31:00Z", 4);
	l.bob = made_from(&l.base, "2026-06-01T12:32:00Z", 2);
	return l;
}

static void lists_end(struct lists *l)
{
	snapshot_deinit(&l->base);
	snapshot_deinit(&l->ann);
	snapshot_deinit(&l->bob);
}

static void a_node_that_applied_a_lost_change_reports_and_forwards_it(void **state)
{
	struct lists l = lists();
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	core_protocols(r.c, 1, CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH, r.wall, r.now);
	take(&r, &l.base);
	take(&r, &l.ann);
	assert_int_equal(r.said[CORE_CHANGE_LOST], 0);
	take(&r, &l.bob);
	assert_int_equal(r.said[CORE_CHANGE_LOST], 1);
	assert_int_equal(r.said[CORE_SEND_LOST], 1);
	assert_string_equal(r.alerts, "change_lost ");
	in(&r, &l.ann, SNAPSHOT_PUSHED, 1); /* it was reported already */
	assert_int_equal(r.verdict.reason, SNAPSHOT_STALE);
	assert_int_equal(r.said[CORE_CHANGE_LOST], 0);
	assert_int_equal(rig_up(&r, 2, STRANGER), CORE_GUEST);
	core_protocols(r.c, 2, CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_LOST], 0); /* only members get it */
	rig_end(&r);
	lists_end(&l);
}

static void a_lost_change_received_later_is_reported_once(void **state)
{
	struct lists l = lists();
	struct snapshot forged = l.ann;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	take(&r, &l.base);
	take(&r, &l.bob);
	forged.raw = BUF_INIT;
	forged.sig.at[0] ^= 1;
	assert_ok(snapshot_print(&forged.raw, &forged));
	in(&r, &forged, SNAPSHOT_PUSHED, 1);
	assert_int_equal(r.said[CORE_CHANGE_LOST], 0);
	for (int i = 0; i < 2; i++) {
		in(&r, &l.ann, SNAPSHOT_PUSHED, 1);
		assert_int_equal(r.said[CORE_CHANGE_LOST], i == 0);
		assert_int_equal(r.verdict.reason, SNAPSHOT_STALE);
	}
	buf_deinit(&forged.raw);
	rig_end(&r);
	lists_end(&l);
}

static void identical_changes_are_not_lost(void **state)
{
	struct lists l = lists();
	struct snapshot same = made_from(&l.base, "2026-06-01T12:33:00Z", 4), next = made_from(&l.ann, "2026-06-01T12:34:00Z", 2);
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	take(&r, &l.base);
	take(&r, &l.ann);
	take(&r, &same);
	assert_int_equal(r.said[CORE_CHANGE_LOST], 0);
	rig_end(&r);
	/* Nor is a change lost if the later admin reverted it knowingly. */
	rig_begin(&r, 3);
	take(&r, &l.base);
	take(&r, &l.ann);
	take(&r, &next);
	assert_int_equal(r.said[CORE_CHANGE_LOST], 0);
	rig_end(&r);
	snapshot_deinit(&same);
	snapshot_deinit(&next);
	lists_end(&l);
}

static void a_snapshot_adopts_a_chain_received_later(void **state)
{
	struct snapshot poor = snapshot_of("2026-06-01T12:30:00Z", 3), rich = made_from(NULL, "2026-06-01T12:30:00Z", 3);
	struct snapshot forged = rich;
	struct rig r;

	(void)state;
	forged.raw = BUF_INIT;
	forged.chain.sig.at[0] ^= 1;
	assert_ok(snapshot_print(&forged.raw, &forged));
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	(void)rig_up(&r, 2, STRANGER);
	take(&r, &poor);
	in(&r, &forged, SNAPSHOT_PUSHED, 1);
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 0);
	in(&r, &rich, SNAPSHOT_PUSHED, 2); /* a non-member's snapshot is not verified */
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 0);
	in(&r, &rich, SNAPSHOT_PUSHED, 1);
	assert_true(r.verdict.unchanged);
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 1);
	assert_int_equal(r.store_token, 0);
	assert_true(core_snapshot(r.c)->chain.is_given);
	in(&r, &poor, SNAPSHOT_PUSHED, 1);
	assert_true(r.verdict.unchanged);
	assert_true(core_snapshot(r.c)->chain.is_given);
	buf_deinit(&forged.raw);
	rig_end(&r);
	snapshot_deinit(&poor);
	snapshot_deinit(&rich);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_node_that_applied_a_lost_change_reports_and_forwards_it),
		cmocka_unit_test(a_lost_change_received_later_is_reported_once),
		cmocka_unit_test(identical_changes_are_not_lost),
		cmocka_unit_test(a_snapshot_adopts_a_chain_received_later),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
