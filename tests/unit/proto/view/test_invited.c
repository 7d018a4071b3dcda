/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/membership.h"
#include "tests/lib/p2ptest.h"

static size_t count_invited(const char *state)
{
	json_t *reply = json_pack(
		"{s:[{s:s, s:[s], s:i, s:i}]}", "invites", "state", state, "pending", "peer", "uses", 1, "used", 0);
	json_t *peers = view_list_invited(reply);
	const size_t count = json_array_size(peers);

	json_decref(peers);
	json_decref(reply);
	return count;
}

static void only_an_open_invitation_vouches_for_a_request(void **state)
{
	(void)state;
	assert_int_equal(count_invited("open"), 1);
	assert_int_equal(count_invited("expired"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(only_an_open_invitation_vouches_for_a_request)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
