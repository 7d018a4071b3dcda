/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/mtu_fallback.h"

#include "tests/lib/p2ptest.h"

static void stall(struct mtu_fallback *f, enum maddr_kind transport, int64_t age_ms)
{
	const struct mtu_fallback_close end = {
		.transport = transport, .reason = CLOSE_SILENCE, .age_ms = age_ms, .has_stalled = true};

	mtu_fallback_note_close(f, &end);
}

static void two_related_stalls_start_it_and_quic_ends_it(void **state)
{
	const struct mtu_fallback_close clean = {.transport = MADDR_TCP, .reason = CLOSE_REMOTE_CLOSE};
	struct mtu_fallback f = {0};

	(void)state;
	stall(&f, MADDR_TCP, 0);
	mtu_fallback_note_close(&f, &clean);
	stall(&f, MADDR_TCP, 0);
	stall(&f, MADDR_CIRCUIT, 0);
	stall(&f, MADDR_TCP, 60000);
	assert_false(mtu_fallback_is_active(&f));
	stall(&f, MADDR_TCP, 59999);
	mtu_fallback_note_connect(&f, MADDR_TCP);
	mtu_fallback_note_close(&f, &clean);
	assert_true(mtu_fallback_is_active(&f));
	mtu_fallback_note_connect(&f, MADDR_QUIC);
	assert_false(mtu_fallback_is_active(&f));
}

static void it_ends_when_small_packets_are_lost_too(void **state)
{
	const struct mtu_fallback_close narrow = {.transport = MADDR_QUIC, .reason = CLOSE_PATH_TOO_NARROW};

	(void)state;
	for (enum dial_failure outcome = DIAL_UNKNOWN; outcome <= DIAL_STUCK; outcome++) {
		struct mtu_fallback f = {0};

		mtu_fallback_note_close(&f, &narrow);
		mtu_fallback_note_failed_dial(&f, outcome);
		assert_int_equal(mtu_fallback_is_active(&f), outcome != DIAL_NO_REPLY && outcome != DIAL_NO_ROUTE);
	}
}

static void a_stalled_connection_or_handshake_counts_at_once(void **state)
{
	struct mtu_fallback f = {0};

	(void)state;
	assert_false(mtu_fallback_needs_small_segments(&f, true, DIAL_UNKNOWN));
	assert_true(mtu_fallback_needs_small_segments(&f, false, DIAL_STUCK));
	stall(&f, MADDR_TCP, 0);
	assert_false(mtu_fallback_needs_small_segments(&f, false, DIAL_UNKNOWN));
	assert_true(mtu_fallback_needs_small_segments(&f, true, DIAL_UNKNOWN));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(two_related_stalls_start_it_and_quic_ends_it),
		cmocka_unit_test(it_ends_when_small_packets_are_lost_too),
		cmocka_unit_test(a_stalled_connection_or_handshake_counts_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
