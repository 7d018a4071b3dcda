/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/acceptance.h"

#include "proto/messages/file.h"
#include "proto/messages/group.h"
#include "proto/messages/sealed_message.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define NOW_MS INT64_C(1780000000000)

static struct peer_id self, sender, third;
static struct acceptance_context context;
static struct message message;

/* Each test starts with an ordinary message from a member, in the last millisecond before it expires. */
static int set_up(void **state)
{
	(void)state;
	self = person_id(0x11);
	sender = person_id(0x12);
	third = person_id(0x13);
	context = (struct acceptance_context){.self = &self, .now_ms = NOW_MS, .is_from_member = true};
	message = (struct message){.from = sender, .to = self, .topic = BYTES_LIT("deploy"), .expires_ms = NOW_MS + 1};
	return 0;
}

static void a_message_expires_at_its_expiry_time(void **state)
{
	(void)state;
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_NONE);
	assert_int_equal(acceptance_check_unsealed(&context, &message), MESSAGE_NONE);
	context.now_ms++;
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_EXPIRED);
	assert_int_equal(acceptance_check_unsealed(&context, &message), MESSAGE_EXPIRED);
}

static void a_control_message_waits_if_it_may_have_expired(void **state)
{
	(void)state;
	context.is_expiry_unknown = true;
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_NONE);
	context.is_control = true;
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_FULL);
	assert_int_equal(acceptance_check_unsealed(&context, &message), MESSAGE_FULL);
}

static void a_peer_cannot_send_in_the_name_of_another(void **state)
{
	(void)state;
	assert_int_equal(acceptance_check_direct(&context, &message, &third), MESSAGE_DENIED);
}

static void a_message_for_another_node_is_denied(void **state)
{
	(void)state;
	message.to = third;
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_DENIED);
}

static void the_only_control_messages_of_a_contact_are_about_groups(void **state)
{
	static const struct {
		const char *topic;
		bool is_control;
		enum message_refusal from_contact;
	} rows[] = {
		{"deploy", false, MESSAGE_NONE},
		{GROUP_TOPIC, true, MESSAGE_NONE},
		{SEALED_HOLD_TOPIC, true, MESSAGE_DENIED},
		{SEALED_KEYS_TOPIC, true, MESSAGE_DENIED},
		{SEALED_TOPIC, true, MESSAGE_DENIED},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		message.topic = bytes_str(rows[i].topic);
		context.is_control = rows[i].is_control;
		context.is_from_member = true;
		assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_NONE);
		context.is_from_member = false;
		assert_int_equal(acceptance_check_direct(&context, &message, &sender), rows[i].from_contact);
	}
}

static void a_participant_may_write_only_to_a_shared_group(void **state)
{
	(void)state;
	context.is_from_member = false;
	context.is_from_participant = true;
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_DENIED);
	message.topic = BYTES_LIT(FILE_TOPIC);
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_DENIED);
	message.is_reply = true; /* it declines an offer */
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_NONE);
	message.topic = BYTES_NONE;
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_DENIED);
	context.is_in_shared_group = true;
	assert_int_equal(acceptance_check_direct(&context, &message, &sender), MESSAGE_NONE);
}

static void only_a_member_may_send_through_a_mailbox(void **state)
{
	(void)state;
	context.is_from_member = false;
	assert_int_equal(acceptance_check_unsealed(&context, &message), MESSAGE_DENIED);
}

static void a_sealed_message_cannot_contain_another(void **state)
{
	(void)state;
	message.topic = BYTES_LIT(SEALED_TOPIC);
	assert_int_equal(acceptance_check_unsealed(&context, &message), MESSAGE_INVALID);
}

static void a_mailbox_holds_only_messages_for_other_members_with_time_left(void **state)
{
	const struct {
		struct acceptance_hold hold;
		enum message_refusal expected;
	} rows[] = {
		{{&self, &third, MESSAGE_LIFE_MS_MIN, .is_for_member = true, .has_mailbox = true}, MESSAGE_NONE},
		{{&self, &third, MESSAGE_LIFE_MS_MIN - 1, .is_for_member = true, .has_mailbox = true}, MESSAGE_EXPIRED},
		{{&self, &self, MESSAGE_LIFE_MS_MIN, .is_for_member = true, .has_mailbox = true}, MESSAGE_DENIED},
		{{&self, &third, MESSAGE_LIFE_MS_MIN, .is_for_member = false, .has_mailbox = true}, MESSAGE_DENIED},
		{{&self, &third, MESSAGE_LIFE_MS_MIN, .is_for_member = true, .has_mailbox = false}, MESSAGE_DENIED},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_int_equal(acceptance_check_hold(&rows[i].hold), rows[i].expected);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup(f, set_up)
	const struct CMUnitTest tests[] = {
		CASE(a_message_expires_at_its_expiry_time),
		CASE(a_control_message_waits_if_it_may_have_expired),
		CASE(a_peer_cannot_send_in_the_name_of_another),
		CASE(a_message_for_another_node_is_denied),
		CASE(the_only_control_messages_of_a_contact_are_about_groups),
		CASE(a_participant_may_write_only_to_a_shared_group),
		CASE(only_a_member_may_send_through_a_mailbox),
		CASE(a_sealed_message_cannot_contain_another),
		CASE(a_mailbox_holds_only_messages_for_other_members_with_time_left),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
