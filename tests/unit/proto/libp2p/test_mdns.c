/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include <string.h>

#include "proto/base/text.h"
#include "proto/libp2p/mdns.h"
#include "tests/lib/vectors.h"

#define ID_TEXT  "12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5"
#define LABEL    "q1w2e3r4t5y6u7i8o9p0a1s2d3f4g5h6j7"
#define NEAR_TCP "/ip4/10.20.2.1/tcp/4001"

static struct maddr addr(const char *text)
{
	struct maddr a;

	assert_ok(maddr_parse(bytes_str(text), &a));
	return a;
}

static struct peer_id id(void)
{
	struct peer_id p;

	assert_ok(peer_id_parse(bytes_str(ID_TEXT), &p));
	return p;
}

static void vector(size_t i, struct buf *out)
{
	(void)vectors_hex(json_array_get(vectors_list("mdns", "vectors"), i), "hex", out);
}

/* Replaces the vector's documentation addresses, which the parser would drop, with private ones. */
static void known_answer(struct buf *out)
{
	uint8_t *at;

	vector(2, out);
	while ((at = memmem(out->data, out->len, "192.0.2.1", 9)))
		for (size_t i = 0; i < 9; i++)
			at[i] = (uint8_t)"10.20.2.1"[i];
}

static void encoded_packets_match_the_vectors(void **state)
{
	const struct maddr addrs[] = {addr("/ip4/10.20.2.1/tcp/4001"), addr("/ip4/10.20.2.1/udp/4001/quic-v1")};
	const struct peer_id peer = id();
	struct buf want = BUF_INIT, out = BUF_INIT;

	(void)state;
	vector(0, &want);
	assert_ok(mdns_encode_query(&out));
	assert_bytes(buf_bytes(&out), buf_bytes(&want));
	buf_reset(&out);
	known_answer(&want);
	assert_ok(mdns_encode_response(&out,
		&(struct mdns_self){.label = LABEL, .peer = &peer, .addrs = addrs, .addr_count = 2, .ttl_sec = 120}));
	assert_bytes(buf_bytes(&out), buf_bytes(&want));
	buf_deinit(&want);
	buf_deinit(&out);
}

static void the_vectors_are_parsed(void **state)
{
	struct mdns_packet p;
	struct buf in = BUF_INIT;
	struct peer_id peer = id();

	(void)state;
	for (size_t i = 0; i < 2; i++) { /* the second query prefers a unicast response */
		vector(i, &in);
		assert_ok(mdns_parse(buf_bytes(&in), NULL, &p));
		assert_true(p.asks && p.found_count == 0);
	}
	known_answer(&in);
	assert_ok(mdns_parse(buf_bytes(&in), NULL, &p));
	assert_false(p.asks);
	assert_int_equal(p.found_count, 2);
	assert_true(peer_id_eq(&p.found[0].peer, &peer) && peer_id_eq(&p.found[1].peer, &peer));
	assert_bytes(maddr_bytes(&p.found[0].addr), maddr_bytes(&(struct maddr[]){addr(NEAR_TCP)}[0]));
	assert_false(p.found[0].is_gone);
	buf_deinit(&in);
}

/* Appends bytes given in hex, for hand-made packets. */
static void put(struct buf *out, const char *hex)
{
	struct buf b = BUF_INIT;

	(void)vectors_unhex(hex, &b);
	assert_ok(buf_put(out, buf_bytes(&b)));
	buf_deinit(&b);
}

static void put_text_record(struct buf *out, const char *owner_hex, const char *text)
{
	put(out, owner_hex);
	put(out, "0010800100000078");
	assert_ok(buf_put_u16be(out, (uint16_t)(strlen(text) + 1)));
	assert_ok(buf_put_u8(out, (uint8_t)strlen(text)));
	assert_ok(buf_put_str(out, text));
}

#define HEAD_TWO "000084000000000100000001"
#define SERVICE  "045f703270045f756470056c6f63616c00"
#define POINTER  "000c000100000078"

/* go-libp2p and rust-libp2p use different owner names for the TXT record, and compress names. */
static void a_response_may_use_compression_and_any_owner_name(void **state)
{
	struct buf in = BUF_INIT;
	struct mdns_packet p;

	(void)state;
	put(&in, HEAD_TWO SERVICE POINTER "0004" "0161c00c");
	put_text_record(&in, "0161c00c", "dnsaddr=" NEAR_TCP "/p2p/" ID_TEXT);
	assert_ok(mdns_parse(buf_bytes(&in), NULL, &p));
	assert_int_equal(p.found_count, 1);
	buf_reset(&in);
	put(&in, HEAD_TWO "045f503250045f554450054c4f43414c00" POINTER "0003" "016100");
	put_text_record(&in, "016100", "dnsaddr=" NEAR_TCP "/p2p/" ID_TEXT);
	assert_ok(mdns_parse(buf_bytes(&in), NULL, &p));
	assert_int_equal(p.found_count, 1);
	buf_deinit(&in);
}

