/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/ip_choice.h"

#include <stdio.h>

#include "proto/base/rng.h"
#include "proto/mesh/address_book.h"
#include "proto/mesh/paths.h"
#include "proto/multi/ip.h"
#include "tests/lib/p2ptest.h"

#define BRIDGE "lo 127.0.0.1/8\nlo ::1/128\ndocker0 172.17.0.1/16\n"
#define LAN    BRIDGE "eth0 10.0.0.1/24\neth0 fd00::1/64\n"
#define TWO    LAN "eth1 10.1.0.1/24\neth1 fd01::1/64\n"
#define PUBLIC "eth0 11.0.0.1/32\neth0 3fff::1/64\nwg0 fd09::1/64\n"
#define ALL    "10.0.0.2 10.1.0.2 172.17.0.1 fd00::2 fd01::2"

struct scene {
	const char *host, *advertised, *seen, *preferred, *ignored;
	const char *source; /* of the first connection to a member */
	const struct paths *paths;
};

static struct ip_list parse_ips(const char *text)
{
	struct ip_list list = {0};

	while (*text) {
		struct bytes word = bytes_of(text, strcspn(text, " "));
		struct maddr_ip *ip = &list.at[list.count++];

		ip->family = ip4_parse(word, ip->ip) ? 4 : 6;
		assert_true(ip->family == 4 || ip6_parse(word, ip->ip));
		text += word.len + (text[word.len] == ' ');
	}
	return list;
}

/* Without advertised addresses, it returns the main address. */
static const char *choose(struct scene s)
{
	static char text[SUBNET_TEXT_SIZE];
	struct subnet ignored = {0}, chosen = {0};
	struct network_policy policy = {.ignored = &ignored, .ignored_count = 1};
	struct networks host;
	struct ip_facts f = {parse_ips(s.advertised), parse_ips(s.seen), s.paths, &policy, host.at, 0, {0}};

	networks_load(&host, bytes_str(s.host));
	f.host_count = host.count;
	assert_true(!s.preferred || subnet_parse(bytes_str(s.preferred), &policy.preferred));
	assert_true(!s.ignored || subnet_parse(bytes_str(s.ignored), &ignored));
	if (s.source)
		(void)ip_choose_main(&f, parse_ips(s.source).at, &f.main);
	if (!s.advertised[0] && f.main.family)
		chosen.ip = f.main;
	else if (!ip_choose(&f, &chosen.ip))
		return "none";
	(void)subnet_text(&chosen, text);
	text[strcspn(text, "/")] = '\0';
	return text;
}

#define assert_choice(ip, ...) assert_string_equal(choose((struct scene){.host = __VA_ARGS__}), ip)

static void the_preferred_network_comes_first(void **state)
{
	(void)state;
	assert_choice("10.1.0.2", TWO, ALL, "10.0.0.2", "10.1.0.0/24");
	assert_choice("10.1.0.2", LAN, ALL, "", "10.1.0.0/24");
	assert_choice("fd00::2", TWO, ALL, "10.0.0.2", "fd00::/64");
	assert_choice("10.0.0.2", TWO, ALL, "fd00::2", "172.16.0.0/12");
}

static void ipv4_is_taken_from_the_network_of_the_oldest_connection(void **state)
{
	(void)state;
	assert_choice("10.0.0.2", TWO, ALL, "fd00::2");
	assert_choice("10.1.0.2", TWO, ALL, "fd01::2 10.0.0.2");
	assert_choice("10.1.0.2", TWO, ALL, "10.1.0.2 fd00::2 10.0.0.2");
	assert_choice("10.5.0.2", LAN, "10.5.0.2 fd05::2", "fd05::2 10.5.0.2");
	assert_choice("12.0.0.2", PUBLIC, "12.0.0.2 3fff:1::2", "3fff:1::2");
	assert_choice("10.0.0.1", LAN, "10.0.0.1 fd00::1", "fd00::1");
}

