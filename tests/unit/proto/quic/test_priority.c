/* SPDX-License-Identifier: Apache-2.0 */
/* A stream with priority on a disturbed path: beside bulk data, after a jump of the round trip, after a blackout. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/quic_pair.h"
#include "tests/lib/seeds.h"

#define BULK_STREAMS 4
#define REQUEST_MS   100 /* the interval of requests */

static const uint8_t zeros[64 * 1024];
static struct quic_pair pair;
static struct scene {
	int64_t ns_per_byte; /* of the dialer's uplink, whose queue has no limit */
	mono_t free_at;
	bool is_cut[2];
	size_t request_bytes, requests;
	uint32_t urgent, bulk[BULK_STREAMS];
	int64_t ms;
} scene;

static bool carry(struct quic_pair *p, int from, struct quic_pair_flight *f)
{
	if (from == QUIC_D) {
		scene.free_at = mono_add_ns(mono_max(scene.free_at, p->now), (int64_t)f->len * scene.ns_per_byte);
		f->at = mono_add_ns(scene.free_at, p->delay_ns);
	}
	return !scene.is_cut[from];
}

static void begin(uint64_t seed, int64_t rtt_ms, size_t request_bytes)
{
	scene = (struct scene){.request_bytes = request_bytes};
	quic_pair_init(&pair, seed);
	pair.delay_ns = rtt_ms * NS_PER_MS / 2;
	pair.mtu = 1472;
	pair.on_datagram = carry;
	pair.side[QUIC_D].limits.is_paced = true;
	quic_pair_open(&pair);
	assert_ok(quic_open(pair.side[QUIC_D].conn, &scene.urgent));
	quic_prioritize(pair.side[QUIC_D].conn, scene.urgent);
}

/* Returns the longest time for which a request was under way. */
static int64_t run(int64_t ms)
{
	struct quic_conn *q = pair.side[QUIC_D].conn;
	int64_t longest_ms = 0;

	for (; ms > 0; ms -= 5, scene.ms += 5) {
		size_t arrived = quic_pair_got(&pair, QUIC_L, scene.urgent).len / scene.request_bytes;

		if (arrived < scene.requests && scene.ms - (int64_t)arrived * REQUEST_MS > longest_ms)
			longest_ms = scene.ms - (int64_t)arrived * REQUEST_MS;
		for (size_t i = 0; i < BULK_STREAMS && scene.bulk[i]; i++)
			assert_true(quic_write(q, scene.bulk[i], bytes_of(zeros, sizeof(zeros))) >= 0);
		if (scene.ms % REQUEST_MS == 0) {
			assert_int_equal(quic_write(q, scene.urgent, bytes_of(zeros, scene.request_bytes)), scene.request_bytes);
			scene.requests++;
		}
		quic_pair_pass(&pair, 5);
	}
	return longest_ms;
}

static void bulk_data_fills_the_link_but_not_its_queue(void **state)
{
	static const int64_t rtts_ms[] = {1, 30, 200};

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		begin(1, rtts_ms[i], 200);
		scene.ns_per_byte = 2000;
		for (size_t k = 0; k < BULK_STREAMS; k++)
			assert_ok(quic_open(pair.side[QUIC_D].conn, &scene.bulk[k]));
		assert_in_range(run(3000), 0, rtts_ms[i] * 3 / 2 + 80); /* the doubling overshoots by a round trip */
		assert_in_range(run(17000), 0, rtts_ms[i] / 2 + 80);
		assert_in_range(pair.side[QUIC_L].received, 9000000, 10000000);
		quic_pair_deinit(&pair);
	}
}

static void a_jump_of_the_round_trip_delays_no_request_further(void **state)
{
	(void)state;
	begin(1, 1, 1000);
	(void)run(1000);
	pair.delay_ns = 250 * NS_PER_MS;
	assert_in_range(run(10000), 245, 260);
	quic_pair_deinit(&pair);
}

/* The larger requests stand for many leases, which fill the congestion window. */
static void requests_arrive_soon_after_any_blackout(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(20); seed++) {
		begin(seed, 1, (size_t)200 << seed % 5);
		(void)run(1000);
		for (int i = 0; i < 4; i++) {
			scene.is_cut[QUIC_D] = scene.is_cut[QUIC_L] = true;
			(void)run(500 + (int64_t)rng_below(&pair.fate.rng, 4000));
			scene.is_cut[QUIC_D] = scene.is_cut[QUIC_L] = false;
			(void)run(250);
			if (run(3000) > 50)
				fail_msg("requests are late after blackout %d; " SEEDS_AGAIN, i, SEEDS_AGAIN_OF(seed));
		}
		quic_pair_deinit(&pair);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bulk_data_fills_the_link_but_not_its_queue),
		cmocka_unit_test(a_jump_of_the_round_trip_delays_no_request_further),
		cmocka_unit_test(requests_arrive_soon_after_any_blackout),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
