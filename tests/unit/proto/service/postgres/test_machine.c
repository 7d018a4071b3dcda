/* SPDX-License-Identifier: Apache-2.0 */
/* The limits of the machine, each at the limit. tests/sim/postgres.c covers its transitions. */
#include <string.h>

#include "proto/service/postgres/machine.h"
#include "proto/service/postgres/prerequisites.h"
#include "proto/service/postgres/summary.h"
#include "tests/lib/p2ptest.h"

#define POSITION 9000
#define START_MS 60000

static const struct pg_record record = {.primary = {"p"},
	.system = 7,
	.timeline = 3,
	.position = POSITION,
	.quorum = 1,
	.standbys = {{{"a"}, {"b"}}, 2}};
static const struct pg_machine fresh = {.options = {.quorum = 1, .start_timeout_ms = START_MS}};
static const struct pg_facts detached = {.now_ms = 1,
	.cluster = {.has_view = true, .is_record_current = true, .record = &record},
	.disk.directory = PG_DIRECTORY_USABLE,
	.copy = {.name = {"a"}, .system = 7, .timeline = 3, .position = POSITION},
	.server = {.runs = PG_RUNS_STANDBY,
		.recovery = {.link = PG_LINK_NOWHERE, .is_idle = true, .received = POSITION, .replayed = POSITION}}};

static void expect_action(
	struct pg_machine *m, const struct pg_facts *f, enum pg_action action, enum pg_outcome outcome)
{
	assert_int_equal(pg_machine_step(m, f).action, action);
	if (action != PG_WAIT)
		pg_machine_finish(m, outcome, "failed", f->now_ms);
}

static enum pg_state step_after(struct pg_machine *m, struct pg_facts *f, int64_t ms)
{
	f->now_ms += ms;
	expect_action(m, f, PG_WAIT, PG_DONE);
	return m->state;
}

static void begin_takeover(struct pg_machine *m, struct pg_facts *f)
{
	*m = fresh;
	*f = detached;
	f->token = 2;
	expect_action(m, f, PG_DETACH, PG_DONE);
}

static void a_backlog_prevents_a_move_but_not_a_failover(void **state)
{
	struct pg_machine m = fresh;
	struct pg_facts f = detached;

	(void)state;
	f.cluster.is_holder_running = f.cluster.reaches_primary = f.server.recovery.is_streaming = true;
	f.server.recovery.link = PG_LINK_PRIMARY;
	f.copy.position += PG_BACKLOG_BYTES;
	expect_action(&m, &f, PG_ATTACH, PG_DONE);
	assert_true(pg_machine_assess(&m, &f).is_ready);
	f.copy.position++;
	assert_false(pg_machine_assess(&m, &f).is_ready);
	assert_true(pg_machine_assess(&m, &f).is_joining);
	f.server.recovery.is_paused = true;
	assert_false(pg_machine_assess(&m, &f).is_joining);
	f.server.recovery.is_paused = false;
	m.options.no_promote = true;
	assert_false(pg_machine_assess(&m, &f).is_joining);
	m.options.no_promote = false;
	f.cluster.is_holder_running = false;
	assert_true(pg_machine_assess(&m, &f).is_ready);
}

static void a_stream_that_ends_prevents_a_move_only_after_3_s(void **state)
{
	struct pg_machine m = fresh;
	struct pg_facts f = detached;

	(void)state;
	f.cluster.is_holder_running = f.cluster.reaches_primary = true;
	f.server.recovery.link = PG_LINK_PRIMARY;
	expect_action(&m, &f, PG_ATTACH, PG_DONE);
	assert_false(pg_machine_assess(&m, &f).is_ready);
	f.server.recovery.is_streaming = true;
	(void)pg_machine_step(&m, &f);
	f.server.recovery.is_streaming = false;
	f.now_ms += 3000;
	(void)pg_machine_step(&m, &f);
	assert_true(pg_machine_assess(&m, &f).is_ready);
	f.now_ms++;
	(void)pg_machine_step(&m, &f);
	assert_string_equal(pg_machine_assess(&m, &f).reason.text, "this copy does not stream from the primary");
}

