/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include <string.h>

#include "proto/libp2p/autonat_client.h"
#include "proto/libp2p/autonat_server.h"
#include "tests/lib/vectors.h"

static struct maddr addr_of(const char *text)
{
	struct maddr a;

	assert_ok(maddr_parse(bytes_str(text), &a));
	return a;
}

static struct maddr_ip ip_of(const char *text)
{
	struct maddr a = addr_of(text);
	struct maddr_ip ip;

	assert_ok(maddr_to_ip(&a, &ip));
	return ip;
}

static struct bytes vector(const char *what, const char *key, struct buf *out)
{
	const json_t *all = vectors_list("app_messages", "vectors"), *one;
	size_t i;

	json_array_foreach(all, i, one)
		if (strcmp(vectors_text(one, "what"), what) == 0)
			return vectors_hex(one, key, out);
	fail_msg("no vector \"%s\"", what);
	return BYTES_NONE;
}

#define TCP  "/ip4/192.0.2.1/tcp/4001"
#define QUIC "/ip4/192.0.2.1/udp/4001/quic-v1"

/* ---- messages ---- */

static void messages_match_the_vectors(void **state)
{
	static const struct {
		const char *what;
		struct autonat_message m;
	} known[] = {
		{"autonat v2 dialDataRequest addrIdx 0 numBytes 30000", {.kind = AUTONAT_DATA_REQUEST, .bytes = 30000}},
		{"autonat v2 dialDataResponse (100 zero bytes)", {.kind = AUTONAT_DATA, .bytes = 100}},
		{"autonat v2 dialResponse OK addrIdx 1 dialStatus OK",
			{.kind = AUTONAT_DIAL_RESPONSE, .status = AUTONAT_OK, .addr = 1, .dial = AUTONAT_DIAL_OK}},
	};
	struct autonat_message m = {.kind = AUTONAT_DIAL_REQUEST, .nonce = 0x0102030405060708, .addr_count = 2};
	struct buf wire = BUF_INIT, out = BUF_INIT;
	struct maddr expected;

	(void)state;
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		buf_reset(&out);
		assert_ok(autonat_put(&out, &known[i].m));
		assert_bytes(buf_bytes(&out), vector(known[i].what, "framed", &wire));
		assert_ok(autonat_read(vector(known[i].what, "message", &wire), &m));
		assert_that(m.kind == known[i].m.kind && m.status == known[i].m.status && m.dial == known[i].m.dial &&
				m.addr == known[i].m.addr && m.bytes == known[i].m.bytes, known[i].what);
	}
	m = (struct autonat_message){.kind = AUTONAT_DIAL_REQUEST, .nonce = 0x0102030405060708, .addr_count = 2};
	m.addrs[0] = addr_of(TCP);
	m.addrs[1] = addr_of(QUIC);
	buf_reset(&out);
	assert_ok(autonat_put(&out, &m));
	assert_bytes(buf_bytes(&out), vector("autonat v2 dialRequest nonce 0x0102030405060708", "framed", &wire));
	assert_ok(autonat_read(vector("autonat v2 dialRequest nonce 0x0102030405060708", "message", &wire), &m));
	assert_true(m.kind == AUTONAT_DIAL_REQUEST && m.nonce == 0x0102030405060708 && m.addr_count == 2);
	expected = addr_of(QUIC);
	assert_true(maddr_eq(&m.addrs[1], &expected));
	buf_deinit(&wire);
	buf_deinit(&out);
}

static void the_dial_back_matches_the_vectors(void **state)
{
	struct buf wire = BUF_INIT, out = BUF_INIT;
	uint64_t nonce = 0;

	(void)state;
	assert_ok(autonat_back_put(&out, 0x0102030405060708));
	assert_bytes(buf_bytes(&out), vector("autonat v2 DialBack nonce 0x0102030405060708", "framed", &wire));
	assert_ok(autonat_back_read(vector("autonat v2 DialBack nonce 0x0102030405060708", "message", &wire), &nonce));
	assert_true(nonce == 0x0102030405060708);
	buf_reset(&out);
	assert_ok(autonat_back_answer_put(&out));
	assert_bytes(buf_bytes(&out), vector("autonat v2 DialBackResponse OK (proto3 default, empty message)", "framed", &wire));
	assert_ok(autonat_back_answer_read(BYTES_NONE));
	assert_ok(autonat_back_answer_read(BYTES_LIT("\x08\x00")));
	assert_err(autonat_back_answer_read(BYTES_LIT("\x08\x01")), P2P_ERR_REFUSED);
	buf_deinit(&wire);
	buf_deinit(&out);
}

