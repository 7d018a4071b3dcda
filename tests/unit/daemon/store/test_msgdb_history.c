/* SPDX-License-Identifier: Apache-2.0 */
/* Queries on the message history: paging, search and conversations. */
#include "tests/unit/daemon/store/msgdb_fixture.h"

static void history_has_pages(void **state)
{
	(void)state;
	for (unsigned i = 1; i <= 9; i++)
		assert_ok(put(i, i % 2 == 0, i % 3 ? &bob : &eve, i % 4 ? "" : "deploy"));
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .limit = 4});
	assert_int_equal(answer.count, 4);
	assert_true(answer.more);
	assert_string_equal(answer.bodies[0], "body 9");
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .limit = 50, .before = answer.last});
	assert_int_equal(answer.count, 5);
	assert_false(answer.more);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .peer = eve});
	assert_int_equal(answer.count, 3);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .topic = "deploy"});
	assert_int_equal(answer.count, 2);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "Y 5"});
	assert_int_equal(answer.count, 1);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .since_ms = NOW_MS + 8});
	assert_int_equal(answer.count, 2);
	ask((struct msgdb_query){.what = MSGDB_FIND_ONE, .id = id_of(5), .has_id = true});
	assert_string_equal(answer.bodies[0], "body 5");
	ask((struct msgdb_query){.what = MSGDB_FIND_ONE, .before = answer.rows[0].number + 1});
	assert_string_equal(answer.bodies[0], "body 6");
}

/* Small and large messages alternate irregularly, and the text moves through every offset of a stride. */
static void search_finds_a_text_at_every_offset(void **state)
{
	static const size_t sizes[] = {0, 40, MSGDB_LARGE_BYTES, MSGDB_LARGE_BYTES + 1, MSGDB_LARGE_BYTES + 2};
	enum { COUNT = 200 };

	(void)state;
	for (unsigned i = 0; i < COUNT; i++) {
		struct message m = {.id = id_of(i), .from = bob, .to = i % 4 ? bob : eve, .created_ms = NOW_MS,
			.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
		char body[2 * MSGDB_LARGE_BYTES];
		struct buf raw = BUF_INIT;
		int len = snprintf(body, sizeof(body), "%*s%s%*s", (int)(sizes[i % 5] + i / 5), "",
			i % 2 ? "NxeDlE [" : "NeeDlE [", (int)(i % 3 * 20), "");

		m.body = bytes_of(body, (size_t)len);
		assert_ok(message_encode(&raw, &m));
		msgdb_put(msgdb, true, &m, &raw, NOW_MS, true, NULL, NULL);
	}
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "nEedle [", .limit = COUNT});
	assert_int_equal(answer.count, COUNT / 2);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "nEedle [", .limit = COUNT, .peer = eve});
	assert_int_equal(answer.count, COUNT / 4);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "[", .limit = COUNT});
	assert_int_equal(answer.count, COUNT);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "needle {"}); /* differs in the case bit only */
	assert_int_equal(answer.count, 0);
}

static void search_ignores_case_in_every_script(void **state)
{
	static const char *const bodies[] = {"Привет, Welcome", "ПРИВЕТ", "\xff привет", "пока", "STRASSE", "Straße"};

	(void)state;
	for (unsigned i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
		struct message m = {.id = id_of(i),
			.from = bob,
			.to = eve,
			.body = bytes_str(bodies[i]),
			.created_ms = NOW_MS,
			.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
		struct buf raw = BUF_INIT;

		assert_ok(message_encode(&raw, &m));
		msgdb_put(msgdb, true, &m, &raw, NOW_MS, true, NULL, NULL);
	}
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "привет"});
	assert_int_equal(answer.count, 3);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "ВЕТ, wel"});
	assert_int_equal(answer.count, 1);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "straße"});
	assert_int_equal(answer.count, 2);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "Strasse"});
	assert_int_equal(answer.count, 2);
}

static void conversations_exclude_messages_with_a_topic(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, false, &eve, ""));
	assert_ok(put(3, false, &bob, "p2pos.file"));
	assert_ok(put(4, false, &eve, ""));
	assert_ok(put(5, false, &bob, "deploy"));
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[0], "body 4");
	assert_string_equal(answer.bodies[1], "body 3");
	assert_int_equal(answer.rows[0].unread, 2);
	assert_int_equal(answer.rows[1].unread, 0); /* files are read by the node itself */
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .is_conversation = true, .peer = bob});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[0], "body 3");
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .is_conversation = true, .text = "body"});
	assert_int_equal(answer.count, 4);
	assert_ok(put(6, true, &bob, "")); /* also once there is an index */
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS});
	assert_string_equal(answer.bodies[0], "body 6");
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS, .before = answer.rows[0].number});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 4");
}

static void a_group_is_a_conversation_of_its_own(void **state)
{
	struct message m = {.id = id_of(2), .from = bob, .to = person_id(0x11), .body = BYTES_LIT("to all"), .has_group = true,
		.group = id_of(99), .created_ms = NOW_MS, .expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
	struct buf raw = BUF_INIT;

	(void)state;
	assert_ok(put(1, false, &bob, ""));
	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, false, &m, &raw, NOW_MS, false, on_answer, NULL);
	await();
	buf_deinit(&raw);
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS});
	assert_int_equal(answer.count, 2);
	assert_int_equal(answer.rows[0].unread, 1);
	assert_int_equal(answer.rows[1].unread, 1);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .is_conversation = true, .peer = bob});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 1");
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .is_conversation = true, .in_group = true, .id = id_of(99)});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "to all");
}

static void receipts_are_queued_but_hidden_from_the_history(void **state)
{
	struct message m = {.id = id_of(1), .from = person_id(0x11), .to = bob, .created_ms = NOW_MS,
		.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
	struct message_id read = id_of(9);
	struct buf raw = BUF_INIT;

	(void)state;
	m.read = bytes_of(read.at, sizeof(read.at));
	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, true, &m, &raw, NOW_MS, false, on_answer, NULL);
	await();
	buf_deinit(&raw);
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 1);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 0);
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS});
	assert_int_equal(answer.count, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(history_has_pages),
		TEST(search_finds_a_text_at_every_offset),
		TEST(search_ignores_case_in_every_script),
		TEST(conversations_exclude_messages_with_a_topic),
		TEST(a_group_is_a_conversation_of_its_own),
		TEST(receipts_are_queued_but_hidden_from_the_history),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