static void only_a_copy_that_would_fail_its_clients_leaves_a_failover_to_another(void **state)
{
	struct pg_machine m = fresh;
	struct pg_facts f = detached;

	(void)state;
	expect_action(&m, &f, PG_WAIT, PG_DONE);
	f.cluster.unfit = PG_BIT(PG_NEEDS) - 1;
	assert_true(pg_machine_assess(&m, &f).is_ready);
	f.cluster.has_fit_rival = true;
	assert_false(pg_machine_assess(&m, &f).is_ready);
	f.cluster.unfit = PG_BIT(PG_NEED_NO_DELAY);
	assert_true(pg_machine_assess(&m, &f).is_ready);
}

static void changed_standbys_block_commits_without_a_quorum_and_with_a_full_record(void **state)
{
	struct pg_machine m = {fresh.options, PG_PRIMARY, 2, record, .tenure = {.has_served = true, .is_stored = true}};
	struct pg_facts f = detached;

	(void)state;
	for (struct pg_name name = {"A"}; pg_set_add(&m.record.standbys, &name); name.text[0]++)
		m.sync.active = m.record.standbys;
	f.token = m.token;
	f.server = (struct pg_server_facts){PG_RUNS_PRIMARY, .is_in_custody = true, .is_uncovered = true};
	for (int i = 0; i < 2; i++, f.now_ms += PG_TICK_MS) {
		expect_action(&m, &f, PG_BLOCK_COMMITS, PG_DONE);
		expect_action(&m, &f, PG_STORE, PG_ERROR);
		assert_true(pg_is_alone(&m.record));
	}
	f.server.is_uncovered = false;
	expect_action(&m, &f, PG_STORE, PG_DONE);
	expect_action(&m, &f, PG_SET_STANDBYS, PG_DONE);
}

static void an_adopted_copy_is_recorded_only_while_adopt_runs(void **state)
{
	struct pg_machine m = {.options = fresh.options, .state = PG_RECORDING, .token = 2, .record = record};
	struct pg_facts f = detached;

	(void)state;
	m.record.chosen = m.record.timeline;
	f.token = 2;
	f.server.is_in_custody = f.copy.is_forced = f.copy.is_chosen = true;
	expect_action(&m, &f, PG_STORE, PG_LATER);
	f.copy.is_forced = f.copy.is_chosen = false;
	f.now_ms += PG_TICK_MS;
	assert_int_not_equal(pg_machine_step(&m, &f).action, PG_STORE);
	assert_non_null(strstr(m.failure.text, "`adopt` has ended"));
}

static void an_election_waits_for_answers_until_its_limit(void **state)
{
	struct pg_machine m;
	struct pg_facts f;

	(void)state;
	begin_takeover(&m, &f);
	assert_int_equal(step_after(&m, &f, 0), PG_ELECTING);
	assert_int_equal(step_after(&m, &f, PG_ANSWERS_MS - 1), PG_ELECTING);
	assert_int_equal(step_after(&m, &f, 1), PG_STOPPING);
	assert_non_null(strstr(m.failure.text, "1 of the 2 synchronous standbys answered"));
}

static void a_takeover_ends_at_the_start_timeout(void **state)
{
	struct pg_machine m;
	struct pg_facts f;

	(void)state;
	begin_takeover(&m, &f);
	f.server.recovery.is_idle = false;
	assert_int_equal(step_after(&m, &f, START_MS), PG_REPLAYING);
	assert_int_equal(step_after(&m, &f, 1), PG_STOPPING);
}