static void version_1_matches_the_vectors(void **state)
{
	struct maddr there = addr_of(TCP);
	struct buf wire = BUF_INIT, out = BUF_INIT;
	struct autonat_1_dial d;

	(void)state;
	assert_ok(autonat_1_read(vector("autonat v1 DIAL", "message", &wire), &d));
	assert_int_equal(d.addr_count, 1);
	assert_true(maddr_eq(&d.addrs[0], &there));
	assert_false(peer_id_is_none(&d.peer));
	assert_ok(autonat_1_put(&out, AUTONAT_1_OK, "", &there));
	assert_bytes(buf_bytes(&out), vector("autonat v1 DIAL_RESPONSE OK", "framed", &wire));
	buf_reset(&out);
	assert_ok(autonat_1_put(&out, AUTONAT_1_REFUSED, "dial refused", NULL));
	assert_bytes(buf_bytes(&out), vector("autonat v1 DIAL_RESPONSE E_DIAL_REFUSED", "framed", &wire));
	assert_err(autonat_1_read(bytes_from(buf_bytes(&out), 1), &d), P2P_ERR_UNSUPPORTED);
	assert_err(autonat_1_read(BYTES_LIT("\x08\x00"), &d), P2P_ERR_INVALID); /* no peer id */
	buf_deinit(&wire);
	buf_deinit(&out);
}

static void messages_survive_any_fragmentation(void **state)
{
	struct buf wire = BUF_INIT;

	(void)state;
	(void)vector("autonat v2 dialDataResponse (100 zero bytes)", "framed", &wire);
	(void)buf_put(&wire, BYTES_LIT("\x00\x02xy"));
	for (size_t cut = 0; cut <= wire.len; cut++) {
		struct bytes parts[2] = {bytes_head(buf_bytes(&wire), cut), bytes_from(buf_bytes(&wire), cut)}, m;
		size_t lens[3] = {0}, n = 0;
		struct framed f;

		framed_init(&f, 200);
		for (unsigned i = 0; i < 2; i++)
			while (framed_take(&f, &parts[i], &m) == 0)
				lens[n++] = m.len;
		assert_that(n == 3 && lens[0] == 104 && lens[1] == 0 && lens[2] == 2, "all of them, each once");
		framed_deinit(&f);
	}
	buf_deinit(&wire);
}

static void an_oversized_message_is_refused_by_its_prefix(void **state)
{
	struct bytes in = BYTES_LIT("\xc9\x01"), m;
	struct framed f;

	(void)state;
	framed_init(&f, 200);
	assert_err(framed_take(&f, &in, &m), P2P_ERR_TOO_LARGE);
	assert_int_equal(f.part.cap < 200, 1);
	framed_deinit(&f);
}

/* ---- the server ---- */

static const struct maddr_ip server_ip = {.family = 4, .ip = {9, 9, 9, 9}};
static const struct autonat_capabilities caps = {.tcp = true, .quic = true, .ip4 = true, .own = &server_ip, .own_count = 1};

