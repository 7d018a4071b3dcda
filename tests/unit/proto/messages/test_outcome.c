/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/outcome.h"

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"

#define ID    "0197c5a4-6f21-7c3e-9b0a-5d1e8f3a2b4c"
#define OLD   "1111111111111111111111111111111111111111111111111111111111111111 1 app"
#define NEW   "2222222222222222222222222222222222222222222222222222222222222222 2 app"
#define ALICE ((struct peer_id){.len = 1, .at = {1}})
#define BOB   ((struct peer_id){.len = 1, .at = {2}})

static void a_failure_is_never_sent_as_a_reply(void **state)
{
	struct outcome o = {.state = OUTCOME_FAILED, .exit_code = 3, .attempt = 5, .output = BYTES_LIT("full\n")}, back;
	struct message command = {.from = ALICE}, m;
	struct buf body = BUF_INIT;

	(void)state;
	assert_true(outcome_make_message(&command, &o, &body, &m));
	assert_false(m.is_reply);
	assert_ok(outcome_parse(m.body, &back));
	assert_true(back.state == o.state && back.exit_code == 3 && back.attempt == 5);
	assert_true(bytes_eq(back.output, o.output));
	o.state = OUTCOME_RETRYING;
	assert_false(outcome_make_message(&command, &o, &body, &m));
	o = (struct outcome){.attempt = 1};
	assert_false(outcome_make_message(&command, &o, &body, &m));
	command.wants_receipt = true;
	assert_true(outcome_make_message(&command, &o, &body, &m));
	command.topic = BYTES_LIT(OUTCOME_TOPIC);
	assert_false(outcome_make_message(&command, &o, &body, &m));
	buf_deinit(&body);
}

static void the_largest_outputs_fit_into_one_message(void **state)
{
	static const uint8_t text[MESSAGE_BODY_MAX];
	const struct peer_id longest = {.len = sizeof(longest.at)};
	const struct message command = {.from = longest, .wants_receipt = true};

	(void)state;
	for (unsigned code = 0; code < 2; code++) {
		const struct outcome o = {.state = code ? OUTCOME_FAILED : OUTCOME_OK, .exit_code = code, .attempt = 3,
			.output = bytes_of(text, sizeof(text)), .errors = bytes_of(text, OUTCOME_ERRORS_MAX)};
		struct buf body = BUF_INIT, raw = BUF_INIT;
		struct command_status status;
		struct message_id id;
		struct message m;

		assert_true(outcome_make_message(&command, &o, &body, &m));
		m.from = longest;
		m.created_ms = 1;
		m.expires_ms = 1 + MESSAGE_LIFE_MS_DEFAULT;
		assert_ok(message_encode(&raw, &m));
		assert_true(m.errors.len >= 3072);
		assert_true(outcome_read_status(&m, &id, &status));
		assert_int_equal(status.state, code ? COMMAND_FAILED : COMMAND_DONE);
		assert_int_equal(status.attempts, 3);
		buf_deinit(&body);
		buf_deinit(&raw);
	}
}

static void malformed_reports_are_refused(void **state)
{
	static const char *const bad[] = {"", "ok", "ok exit=1 attempt=1 id=" ID "\n",
		"failed exit=0 attempt=1 id=" ID "\n",
		"failed exit=256 attempt=1 id=" ID "\n", "ok exit=0 attempt=1 id=" ID,
		"ok exit=0 attempt=4294967296 id=" ID "\n"};
	struct message_id id;
	struct bytes name;
	struct outcome o;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_int_equal(outcome_parse(bytes_str(bad[i]), &o), P2P_ERR_INVALID);
	assert_ok(file_stored_parse(BYTES_LIT(ID " app.2"), &id, &name));
	assert_int_equal(file_stored_parse(BYTES_LIT(ID " ../app"), &id, &name), P2P_ERR_INVALID);
}

static void the_backoff_doubles_up_to_a_minute(void **state)
{
	(void)state;
	assert_int_equal(outcome_backoff_ms(1), 1000);
	assert_int_equal(outcome_backoff_ms(4), 8000);
	assert_int_equal(outcome_backoff_ms(OUTCOME_ATTEMPTS_MAX), 60000);
}

static bool consider(struct command_file *f, struct peer_id from, const char *offer, bool is_earlier)
{
	return command_file_consider(f, &(struct message){.from = from, .body = bytes_str(offer)}, is_earlier, true);
}

static void a_name_means_the_last_offer_before_the_command(void **state)
{
	struct message command = {.from = ALICE, .topic = BYTES_LIT("deploy"), .body = BYTES_LIT("app\n")};
	struct command_file f;

	(void)state;
	assert_true(command_file_init(&f, &command));
	assert_false(consider(&f, ALICE, NEW, false));
	assert_true(consider(&f, ALICE, OLD, true));
	assert_true(f.offer.size == 1 && f.is_pending);

	assert_true(command_file_init(&f, &command));
	assert_false(consider(&f, BOB, NEW, true));
	assert_true(f.is_found && !f.is_pending && !f.is_ambiguous);
	assert_true(consider(&f, ALICE, OLD, true));
	assert_string_equal(command_file_state(&f), "ambiguous");

	assert_true(command_file_init(&f, &command));
	assert_false(consider(&f, BOB, NEW, true));
	command_file_give_up(&f);
	assert_string_equal(command_file_state(&f), "ambiguous");

	command.type = BYTES_LIT(OUTCOME_PIN_TYPE "2222222222222222222222222222222222222222222222222222222222222222");
	assert_true(command_file_init(&f, &command) && consider(&f, ALICE, OLD, true));
	assert_string_equal(command_file_state(&f), "unknown");
	assert_true(command_file_init(&f, &command) && consider(&f, ALICE, NEW, true));
	assert_string_equal(command_file_state(&f), "pending");
}

static void a_hash_means_that_content_from_the_sender(void **state)
{
	const struct message command = {.from = ALICE, .type = BYTES_LIT(OUTCOME_FILE_TYPE), .body = BYTES_LIT(OLD)};
	struct command_file f;

	(void)state;
	assert_true(command_file_init(&f, &command));
	assert_false(consider(&f, ALICE, NEW, true) || consider(&f, BOB, OLD, true) || f.is_found);
	assert_true(consider(&f, ALICE, OLD, true));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_failure_is_never_sent_as_a_reply),
		cmocka_unit_test(the_largest_outputs_fit_into_one_message),
		cmocka_unit_test(malformed_reports_are_refused),
		cmocka_unit_test(the_backoff_doubles_up_to_a_minute),
		cmocka_unit_test(a_name_means_the_last_offer_before_the_command),
		cmocka_unit_test(a_hash_means_that_content_from_the_sender),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
