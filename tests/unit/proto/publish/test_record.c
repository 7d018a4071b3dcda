/* SPDX-License-Identifier: Apache-2.0 */
#include <string.h>

#include "proto/publish/record.h"
#include "tests/lib/p2ptest.h"

#define HASH "\"01000000000000000000000000000000000000000000000000000000000000ff\""

static void the_stored_text_stays_the_same(void **state)
{
	const char *stored = "[[0,1798000000,5," HASH "],[9223372036854775807,253402300799,999999999," HASH "]]";
	const struct publish_record r = publish_record_parse(bytes_str(stored));
	char text[PUBLISH_RECORD_SIZE];

	(void)state;
	assert_int_equal(r.confirmed.issued_at.sec, 1798000000);
	assert_int_equal(r.reserved.hash[SNAPSHOT_HASH_BYTES - 1], 0xff);
	(void)publish_record_print(&r, text);
	assert_string_equal(text, stored);
}

static void any_other_text_is_the_empty_record(void **state)
{
	static const char *const texts[] = {"", "{}", "[[0,1,0," HASH "]]", "[[0,2,0," HASH "],[0,1,0," HASH "]]",
		"[[0,1,0," HASH "],[0,2,1000000000," HASH "]]", "[[-1,1,0," HASH "],[0,2,0," HASH "]]",
		"[[0,1,0," HASH "],[0,2,0,\"ff\"]]"};
	const struct snapshot_stamp zero = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		const struct publish_record r = publish_record_parse(bytes_str(texts[i]));

		assert_that(snapshot_stamp_cmp(&r.confirmed, &zero) == 0, texts[i]);
		assert_that(snapshot_stamp_cmp(&r.reserved, &zero) == 0, texts[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_stored_text_stays_the_same),
		cmocka_unit_test(any_other_text_is_the_empty_record),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
