/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/http/host_names.h"

#include "proto/base/buf.h"
#include "tests/lib/p2ptest.h"

static void assert_names(const char *host_name, const char *hosts, const char *resolv_conf, const char *expected)
{
	struct host_name_list list;
	struct buf text = BUF_INIT;

	host_names_derive(host_name, bytes_str(hosts), bytes_str(resolv_conf), &list);
	for (size_t i = 0; i < list.count; i++)
		assert_ok(buf_printf(&text, "%s%s", i ? " " : "", list.names[i]));
	assert_string_equal(buf_cstr(&text), expected);
	buf_deinit(&text);
}

static void the_full_name_comes_from_the_host_name_or_from_local_files(void **state)
{
	(void)state;
	assert_names("web1", "", "", "web1");
	assert_names("web1.shop.test", "", "search other.test", "web1 web1.shop.test");
	assert_names("web1", "127.0.0.1 localhost\n127.0.1.1\tWEB1.shop.test  web1\r\n", "", "web1 web1.shop.test");
	assert_names("web1", "", "domain old.test\nsearch shop.test. other.test\n", "web1 web1.shop.test");
}

static void names_of_other_machines_do_not_count(void **state)
{
	(void)state;
	assert_names("web1", "0.0.0.0 web1.tracker.test\n0.0.0.0 web1.ads.test # web1\n", "", "web1");
	assert_names("web1", "#10.0.0.1 web1.old.test web1\n10.0.0.1 web10.shop.test web1 shop.test", "", "web1");
	assert_names("web1", "", "; search old.test\nnameserver 10.0.0.1\nsearch", "web1");
	assert_names("", "10.0.0.1 .test", "search shop.test", "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_full_name_comes_from_the_host_name_or_from_local_files),
		cmocka_unit_test(names_of_other_machines_do_not_count),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
