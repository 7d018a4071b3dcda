/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/networks.h"

#include <stdio.h>

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#define PORT    4100
#define TWO     "eth0 10.0.0.1/24\neth1 10.1.0.1/24"
#define TWO_FAR "eth0 10.0.0.2/24\neth1 10.1.0.2/24"

static const struct network_policy no_policy;

static struct subnet parse_subnet(const char *text)
{
	struct subnet net;

	assert_true(subnet_parse(bytes_str(text), &net));
	net.ip.port = PORT;
	return net;
}

/* `interfaces` has the format of networks_save(). */
static bool update(struct networks *n, const char *interfaces, const struct network_policy *policy)
{
	const struct maddr_ip any[] = {{.family = 4, .port = PORT}, {.family = 6, .port = PORT}};
	struct networks host;

	networks_load(&host, bytes_str(interfaces));
	for (size_t i = 0; i < host.count; i++)
		host.at[i].has_worked = false;
	return networks_update(n, &(struct network_facts){host.at, host.count, any, 2}, policy);
}

static bool is_redundant(const char *interfaces)
{
	struct networks n = {0};

	(void)update(&n, interfaces, &no_policy);
	return networks_are_redundant(&n);
}

struct scene {
	const char *ours, *theirs;
	struct network_policy policy, their_policy;
	bool has_worked;        /* all our addresses */
	const char *origin;     /* the remote end; NULL: their first address */
	const char *sources[2]; /* of their first two addresses */
};

/* The connection was made from our first address. */
static size_t plan(const struct scene *s, struct path_plan ret[PATHS_MAX])
{
	struct maddr_ip sources[PATH_ADDRESSES_MAX] = {0};
	struct networks ours = {0}, theirs = {0};
	struct path_offer offer;
	struct network_peer peer = {.offer = &offer, .sources = sources};

	(void)update(&ours, s->ours, &s->policy);
	for (size_t i = 0; i < ours.count; i++)
		ours.at[i].has_worked = s->has_worked;
	(void)update(&theirs, s->theirs, &s->their_policy);
	networks_describe(&theirs, &s->their_policy, &offer);
	peer.origin.local = ours.at[0].address.ip;
	peer.origin.remote = s->origin ? parse_subnet(s->origin).ip : theirs.at[0].address.ip;
	for (size_t i = 0; i < 2; i++)
		if (s->sources[i])
			sources[i] = parse_subnet(s->sources[i]).ip;
	return networks_plan_paths(&ours, &s->policy, &peer, ret);
}

static void subnets_are_parsed_strictly(void **state)
{
	static const char *const bad[] = {"", "/", "10.0.0.0", "10.0.0.0/", "10.0.0.0/33", "::/129", "eth0/8", "::/1x"};
	struct subnet net = parse_subnet("10.1.200.3/17"), masked = subnet_mask(&net);
	const struct maddr_ip inside = parse_subnet("10.1.128.0/32").ip, outside = parse_subnet("10.1.127.255/32").ip;
	char text[SUBNET_TEXT_SIZE];

	(void)state;
	assert_string_equal(subnet_text(&masked, text), "10.1.128.0/17");
	assert_true(subnet_contains(&net, &inside));
	assert_false(subnet_contains(&net, &outside));
	net = parse_subnet("::/0");
	assert_false(subnet_contains(&net, &inside));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_false(subnet_parse(bytes_str(bad[i]), &net));
}

static void one_interface_is_one_network(void **state)
{
	(void)state;
	assert_true(is_redundant(TWO));
	assert_false(is_redundant("lo 127.0.0.1/8\neth0 10.0.0.1/24\neth0 fd00::1/64\neth0 10.5.0.1/24"));
	assert_false(is_redundant("eth0 10.0.0.1/24\ndocker0 172.17.0.1/16\nvirbr0 192.168.122.1/24"));
	assert_false(is_redundant("eth0 10.0.0.1/24\neth1 fe80::1/64\neth2 169.254.0.1/16"));
}

static void paths_share_no_interface(void **state)
{
	struct path_plan p[PATHS_MAX];

	(void)state;
	assert_int_equal(plan(&(struct scene){.ours = TWO, .theirs = TWO_FAR}, p), 2);
	assert_string_equal(p[1].local.interface, "eth1");
	assert_int_equal(
		plan(&(struct scene){.ours = TWO "\neth0 fd00::1/64", .theirs = TWO_FAR "\neth0 fd00::2/64"}, p), 2);
	assert_int_equal(plan(&(struct scene){.ours = TWO, .theirs = "eth0 10.0.0.2/24\neth0 10.1.0.2/24"}, p), 1);
	/* A private bridge with the same address on both hosts. */
	assert_int_equal(plan(&(struct scene){.ours = TWO, .theirs = "eth0 10.0.0.2/24\nvm0 10.1.0.1/24"}, p), 1);
	/* Two ports in one subnet. */
	assert_int_equal(plan(&(struct scene){.ours = "eth0 10.0.0.1/24\neth1 10.0.0.11/24",
				      .theirs = "eth0 10.0.0.2/24\neth1 10.0.0.12/24",
				      .sources = {"10.0.0.1/32", "10.0.0.1/32"}}, p), 1);
}