static void ipv6_stays_if_ipv4_may_lead_elsewhere(void **state)
{
	(void)state;
	assert_choice("fd00::2", LAN, "172.17.0.1 172.17.0.2 172.18.0.1 fd00::3 fd00::2", "fd00::2 fd00::3");
	assert_choice("fd05::2", LAN, "10.0.0.2 fd05::2", "fd05::2");
	assert_choice("fd09::2", LAN "wg0 fd09::1/64", "10.0.0.2 fd09::2", "fd09::2");
	assert_choice("fd09::2", PUBLIC, "12.0.0.2 fd09::2", "fd09::2");
	assert_choice("3fff:1::2", PUBLIC, "10.0.0.2 3fff:1::2 12.0.0.2", "3fff:1::2");
	assert_choice("3fff:1::2", BRIDGE "eth0 3fff::1/64", "12.0.0.2 3fff:1::2", "3fff:1::2");
}

static void only_advertised_addresses_are_chosen(void **state)
{
	(void)state;
	assert_choice("10.0.0.2", LAN, ALL, "10.0.0.100");
	assert_choice("10.0.0.2", LAN, "10.0.0.2 10.0.0.100 fd00::2", "fd00::2");
	assert_choice("10.5.0.3", LAN, "10.5.0.3", "10.5.0.2 10.5.0.3");
	assert_choice("none", LAN, "10.0.0.2", "12.0.0.2");
	assert_choice("none", LAN, "", "10.0.0.2");
}

static void without_a_connection_an_ipv6_prefix_identifies_the_link(void **state)
{
	(void)state;
	assert_choice("10.0.0.2", LAN, "10.9.0.2 10.0.0.2 fd00::2", "");
	assert_choice("none", LAN, "127.0.0.1 ::1 10.0.0.2 fd05::2", "");
	assert_choice("fd05::2", BRIDGE "eth0 fd00::1/64", "::1 172.18.0.1 fd05::2", "");
}

static void the_main_address_is_ipv4_on_the_interface_of_the_connection(void **state)
{
	(void)state;
	assert_choice("10.1.0.1", TWO, "", "", .source = "10.1.0.1");
	assert_choice("10.1.0.1", TWO, "", "", .source = "fd01::1");
	assert_choice("fd09::1", PUBLIC, "", "", .source = "fd09::1");
	assert_choice("none", TWO, "", "", .source = "127.0.0.1");
	assert_choice("none", TWO, "", "", .source = "10.0.0.100");
}

/* Interfaces in random order. One is on the cluster network 10.`cluster`.0.0. The others lead nowhere, although every
 * host uses the same few numbers for them. */
static void draw_host(struct rng *rng, unsigned id, unsigned cluster, struct buf *interfaces, struct buf *ips)
{
	const unsigned count = 1 + (unsigned)rng_below(rng, 4), main_at = (unsigned)rng_below(rng, count);
	const unsigned first = (unsigned)rng_below(rng, 4);

	for (unsigned i = 0; i < count; i++) {
		const unsigned net = i == main_at ? cluster : 100 + (first + i) % 4;

		assert_ok(buf_printf(interfaces, "eth%u 10.%u.0.%u/24\n", i, net, id));
		assert_ok(buf_printf(ips, "10.%u.0.%u ", net, id));
		if (i != main_at)
			continue;
		assert_ok(buf_printf(interfaces, "eth%u fd00:%u::%u/64\n", i, net, id));
		if (rng_below(rng, 2))
			assert_ok(buf_printf(ips, "fd00:%u::%u ", net, id));
	}
}

/* The invariant: the result is the IPv4 address through which the other member reaches the cluster. If no step applies,
 * the caller takes the first advertised address. An older release does not sort them, so it must be on-link. */
