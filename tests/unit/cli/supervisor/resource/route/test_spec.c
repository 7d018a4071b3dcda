/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/route/spec.h"

#include <linux/rtnetlink.h>
#include <string.h>

#include "tests/lib/p2ptest.h"

static struct route_spec parse(const char *text)
{
	char flaw[RESOURCE_TEXT_SIZE] = "";
	struct route_spec s = {0};

	assert_that(route_spec_parse(text, &s, flaw), flaw);
	return s;
}

static bool have_same_key(const char *a, const char *b)
{
	struct route_spec first = parse(a), second = parse(b);

	return route_spec_has_same_key(&first, &second);
}

static void the_parts_may_come_in_any_order(void **state)
{
	static const char *const texts[] = {"10.1.0.0/16 via 192.0.2.1 dev eth0 src 192.0.2.9 metric 5 table 1000",
		" src 192.0.2.9 to 10.1.0.0/16\tgw 192.0.2.1 table 0x3e8 oif eth0  preference 5 unicast scope global"};

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct route_spec s = parse(texts[i]);

		assert_memory_equal(s.destination.bytes, "\x0a\x01\x00\x00", 4);
		assert_int_equal(s.destination.length, 16);
		assert_memory_equal(s.gateway.bytes, "\xc0\x00\x02\x01", 4);
		assert_memory_equal(s.source.bytes, "\xc0\x00\x02\x09", 4);
		assert_string_equal(s.interface, "eth0");
		assert_int_equal(s.metric, 5);
		assert_int_equal(s.table, 1000);
		assert_int_equal(s.type, RTN_UNICAST);
		assert_int_equal(s.scope, RT_SCOPE_UNIVERSE);
	}
	assert_int_equal(parse("10.0.0.1 dev table").scope, RT_SCOPE_LINK);
	assert_int_equal(parse("prohibit 10.0.0.0/8").type, RTN_PROHIBIT);
	assert_true(parse("default via 10.0.0.1 dev a onlink").is_onlink);
}

static void the_defaults_are_those_of_the_kernel(void **state)
{
	(void)state;
	assert_true(have_same_key("default dev a", "0.0.0.0/0 via 10.0.0.1 metric 0 table main"));
	assert_true(have_same_key("default via fd00::1", "::/0 dev a metric 1024 table 254"));
	assert_true(have_same_key("default6 dev a metric 0", "default dev a src fd00::1 table 0"));
	assert_true(have_same_key("10.0.0.1 dev a", "10.0.0.1/32 dev b"));
	assert_false(have_same_key("default dev a metric 1", "default6 dev a metric 1"));
	assert_false(have_same_key("default dev a", "default dev a metric 1"));
	assert_false(have_same_key("default dev a", "default dev a table default"));
	assert_false(have_same_key("10.0.0.0/8 dev a", "10.0.0.0/9 dev a"));
}

static void an_error_names_the_flaw(void **state)
{
	static const char *const cases[][2] = {
		{"via 10.0.0.1", "it has no destination"},
		{"default", "it needs 'via' or 'dev'"},
		{"default via", "'via' needs a value"},
		{"default via 10.0.0.1 or 10.0.0.2", "unknown word 'or'"},
		{"default via 10.0.0.1 gw 10.0.0.2", "'10.0.0.2' conflicts with '10.0.0.1'"},
		{"default 10.0.0.0/8 dev a", "'10.0.0.0/8' conflicts with 'default'"},
		{"10.0.0.0/33 dev a", "not an IPv4 or IPv6 prefix"},
		{"10.0.0.0/ dev a", "not an IPv4 or IPv6 prefix"},
		{"10.0.0.1/24 dev a", "bits set beyond its prefix length"},
		{"default via 10.0.0.1/24", "address of a host"},
		{"default via 0.0.0.0", "address of a host"},
		{"fd00::/8 via 10.0.0.1", "mixes IPv4 and IPv6"},
		{"default via 10.0.0.1 src fd00::1", "mixes IPv4 and IPv6"},
		{"default via fe80::1", "a link-local gateway needs 'dev'"},
		{"default via 10.0.0.1 onlink", "'onlink' needs"},
		{"blackhole default dev a", "'blackhole' cannot be combined"},
		{"default dev sixteen-letters.", "not a valid interface name"},
		{"default via 10.0.0.1 scope link", "the scope must be"},
		{"default dev a metric -1", "the metric must be"},
		{"default dev a metric 010", "the metric must be"},
		{"default dev a metric 4294967296", "the metric must be"},
		{"default dev a table no-such-table", "table 'no-such-table' is neither"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char flaw[RESOURCE_TEXT_SIZE] = "";
		struct route_spec s;

		assert_that(!route_spec_parse(cases[i][0], &s, flaw), cases[i][0]);
		assert_that(strstr(flaw, cases[i][1]) != NULL, flaw);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_parts_may_come_in_any_order),
		cmocka_unit_test(the_defaults_are_those_of_the_kernel),
		cmocka_unit_test(an_error_names_the_flaw),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