static void routed_networks_follow_the_routing_table(void **state)
{
	struct scene s = {
		.ours = TWO, .theirs = "eth0 10.8.0.2/24\neth1 10.9.0.2/24", .sources = {"10.0.0.1/32", "10.0.0.1/32"}};
	struct path_plan p[PATHS_MAX];

	(void)state;
	assert_int_equal(plan(&s, p), 1);
	s.sources[1] = "10.1.0.1/32";
	assert_int_equal(plan(&s, p), 2);
	s.origin = "192.168.9.7/32"; /* a NAT router */
	assert_int_equal(plan(&s, p), 2);
	assert_int_equal(p[0].ends.remote.ip[0], 192);
}

static void only_a_shared_subnet_is_expected_to_work_at_once(void **state)
{
	struct scene s = {.ours = TWO, .theirs = TWO_FAR, .sources = {NULL, "10.1.0.1/32"}};
	struct path_plan p[PATHS_MAX];

	(void)state;
	assert_true(plan(&s, p) == 2 && !p[1].is_expected);
	s.has_worked = true;
	assert_true(plan(&s, p) == 2 && p[1].is_expected);
	s.theirs = "eth0 10.0.0.2/24\nvm0 192.168.50.1/24";
	assert_true(plan(&s, p) == 2 && !p[1].is_expected);
}

static void either_end_may_prefer_or_ignore_a_network(void **state)
{
	const struct subnet first = parse_subnet("10.0.0.0/24"), second = parse_subnet("10.1.0.0/24");
	struct scene s = {.ours = TWO, .theirs = TWO_FAR, .their_policy.preferred = second};
	struct path_plan p[PATHS_MAX];

	(void)state;
	assert_int_equal(plan(&s, p), 2);
	assert_true(!p[0].is_preferred && p[1].is_preferred);
	s.policy.preferred = first;
	assert_int_equal(plan(&s, p), 2);
	assert_true(p[0].is_preferred && !p[1].is_preferred);
	s.their_policy = (struct network_policy){.ignored = &first, .ignored_count = 1};
	s.origin = "10.0.0.2/32";
	assert_int_equal(plan(&s, p), 1);
	assert_string_equal(p[0].local.interface, "eth1");
}

static void a_network_that_has_worked_is_remembered(void **state)
{
	const struct subnet second = parse_subnet("10.1.0.1/24");
	struct networks n = {0};
	struct buf saved = BUF_INIT;

	(void)state;
	assert_true(update(&n, TWO, &no_policy));
	assert_false(update(&n, TWO, &no_policy));
	assert_true(networks_note_working(&n, &second.ip));
	assert_false(networks_note_working(&n, &second.ip));
	networks_save(&n, &saved);
	assert_string_equal(buf_cstr(&saved), "eth1 10.1.0.1/24\n");

	networks_load(&n, buf_bytes(&saved));
	(void)update(&n, "eth0 10.0.0.1/24", &no_policy);
	assert_true(networks_are_redundant(&n));
	(void)update(&n, "eth0 10.0.0.1/24", &(struct network_policy){.ignored = &second, .ignored_count = 1});
	(void)update(&n, "eth0 10.0.0.1/24", &no_policy);
	assert_false(networks_are_redundant(&n));

	networks_load(&n, buf_bytes(&saved));
	(void)update(&n, "eth1 10.7.0.1/24", &no_policy);
	assert_true(n.count == 1 && !n.at[0].has_worked);
	buf_deinit(&saved);
}

static void an_offer_with_an_invalid_interface_is_refused(void **state)
{
	struct path_offer offer = {.session = 7, .count = 1, .addresses[0].ip = parse_subnet("10.0.0.1/8").ip};
	struct buf text = BUF_INIT;

	(void)state;
	offer.addresses[0].interface = PATH_ADDRESSES_MAX;
	assert_ok(path_offer_print(&text, &offer));
	assert_err(path_offer_parse(buf_bytes(&text), &offer), P2P_ERR_INVALID);
	buf_deinit(&text);
}

