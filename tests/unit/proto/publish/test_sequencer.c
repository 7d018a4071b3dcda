/* SPDX-License-Identifier: Apache-2.0 */
/* Each rule of the sequencer, against a record that the test supplies. tests/sim/changes.c checks their combination. */
#include "proto/publish/sequencer.h"
#include "tests/unit/proto/cluster/accept_fixture.h"

static struct rig rig;
static struct sequencer s;
static struct voter_set voters;
static struct snapshot_stamp first;

/* The stamp of a snapshot that was signed so many seconds after the node's own. */
static struct snapshot_stamp stamp_at(int64_t sec)
{
	struct snapshot_stamp stamp = first;

	stamp.issued_at.sec += sec;
	return stamp;
}

static struct sequencer_facts read_facts(void)
{
	return (struct sequencer_facts){rig.c, {.phase = LEASES_PHASE_AGREED, .voters = &voters}, rig.wall, rig.now};
}

static enum sequencer_action step(void)
{
	const struct sequencer_facts facts = read_facts();

	return sequencer_step(&s, &facts);
}

static void answer(int64_t confirmed, int64_t reserved)
{
	const struct publish_record record = {stamp_at(confirmed), stamp_at(reserved)};
	char text[PUBLISH_RECORD_SIZE];

	sequencer_note_value(&s, LEASES_VALUE_OK, publish_record_print(&record, text), rig.now);
}

static void start(enum sequencer_mode mode, int64_t next)
{
	const struct sequencer_facts facts = read_facts();

	sequencer_start(&s, &(struct sequencer_change){.mode = mode, .base = first, .next = stamp_at(next), .expects_quorum = true, .received_at = rig.now}, &facts);
	assert_int_equal(step(), SEQUENCER_USE_VALUE);
	assert_int_equal(s.op.what, LEASES_VALUE_READ);
}

static void expect_swap(int64_t confirmed, int64_t reserved)
{
	const struct publish_record record = {stamp_at(confirmed), stamp_at(reserved)};
	char text[PUBLISH_RECORD_SIZE];

	assert_int_equal(step(), SEQUENCER_USE_VALUE);
	assert_int_equal(s.op.what, LEASES_VALUE_SWAP);
	assert_true(bytes_eq(s.op.text, publish_record_print(&record, text)));
}

static void expect_outcome(enum sequencer_outcome outcome)
{
	assert_int_equal(step(), SEQUENCER_DONE);
	assert_int_equal(s.outcome, outcome);
}

static int set_up(void **state)
{
	struct core_view view;

	(void)state;
	rig_begin(&rig, 1);
	core_view(rig.c, rig.wall, rig.now, &view);
	first = snapshot_stamp(view.snapshot);
	voters = (struct voter_set){.count = 1, .ids = {view.self}};
	s = (struct sequencer){0};
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	rig_end(&rig);
	return 0;
}

static void a_snapshot_is_applied_only_after_its_own_reservation(void **state)
{
	(void)state;
	start(SEQUENCER_ORDERED, 2);
	answer(0, 0);
	expect_swap(0, 2);
	answer(0, 1); /* another node was faster, and then fails */
	rig_pass(&rig, SEQUENCER_TAKEOVER_MS - 1);
	assert_int_equal(step(), SEQUENCER_USE_VALUE);
	assert_int_equal(s.op.what, LEASES_VALUE_READ);
	answer(0, 1);
	rig_pass(&rig, 1);
	expect_swap(0, 2);
	answer(0, 2);
	assert_int_equal(step(), SEQUENCER_APPLY);
}

static void start_revocation(void)
{
	const struct sequencer_facts facts = read_facts();
	struct snapshot standing = *core_snapshot(rig.c);
	struct sequencer_change change;

	standing.reset.number = 1;
	change = sequencer_describe_change(&standing, core_snapshot(rig.c), OVERRIDE_NOTHING, rig.now);
	sequencer_start(&s, &change, &facts);
	assert_int_equal(step(), SEQUENCER_USE_VALUE);
}

static void answer_with(struct snapshot_stamp confirmed, struct snapshot_stamp reserved)
{
	char text[PUBLISH_RECORD_SIZE];

	sequencer_note_value(
		&s, LEASES_VALUE_OK, publish_record_print(&(struct publish_record){confirmed, reserved}, text), rig.now);
}

static void a_revocation_waits_for_the_confirmed_snapshot(void **state)
{
	(void)state;
	start_revocation();
	answer(1, 1);
	assert_int_equal(step(), SEQUENCER_SYNC);
	rig_pass(&rig, SEQUENCER_PHASE_MS);
	assert_int_equal(step(), SEQUENCER_DONE);
	assert_false(s.is_applied);
}

