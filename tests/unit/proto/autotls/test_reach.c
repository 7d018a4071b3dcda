/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which inbound connections count as coming from the internet. */
#include "proto/autotls/reach.h"
#include "tests/lib/p2ptest.h"

static struct maddr addr(const char *text)
{
	struct maddr a;

	assert_ok(maddr_parse(bytes_str(text), &a));
	return a;
}

static void only_a_public_peer_in_another_network_proves_reachability(void **state)
{
	static const struct {
		const char *from, *at;
		bool is_proof;
	} rows[] = {
		{"/ip4/9.9.9.9/tcp/50000", "/ip4/5.6.7.8/tcp/4100", true},
		{"/ip4/9.9.9.9/udp/4100/quic-v1", "/ip4/5.6.7.8/udp/4100/quic-v1", true},
		{"/ip6/2620:fe::9/tcp/50000", "/ip6/2a00:1450::1/tcp/4100", true},
		{"/ip4/10.0.0.2/tcp/50000", "/ip4/5.6.7.8/tcp/4100", false},  /* from a private network */
		{"/ip4/9.9.9.9/tcp/50000", "/ip4/10.0.0.1/tcp/4100", false},  /* to a private address */
		{"/ip4/127.0.0.1/tcp/50000", "/ip4/127.0.0.1/tcp/4100", false},
		{"/ip4/5.6.7.200/tcp/50000", "/ip4/5.6.7.8/tcp/4100", false}, /* a neighbouring host */
		{"/ip4/5.6.7.8/tcp/50000", "/ip4/5.6.7.8/tcp/4100", false},   /* ourselves, via a router */
		{"/ip4/5.6.1.9/tcp/50000", "/ip4/8.8.4.4/tcp/4100", false},   /* in one of our networks */
		{"/ip4/5.6.16.9/tcp/50000", "/ip4/8.8.4.4/tcp/4100", true},   /* just outside it */
		{"/ip6/2a00:1450:0:1::2/tcp/50000", "/ip6/2a00:1450::1/tcp/4100", false},
	};
	struct reach_net ours = {.ip = {.family = 4, .ip = {5, 6, 7, 8}}, .bits = 20};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct maddr from = addr(rows[i].from), at = addr(rows[i].at);

		assert_that(reach_is_from_outside(&from, &at, &ours, 1) == rows[i].is_proof, rows[i].from);
	}
	assert_false(reach_is_from_outside(&MADDR_NONE, &MADDR_NONE, NULL, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_public_peer_in_another_network_proves_reachability),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