static void a_takeover_goes_on_without_an_archive_that_hangs(void **state)
{
	struct pg_machine m;
	struct pg_facts f;

	(void)state;
	begin_takeover(&m, &f);
	f.server.recovery.is_idle = false;
	f.server.recovery.has_archive = true;
	assert_int_equal(step_after(&m, &f, PG_ARCHIVE_MS - 1), PG_REPLAYING);
	f.now_ms++;
	expect_action(&m, &f, PG_CLEAR_TARGETS, PG_DONE);
	expect_action(&m, &f, PG_RESTART_IN_CUSTODY, PG_DONE);
}

static void a_promotion_skips_at_most_64_archived_timelines(void **state)
{
	static const struct {
		uint32_t found;
		enum pg_outcome last;
	} cases[] = {{0, PG_NO}, {2, PG_ERROR}, {63, PG_NO}, {63, PG_DONE}};
	static const struct pg_answer answer = {{"b"}, POSITION, false};
	struct pg_machine m;
	struct pg_facts f;

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		begin_takeover(&m, &f);
		f.server.recovery.has_archive = true;
		f.cluster.answers = &answer;
		f.cluster.answer_count = 1;
		for (uint32_t k = 0; k < cases[i].found; k++)
			expect_action(&m, &f, PG_FIND_TIMELINE, PG_DONE);
		expect_action(&m, &f, PG_FIND_TIMELINE, cases[i].last);
		expect_action(&m, &f, PG_BLOCK_COMMITS, PG_DONE);
		assert_int_equal(m.record.timeline, 4 + cases[i].found + (cases[i].last == PG_DONE));
	}
}

static void an_automatic_rebuild_waits_for_the_adopted_primary(void **state)
{
	struct pg_record adopted = record;
	struct pg_machine m = fresh;
	struct pg_facts f = detached;

	(void)state;
	adopted.timeline = adopted.origin = 4;
	f.cluster.record = &adopted;
	f.copy.has_origin = f.cluster.reaches_primary = f.cluster.is_holder_running = true;
	assert_int_equal(step_after(&m, &f, 0), PG_BROKEN);
	adopted.chosen = 4;
	f.cluster.is_holder_running = false;
	assert_int_equal(step_after(&m, &f, 0), PG_BROKEN);
	f.cluster.is_holder_running = true;
	expect_action(&m, &f, PG_REBUILD, PG_DONE);
}

/* Returns the first action within `ms` other than a search for WAL, which ends with `search`. */
static enum pg_action await_repair(struct pg_machine *m, struct pg_facts *f, enum pg_outcome search, int64_t ms)
{
	for (int64_t until = f->now_ms + ms; f->now_ms < until; f->now_ms += PG_TICK_MS) {
		enum pg_action action = pg_machine_step(m, f).action;

		if (action == PG_WAIT)
			continue;
		pg_machine_finish(m, action == PG_FIND_WAL ? search : PG_DONE, "refused", f->now_ms);
		if (action != PG_FIND_WAL && action != PG_ATTACH && action != PG_WAKE)
			return action;
	}
	return PG_WAIT;
}

static struct pg_facts make_starting_standby(void)
{
	struct pg_facts f = detached;

	f.cluster.is_holder_running = f.cluster.reaches_primary = true;
	f.server = (struct pg_server_facts){PG_RUNS_STARTUP, .startup = {POSITION, .is_idle = true}};
	return f;
}

static void a_standby_that_cannot_open_is_restarted_once_and_then_asks_for_a_rebuild(void **state)
{
	(void)state;
	for (enum pg_outcome search = PG_DONE; search <= PG_NO; search++) {
		struct pg_facts f = make_starting_standby();
		struct pg_machine m = fresh;

		assert_int_equal(await_repair(&m, &f, search, PG_STALLED_MS), PG_WAIT);
		assert_int_equal(await_repair(&m, &f, search, PG_STALLED_MS), PG_STOP_STANDBY);
		assert_int_equal(pg_machine_assess(&m, &f).defect == PG_DEFECT_WAL_MISSING, search == PG_NO);
		assert_int_equal(await_repair(&m, &f, search, START_MS), PG_WAIT);
		assert_int_not_equal(pg_machine_assess(&m, &f).defect, PG_DEFECT_NONE);
		f.server.startup.position++;
		assert_int_equal(step_after(&m, &f, 0), PG_STARTING);
		assert_int_equal(pg_machine_assess(&m, &f).defect, PG_DEFECT_NONE);
	}
}