static void only_public_addresses_of_other_hosts_are_dialled(void **state)
{
	static const char *const never[] = {"/ip4/127.0.0.1/tcp/4100", "/ip4/10.0.0.1/tcp/4100", "/ip4/192.168.1.1/udp/4100/quic-v1",
		"/ip4/100.64.0.1/tcp/4100", "/ip4/169.254.169.254/tcp/80", "/ip4/9.9.9.9/tcp/4100", "/ip4/8.8.8.8/tcp/0",
		"/ip6/2a00::1/tcp/4100", "/dns4/example.org/tcp/4100", "/ip4/8.8.8.8/tcp/4100/ws", "/ip4/224.0.0.1/udp/4100/quic-v1",
		"/ip4/8.8.8.8/tcp/4100/p2p/12D3KooWBtg3aaRMjxwedh83aGiUkwSxDwUZkzuJcfaqUmo7R3pq/p2p-circuit"};
	struct maddr addrs[2];

	(void)state;
	addrs[1] = addr_of("/ip4/8.8.8.8/tcp/4100");
	for (size_t i = 0; i < sizeof(never) / sizeof(never[0]); i++) {
		addrs[0] = addr_of(never[i]);
		assert_that(autonat_choose(addrs, 1, &caps) == 1, never[i]);
		assert_that(autonat_choose(addrs, 2, &caps) == 1, never[i]);
	}
	assert_int_equal(autonat_choose(&addrs[1], 1, &caps), 0);
}

/* Sends one request to the server, and collects its output in `out`. */
static int send_request(struct autonat_server *s, const char *about, bool is_allowed, struct buf *out)
{
	struct autonat_message m = {.kind = AUTONAT_DIAL_REQUEST, .nonce = 7, .addr_count = 1};
	struct rng_seeded rng;
	struct buf wire = BUF_INIT;
	int err;

	rng_seed(&rng, 1);
	m.addrs[0] = addr_of(about);
	assert_ok(autonat_put(&wire, &m));
	err = autonat_server_recv(s, buf_bytes(&wire), &caps, is_allowed, &rng.rng, out);
	buf_deinit(&wire);
	return err;
}

static struct autonat_message parse_output(const struct buf *out)
{
	struct bytes in = buf_bytes(out), message;
	struct autonat_message m;
	struct framed f;

	framed_init(&f, AUTONAT_BYTES_MAX);
	assert_ok(framed_take(&f, &in, &message));
	assert_ok(autonat_read(message, &m));
	framed_deinit(&f);
	return m;
}

static void the_clients_own_ip_is_dialled_without_dial_data(void **state)
{
	struct maddr_ip client = ip_of("/ip4/8.8.8.8/tcp/50000");
	struct autonat_server s;
	struct buf out = BUF_INIT;

	(void)state;
	autonat_server_init(&s, &client);
	assert_ok(send_request(&s, "/ip4/8.8.8.8/tcp/4100", true, &out));
	assert_int_equal(out.len, 0);
	assert_true(s.phase == AUTONAT_DIALING && s.nonce == 7);
	assert_ok(autonat_server_end(&s, AUTONAT_DIAL_ERROR, &out));
	assert_true(s.phase == AUTONAT_ENDED);
	assert_true(parse_output(&out).status == AUTONAT_OK && parse_output(&out).dial == AUTONAT_DIAL_ERROR);
	/* A second request on the same stream is a protocol error. */
	assert_err(send_request(&s, "/ip4/8.8.8.8/tcp/4100", true, &out), P2P_ERR_PROTOCOL);
	autonat_server_deinit(&s);
	buf_deinit(&out);
}

