/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/reboot.h"

#include "tests/lib/p2ptest.h"

static const struct view_copy standby = {.is_known = true, .role = PG_STATUS_STANDBY, .is_synchronous = true};

static void a_request_reboots_only_its_own_boot_and_only_in_time(void **state)
{
	const struct reboot_request r = {"old", false, 100, 200, false};

	(void)state;
	for (int is_first = 0; is_first < 2; is_first++) {
		assert_int_equal(reboot_choose_action(&r, "old", is_first, 99), REBOOT_BEGIN);
		assert_int_equal(reboot_choose_action(&r, "old", is_first, 100), REBOOT_TOO_LATE);
		for (int64_t now = 0; now <= 300; now += 50)
			assert_int_equal(reboot_choose_action(&r, "new", is_first, now),
				is_first ? REBOOT_CONFIRM : REBOOT_RESUME);
	}
}

static void a_request_with_an_unknown_field_is_refused(void **state)
{
	json_t *json = reboot_encode_request(&(struct reboot_request){"old", true, 100, 200, false});
	struct reboot_request r;

	(void)state;
	assert_true(reboot_decode_request(json, &r));
	assert_true(r.was_drained && r.start_by_ms == 100 && r.ready_by_ms == 200);
	json_object_set_new(json, "only_if", json_true());
	assert_false(reboot_decode_request(json, &r));
	assert_false(reboot_decode_request(NULL, &r));
	json_decref(json);
}

static void a_turn_excludes_the_others_until_it_expires(void **state)
{
	json_t *turn = reboot_encode_turn("a", 100);
	const char *value = json_string_value(turn), *owner = NULL;

	(void)state;
	assert_int_equal(reboot_assess_turn(value, "b", 99, &owner), REBOOT_TURN_TAKEN);
	assert_string_equal(owner, "a");
	assert_int_equal(reboot_assess_turn(value, "b", 100, &owner), REBOOT_TURN_EXPIRED);
	assert_int_equal(reboot_assess_turn(value, "a", 100, &owner), REBOOT_TURN_OURS);
	assert_int_equal(reboot_assess_turn("reboot 100", "a", 0, &owner), REBOOT_TURN_FREE);
	assert_int_equal(reboot_assess_turn("", "a", 0, &owner), REBOOT_TURN_FREE);
	json_decref(turn);
}

static void a_server_is_ready_only_if_its_service_is(void **state)
{
	struct view_candidate self = {.state = REPORT_STANDBY, .copy = standby};
	struct view_service view = {.state = REGISTRY_STATE_RUNNING, .self = &self, .candidate_count = 2};
	struct reboot_service s = {.view = &view, .synchronous = 1};

	(void)state;
	assert_null(reboot_explain_unready(&s, false));
	view.is_without_quorum = true;
	assert_non_null(reboot_explain_unready(&s, false));
	view.is_without_quorum = false;
	view.state = REGISTRY_STATE_STARTING;
	assert_non_null(reboot_explain_unready(&s, false));
	view.state = REGISTRY_STATE_RUNNING;

	self.state = REPORT_NOT_READY;
	assert_non_null(reboot_explain_unready(&s, true));
	self.is_ready_but_drained = true;
	assert_null(reboot_explain_unready(&s, true));
	assert_non_null(reboot_explain_unready(&s, false));

	s.no_promote = true;
	assert_null(reboot_explain_unready(&s, false));
	self.copy.is_synchronous = false;
	assert_non_null(reboot_explain_unready(&s, false));
	s.synchronous = 0;
	assert_null(reboot_explain_unready(&s, false));
	self.copy.has_problem[PG_PROBLEM_NOT_STREAMING] = true;
	assert_non_null(reboot_explain_unready(&s, false));
	view.is_stopped = true;
	assert_null(reboot_explain_unready(&s, false));
}

static void only_a_lock_that_blocks_the_shutdown_inhibits_a_reboot(void **state)
{
	static const struct {
		const char *what, *mode;
		bool inhibits;
	} cases[] = {{"shutdown", "block", true}, {"shutdown:sleep:idle", "block", true},
		{"shutdown", "block-weak", true}, {"shutdown", "delay", false},
		{"sleep:handle-reboot-key", "block", false}};
	struct reboot_inhibitor lock;

	(void)state;
	assert_false(reboot_find_inhibitor(NULL, &lock));
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		json_t *reply = json_pack("{s:[[[ssssii], [], [ssssii]]]}", "data", "shutdown", "other", "", "delay", 0,
			1, cases[i].what, "APT", "upgrade", cases[i].mode, 7, 42);

		assert_int_equal(reboot_find_inhibitor(reply, &lock), cases[i].inhibits);
		if (cases[i].inhibits) {
			assert_string_equal(lock.who, "APT");
			assert_string_equal(lock.why, "upgrade");
			assert_true(lock.uid == 7 && lock.pid == 42);
		}
		json_decref(reply);
	}
}

static void an_incomplete_reply_to_the_check_is_a_failure(void **state)
{
	static const char *const fields[] = {"ok", "boot_id", "drained", "holder"};

	(void)state;
	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
		json_t *json = json_pack("{s:b, s:s, s:b, s:b}", "ok", 1, "boot_id", "a", "drained", 1, "holder", 0);
		const struct reboot_reply reply = reboot_decode_reply(json, true);

		assert_true(!reply.failure && reply.is_drained && !reply.is_holder);
		json_object_del(json, fields[i]);
		assert_non_null(reboot_decode_reply(json, true).failure);
		json_decref(json);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_incomplete_reply_to_the_check_is_a_failure),
		cmocka_unit_test(a_request_reboots_only_its_own_boot_and_only_in_time),
		cmocka_unit_test(a_request_with_an_unknown_field_is_refused),
		cmocka_unit_test(a_turn_excludes_the_others_until_it_expires),
		cmocka_unit_test(a_server_is_ready_only_if_its_service_is),
		cmocka_unit_test(only_a_lock_that_blocks_the_shutdown_inhibits_a_reboot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