static void a_starting_standby_is_rewound_only_if_it_is_idle_and_consistent(void **state)
{
	struct pg_facts f = make_starting_standby();
	struct pg_machine m = fresh;

	(void)state;
	f.copy.timeline--;
	f.server.startup.is_idle = false;
	assert_int_equal(await_repair(&m, &f, PG_NO, START_MS), PG_WAIT);
	f.server.startup.is_idle = f.server.startup.is_streaming = true;
	assert_int_equal(await_repair(&m, &f, PG_NO, START_MS), PG_WAIT);
	f.server.startup.is_streaming = false;
	f.disk.is_backup = true;
	assert_int_equal(await_repair(&m, &f, PG_NO, START_MS), PG_STOP_STANDBY);
	f.disk.is_backup = false;
	assert_int_equal(await_repair(&m, &f, PG_NO, START_MS), PG_REWIND);
}

static bool starts_with_archive(struct pg_machine *m, struct pg_facts f)
{
	struct pg_step step;

	f.server = (struct pg_server_facts){.runs = PG_RUNS_NOTHING};
	do {
		step = pg_machine_step(m, &f);
		assert_int_not_equal(step.action, PG_WAIT);
		pg_machine_finish(m, PG_DONE, "", f.now_ms);
	} while (step.action != PG_START_STANDBY);
	return step.timeline != 0;
}

static void a_stalled_backup_starts_twice_without_the_archive(void **state)
{
	struct pg_facts f = make_starting_standby();
	struct pg_machine m = fresh;

	(void)state;
	f.disk.is_backup = true;
	assert_true(starts_with_archive(&m, f));
	assert_int_equal(await_repair(&m, &f, PG_DONE, START_MS), PG_STOP_STANDBY);
	assert_false(starts_with_archive(&m, f));
	assert_false(starts_with_archive(&m, f));
	assert_true(starts_with_archive(&m, f));
}

static void a_standby_returns_to_the_archive_only_when_there_is_a_primary(void **state)
{
	struct pg_machine m = fresh;
	struct pg_facts f = detached;

	(void)state;
	f.copy.position = 1;
	f.server.recovery = (struct pg_recovery){PG_LINK_PRIMARY, .has_archive = true};
	for (int round = 0; round < 2; round++) {
		f.cluster.reaches_primary = true;
		assert_int_equal(await_repair(&m, &f, PG_NO, START_MS), PG_STOP_STANDBY);
		assert_true(starts_with_archive(&m, f));
		assert_int_equal(await_repair(&m, &f, PG_NO, START_MS), PG_WAIT);
		f.cluster.reaches_primary = false;
		assert_int_equal(await_repair(&m, &f, PG_NO, START_MS), PG_STOP_STANDBY);
		assert_false(starts_with_archive(&m, f));
		assert_int_equal(await_repair(&m, &f, PG_NO, START_MS), PG_WAIT);
	}
}

static void a_standby_that_keeps_exiting_is_reported_until_it_follows(void **state)
{
	struct pg_facts f = make_starting_standby();
	struct pg_status status = {0};
	struct pg_machine m = fresh;

	(void)state;
	f.server = (struct pg_server_facts){.runs = PG_RUNS_NOTHING};
	expect_action(&m, &f, PG_ATTACH, PG_DONE);
	for (int i = 0; i <= 4; i++, f.now_ms += START_MS / 4) {
		expect_action(&m, &f, PG_CLEAR_TARGETS, PG_DONE);
		expect_action(&m, &f, PG_START_STANDBY, PG_DONE);
		pg_update_status(&status, &m, &f);
		assert_int_equal(status.has_problem[PG_PROBLEM_START_STALLED], i == 4);
	}
	f.server.runs = PG_RUNS_STANDBY;
	f.server.recovery = (struct pg_recovery){PG_LINK_PRIMARY, .is_streaming = true};
	assert_int_equal(step_after(&m, &f, 0), PG_FOLLOWING);
	f.server.runs = PG_RUNS_STARTUP;
	assert_int_equal(step_after(&m, &f, 0), PG_STARTING);
	assert_false(pg_is_crash_looping(&m));
}

