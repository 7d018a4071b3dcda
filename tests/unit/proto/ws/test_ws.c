/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/ws/ws.h"

#include "tests/lib/p2ptest.h"

static struct rng_seeded seeded;
static struct ws d, l; /* dialer and listener */

static int setup(void **state)
{
	(void)state;
	rng_seed(&seeded, 1);
	ws_init(&d, true, BYTES_LIT("example.org"), &seeded.rng);
	ws_init(&l, false, BYTES_NONE, &seeded.rng);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	ws_deinit(&d);
	ws_deinit(&l);
	return 0;
}

/* Delivers the handshake and control frames of one side to the other, in pieces of `cut` bytes. */
static int deliver(struct ws *from, struct ws *to, size_t cut, struct buf *out)
{
	struct buf wire = BUF_INIT;
	int err = 0;

	ws_send(from, &wire);
	for (struct bytes in = buf_bytes(&wire); !err && in.len; in = bytes_from(in, cut))
		err = ws_recv(to, bytes_head(in, cut), out);
	buf_deinit(&wire);
	return err;
}

static void open_both(size_t cut)
{
	struct buf out = BUF_INIT;

	assert_true(ws_wants_send(&d));
	assert_false(ws_wants_send(&l));
	assert_ok(deliver(&d, &l, cut, &out));
	assert_ok(deliver(&l, &d, cut, &out));
	assert_int_equal(d.state, WS_OPEN);
	assert_int_equal(l.state, WS_OPEN);
	assert_int_equal(out.len, 0);
}

static void the_upgrade_survives_any_fragmentation(void **state)
{
	for (size_t cut = 1; cut < 300; cut += 7) {
		open_both(cut);
		(void)teardown(state);
		(void)setup(state);
	}
}

/* Appends one message of `len` equal bytes. */
static void put_message(struct ws *w, struct buf *wire, size_t len, uint8_t what)
{
	size_t begin = ws_begin_message(w, wire);

	memset(buf_grow(wire, len), what, len);
	ws_end_message(w, wire, begin);
}

static void each_write_is_one_message_in_both_directions(void **state)
{
	static const size_t lens[] = {1, 125, 126, 65535, 65536, 200000};

	(void)state;
	open_both(1000);
	for (size_t i = 0; i < sizeof(lens) / sizeof(lens[0]); i++) {
		for (int way = 0; way < 2; way++) {
			struct buf wire = BUF_INIT, out = BUF_INIT;
			size_t header = lens[i] < 126 ? 2 : lens[i] < 65536 ? 4 : 10;

			put_message(way ? &d : &l, &wire, lens[i], 'x');
			assert_int_equal(wire.len, header + (way ? 4 : 0) + lens[i]);
			assert_ok(ws_recv(way ? &l : &d, buf_bytes(&wire), &out));
			assert_int_equal(out.len, lens[i]);
			for (size_t k = 0; k < out.len; k++)
				assert_int_equal(out.data[k], 'x');
			buf_deinit(&wire);
			buf_deinit(&out);
		}
	}
}

static void an_empty_write_sends_no_frame(void **state)
{
	struct buf wire = BUF_INIT;

	(void)state;
	open_both(1000);
	ws_end_message(&d, &wire, ws_begin_message(&d, &wire));
	assert_int_equal(wire.len, 0);
	buf_deinit(&wire);
}

static void each_frame_has_a_new_mask(void **state)
{
	struct buf wire = BUF_INIT;

	(void)state;
	open_both(1000);
	put_message(&d, &wire, 4, 0);
	put_message(&d, &wire, 4, 0);
	assert_memory_not_equal(wire.data + 2, wire.data + 12, 4);
	buf_deinit(&wire);
}

/* Only one pong is pending, however many pings arrive before we send it. */
static void only_the_latest_ping_is_answered(void **state)
{
	struct buf wire = BUF_INIT, out = BUF_INIT;

	(void)state;
	open_both(1000);
	assert_ok(ws_recv(&d, BYTES_LIT("\x89\x01y\x89\x02no"), &out));
	assert_true(ws_wants_send(&d));
	ws_send(&d, &wire);
	assert_int_equal(wire.len, 2 + 4 + 2);
	assert_int_equal(wire.data[0], 0x80 | WS_PONG);
	assert_ok(ws_recv(&l, buf_bytes(&wire), &out));
	assert_false(ws_wants_send(&d));
	buf_deinit(&wire);
	buf_deinit(&out);
}

