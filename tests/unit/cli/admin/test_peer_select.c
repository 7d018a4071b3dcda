/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "cli/admin/peer_select.h"

#include <stdio.h>

#define WEB1 "12D3KooWA3fePHe8bu9b1kmhSvcRUuePsoD5H4DhFYgCXHyYRZqW"
#define WEB2 "12D3KooWFb5BpwYtWBTAnjUTGV5JCmgvMbTTuCXKXsexKuGw82mm"
#define WEB3 "12D3KooWFb5BjNYrUgUGp4nNEbSiNkM2jQAkF3vmLQwQ4hXRXK1a"

/* `wanted` is NULL if the argument must be refused. */
static void assert_selects(const char *argument, const char *wanted)
{
	json_t *peers = json_pack("[{s:s}, {s:s, s:s}, {s:s}, {}]", "peer_id", WEB3, "peer_id", WEB2, "name",
		"12d3koowa3", "peer_id", WEB1);
	char text[64], *argv[] = {text};
	struct cli c = {.argc = 1, .argv = argv};
	json_t *ids = NULL;

	(void)snprintf(text, sizeof(text), "%s", argument);
	assert_int_equal(peer_select_from(&c, peers, &ids), wanted ? 0 : CLI_USAGE);
	assert_int_equal(json_array_size(ids), wanted ? 1 : 0);
	if (wanted)
		assert_string_equal(json_string_value(json_array_get(ids, 0)), wanted);
	json_decref(ids);
	json_decref(peers);
}

static void a_unique_abbreviation_becomes_the_full_id(void **state)
{
	(void)state;
	assert_selects(WEB1, WEB1);
	assert_selects("12D3KooWFb5Bp", WEB2);
	assert_selects("12D3KooWFb5B..hXRXK1a", WEB3);
}

static void an_ambiguous_prefix_is_refused(void **state)
{
	(void)state;
	assert_selects("12D3KooWFb5B", NULL);
}

static void an_argument_without_a_match_is_left_to_the_daemon(void **state)
{
	(void)state;
	assert_selects("12D3KooWZZZZ", "12D3KooWZZZZ");
	assert_selects("db1", "db1");
}

static void a_name_is_not_expanded_as_a_prefix(void **state)
{
	(void)state;
	assert_selects("12D3KooWA3", "12D3KooWA3");
	assert_selects("12D3KooWA3f", WEB1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_unique_abbreviation_becomes_the_full_id),
		cmocka_unit_test(an_ambiguous_prefix_is_refused),
		cmocka_unit_test(an_argument_without_a_match_is_left_to_the_daemon),
		cmocka_unit_test(a_name_is_not_expanded_as_a_prefix),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