static void another_ip_requires_dial_data(void **state)
{
	struct maddr_ip client = ip_of("/ip4/8.8.4.4/tcp/50000");
	struct autonat_message data = {.kind = AUTONAT_DATA, .bytes = AUTONAT_CHUNK_BYTES};
	struct buf out = BUF_INIT, wire = BUF_INIT;
	struct autonat_server s;
	uint64_t requested, sent_bytes = 0;

	(void)state;
	autonat_server_init(&s, &client);
	assert_ok(send_request(&s, "/ip4/8.8.8.8/tcp/4100", true, &out));
	assert_true(s.phase == AUTONAT_AWAITING_DATA);
	assert_int_equal(parse_output(&out).kind, AUTONAT_DATA_REQUEST);
	requested = parse_output(&out).bytes;
	assert_true(requested >= AUTONAT_DATA_MIN && requested <= AUTONAT_DATA_MAX);
	assert_ok(autonat_put(&wire, &data));
	while (s.phase == AUTONAT_AWAITING_DATA) {
		assert_true(sent_bytes < requested);
		assert_ok(autonat_server_recv(&s, buf_bytes(&wire), &caps, true, NULL, &out));
		sent_bytes += data.bytes;
	}
	assert_true(s.phase == AUTONAT_DIALING && sent_bytes >= requested);
	autonat_server_deinit(&s);
	/* Tiny chunks could keep the stream open indefinitely. */
	autonat_server_init(&s, &client);
	assert_ok(send_request(&s, "/ip4/8.8.8.8/tcp/4100", true, &out));
	data.bytes = AUTONAT_CHUNK_MIN - 1;
	buf_reset(&wire);
	assert_ok(autonat_put(&wire, &data));
	assert_err(autonat_server_recv(&s, buf_bytes(&wire), &caps, true, NULL, &out), P2P_ERR_PROTOCOL);
	autonat_server_deinit(&s);
	buf_deinit(&wire);
	buf_deinit(&out);
}

static void refused_and_rejected_requests_get_a_response(void **state)
{
	struct maddr_ip client = ip_of("/ip4/8.8.8.8/tcp/50000");
	struct autonat_server s;
	struct buf out = BUF_INIT;

	(void)state;
	autonat_server_init(&s, &client);
	assert_ok(send_request(&s, "/ip4/10.0.0.1/tcp/4100", true, &out));
	assert_true(s.phase == AUTONAT_ENDED && parse_output(&out).status == AUTONAT_REFUSED);
	autonat_server_deinit(&s);
	buf_reset(&out);
	autonat_server_init(&s, &client);
	assert_ok(send_request(&s, "/ip4/8.8.8.8/tcp/4100", false, &out));
	assert_true(s.phase == AUTONAT_ENDED && parse_output(&out).status == AUTONAT_REJECTED);
	autonat_server_deinit(&s);
	buf_deinit(&out);
}

static struct peer_id nth(unsigned i)
{
	struct peer_id id = {.len = 34, .at = {0x12, 0x20, (uint8_t)i, (uint8_t)(i >> 8)}};

	return id;
}

static void one_client_cannot_exhaust_the_rate_limit(void **state)
{
	static struct autonat_limiter p;
	struct peer_id greedy = nth(1), other;
	unsigned taken = 0;

	(void)state;
	for (unsigned i = 0; i < 1000; i++)
		taken += autonat_limiter_admit(&p, &greedy, t0);
	assert_int_equal(taken, AUTONAT_PEER_REQUESTS_MAX);
	for (unsigned i = 2; i < 1000; i++) {
		other = nth(i);
		taken += autonat_limiter_admit(&p, &other, t0);
	}
	assert_int_equal(taken, AUTONAT_REQUESTS_MAX);
	assert_false(autonat_limiter_admit(&p, &greedy, mono_add_ms(t0, AUTONAT_WINDOW_MS - 1)));
	assert_true(autonat_limiter_admit(&p, &greedy, mono_add_ms(t0, AUTONAT_WINDOW_MS)));
}

/* ---- the client ---- */

/* Runs a request to which the server responds with `status` and `dial`. */
static enum autonat_result outcome(enum autonat_status status, enum autonat_dial dial, bool is_dialled)
{
	struct autonat_message m = {.kind = AUTONAT_DIAL_RESPONSE, .status = status, .dial = dial};
	struct maddr about = addr_of(TCP);
	struct buf wire = BUF_INIT, out = BUF_INIT;
	enum autonat_result found;
	struct autonat_client a;

