/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "proto/libp2p/dcutr.h"
#include "tests/lib/identify_wire.h"
#include "tests/lib/vectors.h"

static void messages_match_the_vectors(void **state)
{
	struct buf known = BUF_INIT, out = BUF_INIT;
	const json_t *row;
	size_t i, seen = 0;

	(void)state;
	json_array_foreach (vectors_list("app_messages", "vectors"), i, row) {
		const char *what = vectors_text(row, "what");
		struct dcutr_message m;

		if (strncmp(what, "dcutr", 5) != 0)
			continue;
		seen++;
		assert_ok(dcutr_parse(vectors_hex(row, "message", &known), &m));
		assert_that((m.type == DCUTR_SYNC) == (strcmp(what, "dcutr SYNC") == 0), what);
		if (m.type == DCUTR_CONNECT) {
			/* The vector uses a documentation address, which the parser drops. */
			assert_int_equal(m.addr_count, 0);
			assert_ok(maddr_from_bytes(bytes_from(buf_bytes(&known), 4), &m.addrs[0]));
			m.addr_count = 1;
		}
		buf_reset(&out);
		assert_ok(dcutr_put(&out, &m));
		assert_bytes(buf_bytes(&out), vectors_hex(row, "framed", &known));
	}
	assert_int_equal(seen, 2);
	buf_deinit(&known);
	buf_deinit(&out);
}

static void only_a_limited_number_of_public_addresses_is_accepted(void **state)
{
	static const char *const refused[] = {"/ip4/10.0.0.1/udp/4100/quic-v1", "/ip4/127.0.0.1/tcp/4100",
		"/ip4/224.0.0.1/udp/4100/quic-v1", "/ip4/8.8.8.8/tcp/4100/ws", "/ip4/8.8.8.8/udp/53",
		"/dns4/example.org/tcp/1", "/ip4/8.8.8.8/tcp/0"};
	struct dcutr_message said = {.type = DCUTR_CONNECT}, got;
	struct iw_author relay = iw_author(1);
	struct buf out = BUF_INIT;
	struct maddr a;

	(void)state;
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
		a = iw_addr(refused[i]);
		assert_that(!dcutr_may_punch(&a), refused[i]);
	}
	a = iw_addr("/ip4/8.8.8.8/tcp/4100");
	assert_ok(maddr_to_circuit(&a, &relay.id, &a));
	assert_false(dcutr_may_punch(&a));
	for (size_t i = 0; i < DCUTR_ADDRS_MAX; i++)
		said.addrs[i] = iw_addr(i % 2 ? "/ip4/8.8.8.8/tcp/4100" : refused[i / 2]);
	said.addr_count = DCUTR_ADDRS_MAX;
	assert_ok(dcutr_put(&out, &said));
	assert_ok(dcutr_parse(bytes_from(buf_bytes(&out), out.data[0] & 0x80 ? 2 : 1), &got));
	assert_int_equal(got.addr_count, DCUTR_ADDRS_MAX / 2);
	buf_reset(&out);
	assert_ok(buf_put(&out, BYTES_LIT("\x08\x64")));
	for (int i = 0; i < 50; i++)
		assert_ok(buf_put(&out, BYTES_LIT("\x12\x08\x04\x08\x08\x08\x08\x06\x10\x04")));
	assert_ok(dcutr_parse(buf_bytes(&out), &got));
	assert_int_equal(got.addr_count, DCUTR_ADDRS_MAX);
	assert_err(dcutr_parse(BYTES_LIT("\x08\x65"), &got), P2P_ERR_INVALID);
	assert_err(dcutr_parse(BYTES_NONE, &got), P2P_ERR_INVALID);
	buf_deinit(&out);
}

/* The other side chooses the address, so the packet rate must be low. */
static void packets_are_paced_and_retries_back_off(void **state)
{
	(void)state;
	for (uint64_t random = 0; random < 400; random++) {
		int64_t ms = 0;
		unsigned i = 0;

		for (; ms < DCUTR_PUNCH_MS; i++) {
			int64_t wait = dcutr_packet_wait_ms(i, random * (i + 1));

			assert_true(wait >= DCUTR_PACKET_MS_MIN && wait <= DCUTR_PACKET_MS_MIN + DCUTR_PACKET_MS_MAX);
			ms += wait;
		}
		assert_true(i >= 20);
	}
	assert_int_equal(dcutr_backoff_ms(1), DCUTR_BACKOFF_MS);
	assert_int_equal(dcutr_backoff_ms(2), 2 * DCUTR_BACKOFF_MS);
	assert_int_equal(dcutr_backoff_ms(1000), DCUTR_BACKOFF_MS_MAX);
	assert_int_equal(dcutr_start_retry_ms(0), DCUTR_START_RETRY_MS);
	assert_int_equal(dcutr_start_retry_ms(1), 2 * DCUTR_START_RETRY_MS);
	assert_int_equal(dcutr_start_retry_ms(1000), DCUTR_BACKOFF_MS);
}

static void a_drawn_quic_port_is_told_from_an_observed_one(void **state)
{
	static const struct {
		const char *first, *last;
		uint16_t drawn;
	} rows[] = {
		{"/ip4/45.9.1.1/udp/4100/quic-v1", "/ip4/45.9.1.1/udp/49152/quic-v1", 49152},
		{"/ip4/45.9.1.1/udp/60000/quic-v1", "/ip4/45.9.1.1/udp/50000/quic-v1", 50000},
		{"/ip4/45.9.1.1/udp/60000/quic-v1", "/ip4/45.9.1.1/udp/49151/quic-v1", 0},
		{"/ip4/45.9.1.1/tcp/4100", "/ip4/45.9.1.1/udp/50000/quic-v1", 0},
		{"/ip4/45.9.1.1/udp/4100/quic-v1", "/ip4/45.9.1.1/tcp/50000", 0},
		{"/ip6/2a09::1/udp/4100/quic-v1", "/ip6/2a09::1/udp/50000/quic-v1", 0},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct dcutr_message m = {.addrs = {iw_addr(rows[i].first), iw_addr(rows[i].last)}, .addr_count = 2};
		struct maddr_ip ip = {0};

		assert_int_equal(dcutr_find_drawn_port(&m, MADDR_QUIC, &ip), rows[i].drawn != 0);
		assert_int_equal(ip.port, rows[i].drawn);
		assert_int_equal(dcutr_find_drawn_port(&m, MADDR_TCP, &ip), maddr_kind(&m.addrs[1]) == MADDR_TCP);
		while (m.addr_count--)
			assert_false(dcutr_find_drawn_port(&m, MADDR_QUIC, &ip));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(messages_match_the_vectors),
		cmocka_unit_test(only_a_limited_number_of_public_addresses_is_accepted),
		cmocka_unit_test(packets_are_paced_and_retries_back_off),
		cmocka_unit_test(a_drawn_quic_port_is_told_from_an_observed_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
