/* SPDX-License-Identifier: Apache-2.0 */
/* The encoding of join reports, and which of them a table accepts. */
#include <stdio.h>

#include "proto/base/err.h"
#include "proto/membership/change_check.h"
#include "proto/membership/join_reports.h"
#include "tests/lib/p2ptest.h"

#define ID "12D3KooWJ7rrBFeDv85ohJgyCNPPbqGkwcgtyMT7T9EbxCVw62cr"

static const wall_t noon = {1800000000, 0};
static struct join_reports sent, received;

static struct join_request make_request(unsigned number, int64_t sec)
{
	struct join_request r = {.first_seen = noon, .last_seen = wall_add_sec(noon, sec), .tries = 1};
	char id[] = ID;

	id[30] = (char)('a' + number % 10);
	id[31] = (char)('a' + number / 10);
	assert_ok(peer_id_parse(bytes_str(id), &r.peer));
	return r;
}

/* Returns whether the report is forwarded. */
static bool merge(struct join_requests *t, struct join_request r)
{
	const struct join_request *entry;

	join_requests_mark_sent(t);
	(void)join_requests_merge(t, &r, noon);
	entry = join_requests_find(t, &r.peer);
	return entry && entry->is_unsent;
}

static void a_full_table_fits_into_one_message(void **state)
{
	struct buf first = BUF_INIT, second = BUF_INIT;

	(void)state;
	for (sent.count = 0; sent.count < JOIN_REQUESTS_MAX; sent.count++)
		sent.at[sent.count] = make_request((unsigned)sent.count, 1);
	sent.at[0].is_connected = sent.at[1].left = sent.at[2].is_non_voting = sent.at[3].lacks_key = true;
	(void)snprintf(sent.at[0].name, NODE_NAME_SIZE, "web4");
	assert_ok(maddr_parse(BYTES_LIT("/ip4/192.0.2.4/tcp/4100"), &sent.at[0].from));
	assert_ok(join_reports_print(&first, &sent));
	assert_ok(join_reports_parse(buf_bytes(&first), &received));
	assert_ok(join_reports_print(&second, &received));
	assert_string_equal(buf_cstr(&first), buf_cstr(&second));
	assert_string_equal(received.at[0].name, "web4");
	assert_true(received.at[2].is_non_voting && received.at[3].lacks_key);
	buf_deinit(&first);
	buf_deinit(&second);
}

static void invalid_entries_are_skipped(void **state)
{
	static const char *const fields[] = {"\"tries\":1", "\"tries\":0", "\"tries\":1,\"name\":\"a\\u001b\"",
		"\"tries\":1,\"address\":\"x\"", "\"tries\":1,\"address\":\"/dns4/a\\u001b\"",
		"\"tries\":1,\"left\":1"};
	char text[256];

	(void)state;
	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
		(void)snprintf(text, sizeof(text),
			"{\"requests\":[7,{\"peer_id\":\"" ID "\",\"first_seen\":\"2027-01-01T00:00:00Z\",%s}]}",
			fields[i]);
		assert_ok(join_reports_parse(bytes_str(text), &received));
		assert_int_equal(received.count, i == 0);
	}
	assert_err(join_reports_parse(BYTES_LIT("{\"invites\":[]}"), &received), P2P_ERR_NOT_FOUND);
}

static void only_a_newer_report_is_forwarded(void **state)
{
	struct join_requests t = {0};
	struct join_request r = make_request(0, 0);

	(void)state;
	assert_true(merge(&t, r));
	assert_false(merge(&t, r));
	assert_false(merge(&t, make_request(0, -1)));
	assert_true(merge(&t, make_request(0, 1)));
	assert_false(merge(&t, make_request(1, JOIN_REPORT_SEC + 1)));
	assert_false(merge(&t, make_request(1, -JOIN_REPORT_SEC - 1)));
	assert_true(join_requests_reject(&t, &r.peer));
	assert_false(merge(&t, make_request(0, 2)));
	join_requests_deinit(&t);
}

static void reports_displace_neither_a_connected_peer_nor_a_newer_report(void **state)
{
	struct join_requests t = {0};
	struct join_request own = make_request(0, 0);

	(void)state;
	own.is_connected = true;
	join_requests_add(&t, &own);
	assert_false(merge(&t, make_request(0, 1)));
	for (unsigned i = 1; i <= JOIN_REQUESTS_MAX; i++)
		assert_true(merge(&t, make_request(i, i)));
	assert_non_null(join_requests_find(&t, &own.peer));
	assert_false(merge(&t, make_request(1, 1))); /* otherwise evicted reports would circulate for ever */
	join_requests_deinit(&t);
}

static void a_reported_connection_counts_for_a_limited_time(void **state)
{
	struct change_node node = {.is_connected_elsewhere = true,
		.has_join_request = true,
		.join_request_age_sec = CHANGE_JOIN_REPORT_SEC};

	(void)state;
	assert_true(change_is_present(&node));
	node.join_request_age_sec++;
	assert_false(change_is_present(&node));
}

static void a_removed_server_that_has_gone_is_reported_only_as_a_change(void **state)
{
	struct join_request r = {.was_member = true, .is_unsent = true};

	(void)state;
	assert_true(join_request_is_selected(&r, JOIN_SELECT_CHANGED));
	assert_false(join_request_is_selected(&r, JOIN_SELECT_ALL));
	r.is_connected = true;
	assert_true(join_request_is_selected(&r, JOIN_SELECT_OWN));
	r.is_reported = true;
	assert_false(join_request_is_selected(&r, JOIN_SELECT_OWN));
	assert_true(join_request_is_selected(&r, JOIN_SELECT_ALL));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_full_table_fits_into_one_message),
		cmocka_unit_test(invalid_entries_are_skipped),
		cmocka_unit_test(only_a_newer_report_is_forwarded),
		cmocka_unit_test(reports_displace_neither_a_connected_peer_nor_a_newer_report),
		cmocka_unit_test(a_reported_connection_counts_for_a_limited_time),
		cmocka_unit_test(a_removed_server_that_has_gone_is_reported_only_as_a_change),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