	autonat_client_init(&a, &about, 7);
	assert_true(autonat_client_send(&a, &out));
	assert_true(parse_output(&out).nonce == 7 && parse_output(&out).addr_count == 1);
	assert_false(autonat_client_send(&a, &out));
	assert_false(autonat_client_accept_nonce(&a, 8, MADDR_TCP));
	assert_false(autonat_client_accept_nonce(&a, 7, MADDR_QUIC)); /* the wrong transport */
	if (is_dialled)
		assert_true(autonat_client_accept_nonce(&a, 7, MADDR_TCP));
	assert_ok(autonat_put(&wire, &m));
	assert_ok(autonat_client_recv(&a, buf_bytes(&wire), true));
	found = autonat_client_result(&a);
	autonat_client_deinit(&a);
	buf_deinit(&wire);
	buf_deinit(&out);
	return found;
}

static void a_success_counts_only_with_the_dial_back(void **state)
{
	(void)state;
	assert_int_equal(outcome(AUTONAT_OK, AUTONAT_DIAL_OK, true), AUTONAT_REACHED);
	assert_int_equal(outcome(AUTONAT_OK, AUTONAT_DIAL_OK, false), AUTONAT_INCONCLUSIVE);
	assert_int_equal(outcome(AUTONAT_OK, AUTONAT_DIAL_ERROR, false), AUTONAT_NOT_REACHED);
	assert_int_equal(outcome(AUTONAT_OK, AUTONAT_DIAL_ERROR, true), AUTONAT_INCONCLUSIVE);
	assert_int_equal(outcome(AUTONAT_OK, AUTONAT_BACK_ERROR, false), AUTONAT_INCONCLUSIVE);
	assert_int_equal(outcome(AUTONAT_REJECTED, AUTONAT_DIAL_ERROR, false), AUTONAT_INCONCLUSIVE);
	assert_int_equal(outcome(AUTONAT_REFUSED, AUTONAT_DIAL_UNUSED, false), AUTONAT_INCONCLUSIVE);
}

static void dial_data_is_limited_and_sent_once(void **state)
{
	struct autonat_message m = {.kind = AUTONAT_DATA_REQUEST, .bytes = AUTONAT_DATA_MAX};
	struct maddr about = addr_of(TCP);
	struct buf wire = BUF_INIT, out = BUF_INIT;
	struct autonat_client a;
	uint64_t sent = 0;

	(void)state;
	assert_ok(autonat_put(&wire, &m));
	autonat_client_init(&a, &about, 7);
	assert_true(autonat_client_send(&a, &out));
	assert_err(autonat_client_recv(&a, buf_bytes(&wire), true), P2P_ERR_AGAIN);
	for (buf_reset(&out); autonat_client_send(&a, &out); buf_reset(&out))
		sent += parse_output(&out).bytes;
	assert_int_equal(sent, AUTONAT_DATA_MAX);
	assert_err(autonat_client_recv(&a, buf_bytes(&wire), true), P2P_ERR_PROTOCOL);
	autonat_client_deinit(&a);

	autonat_client_init(&a, &about, 7);
	assert_err(autonat_client_recv(&a, buf_bytes(&wire), false), P2P_ERR_REFUSED);
	autonat_client_deinit(&a);
	m.bytes++;
	buf_reset(&wire);
	assert_ok(autonat_put(&wire, &m));
	autonat_client_init(&a, &about, 7);
	assert_err(autonat_client_recv(&a, buf_bytes(&wire), true), P2P_ERR_REFUSED);
	autonat_client_deinit(&a);
	buf_deinit(&wire);
	buf_deinit(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(messages_match_the_vectors),
		cmocka_unit_test(the_dial_back_matches_the_vectors),
		cmocka_unit_test(version_1_matches_the_vectors),
		cmocka_unit_test(messages_survive_any_fragmentation),
		cmocka_unit_test(an_oversized_message_is_refused_by_its_prefix),
		cmocka_unit_test(only_public_addresses_of_other_hosts_are_dialled),
		cmocka_unit_test(the_clients_own_ip_is_dialled_without_dial_data),
		cmocka_unit_test(another_ip_requires_dial_data),
		cmocka_unit_test(refused_and_rejected_requests_get_a_response),
		cmocka_unit_test(one_client_cannot_exhaust_the_rate_limit),
		cmocka_unit_test(a_success_counts_only_with_the_dial_back),
		cmocka_unit_test(dial_data_is_limited_and_sent_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
