/* SPDX-License-Identifier: Apache-2.0 */
/* The table of causes: what speaks for one and against it decides, and each can be named at all. */
#include "proto/diagnose/causes.h"

#include "tests/lib/p2ptest.h"

#include <string.h>

static const struct {
	enum cause_id first, last;
} rivals[] = {{CAUSE_ENTRY_FIRST, CAUSE_ENTRY_LAST}, {CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST}};

static void every_cause_is_named_by_its_own_signs(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(rivals) / sizeof(rivals[0]); i++)
		for (enum cause_id id = rivals[i].first; id <= rivals[i].last; id++) {
			assert_int_not_equal(cause_get(id)->signs, 0);
			assert_int_equal(cause_weigh(rivals[i].first, rivals[i].last, cause_get(id)->signs), id);
		}
}

static void one_sign_against_it_is_enough(void **state)
{
	(void)state;
	for (enum cause_id id = 0; id < CAUSE_COUNT; id++)
		for (uint32_t sign = 1; sign; sign <<= 1)
			assert_int_equal(cause_stands(id, cause_get(id)->signs | sign),
				!(cause_get(id)->against & sign));
}

static void where_nothing_remains_nothing_is_named(void **state)
{
	(void)state;
	assert_int_equal(cause_weigh(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, 0), CAUSE_NONE);
	assert_int_equal(cause_weigh(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, SIGN_LINKED | SIGN_STEADY | SIGN_HAS_LIST),
		CAUSE_NONE);
	assert_int_equal(cause_weigh(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, SIGN_REFUSED | SIGN_RESTARTS), CAUSE_NONE);
	/* Its own process is no witness of the network. */
	assert_int_equal(cause_weigh(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, SIGN_LISTS_LOST | SIGN_ENDS),
		CAUSE_KEEPS_ENDING);
	assert_int_equal(cause_weigh(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, SIGN_LISTS_LOST | SIGN_REFUSED),
		CAUSE_PEER_DOWN);
	/* Who is in the cluster has found the way. */
	assert_int_equal(cause_weigh(CAUSE_ENTRY_FIRST, CAUSE_ENTRY_LAST, SIGN_REFUSED | SIGN_CONNECTED), CAUSE_NONE);
}

static void texts_are_written_with_their_words(void **state)
{
	const struct cause_words w = {.p = "P", .a = "A", .n = 7, .m = 2};
	char text[64], cut[6];

	(void)state;
	cause_write(text, sizeof(text), "%p%m at %a: %n%s", &w);
	assert_string_equal(text, "P (and 2 more) at A: 7");
	cause_write(text, sizeof(text), "%p%m.", &(struct cause_words){.p = "P"});
	assert_string_equal(text, "P.");
	cause_write(cut, sizeof(cut), "%a and %a", &w);
	assert_string_equal(cut, "A and");
	for (enum cause_id id = 0; id < CAUSE_COUNT; id++)
		assert_true(cause_get(id)->word && strlen(cause_get(id)->text) > 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_cause_is_named_by_its_own_signs),
		cmocka_unit_test(one_sign_against_it_is_enough),
		cmocka_unit_test(where_nothing_remains_nothing_is_named),
		cmocka_unit_test(texts_are_written_with_their_words),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
