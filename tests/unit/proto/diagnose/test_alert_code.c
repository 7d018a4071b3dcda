/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/alert_code.h"

#include <string.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/sources.h"

static void listed_names_have_their_code_and_others_have_none(void **state)
{
	(void)state;
#define X(id, name) assert_int_equal(alert_code_parse(name), ALERT_##id);
	ALERT_CODES(X)
#undef X
	assert_int_equal(alert_code_parse(""), ALERT_OTHER);
	assert_int_equal(alert_code_parse("clock_skewed"), ALERT_OTHER);
}

/* Sets the bit of each code that the file raises. The code is the first literal of the call. */
static void find_raised_codes(void *arg, const char *path, const char *text)
{
	static const char *const calls[] = {"news_alert(", "membership_alert(", "alerts_note("};
	unsigned *raised = arg;
	char name[64];

	(void)path;
	for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++)
		for (const char *call = strstr(text, calls[i]); call; call = strstr(call + 1, calls[i]))
			if (sources_literal(call, call + strcspn(call, ";"), name, sizeof(name)))
				*raised |= 1U << alert_code_parse(name);
}

/* If the two spellings of a code differed, its rule would never apply. */
static void every_listed_code_is_raised_somewhere(void **state)
{
	unsigned raised = 0;

	(void)state;
	sources_each("proto", find_raised_codes, &raised);
	sources_each("daemon", find_raised_codes, &raised);
#define X(id, name) assert_that((raised & 1U << ALERT_##id) != 0, name);
	ALERT_CODES(X)
#undef X
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(listed_names_have_their_code_and_others_have_none),
		cmocka_unit_test(every_listed_code_is_raised_somewhere),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