static void a_refused_connection_is_not_taken_for_another_history(void **state)
{
	struct pg_record adopted = record;
	struct pg_machine m = fresh;
	struct pg_facts f = detached;

	(void)state;
	adopted.timeline = adopted.adopted = 4;
	f.cluster.record = &adopted;
	f.cluster.is_holder_running = f.cluster.reaches_primary = true;
	f.server.recovery.link = PG_LINK_PRIMARY;
	assert_int_equal(await_repair(&m, &f, PG_ERROR, START_MS), PG_WAIT);
	assert_string_equal(pg_machine_assess(&m, &f).reason.text, "refused");
	assert_int_equal(await_repair(&m, &f, PG_DONE, PG_STALLED_MS), PG_WAIT);
	assert_int_equal(pg_machine_assess(&m, &f).defect, PG_DEFECT_NONE);
	assert_int_equal(await_repair(&m, &f, PG_DONE, PG_STALLED_MS), PG_WAIT);
	assert_int_equal(pg_machine_assess(&m, &f).defect, PG_DEFECT_HISTORY);
}

static void a_starting_standby_acknowledges_only_for_lack_of_others(void **state)
{
	struct pg_sender senders[] = {
		{{"a"}, POSITION, POSITION, .is_streaming = true, .can_answer = true, .is_starting = true},
		{{"b"}, POSITION, POSITION, .is_streaming = true, .can_answer = true}};
	struct pg_record r = record;
	struct pg_sync sync = {0};

	(void)state;
	for (size_t i = 0; i < 4; i++) {
		struct pg_observation seen = {.senders = senders, .count = 1 + i % 2, .flushed = POSITION};

		pg_sync_step(&sync, &r, &seen, 0);
		assert_int_equal(sync.active.count, 1);
		assert_string_equal(sync.active.at[0].text, seen.count == 1 ? "a" : "b");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_backlog_prevents_a_move_but_not_a_failover),
		cmocka_unit_test(a_stream_that_ends_prevents_a_move_only_after_3_s),
		cmocka_unit_test(only_a_copy_that_would_fail_its_clients_leaves_a_failover_to_another),
		cmocka_unit_test(changed_standbys_block_commits_without_a_quorum_and_with_a_full_record),
		cmocka_unit_test(an_adopted_copy_is_recorded_only_while_adopt_runs),
		cmocka_unit_test(an_election_waits_for_answers_until_its_limit),
		cmocka_unit_test(a_takeover_ends_at_the_start_timeout),
		cmocka_unit_test(a_takeover_goes_on_without_an_archive_that_hangs),
		cmocka_unit_test(a_promotion_skips_at_most_64_archived_timelines),
		cmocka_unit_test(an_automatic_rebuild_waits_for_the_adopted_primary),
		cmocka_unit_test(a_standby_that_cannot_open_is_restarted_once_and_then_asks_for_a_rebuild),
		cmocka_unit_test(a_starting_standby_is_rewound_only_if_it_is_idle_and_consistent),
		cmocka_unit_test(a_stalled_backup_starts_twice_without_the_archive),
		cmocka_unit_test(a_standby_returns_to_the_archive_only_when_there_is_a_primary),
		cmocka_unit_test(a_standby_that_keeps_exiting_is_reported_until_it_follows),
		cmocka_unit_test(a_refused_connection_is_not_taken_for_another_history),
		cmocka_unit_test(a_starting_standby_acknowledges_only_for_lack_of_others),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
