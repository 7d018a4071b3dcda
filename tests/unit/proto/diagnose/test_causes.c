/* SPDX-License-Identifier: Apache-2.0 */
/* The table of causes: the symptoms decide, and every cause can be selected. */
#include "proto/diagnose/causes.h"

#include "tests/lib/p2ptest.h"

#include <string.h>

static const struct {
	enum cause_id first, last;
} rivals[] = {{CAUSE_ENTRY_FIRST, CAUSE_ENTRY_LAST}, {CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST}};

static void every_cause_is_selected_by_its_own_symptoms(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(rivals) / sizeof(rivals[0]); i++)
		for (enum cause_id id = rivals[i].first; id <= rivals[i].last; id++) {
			assert_int_not_equal(cause_get(id)->symptoms, 0);
			assert_int_equal(cause_select(rivals[i].first, rivals[i].last, cause_get(id)->symptoms), id);
		}
}

static void one_contrary_symptom_excludes_a_cause(void **state)
{
	(void)state;
	for (enum cause_id id = 0; id < CAUSE_COUNT; id++)
		for (uint32_t symptom = 1; symptom; symptom <<= 1)
			assert_int_equal(cause_applies(id, cause_get(id)->symptoms | symptom),
				!(cause_get(id)->against & symptom));
}

static void no_cause_is_selected_if_none_applies(void **state)
{
	(void)state;
	assert_int_equal(cause_select(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, 0), CAUSE_NONE);
	assert_int_equal(cause_select(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, SYMPTOM_LINKED | SYMPTOM_STEADY | SYMPTOM_HAS_SNAPSHOT),
		CAUSE_NONE);
	assert_int_equal(cause_select(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, SYMPTOM_REFUSED | SYMPTOM_RESTARTS), CAUSE_NONE);
	/* A crashing process explains lost snapshots better than the network does. */
	assert_int_equal(cause_select(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, SYMPTOM_SNAPSHOTS_LOST | SYMPTOM_CRASHES),
		CAUSE_KEEPS_ENDING);
	assert_int_equal(cause_select(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST, SYMPTOM_SNAPSHOTS_LOST | SYMPTOM_REFUSED),
		CAUSE_PEER_DOWN);
	/* A node that is in the cluster has evidently reached it. */
	assert_int_equal(cause_select(CAUSE_ENTRY_FIRST, CAUSE_ENTRY_LAST, SYMPTOM_REFUSED | SYMPTOM_CONNECTED), CAUSE_NONE);
}

static void texts_are_formatted_with_their_arguments(void **state)
{
	const struct cause_args w = {.p = "P", .a = "A", .n = 7, .m = 2};
	char text[64], cut[6];

	(void)state;
	cause_format(text, sizeof(text), "%p%m at %a: %n%s", &w);
	assert_string_equal(text, "P (and 2 more) at A: 7");
	cause_format(text, sizeof(text), "%p%m.", &(struct cause_args){.p = "P"});
	assert_string_equal(text, "P.");
	cause_format(cut, sizeof(cut), "%a and %a", &w);
	assert_string_equal(cut, "A and");
	for (enum cause_id id = 0; id < CAUSE_COUNT; id++)
		assert_true(cause_get(id)->word && strlen(cause_get(id)->text) > 10);
}

static void a_known_reason_for_a_loss_becomes_a_sentence(void **state)
{
	(void)state;
	assert_string_equal(cause_describe_loss_code("remote_close"), "the connection was lost");
	assert_string_equal(cause_describe_loss_code("out_of_reach"), "it does not answer direct or indirect probes");
	assert_string_equal(cause_describe_loss_code("never"), "it has not been seen since this node started");
	assert_string_equal(cause_describe_loss_code("from_a_later_release"), "from_a_later_release");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_cause_is_selected_by_its_own_symptoms),
		cmocka_unit_test(one_contrary_symptom_excludes_a_cause),
		cmocka_unit_test(no_cause_is_selected_if_none_applies),
		cmocka_unit_test(texts_are_formatted_with_their_arguments),
		cmocka_unit_test(a_known_reason_for_a_loss_becomes_a_sentence),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
