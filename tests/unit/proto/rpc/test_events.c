/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/events.h"

#include "tests/lib/p2ptest.h"

#define ID "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"

static json_t *member_online(void)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:i}", "type", "member", "peer_id", ID, "name", "fra1-a", "state", "online", "n", 5);
}

/* Returns whether the sample event passes a filter of these keys and values, which end with NULL. */
static bool passes(const char *const *pairs)
{
	struct event_filter f = EVENT_FILTER_INIT;
	json_t *e = member_online();
	bool ret;

	for (; *pairs; pairs += 2)
		assert_ok(event_filter_add(&f, bytes_str(pairs[0]), bytes_str(pairs[1])));
	ret = event_passes(&f, EVENT_MEMBER, e);
	event_filter_deinit(&f);
	json_decref(e);
	return ret;
}

#define PASSES(...) passes((const char *const[]){__VA_ARGS__, NULL})

static void every_key_needs_one_of_its_values(void **state)
{
	(void)state;
	assert_true(passes((const char *const[]){NULL}));
	assert_true(PASSES("type", "member"));
	assert_false(PASSES("type", "state"));
	assert_true(PASSES("type", "state", "type", "member"));
	assert_true(PASSES("state", "online", "type", "member"));
	assert_false(PASSES("state", "offline", "type", "member"));
	assert_true(PASSES("state", "offline", "state", "online"));
	assert_true(PASSES("n", "5"));
	assert_false(PASSES("nothing", "5"));
}

static void a_peer_matches_by_id_prefix_or_name(void **state)
{
	(void)state;
	assert_true(PASSES("peer_id", ID));
	assert_true(PASSES("peer_id", "12D3KooWDpJ7"));
	assert_true(PASSES("peer_id", "12D3KooWDpJ7..kx6nXTN"));
	assert_true(PASSES("peer_id", "FRA1-A"));
	assert_false(PASSES("peer_id", "12D3KooWEyop"));
}

static void high_volume_types_must_be_requested(void **state)
{
	struct event_filter f = EVENT_FILTER_INIT;
	json_t *e = json_pack("{s:s}", "text", "x");

	(void)state;
	assert_false(event_passes(&f, EVENT_LOG, e));
	assert_ok(event_filter_add(&f, BYTES_LIT("type"), BYTES_LIT("log")));
	assert_true(event_passes(&f, EVENT_LOG, e));
	assert_false(event_passes(&f, EVENT_STATE, e));
	event_filter_deinit(&f);
	json_decref(e);
}

static void filter_limits_are_enforced(void **state)
{
	struct event_filter f = EVENT_FILTER_INIT;
	char longest[EVENT_VALUE_MAX + 1];

	(void)state;
	memset(longest, 'x', sizeof(longest));
	assert_err(event_filter_add(&f, BYTES_LIT("type"), BYTES_LIT("weather")), P2P_ERR_INVALID);
	assert_err(event_filter_add(&f, BYTES_NONE, BYTES_LIT("x")), P2P_ERR_INVALID);
	assert_err(event_filter_add(&f, BYTES_LIT("a"), bytes_of(longest, sizeof(longest))), P2P_ERR_TOO_LARGE);
	for (int i = 0; i < EVENT_PAIRS_MAX; i++)
		assert_ok(event_filter_add(&f, BYTES_LIT("a"), bytes_of(longest, EVENT_VALUE_MAX)));
	assert_err(event_filter_add(&f, BYTES_LIT("a"), BYTES_LIT("x")), P2P_ERR_FULL);
	event_filter_deinit(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_key_needs_one_of_its_values),
		cmocka_unit_test(a_peer_matches_by_id_prefix_or_name),
		cmocka_unit_test(high_volume_types_must_be_requested),
		cmocka_unit_test(filter_limits_are_enforced),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
