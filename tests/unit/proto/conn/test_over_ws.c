/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what is specific to connections over WebSocket. test_ladder.c, test_streams.c and test_bulk.c cover the
 * behaviour that they share with other connections. */
#include <sodium.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/pair.h"

#define UPGRADE_REQUEST                                                                                   \
	"GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"               \
	"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"

static struct pair p; /* too large for the stack */

static int teardown(void **state)
{
	(void)state;
	pair_deinit(&p);
	memset(&p, 0, sizeof(p));
	return 0;
}

/* Creates a single connection, as the dialer or the listener. */
static struct conn *new_single_conn(int side, bool speaks_ws)
{
	struct pair_side *s = &p.side[side];
	struct conn_opts opts = {.side = side == PAIR_D ? CONN_DIALER : CONN_LISTENER, .identity = &s->identity,
		.identity_pb = s->identity_pb, .noise = &s->noise, .speaks_ws = speaks_ws,
		.ws_host = BYTES_LIT("a"), .rng = s->rng, .scratch = &p.scratch, .now = p.now};

	s->conn = conn_new(&opts);
	return s->conn;
}

static const char *carrier_of(int side)
{
	struct conn_info info;

	conn_info(p.side[side].conn, &info);
	return info.carrier;
}

static void a_connection_survives_any_fragmentation(void **state)
{
	(void)state;
	for (p.cut = 1; p.cut < 100; p.cut += 6) {
		size_t cut = p.cut;

		pair_init_over(&p, PAIR_WS, 1);
		p.cut = cut;
		p.side[PAIR_L].echoes = true;
		pair_open(&p);
		(void)pair_say(&p, PAIR_D, "/test/echo/1.0.0", BYTES_LIT("question"));
		pair_run(&p);
		assert_bytes(pair_got(&p, PAIR_D, 1), BYTES_LIT("question"));
		assert_string_equal(carrier_of(PAIR_D), "ws");
		assert_string_equal(carrier_of(PAIR_L), "ws");
		pair_deinit(&p);
		p.cut = cut;
	}
}

static void the_first_byte_identifies_an_http_client(void **state)
{
	struct buf out = BUF_INIT;

	(void)state;
	pair_init(&p, 1);
	assert_ok(conn_recv(new_single_conn(PAIR_L, true), BYTES_LIT("\x13"), p.now));
	assert_string_equal(carrier_of(PAIR_L), "");
	assert_ok(conn_recv(p.side[PAIR_L].conn, BYTES_LIT("/multistream/1.0.0\n"), p.now));
	conn_free(p.side[PAIR_L].conn);

	assert_ok(conn_recv(new_single_conn(PAIR_L, true), BYTES_LIT("G"), p.now));
	assert_string_equal(carrier_of(PAIR_L), "ws");
	assert_ok(conn_recv(p.side[PAIR_L].conn, bytes_from(BYTES_LIT(UPGRADE_REQUEST), 1), p.now));
	conn_send(p.side[PAIR_L].conn, &out, 1 << 16, p.now);
	assert_int_equal(memcmp(out.data, "HTTP/1.1 101 ", 13), 0);
	buf_deinit(&out);
	conn_free(p.side[PAIR_L].conn);

	/* A listener without WebSocket support refuses HTTP. */
	assert_err(conn_recv(new_single_conn(PAIR_L, false), BYTES_LIT(UPGRADE_REQUEST), p.now), P2P_ERR_PROTOCOL);
	pair_events(&p, PAIR_L);
	pair_assert_closed(&p, PAIR_L, P2P_ERR_PROTOCOL, "select_malformed");
}

static void the_upgrade_times_out_after_ten_seconds(void **state)
{
	(void)state;
	pair_init(&p, 1);
	(void)new_single_conn(PAIR_L, true);
	p.now = mono_add_ms(p.now, 4000);
	assert_ok(conn_recv(p.side[PAIR_L].conn, BYTES_LIT("GET"), p.now));
	assert_int_equal(mono_since_ms(conn_deadline(p.side[PAIR_L].conn), p.now), 10000);
	p.now = mono_add_ms(p.now, 10000);
	conn_tick(p.side[PAIR_L].conn, p.now);
	pair_events(&p, PAIR_L);
	pair_assert_closed(&p, PAIR_L, P2P_ERR_TIMEOUT, "ws_timeout");
}

static void a_plain_http_request_gets_426(void **state)
{
	struct buf out = BUF_INIT;

	(void)state;
	pair_init(&p, 1);
	assert_err(conn_recv(new_single_conn(PAIR_L, true), BYTES_LIT("GET / HTTP/1.1\r\nHost: a\r\n\r\n"), p.now),
		P2P_ERR_UNSUPPORTED);
	pair_events(&p, PAIR_L);
	pair_assert_closed(&p, PAIR_L, P2P_ERR_UNSUPPORTED, "ws_upgrade");
	conn_send(p.side[PAIR_L].conn, &out, 1 << 16, p.now);
	assert_int_equal(memcmp(out.data, "HTTP/1.1 426 ", 13), 0);
	buf_deinit(&out);
}

static void no_data_is_sent_to_a_server_that_does_not_upgrade(void **state)
{
	struct buf out = BUF_INIT;

	(void)state;
	pair_init(&p, 1);
	conn_send(new_single_conn(PAIR_D, true), &out, 1 << 16, p.now);
	assert_non_null(strstr(buf_cstr(&out), "\r\n\r\n"));
	assert_null(memmem(out.data, out.len, "multistream", 11));
	assert_false(conn_wants_send(p.side[PAIR_D].conn));
	assert_err(conn_recv(p.side[PAIR_D].conn, BYTES_LIT("HTTP/1.1 404 Not Found\r\n\r\n"), p.now),
		P2P_ERR_REFUSED);
	pair_events(&p, PAIR_D);
	pair_assert_closed(&p, PAIR_D, P2P_ERR_REFUSED, "ws_refused");
	buf_deinit(&out);
}

/* The peer receives the muxer's shutdown reason before the WebSocket close frame. */
static void a_graceful_close_ends_with_a_close_frame(void **state)
{
	struct buf out = BUF_INIT;

	(void)state;
	pair_init_over(&p, PAIR_WS, 1);
	pair_open(&p);
	conn_close(p.side[PAIR_L].conn, "shutdown", p.now);
	conn_send(p.side[PAIR_L].conn, &out, 1 << 16, p.now);
	pair_events(&p, PAIR_L);
	pair_assert_closed(&p, PAIR_L, P2P_ERR_CLOSED, "shutdown");
	conn_send(p.side[PAIR_L].conn, &out, 1 << 16, p.now);
	assert_bytes(bytes_from(buf_bytes(&out), out.len - 4), BYTES_LIT("\x88\x02\x03\xe8"));
	(void)conn_recv(p.side[PAIR_D].conn, buf_bytes(&out), p.now);
	pair_events(&p, PAIR_D);
	pair_assert_closed(&p, PAIR_D, P2P_ERR_CLOSED, "remote_shutdown");
	buf_deinit(&out);
}

#define TEST(name) cmocka_unit_test_teardown(name, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_connection_survives_any_fragmentation),
		TEST(the_first_byte_identifies_an_http_client),
		TEST(the_upgrade_times_out_after_ten_seconds),
		TEST(a_plain_http_request_gets_426),
		TEST(no_data_is_sent_to_a_server_that_does_not_upgrade),
		TEST(a_graceful_close_ends_with_a_close_frame),
	};

	return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
