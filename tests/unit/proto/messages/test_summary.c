/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/summary.h"

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"

#define NOW_MS INT64_C(1767225600000)

static const struct summary_record delivered = {.created_ms = NOW_MS, .expires_ms = NOW_MS + MESSAGE_LIFE_MS_MAX};

static void resends_only_what_the_recipient_would_remember(void **state)
{
	struct summary_record short_lived = delivered;

	(void)state;
	assert_int_equal(summary_decide(&delivered, SUMMARY_MISSING, NOW_MS + SUMMARY_WINDOW_MS - 1), SUMMARY_RESEND);
	assert_int_equal(summary_decide(&delivered, SUMMARY_MISSING, NOW_MS + SUMMARY_WINDOW_MS), SUMMARY_SETTLE);
	short_lived.expires_ms = NOW_MS + 1;
	assert_int_equal(summary_decide(&short_lived, SUMMARY_MISSING, NOW_MS + 1), SUMMARY_SETTLE);
	assert_int_equal(summary_decide(&delivered, SUMMARY_STORED, NOW_MS), SUMMARY_WAIT);
	assert_int_equal(summary_decide(&delivered, SUMMARY_STORED, NOW_MS + SUMMARY_WINDOW_MS), SUMMARY_SETTLE);
}

static void reports_a_read_only_if_a_receipt_was_due(void **state)
{
	struct summary_record sent = delivered;

	(void)state;
	assert_int_equal(summary_decide(&sent, SUMMARY_READ, NOW_MS), SUMMARY_SETTLE);
	sent.wants_receipt = true;
	assert_int_equal(summary_decide(&sent, SUMMARY_READ, NOW_MS), SUMMARY_MARK_READ);
	assert_int_equal(summary_decide(&sent, SUMMARY_CLOSED, NOW_MS), SUMMARY_SETTLE);
}

static void a_dead_message_is_corrected_but_never_resent(void **state)
{
	struct summary_record sent = delivered;

	(void)state;
	sent.is_dead = true;
	assert_int_equal(summary_decide(&sent, SUMMARY_STORED, NOW_MS), SUMMARY_MARK_DELIVERED);
	assert_int_equal(summary_decide(&sent, SUMMARY_MISSING, NOW_MS), SUMMARY_SETTLE);
}

static void control_messages_are_not_compared(void **state)
{
	(void)state;
	assert_true(summary_covers_topic(BYTES_NONE));
	assert_true(summary_covers_topic(BYTES_LIT("deploy")));
	assert_true(summary_covers_topic(BYTES_LIT("p2pos.file")));
	assert_false(summary_covers_topic(BYTES_LIT("p2pos.keys")));
}

static void a_full_page_survives_encoding(void **state)
{
	static struct summary sent, received;
	struct buf text = BUF_INIT;

	(void)state;
	sent.count = SUMMARY_IDS_MAX;
	sent.has_commands = sent.withdraws = sent.has_handlers = true;
	for (size_t i = 0; i < sent.count; i++)
		sent.entries[i].id.at[15] = (uint8_t)i;
	summary_encode_request(&text, &sent);
	assert_true(text.len < summary_limits.bytes_max);
	assert_ok(summary_parse_request(buf_bytes(&text), &received));
	for (size_t i = 0; i < received.count; i++) {
		received.entries[i].state = (enum summary_state)(i % (SUMMARY_CLOSED + 1));
		received.entries[i].command = (struct command_status){i % COMMAND_STATE_COUNT, INT32_MAX};
		received.entries[i].is_unhandled = i % 7 == 0;
	}
	buf_reset(&text);
	summary_encode_response(&text, &received);
	assert_true(text.len < summary_limits.bytes_max);
	assert_ok(summary_parse_response(buf_bytes(&text), &sent));
	assert_memory_equal(&sent, &received, sizeof(sent));
	buf_deinit(&text);
}

static void bad_input_never_causes_a_resend(void **state)
{
	static struct summary s;

	(void)state;
	assert_int_equal(summary_parse_request(BYTES_LIT("{\"ids\":[1]}"), &s), P2P_ERR_INVALID);
	assert_int_equal(summary_parse_request(BYTES_LIT("{}"), &s), P2P_ERR_INVALID);
	s.count = 1;
	assert_int_equal(summary_parse_response(BYTES_LIT("{\"states\":[]}"), &s), P2P_ERR_INVALID);
	assert_int_equal(summary_parse_response(BYTES_LIT("{\"states\":[0]}"), &s), P2P_ERR_INVALID);
	assert_ok(summary_parse_response(BYTES_LIT("{\"states\":[\"archived\"]}"), &s));
	assert_int_equal(s.entries[0].state, SUMMARY_STORED);
	assert_false(s.has_commands);
	assert_int_equal(s.entries[0].command.state, COMMAND_UNKNOWN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(resends_only_what_the_recipient_would_remember),
		cmocka_unit_test(reports_a_read_only_if_a_receipt_was_due),
		cmocka_unit_test(a_dead_message_is_corrected_but_never_resent),
		cmocka_unit_test(control_messages_are_not_compared),
		cmocka_unit_test(a_full_page_survives_encoding),
		cmocka_unit_test(bad_input_never_causes_a_resend),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
