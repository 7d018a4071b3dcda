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
static int carry(struct ws *from, struct ws *to, size_t cut, struct buf *out)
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
	assert_ok(carry(&d, &l, cut, &out));
	assert_ok(carry(&l, &d, cut, &out));
	assert_int_equal(d.state, WS_OPEN);
	assert_int_equal(l.state, WS_OPEN);
	assert_int_equal(out.len, 0);
}

static void both_sides_open_in_pieces_of_any_size(void **state)
{
	for (size_t cut = 1; cut < 300; cut += 7) {
		open_both(cut);
		(void)teardown(state);
		(void)setup(state);
	}
}

/* Appends one message of `len` equal bytes. */
static void say(struct ws *w, struct buf *wire, size_t len, uint8_t what)
{
	size_t begin = ws_begin_message(w, wire);

	memset(buf_grow(wire, len), what, len);
	ws_end_message(w, wire, begin);
}

static void content_goes_both_ways_as_one_message_each(void **state)
{
	static const size_t lens[] = {1, 125, 126, 65535, 65536, 200000};

	(void)state;
	open_both(1000);
	for (size_t i = 0; i < sizeof(lens) / sizeof(lens[0]); i++) {
		for (int way = 0; way < 2; way++) {
			struct buf wire = BUF_INIT, out = BUF_INIT;
			size_t header = lens[i] < 126 ? 2 : lens[i] < 65536 ? 4 : 10;

			say(way ? &d : &l, &wire, lens[i], 'x');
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

static void nothing_to_say_is_no_message(void **state)
{
	struct buf wire = BUF_INIT;

	(void)state;
	open_both(1000);
	ws_end_message(&d, &wire, ws_begin_message(&d, &wire));
	assert_int_equal(wire.len, 0);
	buf_deinit(&wire);
}

static void no_two_masks_are_the_same(void **state)
{
	struct buf wire = BUF_INIT;

	(void)state;
	open_both(1000);
	say(&d, &wire, 4, 0);
	say(&d, &wire, 4, 0);
	assert_memory_not_equal(wire.data + 2, wire.data + 12, 4);
	buf_deinit(&wire);
}

/* Only one pong is pending, however many pings arrive before we send it. */
static void of_several_pings_the_newest_is_answered(void **state)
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

static void a_close_is_answered_and_ends_it(void **state)
{
	struct buf wire = BUF_INIT, out = BUF_INIT;

	(void)state;
	open_both(1000);
	ws_shutdown(&d);
	assert_err(carry(&d, &l, 1000, &out), P2P_ERR_CLOSED);
	assert_string_equal(l.why, "ws_closed");
	ws_send(&l, &wire);
	assert_bytes(buf_bytes(&wire), BYTES_LIT("\x88\x02\x03\xe8"));
	ws_shutdown(&l);
	assert_false(ws_wants_send(&l));
	assert_err(ws_recv(&l, BYTES_LIT("\x82\x00"), &out), P2P_ERR_CLOSED);
	buf_deinit(&wire);
	buf_deinit(&out);
}

static void a_broken_rule_is_named_in_the_last_word(void **state)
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

static void an_http_server_without_websocket_is_told_as_such(void **state)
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

static void what_stands_behind_the_head_is_read_as_frames(void **state)
{
	struct buf wire = BUF_INIT, out = BUF_INIT;

	(void)state;
	ws_send(&d, &wire);
	d.state = WS_OPEN; /* the client does not wait for the response */
	say(&d, &wire, 5, 'x');
	assert_ok(ws_recv(&l, buf_bytes(&wire), &out));
	assert_bytes(buf_bytes(&out), BYTES_LIT("xxxxx"));
	buf_deinit(&wire);
	buf_deinit(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(both_sides_open_in_pieces_of_any_size, setup, teardown),
		cmocka_unit_test_setup_teardown(content_goes_both_ways_as_one_message_each, setup, teardown),
		cmocka_unit_test_setup_teardown(nothing_to_say_is_no_message, setup, teardown),
		cmocka_unit_test_setup_teardown(no_two_masks_are_the_same, setup, teardown),
		cmocka_unit_test_setup_teardown(of_several_pings_the_newest_is_answered, setup, teardown),
		cmocka_unit_test_setup_teardown(a_close_is_answered_and_ends_it, setup, teardown),
		cmocka_unit_test_setup_teardown(a_broken_rule_is_named_in_the_last_word, setup, teardown),
		cmocka_unit_test_setup_teardown(an_http_server_without_websocket_is_told_as_such, setup, teardown),
		cmocka_unit_test_setup_teardown(what_stands_behind_the_head_is_read_as_frames, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
