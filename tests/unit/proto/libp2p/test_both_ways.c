/* SPDX-License-Identifier: Apache-2.0 */
/* Round-trip tests for the NAT traversal and DHT messages. tests/lib/both_ways.h describes the method. */
#include <stdio.h>

#include "proto/libp2p/autonat.h"
#include "proto/libp2p/dcutr.h"
#include "proto/libp2p/kad.h"
#include "proto/libp2p/relay.h"
#include "proto/multi/varint.h"
#include "tests/lib/both_ways.h"

/* Generates public TCP and QUIC addresses. */
static size_t any_addrs(struct rng *rng, struct maddr *to, size_t max)
{
	size_t count = rng_below(rng, max + 1);

	for (size_t i = 0; i < count; i++) {
		char text[80];

		snprintf(text, sizeof(text), coin(rng) ? "/ip4/%u.8.%u.7/tcp/%u" : "/ip6/2606:%x::%x/udp/%u/quic-v1",
			11 + (unsigned)rng_below(rng, 80), (unsigned)rng_below(rng, 256), 1 + (unsigned)rng_below(rng, 65535));
		assert_ok(maddr_parse(bytes_str(text), &to[i]));
	}
	return count;
}

static bool are_same(const struct maddr *a, size_t a_count, const struct maddr *b, size_t b_count)
{
	for (size_t i = 0; i < a_count && i < b_count; i++)
		if (!maddr_eq(&a[i], &b[i]))
			return false;
	return a_count == b_count;
}

/* Strips the length prefix. */
static struct bytes body(const struct buf *message)
{
	uint64_t len;
	size_t prefix;

	assert_ok(varint_read(buf_bytes(message), VARINT_BYTES_MAX, &len, &prefix));
	assert_int_equal(len, message->len - prefix);
	return bytes_from(buf_bytes(message), prefix);
}

static void punch(struct rng *rng, struct texts *t)
{
	struct dcutr_message v = {.type = coin(rng) ? DCUTR_CONNECT : DCUTR_SYNC}, w;

	v.addr_count = any_addrs(rng, v.addrs, DCUTR_ADDRS_MAX);
	assert_ok(dcutr_put(&t->meant, &v));
	assert_ok(dcutr_parse(body(&t->meant), &w));
	assert_true(v.type == w.type && are_same(v.addrs, v.addr_count, w.addrs, w.addr_count));
	assert_ok(dcutr_put(&t->read, &w));
}

static struct relay_message any_relay(struct rng *rng, bool is_hop)
{
	static const unsigned statuses[] = {RELAY_OK, RELAY_RESERVATION_REFUSED, RELAY_NO_RESERVATION, RELAY_MALFORMED_MESSAGE};
	struct relay_message m = {.type = is_hop ? (enum relay_type)rng_below(rng, 3) : coin(rng) ? RELAY_CONNECT : RELAY_STATUS};

	if (m.type == RELAY_CONNECT)
		m.peer = any_peer(rng);
	if (m.type == RELAY_STATUS)
		m.status = statuses[rng_below(rng, 4)];
	m.has_limit = m.type != RELAY_RESERVE && coin(rng);
	if (m.has_limit)
		m.limit = (struct relay_limit){1 + (uint32_t)rng_below(rng, 100000), 1 + rng_below(rng, UINT64_C(1) << 40)};
	return m;
}

static bool is_same_relay(const struct relay_message *a, const struct relay_message *b)
{
	return a->type == b->type && a->status == b->status && peer_id_eq(&a->peer, &b->peer) && a->has_limit == b->has_limit &&
	       a->limit.duration_sec == b->limit.duration_sec && a->limit.bytes == b->limit.bytes &&
	       a->has_reservation == b->has_reservation && a->expires == b->expires &&
	       are_same(a->addrs, a->addr_count, b->addrs, b->addr_count);
}