static void a_revocation_reserves_its_reset_and_keeps_an_open_date(void **state)
{
	struct publish_record proposed;

	(void)state;
	start_revocation();
	answer(0, 2);
	rig_pass(&rig, SEQUENCER_TAKEOVER_MS);
	assert_int_equal(step(), SEQUENCER_USE_VALUE);
	proposed = publish_record_parse(s.op.text);
	assert_int_equal(proposed.reserved.reset, 1);
	assert_int_equal(proposed.reserved.issued_at.sec, stamp_at(2).issued_at.sec);
	answer_with(proposed.confirmed, proposed.reserved);
	assert_int_equal(step(), SEQUENCER_APPLY);

	s = (struct sequencer){0}; /* another node, which that reset has not reached */
	start(SEQUENCER_ORDERED, 3);
	answer_with(proposed.confirmed, proposed.reserved);
	rig_pass(&rig, SEQUENCER_TAKEOVER_MS);
	expect_outcome(SEQUENCER_KEY_CHANGE);
}

static void only_an_override_bypasses_the_voters(void **state)
{
	struct snapshot current = {.issued_at = {1, 0}}, next = {.issued_at = {2, 0}, .reset.number = 1};

	(void)state;
	assert_int_equal(sequencer_describe_change(&next, &current, OVERRIDE_NOTHING, rig.now).mode, SEQUENCER_RESETTING);
	assert_int_equal(sequencer_describe_change(&next, &current, OVERRIDE_CHANGES, rig.now).mode, SEQUENCER_OVERRIDING);
	next.basis = &current;
	assert_int_equal(sequencer_describe_change(&next, &current, OVERRIDE_CHANGES, rig.now).mode, SEQUENCER_ORDERED);
}

static void an_abandoned_reservation_is_replaced_only_by_a_newer_snapshot(void **state)
{
	(void)state;
	start(SEQUENCER_ORDERED, 1);
	answer(0, 2);
	rig_pass(&rig, SEQUENCER_TAKEOVER_MS);
	expect_outcome(SEQUENCER_CONFLICT);
	start(SEQUENCER_ORDERED, 3);
	answer(0, 2);
	expect_swap(0, 3);
}

static void a_reservation_from_a_wrong_clock_is_never_replaced_by_an_older_one(void **state)
{
	const int64_t ahead = rig.wall.sec - first.issued_at.sec + 3600;

	(void)state;
	start(SEQUENCER_ORDERED, 1);
	answer(0, ahead);
	rig_pass(&rig, SEQUENCER_TAKEOVER_MS);
	expect_outcome(SEQUENCER_DATED_AHEAD);
	assert_false(s.is_applied);
	start(SEQUENCER_CURRENT, 0);
	answer(-1, ahead);
	expect_outcome(SEQUENCER_DATED_AHEAD);
	start(SEQUENCER_FORCED, 1);
	answer(0, ahead);
	assert_int_equal(step(), SEQUENCER_APPLY);
}

/* Gives the node's snapshot a reset, which the stamps of the record lack, and starts a change after it. */
static void start_after_revocation(int64_t next)
{
	const struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct reset reset = reset_after(&(struct reset){0}, first.issued_at, first.hash);
	struct snapshot standing;

	reset_sign(&reset, "prod", &system);
	assert_ok(snapshot_parse(buf_bytes(&core_snapshot(rig.c)->raw), &standing, NULL));
	assert_ok(snapshot_put_reset(&standing, &reset));
	assert_int_equal(rig_push(&rig, 0, &standing), SNAPSHOT_OK);
	first = snapshot_stamp(&standing);
	snapshot_deinit(&standing);
	start(SEQUENCER_ORDERED, next);
	first.reset = 0;
}

static void a_reset_does_not_outrank_a_later_reservation(void **state)
{
	(void)state;
	start_after_revocation(1);
	answer(0, 2);
	expect_outcome(SEQUENCER_CONFLICT);
}

static void a_reset_on_one_node_does_not_outrank_the_confirmed_snapshot(void **state)
{
	(void)state;
	rig_end(&rig);
	rig_begin(&rig, 3);
	voters.count = 0;
	start_after_revocation(2);
	answer(1, 1);
	assert_int_equal(step(), SEQUENCER_SYNC);
}

