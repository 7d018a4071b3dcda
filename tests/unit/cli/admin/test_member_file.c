/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "cli/admin/member_file.h"

#include <stdlib.h>

#include "tests/lib/tempdir.h"

#define WEB1 "12D3KooWA3fePHe8bu9b1kmhSvcRUuePsoD5H4DhFYgCXHyYRZqW"
#define WEB2 "12D3KooWFb5BpwYtWBTAnjUTGV5JCmgvMbTTuCXKXsexKuGw82mm"
#define BOTH "[\"" WEB1 "\",\"" WEB2 "\"]"

/* `wanted` is the member list as JSON, or NULL if the file must be refused. */
static void assert_reads(const char *content, const char *wanted)
{
	struct tempdir dir;
	struct cli c = {0};
	json_t *members = NULL;
	char *text;
	int code;

	tempdir_make(&dir);
	tempdir_write(tempdir_path(&dir, "members"), content, 0600);
	code = member_file_read(&c, tempdir_path(&dir, "members"), &members);
	tempdir_remove(&dir);
	assert_int_equal(code, wanted ? 0 : CLI_DATAERR);
	if (!wanted)
		return;
	text = json_dumps(members, JSON_COMPACT);
	assert_string_equal(text, wanted);
	free(text);
	json_decref(members);
}

static void comments_and_blank_lines_are_skipped(void **state)
{
	(void)state;
	assert_reads("# members\n\n  " WEB1 "  # web1\n" WEB2, BOTH);
}

static void every_line_ending_is_accepted(void **state)
{
	(void)state;
	assert_reads(WEB1 "\r\n" WEB2 "\r\n", BOTH);
	assert_reads(WEB1 "\r" WEB2 "\r", BOTH);
}

static void json_arrays_and_snapshots_are_accepted(void **state)
{
	(void)state;
	assert_reads(BOTH, BOTH);
	assert_reads("{\"members\":" BOTH "}", BOTH);
}

static void an_abbreviated_id_is_passed_on(void **state)
{
	(void)state;
	assert_reads("12D3KooWFb5B..uGw82mm\n", "[\"12D3KooWFb5B..uGw82mm\"]");
}

static void one_invalid_line_refuses_the_file(void **state)
{
	(void)state;
	assert_reads(WEB1 "\n" WEB2 "x\n", NULL);
	assert_reads(WEB1 " " WEB2 "\n", NULL);
	assert_reads("12D3KooWFb5B,voting\n", NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(comments_and_blank_lines_are_skipped),
		cmocka_unit_test(every_line_ending_is_accepted),
		cmocka_unit_test(json_arrays_and_snapshots_are_accepted),
		cmocka_unit_test(an_abbreviated_id_is_passed_on),
		cmocka_unit_test(one_invalid_line_refuses_the_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
