/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/multi/subnet.h"

#include "proto/multi/ip.h"
#include "tests/lib/p2ptest.h"

static bool contains(const char *network, const char *address)
{
	struct maddr_ip ip;
	struct subnet net;

	assert_that(subnet_parse(bytes_str(network), &net), network);
	assert_that(ip_parse(bytes_str(address), &ip), address);
	return subnet_contains(&net, &ip);
}

static void a_subnet_contains_the_addresses_of_its_family_and_prefix(void **state)
{
	(void)state;
	assert_true(contains("192.0.2.200/25", "192.0.2.128"));
	assert_false(contains("192.0.2.200/25", "192.0.2.127"));
	assert_true(contains("fd00::1/128", "fd00::1"));
	assert_false(contains("fd00::1/128", "fd00::"));
	assert_true(contains("0.0.0.0/0", "192.0.2.1"));
	assert_false(contains("0.0.0.0/0", "::ffff:192.0.2.1"));
	assert_false(contains("::/0", "192.0.2.1"));
}

static void addresses_are_compared_with_their_family_and_without_their_port(void **state)
{
	const struct maddr_ip any = {.family = 6}, with_port = {.family = 6, .port = 80};
	const struct maddr_ip any4 = {.family = 4}, loopback = {.family = 6, .ip = {[15] = 1}};

	(void)state;
	assert_true(subnet_is_same_ip(&any, &with_port));
	assert_false(subnet_is_same_ip(&any, &any4));
	assert_false(subnet_is_same_ip(&any, &loopback));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_subnet_contains_the_addresses_of_its_family_and_prefix),
		cmocka_unit_test(addresses_are_compared_with_their_family_and_without_their_port),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