static void hop(struct rng *rng, struct texts *t)
{
	struct relay_message v = any_relay(rng, true), w;
	struct peer_id relay = person_id(7);

	if (v.type == RELAY_STATUS && v.status == RELAY_OK && coin(rng)) {
		v.has_reservation = true;
		v.expires = 1 + rng_below(rng, UINT64_C(1) << 33);
		v.addr_count = any_addrs(rng, v.addrs, RELAY_ADDRS_MAX);
	}
	assert_ok(relay_hop_put(&t->meant, &v, &relay));
	assert_ok(relay_hop_parse(body(&t->meant), &w));
	assert_true(is_same_relay(&v, &w));
	assert_ok(relay_hop_put(&t->read, &w, &relay));
}

static void stop(struct rng *rng, struct texts *t)
{
	struct relay_message v = any_relay(rng, false), w;

	assert_ok(relay_stop_put(&t->meant, &v));
	assert_ok(relay_stop_parse(body(&t->meant), &w));
	assert_true(is_same_relay(&v, &w));
	assert_ok(relay_stop_put(&t->read, &w));
}

static void reachability(struct rng *rng, struct texts *t)
{
	struct autonat_message v = {.kind = (enum autonat_kind)(AUTONAT_DIAL_REQUEST + rng_below(rng, 4))}, w;

	switch (v.kind) {
	case AUTONAT_DIAL_REQUEST:
		v.nonce = rng_u64(rng);
		v.addr_count = any_addrs(rng, v.addrs, AUTONAT_ADDRS_MAX);
		break;
	case AUTONAT_DIAL_RESPONSE:
		v.status = coin(rng) ? AUTONAT_OK : AUTONAT_REFUSED;
		v.dial = coin(rng) ? AUTONAT_DIAL_OK : AUTONAT_DIAL_ERROR;
		v.addr = (uint32_t)rng_below(rng, AUTONAT_ADDRS_MAX);
		break;
	case AUTONAT_DATA_REQUEST:
		v.addr = (uint32_t)rng_below(rng, AUTONAT_ADDRS_MAX);
		v.bytes = rng_below(rng, AUTONAT_DATA_MAX);
		break;
	case AUTONAT_DATA:
		v.bytes = rng_below(rng, 4096);
		break;
	}
	assert_ok(autonat_put(&t->meant, &v));
	assert_ok(autonat_read(body(&t->meant), &w));
	assert_true(v.kind == w.kind && v.nonce == w.nonce && v.status == w.status && v.dial == w.dial && v.addr == w.addr &&
		    v.bytes == w.bytes && are_same(v.addrs, v.addr_count, w.addrs, w.addr_count));
	assert_ok(autonat_put(&t->read, &w));
}

static void put_answer(struct buf *out, const struct kad_peer *peers, size_t count)
{
	struct peer_id target = person_id(1);
	struct kad_answer a;

	kad_answer_begin(&a, &target);
	for (size_t i = 0; i < count; i++)
		assert_true(kad_answer_add(&a, &peers[i]));
	assert_ok(kad_answer_end(&a, out));
}

static void nearer_peers(struct rng *rng, struct texts *t)
{
	struct kad_peer v[KAD_PEERS_MAX], w[KAD_PEERS_MAX];
	size_t count = rng_below(rng, KAD_PEERS_MAX + 1), read;

	for (size_t i = 0; i < count; i++) {
		v[i].id = person_id((uint8_t)(2 + i));
		v[i].addr_count = any_addrs(rng, v[i].addrs, KAD_ADDRS_MAX);
	}
	put_answer(&t->meant, v, count);
	assert_ok(kad_parse_answer(body(&t->meant), w, &read));
	assert_int_equal(read, count);
	for (size_t i = 0; i < count; i++)
		assert_true(peer_id_eq(&v[i].id, &w[i].id) && are_same(v[i].addrs, v[i].addr_count, w[i].addrs, w[i].addr_count));
	put_answer(&t->read, w, read);
}

#define KINDS(X) X(punch) X(hop) X(stop) X(reachability) X(nearer_peers)

BOTH_WAYS_TESTS(KINDS)