static void a_close_frame_is_answered_and_ends_the_connection(void **state)
{
	struct buf wire = BUF_INIT, out = BUF_INIT;

	(void)state;
	open_both(1000);
	ws_shutdown(&d);
	assert_err(deliver(&d, &l, 1000, &out), P2P_ERR_CLOSED);
	assert_string_equal(l.why, "ws_closed");
	ws_send(&l, &wire);
	assert_bytes(buf_bytes(&wire), BYTES_LIT("\x88\x02\x03\xe8"));
	ws_shutdown(&l);
	assert_false(ws_wants_send(&l));
	assert_err(ws_recv(&l, BYTES_LIT("\x82\x00"), &out), P2P_ERR_CLOSED);
	buf_deinit(&wire);
	buf_deinit(&out);
}

static void a_protocol_violation_sends_a_close_frame(void **state)
{
	struct buf wire = BUF_INIT, out = BUF_INIT;

	(void)state;
	open_both(1000);
	assert_err(ws_recv(&d, BYTES_LIT("\x82\x01x\x81\x01x"), &out), P2P_ERR_UNSUPPORTED);
	assert_bytes(buf_bytes(&out), BYTES_LIT("x")); /* the payload before the error */
	assert_string_equal(d.why, "ws_text");
	ws_send(&d, &wire);
	assert_err(ws_recv(&l, buf_bytes(&wire), &out), P2P_ERR_CLOSED);
	buf_deinit(&wire);
	buf_deinit(&out);
}

static void plain_http_peers_get_distinct_reason_codes(void **state)
{
	struct buf out = BUF_INIT;

	(void)state;
	assert_err(ws_recv(&d, BYTES_LIT("HTTP/1.1 200 OK\r\n\r\n"), &out), P2P_ERR_REFUSED);
	assert_string_equal(d.why, "ws_refused");
	assert_err(ws_recv(&l, BYTES_LIT("GET / HTTP/1.1\r\nHost: a\r\n\r\n"), &out), P2P_ERR_UNSUPPORTED);
	assert_string_equal(l.why, "ws_upgrade");
	assert_true(ws_wants_send(&l));
	ws_send(&l, &out);
	assert_int_equal(memcmp(out.data, "HTTP/1.1 426", 12), 0);
	buf_deinit(&out);
}

static void bytes_after_the_head_are_read_as_frames(void **state)
{
	struct buf wire = BUF_INIT, out = BUF_INIT;

	(void)state;
	ws_send(&d, &wire);
	d.state = WS_OPEN; /* the client does not wait for the response */
	put_message(&d, &wire, 5, 'x');
	assert_ok(ws_recv(&l, buf_bytes(&wire), &out));
	assert_bytes(buf_bytes(&out), BYTES_LIT("xxxxx"));
	buf_deinit(&wire);
	buf_deinit(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_upgrade_survives_any_fragmentation, setup, teardown),
		cmocka_unit_test_setup_teardown(each_write_is_one_message_in_both_directions, setup, teardown),
		cmocka_unit_test_setup_teardown(an_empty_write_sends_no_frame, setup, teardown),
		cmocka_unit_test_setup_teardown(each_frame_has_a_new_mask, setup, teardown),
		cmocka_unit_test_setup_teardown(only_the_latest_ping_is_answered, setup, teardown),
		cmocka_unit_test_setup_teardown(a_close_frame_is_answered_and_ends_the_connection, setup, teardown),
		cmocka_unit_test_setup_teardown(a_protocol_violation_sends_a_close_frame, setup, teardown),
		cmocka_unit_test_setup_teardown(plain_http_peers_get_distinct_reason_codes, setup, teardown),
		cmocka_unit_test_setup_teardown(bytes_after_the_head_are_read_as_frames, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
