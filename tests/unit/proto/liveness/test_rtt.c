/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/rtt.h"

#include "tests/lib/p2ptest.h"

#define MS NS_PER_MS

static void round_trips_are_smoothed_as_in_tcp(void **state)
{
	struct rtt r = {0};

	(void)state;
	rtt_add_sample(&r, 100 * MS);
	assert_true(r.smoothed_ns == 100 * MS && r.variation_ns == 50 * MS);
	assert_int_equal(rtt_timeout_ms(&r), 300);
	rtt_add_sample(&r, 180 * MS);
	assert_true(r.smoothed_ns == 110 * MS && r.variation_ns == 57500000);
	assert_int_equal(rtt_timeout_ms(&r), 340);
	rtt_add_sample(&r, 30 * MS);
	assert_true(r.smoothed_ns == 100 * MS && r.variation_ns == 63125000);
	assert_int_equal(rtt_timeout_ms(&r), 90); /* the newest sample limits it */
}

static void a_round_trip_of_zero_is_a_sample_but_a_response_is_not(void **state)
{
	struct rtt r = {0};

	(void)state;
	rtt_add_response(&r, MS, MS, true);
	assert_false(r.is_known);
	rtt_add_sample(&r, 0);
	assert_true(r.is_known);
	assert_int_equal(rtt_timeout_ms(&r), 0);
}

static void only_retransmitted_responses_are_late(void **state)
{
	static const struct {
		int64_t response_ms, rtt_ms;
		enum rtt_response result;
		bool is_quic;
		uint8_t responses, late; /* the totals afterwards */
	} rows[] = {
		{30, 8, RTT_ON_TIME, true, 1, 0}, /* 22 ms beyond the round trip */
		{31, 8, RTT_LATE, true, 2, 1},
		{0, 8, RTT_ON_TIME, true, 2, 1}, /* no probe was outstanding */
		{50, -1, RTT_ON_TIME, true, 2, 1},
		{5, 0, RTT_ON_TIME, true, 3, 1},
		{105, 105, RTT_ON_TIME, true, 4, 1}, /* 100 ms above the minimum */
		{106, 106, RTT_SLOW, true, 5, 1},
		{53, 27, RTT_LATE, true, 6, 2},
		{54, 28, RTT_SLOW, true, 7, 3}, /* the round trip is 23 ms above the minimum, which explains the retransmission */
		{10, 10, RTT_ON_TIME, false, 1, 0}, /* with TCP, the fastest response is the baseline */
		{190, 10, RTT_SLOW, false, 2, 0},
		{191, 10, RTT_LATE, false, 3, 1},
		{5, 5, RTT_ON_TIME, false, 4, 1},
		{186, 5, RTT_LATE, false, 5, 2},
	};
	struct rtt paths[2] = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct rtt *r = &paths[rows[i].is_quic];

		assert_int_equal(
			rtt_add_response(r, rows[i].response_ms * MS, rows[i].rtt_ms * MS, rows[i].is_quic), rows[i].result);
		assert_int_equal(r->responses, rows[i].responses);
		assert_int_equal(r->late, rows[i].late);
	}
}

static void a_late_response_is_counted_until_it_leaves_the_window(void **state)
{
	struct rtt r = {0};

	(void)state;
	assert_int_equal(rtt_add_response(&r, 50 * MS, MS, true), RTT_LATE);
	for (unsigned i = 1; i < RTT_WINDOW; i++)
		rtt_add_response(&r, MS, MS, true);
	assert_true(r.responses == RTT_WINDOW && r.late == 1);
	rtt_add_response(&r, MS, MS, true);
	assert_true(r.responses == RTT_WINDOW && r.late == 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(round_trips_are_smoothed_as_in_tcp),
		cmocka_unit_test(a_round_trip_of_zero_is_a_sample_but_a_response_is_not),
		cmocka_unit_test(only_retransmitted_responses_are_late),
		cmocka_unit_test(a_late_response_is_counted_until_it_leaves_the_window),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