static void forward_and_circular_pointers_are_refused(void **state)
{
	static const char *const names[] = {"c00c", "c00e", "c0ff", "0161c00c", "c000", "40"};

	(void)state;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		struct buf in = BUF_INIT;
		struct mdns_packet p;

		put(&in, HEAD_TWO);
		put(&in, names[i]);
		put(&in, "000c0001000000780000" "000c0001000000780000" "00000000");
		assert_that(mdns_parse(buf_bytes(&in), NULL, &p) == P2P_ERR_INVALID, names[i]);
		assert_int_equal(p.found_count, 0);
		buf_deinit(&in);
	}
}

/* The first record holds "a", then "a" with a pointer to the previous name, and so on. The name of the second record
 * points to the last of these. */
static void a_name_with_more_than_sixteen_pointers_is_refused(void **state)
{
	(void)state;
	for (unsigned jumps = 16; jumps <= 17; jumps++) {
		struct buf in = BUF_INIT;
		struct mdns_packet p;
		uint16_t last = 23;

		put(&in, "000084000000000200000000" "00" "0001000100000078");
		assert_ok(buf_put_u16be(&in, (uint16_t)(3 + 4 * (jumps - 1))));
		put(&in, "016100");
		for (unsigned i = 1; i < jumps; i++) {
			uint16_t here = (uint16_t)in.len;

			put(&in, "0161");
			assert_ok(buf_put_u16be(&in, 0xc000 | last));
			last = here;
		}
		assert_ok(buf_put_u16be(&in, 0xc000 | last));
		put(&in, "000c0001000000780000");
		assert_that(mdns_parse(buf_bytes(&in), NULL, &p) == (jumps == 16 ? 0 : P2P_ERR_INVALID),
			jumps == 16 ? "16" : "17");
		buf_deinit(&in);
	}
}

static void a_truncated_packet_yields_nothing(void **state)
{
	struct buf in = BUF_INIT;
	struct mdns_packet p;

	(void)state;
	known_answer(&in);
	for (size_t cut = 0; cut < in.len; cut++) {
		uint8_t *copy = malloc(cut + !cut); /* lets a sanitizer detect an overread */

		memcpy(copy, in.data, cut);
		assert_err(mdns_parse(bytes_of(copy, cut), NULL, &p), P2P_ERR_TRUNCATED);
		assert_int_equal(p.found_count, 0);
		free(copy);
	}
	buf_deinit(&in);
}

static void only_usable_addresses_are_accepted(void **state)
{
	static const struct {
		const char *text;
		bool is_taken;
	} rounds[] = {
		{NEAR_TCP "/p2p/" ID_TEXT, true},
		{"/ip6/fd00::7/udp/4001/quic-v1/p2p/" ID_TEXT, true},
		{"/ip4/8.8.8.8/tcp/4001/p2p/" ID_TEXT, true},
		{NEAR_TCP, false}, /* no peer id */
		{"/ip4/127.0.0.1/tcp/4001/p2p/" ID_TEXT, false},
		{"/ip6/fe80::1/tcp/4001/p2p/" ID_TEXT, false},
		{"/dns4/example.org/tcp/4001/p2p/" ID_TEXT, false},
		{"/ip4/10.0.0.1/tcp/4001/p2p/" ID_TEXT "/p2p-circuit/p2p/" ID_TEXT, false},
		{"/ip4/10.0.0.1/tcp/99999/p2p/" ID_TEXT, false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rounds) / sizeof(rounds[0]); i++) {
		struct buf in = BUF_INIT;
		char text[256] = "dnsaddr=";
		struct mdns_packet p;

		put(&in, HEAD_TWO SERVICE POINTER "0001" "00");
		put_text_record(&in, "00", strcat(text, rounds[i].text));
		assert_ok(mdns_parse(buf_bytes(&in), NULL, &p));
		assert_that((p.found_count == 1) == rounds[i].is_taken, rounds[i].text);
		buf_deinit(&in);
	}
}

static void addresses_and_records_are_limited(void **state)
{
	struct buf in = BUF_INIT;
	struct mdns_packet p;

	(void)state;
	put(&in, "000084000000000100000011" SERVICE POINTER "0001" "00");
	for (unsigned i = 0; i < 17; i++) {
		char text[128];

		(void)snprintf(text, sizeof(text), "dnsaddr=/ip4/10.0.0.%u/tcp/4001/p2p/" ID_TEXT, i + 1);
		put_text_record(&in, "00", text);
	}
	assert_ok(mdns_parse(buf_bytes(&in), NULL, &p));
	assert_int_equal(p.found_count, MDNS_PEER_ADDRS_MAX);
	in.data[11] = MDNS_RECORDS_MAX;
	assert_err(mdns_parse(buf_bytes(&in), NULL, &p), P2P_ERR_TOO_LARGE);
	buf_deinit(&in);
}

