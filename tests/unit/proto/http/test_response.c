/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/response.h"

#include "tests/lib/p2ptest.h"

static void a_head_has_the_length_and_closes_the_connection(void **state)
{
	struct buf out = BUF_INIT;

	(void)state;
	response_put_head(&out, 405, response_reason(405), RESPONSE_TYPE_TEXT, 23, "Allow: GET\r\n");
	assert_string_equal(buf_cstr(&out),
		"HTTP/1.1 405 Method Not Allowed\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 23\r\n"
		"Connection: close\r\nAllow: GET\r\n\r\n");
	buf_deinit(&out);
}

static void an_unused_status_has_a_generic_reason(void **state)
{
	(void)state;
	assert_string_equal(response_reason(418), "Error");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_head_has_the_length_and_closes_the_connection),
		cmocka_unit_test(an_unused_status_has_a_generic_reason),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