static void members_that_never_connect_choose_the_address_on_the_cluster_network(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 2000; seed++) {
		struct buf ours = BUF_INIT, theirs = BUF_INIT, unused = BUF_INIT, ips = BUF_INIT;
		const unsigned cluster = 1 + seed % 2; /* this node is on the first, and 2 is routed */
		const bool is_older = seed % 4 == 0;
		char source[16], main_ip[32], advertised[256];
		const char *chosen;
		struct rng_seeded rng;

		rng_seed(&rng, seed);
		draw_host(&rng.rng, 1, 1, &ours, &unused);
		draw_host(&rng.rng, 2, cluster, &theirs, &ips);
		(void)snprintf(source, sizeof(source), rng_below(&rng.rng, 2) ? "10.%u.0.2" : "fd00:%u::2", cluster);
		(void)snprintf(main_ip, sizeof(main_ip), "%.20s ",
			choose((struct scene){buf_cstr(&theirs), "", "", .source = source}));
		(void)snprintf(advertised, sizeof(advertised), "%s%s", is_older ? "" : main_ip, buf_cstr(&ips));
		chosen = choose((struct scene){
			buf_cstr(&ours), advertised, "", .source = rng_below(&rng.rng, 2) ? "10.1.0.1" : "fd00:1::1"});
		advertised[strcspn(advertised, " ")] = '\0';
		assert_string_equal(
			strcmp(chosen, "none") ? chosen : advertised, cluster == 1 ? "10.1.0.2" : "10.2.0.2");
		buf_deinit(&ours);
		buf_deinit(&theirs);
		buf_deinit(&unused);
		buf_deinit(&ips);
	}
}

static void failed_and_ignored_networks_are_skipped(void **state)
{
	struct paths paths = {.count = 2, .active = 1, .at = {{.plan.local.interface = "eth0"}, {.state = PATH_UP}}};

	(void)state;
	paths.at[0].plan.ends.remote = parse_ips("fd00::2").at[0];
	paths.at[1].plan.ends.remote = parse_ips("10.1.0.2").at[0];
	assert_choice("10.0.0.2", TWO, ALL, "fd00::2", .paths = &paths);
	paths.at[0].state = PATH_DOWN;
	assert_choice("10.1.0.2", TWO, ALL, "fd00::2", "10.0.0.0/24", .paths = &paths);
	assert_choice("fd00::2", TWO, ALL, "10.0.0.2 fd00::2", .ignored = "10.0.0.0/24");
}

static void the_address_book_keeps_the_order_of_first_use_up_to_its_limit(void **state)
{
	struct address_book b = {0};
	struct maddr a;

	(void)state;
	for (uint8_t i = 0; i <= SEEN_IPS_MAX; i++) {
		maddr_from_ip_tcp(&(struct maddr_ip){.family = 4, .ip = {10, 0, 0, i}, .port = 1}, &a);
		address_book_note_seen(&b, &a);
		maddr_from_ip_quic(&b.seen_ips[0], &a);
		address_book_note_seen(&b, &a);
	}
	assert_int_equal(b.seen_ip_count, SEEN_IPS_MAX);
	for (size_t i = 0; i < SEEN_IPS_MAX; i++)
		assert_int_equal(b.seen_ips[i].ip[3], i + 1);
	address_book_deinit(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_preferred_network_comes_first),
		cmocka_unit_test(ipv4_is_taken_from_the_network_of_the_oldest_connection),
		cmocka_unit_test(ipv6_stays_if_ipv4_may_lead_elsewhere),
		cmocka_unit_test(only_advertised_addresses_are_chosen),
		cmocka_unit_test(without_a_connection_an_ipv6_prefix_identifies_the_link),
		cmocka_unit_test(the_main_address_is_ipv4_on_the_interface_of_the_connection),
		cmocka_unit_test(members_that_never_connect_choose_the_address_on_the_cluster_network),
		cmocka_unit_test(failed_and_ignored_networks_are_skipped),
		cmocka_unit_test(the_address_book_keeps_the_order_of_first_use_up_to_its_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
