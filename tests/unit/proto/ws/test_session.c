/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/ws/session.h"

#include <stdlib.h>

#include "tests/lib/p2ptest.h"

/* Appends a client frame with a mask of zeros. */
static void put(struct buf *out, uint8_t first, size_t len)
{
	uint8_t header[WS_HEADER_BYTES_MAX];
	const uint8_t mask[WS_MASK_BYTES] = {0};
	size_t n = ws_header(header, WS_BINARY, len, mask);

	header[0] = first;
	assert_ok(buf_put(out, bytes_of(header, n)));
	if (len)
		memset(buf_grow(out, len), 'x', len);
}

static void opcodes_and_frame_boundaries_are_preserved(void **state)
{
	static const struct {
		uint8_t first;
		size_t len;
	} sent[] = {{0x80 | WS_TEXT, 5}, {WS_BINARY, 0}, {WS_CONTINUATION, 300}, {0x80 | WS_PING, 3}, {0x80 | WS_CONTINUATION, 1}, {0x80 | WS_BINARY, 65536}};
	struct buf wire = BUF_INIT;

	(void)state;
	for (size_t i = 0; i < 6; i++)
		put(&wire, sent[i].first, sent[i].len);
	for (size_t cut = 0; cut < wire.len; cut += cut < 400 ? 1 : 9973) {
		struct bytes piece[2] = {bytes_head(buf_bytes(&wire), cut), bytes_from(buf_bytes(&wire), cut)};
		struct ws_session_frame f;
		struct ws_session t;
		size_t n = 0;

		ws_session_init(&t, t0);
		for (int i = 0; i < 2; i++)
			while (ws_session_recv(&t, &piece[i], t0, &f) == 1) {
				n += sent[n].first == (0x80 | WS_PING);
				assert_int_equal(f.first, sent[n].first);
				assert_int_equal(f.content.len, sent[n].len);
				n++;
			}
		assert_int_equal(n, 6);
		ws_session_deinit(&t);
	}
	buf_deinit(&wire);
}

static void expect_end(struct buf *in, int err, uint16_t code)
{
	struct bytes all = buf_bytes(in);
	struct buf out = BUF_INIT;
	struct ws_session_frame f;
	struct ws_session t;
	int got = 1;

	ws_session_init(&t, t0);
	while (got == 1)
		got = ws_session_recv(&t, &all, t0, &f);
	assert_int_equal(got, err);
	ws_session_send(&t, &out);
	assert_int_equal(out.len, 4);
	assert_int_equal(out.data[0], 0x80 | WS_CLOSE);
	assert_int_equal(out.data[2] << 8 | out.data[3], code);
	ws_session_send(&t, &out);
	assert_int_equal(out.len, 4); /* the close frame is sent only once */
	assert_true(mono_is_never(ws_session_deadline(&t)));
	buf_deinit(&out);
	buf_deinit(in);
	ws_session_deinit(&t);
}

/* http.md H-07 */
static void oversized_invalid_and_close_frames_end_the_session(void **state)
{
	struct buf in = BUF_INIT;

	(void)state;
	put(&in, 0x80 | WS_TEXT, WS_SESSION_FRAME_BYTES_MAX + 1);
	expect_end(&in, P2P_ERR_TOO_LARGE, 1009);
	put(&in, WS_TEXT, WS_SESSION_FRAME_BYTES_MAX);
	for (int i = 0; i < WS_SESSION_MESSAGE_BYTES_MAX / WS_SESSION_FRAME_BYTES_MAX; i++)
		put(&in, WS_CONTINUATION, WS_SESSION_FRAME_BYTES_MAX);
	expect_end(&in, P2P_ERR_TOO_LARGE, 1009);
	put(&in, 0x80 | WS_CLOSE, 0);
	expect_end(&in, P2P_ERR_CLOSED, 1000);
	put(&in, 0x80 | 3, 0);
	expect_end(&in, P2P_ERR_PROTOCOL, 1002);
}

static size_t drain_output(struct ws_session *t)
{
	struct buf out = BUF_INIT;
	size_t len;

	ws_session_send(t, &out);
	len = out.len;
	buf_deinit(&out);
	return len;
}

static void three_unanswered_pings_end_the_session(void **state)
{
	struct ws_session t;
	mono_t now = t0;
	unsigned pings = 0;

	(void)state;
	ws_session_init(&t, t0);
	while (!t.is_over) {
		now = ws_session_deadline(&t);
		(void)ws_session_tick(&t, now);
		pings += !t.is_over && drain_output(&t) > 0;
	}
	assert_int_equal(pings, WS_SESSION_PINGS_MISSED);
	assert_int_equal(mono_since_ms(now, t0), 3 * WS_SESSION_PING_MS + WS_SESSION_PONG_MS);
	assert_string_equal(t.why, "ws_silent");
	ws_session_deinit(&t);
}

static void a_client_that_answers_pings_stays_connected(void **state)
{
	struct buf pong = BUF_INIT;
	struct ws_session_frame f;
	struct ws_session t;

	(void)state;
	put(&pong, 0x80 | WS_PONG, 0);
	ws_session_init(&t, t0);
	for (int i = 0; i < 100; i++) {
		mono_t now = ws_session_deadline(&t);
		struct bytes in = buf_bytes(&pong);

		assert_ok(ws_session_tick(&t, now));
		(void)drain_output(&t);
		assert_ok(ws_session_recv(&t, &in, now, &f));
	}
	ws_session_deinit(&t);
	buf_deinit(&pong);
}

static void a_stalled_frame_ends_the_session(void **state)
{
	static const uint8_t half[] = {0x80 | WS_TEXT, 0x85, 0, 0, 0, 0, 'h'};
	struct bytes in = bytes_of(half, sizeof(half)), one = bytes_of("e", 1);
	mono_t then = mono_add_ms(t0, WS_SESSION_STALL_MS - 1);
	struct ws_session_frame f;
	struct ws_session t;

	(void)state;
	ws_session_init(&t, t0);
	assert_ok(ws_session_recv(&t, &in, t0, &f));
	assert_ok(ws_session_tick(&t, then));
	assert_ok(ws_session_recv(&t, &one, then, &f)); /* progress resets the timer */
	assert_int_equal(ws_session_deadline(&t).ns, mono_add_ms(then, WS_SESSION_STALL_MS).ns);
	assert_err(ws_session_tick(&t, ws_session_deadline(&t)), P2P_ERR_TIMEOUT);
	assert_string_equal(t.why, "ws_trickle");
	ws_session_deinit(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(opcodes_and_frame_boundaries_are_preserved),
		cmocka_unit_test(oversized_invalid_and_close_frames_end_the_session),
		cmocka_unit_test(three_unanswered_pings_end_the_session),
		cmocka_unit_test(a_client_that_answers_pings_stays_connected),
		cmocka_unit_test(a_stalled_frame_ends_the_session),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
