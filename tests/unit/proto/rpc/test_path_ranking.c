/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/path_ranking.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

static struct ranked_path path(const char *addr, unsigned answered, int64_t rtt_ns)
{
	struct ranked_path p = {.tries = 3, .answered = answered, .rtt_ns = rtt_ns};

	assert_ok(maddr_parse(bytes_str(addr), &p.addr));
	p.transport = ranked_path_transport(&p.addr);
	return p;
}

/* A path whose connection was closed after the first attempt. */
static struct ranked_path one_of_one(const char *addr, int64_t rtt_ns)
{
	struct ranked_path p = path(addr, 1, rtt_ns);

	p.tries = 1;
	return p;
}

/* http.md H-12: the result has this order, whatever the input order. */
static void the_best_path_comes_first(void **state)
{
	const struct ranked_path best_first[] = {
		path("/ip4/192.0.2.1/tcp/4100", 3, 1000000),
		path("/ip4/192.0.2.1/udp/4100/quic-v1", 3, 2000000),
		path("/ip4/192.0.2.2/tcp/4100", 3, 2000000),
		path("/ip4/192.0.2.3/tcp/4100", 3, 2000000),
		path("/ip4/192.0.2.1/tcp/4101/tls/ws", 3, 2000000),
		path("/ip4/192.0.2.1/tcp/4100/ws", 3, 2000000),
		path("/ip4/192.0.2.9/tcp/4100/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN/p2p-circuit", 3, 2000000),
		one_of_one("/ip4/192.0.2.7/tcp/4100", 3000000),
		path("/ip4/192.0.2.4/udp/4100/quic-v1", 2, 10),
		path("/ip4/192.0.2.5/udp/4100/quic-v1", 0, 5),
		path("/ip4/192.0.2.5/tcp/4100", 0, 1),
	};
	enum { COUNT = sizeof(best_first) / sizeof(best_first[0]) };
	struct ranked_path p[COUNT];
	struct rng_seeded rng;

	(void)state;
	rng_seed(&rng, 7);
	memcpy(p, best_first, sizeof(p));
	for (int round = 0; round < 200; round++) {
		for (size_t i = COUNT - 1; i > 0; i--) {
			size_t k = rng_below(&rng.rng, i + 1);
			struct ranked_path other = p[i];

			p[i] = p[k];
			p[k] = other;
		}
		ranked_paths_sort(p, COUNT);
		for (size_t i = 0; i < COUNT; i++)
			assert_bytes(maddr_bytes(&p[i].addr), maddr_bytes(&best_first[i].addr));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(the_best_path_comes_first)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
