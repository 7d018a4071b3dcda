/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/resources.h"

#include "tests/lib/p2ptest.h"

static void a_summary_yields_the_resources_that_it_names_in_full(void **state)
{
	static const struct {
		const char *summary, *resources;
		bool is_cut, has_only_addresses;
	} cases[] = {
		{"address 192.0.2.1/24@eth0, route 10.0.0.0/8", "address=192.0.2.1;route=10.0.0.0/8;", false, true},
		{"address fd00::1, postgres /a b, unit x@1", "address=fd00::1;postgres=/a b;unit=x@1;", false, false},
		{"address 192.0.2.1, address 192.0.2.2...", "address=192.0.2.1;", true, false},
		{"address 192.0.2.1/2...", "address=192.0.2.1;", true, false},
		{"address 192.0.2.1,...", "address=192.0.2.1;", true, false},
		{"address 192.0.2.1, ...", "address=192.0.2.1;", true, false},
		{"unit a, postgres /sr...", "unit=a;", true, false},
		{"mount /srv, address 192.0.2.1", "address=192.0.2.1;", false, false},
		{"command /a, b, unit c", "command=/a;unit=c;", false, false},
		{"address", "", false, false},
		{"", "", false, false},
		{NULL, "", false, false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct view_resources list = view_decode_resources(cases[i].summary, NULL);
		struct buf text = BUF_INIT;

		view_each_resource (&list, r)
			assert_ok(buf_printf(&text, "%s=%s;", definition_kind_name(r->kind), r->argument));
		assert_string_equal(buf_cstr(&text), cases[i].resources);
		assert_int_equal(list.is_cut, cases[i].is_cut);
		assert_int_equal(view_has_only_addresses(&list), cases[i].has_only_addresses);
		buf_deinit(&text);
		view_resources_deinit(&list);
	}
}

static void the_keys_are_those_of_earlier_releases(void **state)
{
	struct view_resources list = view_decode_resources(
		"address 192.0.2.1/24@eth0, route default dev eth0, unit a, ocf h:X, postgres /db, command /c", NULL);
	struct buf keys = BUF_INIT;

	(void)state;
	resource_list_encode(&keys, &list.keys);
	assert_string_equal(buf_cstr(&keys), "S4/rk2RRmUPznfIDm5c5dlmwoedgPpi25zQNGyqj/lOz1THy");
	assert_true(view_has_address(&list, "192.0.2.1/32"));
	assert_false(view_has_address(&list, "192.0.2.10"));
	buf_deinit(&keys);
	view_resources_deinit(&list);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_summary_yields_the_resources_that_it_names_in_full),
		cmocka_unit_test(the_keys_are_those_of_earlier_releases),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
