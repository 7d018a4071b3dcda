/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/jsontext.h"

#include "tests/lib/p2ptest.h"

static void duplicate_keys_and_trailing_text_are_refused(void **state)
{
	(void)state;
	assert_null(jsontext_parse(BYTES_LIT("{\"a\":1,\"a\":2}")));
	assert_null(jsontext_parse(BYTES_LIT("[1],\"x\":2")));
}

static void a_value_is_written_whole_or_reported_as_too_large(void **state)
{
	const struct bytes text = BYTES_LIT("{\"a rather long key\":1,\"b\":[0.1,\"\\n\"]}");
	json_t *v = jsontext_parse(text);

	(void)state;
	for (size_t max = 1; max <= text.len; max++) {
		struct buf out = BUF_WITH_MAX(max);

		assert_int_equal(jsontext_put(&out, v), max < text.len ? P2P_ERR_TOO_LARGE : 0);
		if (max == text.len)
			assert_bytes(buf_bytes(&out), text);
		buf_deinit(&out);
	}
	json_decref(v);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(duplicate_keys_and_trailing_text_are_refused),
		cmocka_unit_test(a_value_is_written_whole_or_reported_as_too_large),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