static void an_accepted_push_does_not_show_that_the_confirmed_snapshot_is_void(void **state)
{
	(void)state;
	rig_end(&rig);
	rig_begin(&rig, 3);
	voters.count = 0;
	ask(&rig, 1);
	core_protocols(rig.c, 1, CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH, rig.wall, rig.now);
	give(&rig, 1, core_snapshot(rig.c));
	start_after_revocation(2);
	core_push_done(rig.c, 1, BYTES_LIT("{\"applied\":true}"), 0, rig.wall, rig.now);
	answer(1, 1);
	assert_int_equal(step(), SEQUENCER_SYNC);

	s = (struct sequencer){0};
	first.reset = 1;
	start(SEQUENCER_CURRENT, 0);
	first.reset = 0;
	answer(1, 1);
	assert_int_equal(step(), SEQUENCER_SYNC);
	core_sync_now(rig.c, rig.wall, rig.now);
	give(&rig, 1, core_snapshot(rig.c));
	assert_int_equal(step(), SEQUENCER_USE_VALUE);
	assert_int_equal(s.op.what, LEASES_VALUE_SWAP);
}

static void an_interrupted_change_of_the_system_key_is_named(void **state)
{
	struct publish_record record = {first, stamp_at(1)};
	char text[PUBLISH_RECORD_SIZE];

	(void)state;
	start(SEQUENCER_ORDERED, 2);
	record.reserved.reset = RESET_GENERATION_SIZE;
	sequencer_note_value(&s, LEASES_VALUE_OK, publish_record_print(&record, text), rig.now);
	rig_pass(&rig, SEQUENCER_TAKEOVER_MS);
	expect_outcome(SEQUENCER_KEY_CHANGE);
}

static void a_node_that_lacks_the_confirmed_snapshot_applies_nothing(void **state)
{
	(void)state;
	start(SEQUENCER_ORDERED, 2);
	answer(1, 1);
	assert_int_equal(step(), SEQUENCER_SYNC);
	rig_pass(&rig, SEQUENCER_PHASE_MS);
	expect_outcome(SEQUENCER_BUSY);
	assert_false(s.is_applied);
}

static void a_snapshot_whose_reservation_was_replaced_is_not_confirmed(void **state)
{
	(void)state;
	start(SEQUENCER_CURRENT, 0);
	answer(-1, 0);
	expect_swap(0, 0);
	answer(-1, 1);
	expect_outcome(SEQUENCER_SUPERSEDED);
}

static void a_removal_is_confirmed_only_when_the_voters_have_changed(void **state)
{
	(void)state;
	voters.ids[voters.count++] = person_id(99);
	start(SEQUENCER_CURRENT, 0);
	answer(-1, 0);
	assert_int_equal(step(), SEQUENCER_WAIT);
	voters.count--;
	expect_swap(0, 0);
	answer(0, 0);
	expect_outcome(SEQUENCER_CONFIRMED);
}

static void only_a_forced_change_proceeds_without_the_voters(void **state)
{
	(void)state;
	start(SEQUENCER_ORDERED, 1);
	sequencer_note_value(&s, LEASES_VALUE_NO_QUORUM, BYTES_NONE, rig.now);
	assert_int_equal(step(), SEQUENCER_WAIT);
	rig_pass(&rig, SEQUENCER_PHASE_MS);
	expect_outcome(SEQUENCER_NO_VOTERS);
	start(SEQUENCER_FORCED, 1);
	sequencer_note_value(&s, LEASES_VALUE_NO_QUORUM, BYTES_NONE, rig.now);
	assert_int_equal(step(), SEQUENCER_APPLY);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_reset_does_not_outrank_a_later_reservation, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_reset_on_one_node_does_not_outrank_the_confirmed_snapshot, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_accepted_push_does_not_show_that_the_confirmed_snapshot_is_void, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_interrupted_change_of_the_system_key_is_named, set_up, tear_down),
		TEST(a_snapshot_is_applied_only_after_its_own_reservation),
		TEST(a_revocation_waits_for_the_confirmed_snapshot),
		TEST(a_revocation_reserves_its_reset_and_keeps_an_open_date),
		TEST(only_an_override_bypasses_the_voters),
		TEST(an_abandoned_reservation_is_replaced_only_by_a_newer_snapshot),
		TEST(a_reservation_from_a_wrong_clock_is_never_replaced_by_an_older_one),
		TEST(a_node_that_lacks_the_confirmed_snapshot_applies_nothing),
		TEST(a_snapshot_whose_reservation_was_replaced_is_not_confirmed),
		TEST(a_removal_is_confirmed_only_when_the_voters_have_changed),
		TEST(only_a_forced_change_proceeds_without_the_voters),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
