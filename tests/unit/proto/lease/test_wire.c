/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/wire.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>
#include <string.h>

static struct lease_ask full_ask(void)
{
	struct lease_ask a = {.what = LEASE_TAKE,
		.name = "db-primary",
		.token = 1797607568476,
		.term_ms = 10000,
		.longest_ms = 60000,
		.waited_ms = 5,
		.prefer = true,
		.list = {.issued_at = at("2026-06-01T13:00:00Z")},
		.next = person_id(0x21)};

	memset(a.list.hash, 0xa5, sizeof(a.list.hash));
	memset(a.promise.at, 0x5a, sizeof(a.promise.at));
	return a;
}

static void messages_survive_a_round_trip(void **state)
{
	struct lease_ask a = full_ask(), ask = {0};
	struct lease_answer b = {.vote = LEASE_HELD,
		.token = 7,
		.holder = person_id(0x22),
		.left_ms = 900,
		.ahead = 2,
		.longest_ms = 10000,
		.list = a.list,
		.promise = a.promise}, answer = {0};
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(lease_ask_print(&out, &a));
	assert_int_equal(out.data[out.len - 1], '\n');
	assert_ok(lease_ask_parse(buf_bytes(&out), &ask));
	assert_memory_equal(&a.promise, &ask.promise, sizeof(a.promise));
	assert_true(lease_list_eq(&a.list, &ask.list));
	assert_true(ask.what == a.what && ask.token == a.token && ask.term_ms == a.term_ms &&
		    ask.longest_ms == a.longest_ms && ask.waited_ms == a.waited_ms && ask.prefer &&
		    peer_id_eq(&ask.next, &a.next));
	assert_string_equal(ask.name, a.name);
	buf_reset(&out);
	assert_ok(lease_answer_print(&out, &b));
	assert_ok(lease_answer_parse(buf_bytes(&out), &answer));
	assert_true(answer.vote == b.vote && answer.token == b.token && answer.left_ms == b.left_ms &&
		    answer.ahead == b.ahead && answer.longest_ms == b.longest_ms &&
		    peer_id_eq(&answer.holder, &b.holder));
	buf_deinit(&out);
}

static void names_are_short_and_plain(void **state)
{
	static const char *const good[] = {"a", "db-primary", "A.b_c-9"};
	static const char *const bad[] = {"", "a b", "a/b", "\xc3\xa4", "a\"b"};
	char long_name[LEASE_NAME_SIZE + 1];

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		assert_that(lease_name_is_valid(bytes_str(good[i])), good[i]);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_that(!lease_name_is_valid(bytes_str(bad[i])), bad[i]);
	memset(long_name, 'x', sizeof(long_name));
	assert_true(lease_name_is_valid(bytes_of(long_name, LEASE_NAME_SIZE - 1)));
	assert_false(lease_name_is_valid(bytes_of(long_name, LEASE_NAME_SIZE)));
}

static void invalid_lease_messages_are_refused(void **state)
{
	static const char *const odd[] = {
		"{\"v\":2,\"do\":\"steal\",\"name\":\"a\"}",
		"{\"v\":2,\"do\":\"take\",\"name\":\"a\",\"term_ms\":10000}",               /* no token */
		"{\"v\":2,\"do\":\"take\",\"name\":\"a\",\"token\":1,\"term_ms\":299}",     /* too short */
		"{\"v\":2,\"do\":\"take\",\"name\":\"a\",\"token\":1,\"term_ms\":300001}",  /* too long */
		"{\"v\":2,\"do\":\"take\",\"name\":\"a b\",\"token\":1,\"term_ms\":10000}", /* no name */
		"{\"v\":2,\"do\":\"look\",\"name\":\"a\",\"term_ms\":-1}",
		"{\"v\":2,\"do\":\"look\",\"name\":\"a\",\"term_ms\":10000,\"promise\":\"AAAA\"}",
		"{\"v\":2,\"do\":\"look\",\"name\":\"a\",\"term_ms\":10000,\"list\":{\"issued_at\":1}}",
	};
	struct lease_ask a;
	struct lease_answer b;

	(void)state;
	for (size_t i = 0; i < sizeof(odd) / sizeof(odd[0]); i++)
		assert_that(lease_ask_parse(bytes_str(odd[i]), &a) == P2P_ERR_INVALID, odd[i]);
	assert_ok(lease_ask_parse(
		BYTES_LIT("{\"v\":2,\"do\":\"look\",\"name\":\"a\",\"term_ms\":10000,\"new\":1}"), &a));
	assert_err(lease_answer_parse(BYTES_LIT("{\"v\":2,\"vote\":\"maybe\"}"), &b), P2P_ERR_INVALID);
	assert_ok(lease_answer_parse(BYTES_LIT("{\"v\":2,\"vote\":\"yes\"}"), &b));
}

static void only_a_move_may_lack_the_version(void **state)
{
	struct lease_answer answer;
	struct lease_ask ask;

	(void)state;
	assert_err(lease_ask_parse(BYTES_LIT("{\"do\":\"take\",\"name\":\"a\",\"token\":1,\"term_ms\":10000}"), &ask),
		P2P_ERR_INVALID);
	assert_err(lease_answer_parse(BYTES_LIT("{\"vote\":\"yes\"}"), &answer), P2P_ERR_INVALID);
	assert_ok(lease_ask_parse(BYTES_LIT("{\"do\":\"move\",\"name\":\"a\",\"token\":1}"), &ask));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(messages_survive_a_round_trip),
		cmocka_unit_test(only_a_move_may_lack_the_version),
		cmocka_unit_test(names_are_short_and_plain),
		cmocka_unit_test(invalid_lease_messages_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