static void a_changed_probe_is_not_authentic(void **state)
{
	const uint8_t key[PATH_KEY_BYTES] = {1}, other_key[PATH_KEY_BYTES] = {2};
	uint8_t sealed[PATH_PROBE_BYTES] = {0};
	const struct bytes datagram = bytes_of(sealed, sizeof(sealed));
	struct path_probe probe;

	(void)state;
	path_probe_seal(&(struct path_probe){PATH_PROBE_URGENT, 7, UINT64_C(1) << 40}, key, sealed);
	assert_true(path_probe_parse(datagram, &probe) && path_probe_is_authentic(datagram, key));
	assert_true(probe.kind == PATH_PROBE_URGENT && probe.session == 7 && probe.stamp == UINT64_C(1) << 40);
	assert_false(path_probe_is_authentic(datagram, other_key));
	assert_false(path_probe_parse(bytes_head(datagram, 3), &probe));
	for (size_t i = 0; i < sizeof(sealed); i++) {
		sealed[i] ^= 1;
		assert_false(path_probe_is_authentic(datagram, key));
		sealed[i] ^= 1;
	}
}

#define HOST_ADDRESSES 60

/* Address i is 10.i.0.`host`. The list has settled before the policy and the connection appear. */
static void update_large_host(struct networks *n, const unsigned *interfaces, uint8_t host, size_t in_use,
	const struct network_policy *policy)
{
	const struct maddr_ip any = {.family = 4, .port = PORT};
	struct network_address all[HOST_ADDRESSES] = {0};
	const struct network_facts facts = {all, HOST_ADDRESSES, &any, 1};

	for (uint8_t i = 0; i < HOST_ADDRESSES; i++) {
		(void)snprintf(all[i].interface, sizeof(all[i].interface), "eth%u", interfaces[i]);
		all[i].address = (struct subnet){{4, {10, i, 0, host}, 0}, 24};
	}
	(void)networks_update(n, &facts, &no_policy);
	all[in_use].is_in_use = true;
	(void)networks_update(n, &facts, policy);
	assert_false(networks_update(n, &facts, policy));
}

static void no_number_of_addresses_displaces_the_preferred_or_the_used_network(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(300); seed++) {
		const struct maddr_ip sources[PATH_ADDRESSES_MAX] = {0};
		unsigned interfaces[HOST_ADDRESSES], distinct;
		struct networks ours = {0}, theirs = {0};
		struct path_offer offer;
		struct network_peer peer = {.offer = &offer, .sources = sources};
		struct network_policy policy = {0};
		struct path_plan p[PATHS_MAX];
		struct rng_seeded random;
		uint8_t used, preferred;
		uint32_t seen = 0;

		rng_seed(&random, seed);
		for (size_t i = 0; i < HOST_ADDRESSES; i++)
			interfaces[i] = (unsigned)rng_below(&random.rng, 1 + seed % 30);
		used = (uint8_t)rng_below(&random.rng, HOST_ADDRESSES);
		preferred = (uint8_t)((used + 1 + rng_below(&random.rng, HOST_ADDRESSES - 1)) % HOST_ADDRESSES);
		interfaces[used] = 31;
		for (size_t i = 0; i < HOST_ADDRESSES; i++)
			seen |= 1U << interfaces[i];
		distinct = (unsigned)__builtin_popcount(seen);
		policy.preferred = (struct subnet){{4, {10, preferred}, 0}, 16};
		update_large_host(&ours, interfaces, 1, used, &policy);
		update_large_host(&theirs, interfaces, 2, used, &policy);
		networks_describe(&theirs, &policy, &offer);
		peer.origin = (struct datagram_path){{4, {10, used, 0, 1}, PORT}, {4, {10, used, 0, 2}, PORT}};
		/* The preferred interface may take two places in the list. */
		assert_in_range(networks_plan_paths(&ours, &policy, &peer, p), distinct < 15 ? distinct : 15, distinct);
		if (p[0].ends.remote.ip[1] != used || p[1].ends.remote.ip[1] != preferred || !p[1].is_preferred)
			fail_msg("a network was displaced; " SEEDS_AGAIN, SEEDS_AGAIN_OF(seed));
	}
}

static void a_bridge_counts_if_it_is_preferred(void **state)
{
	struct networks n = {0};

	(void)state;
	(void)update(&n, "eth0 10.0.0.1/24\nbr-ha 10.1.0.1/24",
		&(struct network_policy){.preferred = parse_subnet("10.1.0.0/24")});
	assert_true(networks_are_redundant(&n));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(subnets_are_parsed_strictly),
		cmocka_unit_test(one_interface_is_one_network),
		cmocka_unit_test(paths_share_no_interface),
		cmocka_unit_test(routed_networks_follow_the_routing_table),
		cmocka_unit_test(only_a_shared_subnet_is_expected_to_work_at_once),
		cmocka_unit_test(either_end_may_prefer_or_ignore_a_network),
		cmocka_unit_test(a_network_that_has_worked_is_remembered),
		cmocka_unit_test(an_offer_with_an_invalid_interface_is_refused),
		cmocka_unit_test(a_changed_probe_is_not_authentic),
		cmocka_unit_test(no_number_of_addresses_displaces_the_preferred_or_the_used_network),
		cmocka_unit_test(a_bridge_counts_if_it_is_preferred),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
