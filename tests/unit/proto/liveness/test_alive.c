/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/alive.h"

#include "tests/lib/p2ptest.h"

static void the_released_names_of_evidence_do_not_change(void **state)
{
	(void)state;
	assert_string_equal(alive_kind_name(ALIVE_NEVER), "never");
	assert_string_equal(alive_kind_name(ALIVE_HANDSHAKE), "handshake");
	assert_string_equal(alive_kind_name(ALIVE_BYTES), "bytes");
	assert_string_equal(alive_kind_name(ALIVE_PONG), "pong");
	assert_string_equal(alive_kind_name(ALIVE_HEARTBEAT), "heartbeat");
	assert_string_equal(alive_kind_name(ALIVE_RELAYED), "relayed");
	assert_string_equal(alive_kind_name(ALIVE_INDIRECT), "carried");
}

static void the_released_names_of_losses_do_not_change(void **state)
{
	(void)state;
	assert_string_equal(alive_loss_name(LOSS_NONE), "none");
	assert_string_equal(alive_loss_name(LOSS_REMOTE), "remote_close");
	assert_string_equal(alive_loss_name(LOSS_OURS), "our_close");
	assert_string_equal(alive_loss_name(LOSS_ERROR), "conn_error");
	assert_string_equal(alive_loss_name(LOSS_SILENCE), "silence");
	assert_string_equal(alive_loss_name(LOSS_OUTSIDE), "no_member_there");
	assert_string_equal(alive_loss_name(LOSS_EXPIRED), "heartbeat_expired");
	assert_string_equal(alive_loss_name(LOSS_UNREACHABLE), "out_of_reach");
	assert_string_equal(alive_loss_name(LOSS_NEVER_SEEN), "never");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_released_names_of_evidence_do_not_change),
		cmocka_unit_test(the_released_names_of_losses_do_not_change),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
