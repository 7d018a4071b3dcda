/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/resource_list.h"

#include "tests/lib/p2ptest.h"

static void only_what_must_be_equal_on_all_servers_is_compared(void **state)
{
	static const char *const cases[][3] = {
		{"address 10.0.0.1/24@eth0, address FD00:0::1", "address fd00::1/64, address 10.0.0.1", ""},
		{"postgres /a, unit x, route default dev a", "postgres /b, unit x.service, route default dev b", ""},
		{"unit a", "unit a, unit b", ""},
		{"address 10.0.0.1/24, unit a, unit b", "address 10.0.0.10, unit a", "address 10.0.0.1/24, unit b"},
		{"ocf h:Filesystem, ocf h:Filesystem", "ocf h:Filesystem", "ocf h:Filesystem"},
		{"command /a, b, unit c", "command /a, b", "unit c"},
		{"unit a, unit b, unit c...", "unit a", "unit b"},
		{"unit a, unit b", "unit a, un...", ""},
		{"unit a", "the text of another program", ""},
		{"", "unit a", ""},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct resource_list from = resource_list_parse(cases[i][0], NULL), to = resource_list_parse(cases[i][1], NULL);
		char loss[RESOURCE_LIST_LOSS_SIZE] = "";

		assert_int_equal(resource_list_describe_loss(&from, cases[i][0], &to, loss), cases[i][2][0] != '\0');
		assert_string_equal(loss, cases[i][2]);
		assert_int_equal(resource_list_overlaps(&from, &to, NULL), i == 0);
		resource_list_deinit(&from);
		resource_list_deinit(&to);
	}
}

static void the_keys_stand_in_for_a_summary_that_is_cut(void **state)
{
	static const char cut[] = "address 10.0.0.0, addr...";
	struct resource_list whole, received, last = resource_list_parse("address 10.0.0.255", NULL);
	struct buf text = BUF_INIT;
	char loss[RESOURCE_LIST_LOSS_SIZE];

	(void)state;
	for (int i = 0; i <= RESOURCE_LIST_MAX; i++)
		assert_ok(buf_printf(&text, "%s%s%d", i ? ", " : "", i < 256 ? "address 10.0.0." : "unit u", i));
	whole = resource_list_parse(buf_cstr(&text), NULL);
	buf_reset(&text);
	resource_list_encode(&text, &whole);
	assert_int_equal(text.len, RESOURCE_LIST_TEXT_MAX);
	received = resource_list_parse(cut, buf_cstr(&text));
	assert_true(resource_list_describe_loss(&received, cut, &last, loss));
	assert_string_equal(loss, "address 10.0.0.0 and 270 more");
	buf_reset(&text);
	assert_true(resource_list_overlaps(&received, &last, &text));
	assert_string_equal(buf_cstr(&text), "VKRgSNMM"); /* other releases compute the same key */
	resource_list_deinit(&whole);
	resource_list_deinit(&received);
	resource_list_deinit(&last);
	buf_deinit(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_what_must_be_equal_on_all_servers_is_compared),
		cmocka_unit_test(the_keys_stand_in_for_a_summary_that_is_cut),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
