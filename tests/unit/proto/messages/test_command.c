/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/command.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

static void a_finished_command_never_starts_and_a_withdrawn_one_never_ran(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(2000); seed++) {
		struct command_status s = {COMMAND_WAITING, 0};
		bool has_run = false, is_over = false, has_failed = false;
		unsigned starts = 0;
		struct rng_seeded rng;

		rng_seed(&rng, seed);
		for (int step = 0; step < 20; step++) {
			const enum command_event event = (enum command_event)rng_below(&rng.rng, COMMAND_ON_STOP);
			const struct command_status before = s;

			if (!command_apply(&s, event)) {
				assert_true(s.state == before.state && s.attempts == before.attempts);
				assert_true(event != COMMAND_ON_WITHDRAW || has_run || is_over);
				assert_true(event != COMMAND_ON_START || is_over || has_failed);
				continue;
			}
			assert_false(is_over);
			assert_int_equal(has_failed, event == COMMAND_ON_REVIVE);
			assert_false(event == COMMAND_ON_WITHDRAW && has_run);
			has_run = true;
			has_failed = event == COMMAND_ON_LAST_FAILURE || event == COMMAND_ON_REJECT;
			is_over =
				event == COMMAND_ON_SUCCESS || event == COMMAND_ON_READ || event == COMMAND_ON_WITHDRAW;
			starts += event == COMMAND_ON_START;
			assert_in_range(s.attempts, starts, starts + 1);
			assert_int_equal(command_is_final(s.state), is_over || has_failed);
		}
	}
}

static void a_stopped_command_is_not_running_and_never_starts(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(2000); seed++) {
		struct command_status s = {COMMAND_WAITING, 0};
		bool has_run = false, is_running = false, was_stopped = false;
		struct rng_seeded rng;

		rng_seed(&rng, seed);
		for (int step = 0; step < 20; step++) {
			const enum command_event event = (enum command_event)rng_below(&rng.rng, COMMAND_EVENT_COUNT);

			if (!command_apply(&s, event)) {
				assert_true(event != COMMAND_ON_STOP || command_is_final(s.state));
				continue;
			}
			if (event == COMMAND_ON_TAKE || event == COMMAND_ON_START)
				has_run = is_running = true;
			if (event == COMMAND_ON_SUCCESS || event == COMMAND_ON_FAILURE ||
				event == COMMAND_ON_LAST_FAILURE || event == COMMAND_ON_REJECT)
				is_running = false;
			was_stopped |= event == COMMAND_ON_STOP;
			if (!was_stopped)
				continue;
			assert_true(command_is_final(s.state));
			assert_int_equal(command_is_settled(s.state), !is_running);
			assert_false(s.state == COMMAND_WITHDRAWN && has_run);
		}
	}
}

static void a_late_report_does_not_replace_a_final_state(void **state)
{
	const struct command_status running = {COMMAND_RUNNING, 1}, failed = {COMMAND_FAILED, 5};
	const struct command_status done = {COMMAND_DONE, 2};

	(void)state;
	assert_int_equal(command_merge(running, done).attempts, 2);
	assert_int_equal(command_merge(done, running).state, COMMAND_DONE);
	assert_int_equal(command_merge(failed, running).state, COMMAND_FAILED);
	assert_int_equal(command_merge(failed, done).state, COMMAND_DONE);
	assert_int_equal(command_merge(running, (struct command_status){0}).state, COMMAND_RUNNING);
}

static void names_and_topics_are_recognized(void **state)
{
	(void)state;
	for (enum command_state s = 0; s < COMMAND_STATE_COUNT; s++)
		assert_int_equal(command_parse_state(bytes_str(command_state_name(s))), s);
	assert_int_equal(command_parse_state(BYTES_LIT("paused")), COMMAND_UNKNOWN);
	assert_true(command_is_topic(BYTES_LIT("p2pos")));
	assert_false(command_is_topic(BYTES_LIT("p2pos.file")));
	assert_false(command_is_topic(BYTES_NONE));
}

static void a_command_starts_only_if_every_condition_holds(void **state)
{
	(void)state;
	for (unsigned bits = 0; bits < 1024; bits++) {
		const enum command_round ended = bits & 256 ? COMMAND_ROUND_CONFIRMED : COMMAND_ROUND_NO_QUORUM;
		const struct command_facts f = {.state = bits & 1 ? COMMAND_WITHDRAWN : COMMAND_RETRYING,
			.expires_ms = 1000,
			.now_ms = bits & 2 ? 1000 : 999,
			.is_node_stopping = bits & 4,
			.round = bits & 8 ? COMMAND_ROUND_NONE : ended,
			.may_lack_quorum = bits & 512,
			.needs_admin = bits & 16,
			.is_signed_by_admin = bits & 32,
			.needs_member = bits & 64,
			.is_from_member = bits & 128};
		bool is_authorized = (f.is_signed_by_admin || !f.needs_admin) && (f.is_from_member || !f.needs_member);

		if (f.needs_admin && ended == COMMAND_ROUND_NO_QUORUM && !f.may_lack_quorum)
			is_authorized = false;
		assert_int_equal(command_check_start(&f) == COMMAND_MAY_START, (bits & 15) == 0 && is_authorized);
		if (f.is_node_stopping && f.state == COMMAND_RETRYING)
			assert_int_equal(command_check_start(&f), COMMAND_NODE_STOPPING);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_finished_command_never_starts_and_a_withdrawn_one_never_ran),
		cmocka_unit_test(a_stopped_command_is_not_running_and_never_starts),
		cmocka_unit_test(a_late_report_does_not_replace_a_final_state),
		cmocka_unit_test(names_and_topics_are_recognized),
		cmocka_unit_test(a_command_starts_only_if_every_condition_holds),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
