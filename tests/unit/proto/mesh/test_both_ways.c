/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/path_wire.h"
#include "proto/quic/datagram.h"
#include "tests/lib/both_ways.h"

static struct path_address any_address(struct rng *rng)
{
	struct path_address a = {.ip = {.family = coin(rng) ? 4 : 6, .port = (uint16_t)(1 + rng_below(rng, 65535))}};

	rng_fill(rng, a.ip.ip, a.ip.family == 4 ? 4 : 16);
	a.interface = (uint8_t)rng_below(rng, PATH_ADDRESSES_MAX);
	a.has_worked = coin(rng);
	a.is_preferred = coin(rng);
	assert_filled(a, FIELD(ip), FIELD(interface), FIELD(has_worked), FIELD(is_preferred));
	return a;
}

static void offer(struct rng *rng, struct texts *t)
{
	struct path_offer v = {.session = 1 + rng_below(rng, 1ULL << 48), .seq = rng_below(rng, 1ULL << 48)}, w;

	rng_fill(rng, v.key, sizeof(v.key));
	v.count = rng_below(rng, PATH_ADDRESSES_MAX + 1);
	for (size_t i = 0; i < v.count; i++)
		v.addresses[i] = any_address(rng);
	assert_filled(v, FIELD(session), FIELD(seq), FIELD(key), FIELD(count), FIELD(addresses));
	assert_ok(path_offer_print(&t->meant, &v));
	assert_ok(path_offer_parse(buf_bytes(&t->meant), &w));
	assert_true(v.session == w.session && v.seq == w.seq && v.count == w.count);
	assert_memory_equal(v.key, w.key, sizeof(v.key));
	for (size_t i = 0; i < v.count; i++) {
		const struct path_address *a = &v.addresses[i], *b = &w.addresses[i];

		assert_true(datagram_end_eq(&a->ip, &b->ip) && a->interface == b->interface);
		assert_true(a->has_worked == b->has_worked && a->is_preferred == b->is_preferred);
	}
	assert_ok(path_offer_print(&t->read, &w));
}

static void probe(struct rng *rng, struct texts *t)
{
	const uint8_t key[PATH_KEY_BYTES] = {1};
	struct path_probe v = {.kind = (enum path_probe_kind)rng_below(rng, PATH_PROBE_ANSWER + 1)}, w;

	v.session = rng_below(rng, UINT64_MAX);
	v.stamp = rng_below(rng, UINT64_MAX);
	assert_filled(v, FIELD(kind), FIELD(session), FIELD(stamp));
	path_probe_seal(&v, key, buf_grow(&t->meant, PATH_PROBE_BYTES));
	assert_true(path_probe_parse(buf_bytes(&t->meant), &w));
	assert_true(v.kind == w.kind && v.session == w.session && v.stamp == w.stamp);
	path_probe_seal(&w, key, buf_grow(&t->read, PATH_PROBE_BYTES));
}

#define KINDS(X) X(offer) X(probe)

BOTH_WAYS_TESTS(KINDS)