static void other_services_are_ignored(void **state)
{
	struct buf in = BUF_INIT;
	struct mdns_packet p;

	(void)state;
	put(&in, HEAD_TWO "045f697070045f746370056c6f63616c00" POINTER "0001" "00");
	put_text_record(&in, "00", "dnsaddr=" NEAR_TCP "/p2p/" ID_TEXT);
	assert_ok(mdns_parse(buf_bytes(&in), NULL, &p));
	assert_int_equal(p.found_count, 0);
	vector(3, &in); /* we do not answer service enumeration */
	assert_ok(mdns_parse(buf_bytes(&in), NULL, &p));
	assert_false(p.asks);
	buf_deinit(&in);
}

static void a_query_for_our_instance_name_is_answered(void **state)
{
	struct buf in = BUF_INIT;
	struct mdns_packet p;

	(void)state;
	put(&in, "000000000001000000000000" "03616263" SERVICE "0010" "0001");
	assert_ok(mdns_parse(buf_bytes(&in), "abc", &p));
	assert_true(p.asks);
	assert_ok(mdns_parse(buf_bytes(&in), "ab", &p));
	assert_false(p.asks);
	buf_deinit(&in);
}

static void a_response_has_the_note_and_the_addresses_that_fit(void **state)
{
	const struct peer_id peer = id();
	struct maddr addrs[32];
	struct buf out = BUF_INIT;
	struct mdns_packet p;
	char note[MDNS_NOTE_MAX + 1], label[MDNS_LABEL_BYTES + 1];
	struct rng_seeded rng;
	const struct maddr_ip host = {.family = 6, .ip = {0xfd}, .port = 4001};
	struct mdns_self self = {.label = label, .peer = &peer, .addrs = addrs, .note = note, .host = &host};

	(void)state;
	rng_seed(&rng, 1);
	mdns_new_label(&rng.rng, label);
	memset(note, 'n', sizeof(note));
	note[MDNS_NOTE_MAX] = '\0';
	for (size_t i = 0; i < 32; i++) {
		char text[64];

		(void)snprintf(text, sizeof(text), "/ip6/fd00:1111:2222:3333:4444:5555:6666:%zu/udp/4001/quic-v1", 1000 + i);
		addrs[i] = addr(text);
	}
	assert_err(mdns_encode_response(&out, &self), P2P_ERR_NOT_FOUND);
	assert_int_equal(out.len, 0);
	self.addr_count = 32;
	assert_ok(mdns_encode_response(&out, &self));
	assert_true(out.len <= MDNS_OWN_PACKET_MAX && out.len > MDNS_OWN_PACKET_MAX - 140);
	assert_ok(mdns_parse(buf_bytes(&out), NULL, &p));
	assert_true(p.found_count > 4);
	assert_true(p.found[0].is_gone); /* because the TTL is 0 */
	assert_bytes(p.note, bytes_str(note));
	buf_deinit(&out);
}

static void queries_back_off_and_responses_are_rate_limited(void **state)
{
	struct rng_seeded rng;
	struct mdns_schedule p;
	mono_t now = t0, last = t0;
	unsigned asked = 0, answered = 0;

	(void)state;
	rng_seed(&rng, 2);
	mdns_schedule_init(&p, now);
	/* Simulate an hour with an incoming query every 100 ms. */
	for (; mono_since_ms(now, t0) < 3600000; now = mono_add_ms(now, 100)) {
		asked += mdns_take_due_query(&p, &rng.rng, now);
		mdns_schedule_response(&p, &rng.rng, now);
		if (mdns_take_due_response(&p, now)) {
			assert_true(!answered || mono_since_ms(now, last) >= 1000);
			last = now;
			answered++;
		}
		assert_true(mono_before(now, mdns_schedule_deadline(&p)));
	}
	assert_in_range(asked, 15, 20);
	assert_in_range(answered, 3000, 3600);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(encoded_packets_match_the_vectors),
		cmocka_unit_test(the_vectors_are_parsed),
		cmocka_unit_test(a_response_may_use_compression_and_any_owner_name),
		cmocka_unit_test(forward_and_circular_pointers_are_refused),
		cmocka_unit_test(a_name_with_more_than_sixteen_pointers_is_refused),
		cmocka_unit_test(a_truncated_packet_yields_nothing),
		cmocka_unit_test(only_usable_addresses_are_accepted),
		cmocka_unit_test(addresses_and_records_are_limited),
		cmocka_unit_test(other_services_are_ignored),
		cmocka_unit_test(a_query_for_our_instance_name_is_answered),
		cmocka_unit_test(a_response_has_the_note_and_the_addresses_that_fit),
		cmocka_unit_test(queries_back_off_and_responses_are_rate_limited),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
