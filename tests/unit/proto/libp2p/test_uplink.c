/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/uplink.h"

#include "tests/lib/p2ptest.h"

static void a_server_is_dialled_over_both_transports(void **state)
{
	struct maddr a, list[UPLINK_ADDRS_MAX];
	char text[MADDR_TEXT_MAX + 1];

	(void)state;
	assert_ok(maddr_parse(BYTES_LIT("/ip4/45.9.0.1/tcp/4001"), &a));
	assert_int_equal(uplink_list_addrs(&a, list), 2);
	assert_string_equal(maddr_text(&list[0], text), "/ip4/45.9.0.1/udp/4001/quic-v1");
	assert_true(maddr_eq(&list[1], &a));
	assert_ok(maddr_parse(BYTES_LIT("/dns4/relay.example/tcp/4001"), &a));
	assert_int_equal(uplink_list_addrs(&a, list), 1);
	assert_true(maddr_eq(&list[0], &a));
}

static void the_backoff_grows_up_to_its_limit(void **state)
{
	(void)state;
	assert_int_equal(uplink_retry_ms(0), 500);
	assert_int_equal(uplink_retry_ms(2), 1125);
	assert_int_equal(uplink_retry_ms(UINT32_MAX), UPLINK_RETRY_MS_MAX);
}

static void silent_and_unused_connections_are_closed(void **state)
{
	mono_t up = mono_add_ms(MONO_ZERO, 1000), old = mono_add_ms(up, UPLINK_PING_MS);

	(void)state;
	assert_null(uplink_check(false, up, up, mono_add_ms(old, -1)));
	assert_string_equal(uplink_check(false, up, old, old), "idle");
	assert_null(uplink_check(true, up, old, mono_add_ms(old, UPLINK_SILENCE_MS - 1)));
	assert_string_equal(uplink_check(true, up, old, mono_add_ms(old, UPLINK_SILENCE_MS)), "silence");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_server_is_dialled_over_both_transports),
		cmocka_unit_test(the_backoff_grows_up_to_its_limit),
		cmocka_unit_test(silent_and_unused_connections_are_closed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
