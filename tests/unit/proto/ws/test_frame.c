/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/ws/frame.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/vectors.h"

static const uint8_t mask[WS_MASK_BYTES] = {0x37, 0xfa, 0x21, 0x3d};

/* Reads a frame from the test vectors, as the side that may receive it. */
static int read_known(const char *what, struct ws_reader *r)
{
	struct buf wire = BUF_INIT, out = BUF_INIT;
	const json_t *v;
	int err = 1;
	size_t i;

	*r = (struct ws_reader){.wants_mask = strncmp(what, "masked", 6) == 0};
	json_array_foreach (vectors_list("websocket", "frames"), i, v)
		if (strcmp(vectors_text(v, "what"), what) == 0)
			err = ws_read(r, vectors_hex(v, "hex", &wire), &out);
	assert_int_equal(out.len, 0);
	buf_deinit(&wire);
	buf_deinit(&out);
	return err;
}

static void known_frames_are_read(void **state)
{
	struct ws_reader r;

	(void)state;
	assert_err(read_known("masked text \"Hello\"", &r), P2P_ERR_UNSUPPORTED);
	assert_string_equal(r.why, "ws_text");
	assert_int_equal(r.code, 1003);
	assert_err(read_known("unmasked text \"Hello\"", &r), P2P_ERR_UNSUPPORTED);
	assert_ok(read_known("unmasked binary 256 bytes (header only)", &r));
	assert_int_equal(r.len, 256);
	assert_ok(read_known("unmasked binary 65536 bytes (header only)", &r));
	assert_int_equal(r.len, 65536);
	assert_ok(read_known("unmasked ping \"Hello\"", &r));
	assert_true(r.has_ping);
	assert_bytes(bytes_of(r.ping, r.ping_len), BYTES_LIT("Hello"));
	assert_err(read_known("masked close 1000, mask 00000000", &r), P2P_ERR_CLOSED);
	assert_string_equal(r.why, "ws_closed");
	assert_int_equal(r.code, 1000);
}

static void known_headers_are_written(void **state)
{
	uint8_t to[WS_HEADER_BYTES_MAX];

	(void)state;
	assert_bytes(bytes_of(to, ws_header(to, WS_BINARY, 256, NULL)), BYTES_LIT("\x82\x7e\x01\x00"));
	assert_bytes(bytes_of(to, ws_header(to, WS_BINARY, 65536, NULL)),
		BYTES_LIT("\x82\x7f\x00\x00\x00\x00\x00\x01\x00\x00"));
	assert_bytes(bytes_of(to, ws_header(to, WS_BINARY, 125, mask)), BYTES_LIT("\x82\xfd\x37\xfa\x21\x3d"));
	assert_bytes(bytes_of(to, ws_header(to, WS_CLOSE, 2, NULL)), BYTES_LIT("\x88\x02"));
}

static void masking_can_resume_at_any_offset(void **state)
{
	uint8_t plain[67], whole[67], pieces[67];

	(void)state;
	for (size_t i = 0; i < sizeof(plain); i++)
		plain[i] = (uint8_t)(7 * i);
	ws_mask(whole, bytes_of(plain, sizeof(plain)), mask, 0);
	for (size_t i = 0; i < sizeof(plain); i++)
		assert_int_equal(whole[i], plain[i] ^ mask[i % 4]);
	for (size_t cut = 0; cut <= sizeof(plain); cut++) {
		ws_mask(pieces, bytes_of(plain, cut), mask, 0);
		ws_mask(pieces + cut, bytes_of(plain + cut, sizeof(plain) - cut), mask, cut);
		assert_bytes(bytes_of(pieces, sizeof(pieces)), bytes_of(whole, sizeof(whole)));
	}
	/* The output may overlap the input at a lower address. */
	ws_mask(plain, bytes_of(plain + 3, sizeof(plain) - 3), mask, 3);
	assert_bytes(bytes_of(plain, sizeof(plain) - 3), bytes_of(whole + 3, sizeof(whole) - 3));
}

/* Appends a frame with the given first header byte. */
static void put_frame(struct buf *wire, uint8_t first, struct bytes what, bool is_masked)
{
	uint8_t header[WS_HEADER_BYTES_MAX];
	size_t len = ws_header(header, WS_BINARY, what.len, is_masked ? mask : NULL);
	uint8_t *to;

	header[0] = first;
	assert_ok(buf_put(wire, bytes_of(header, len)));
	to = buf_grow(wire, what.len);
	if (is_masked)
		ws_mask(to, what, mask, 0);
	else if (what.len)
		memcpy(to, what.at, what.len);
}

/* Fragmented messages with interleaved pings form one byte stream, however the input is split. */
static void the_payload_survives_any_fragmentation(void **state)
{
	struct rng_seeded seeded;
	uint8_t bytes[70000];

	(void)state;
	rng_seed(&seeded, 1);
	rng_fill(&seeded.rng, bytes, sizeof(bytes));
	for (int round = 0; round < 200; round++) {
		struct ws_reader r = {.wants_mask = round % 2};
		struct buf wire = BUF_INIT, sent = BUF_INIT, got = BUF_INIT;
		bool goes_on = false;

		for (int i = 0; i < 20; i++) {
			size_t most = i == 7 ? sizeof(bytes) : 300;
			struct bytes what = bytes_of(bytes, rng_below(&seeded.rng, most));
			bool is_last = rng_below(&seeded.rng, 2) || i == 19;

			put_frame(&wire, (uint8_t)((is_last ? 0x80 : 0) | (goes_on ? WS_CONTINUATION : WS_BINARY)), what,
				r.wants_mask);
			assert_ok(buf_put(&sent, what));
			goes_on = !is_last;
			if (i % 3 == 0)
				put_frame(&wire, 0x80 | WS_PING, bytes_of(bytes, (size_t)i), r.wants_mask);
		}
		for (struct bytes in = buf_bytes(&wire); in.len;) {
			struct bytes piece = bytes_head(in, 1 + rng_below(&seeded.rng, round % 3 ? 5000 : 3));

			assert_ok(ws_read(&r, piece, &got));
			in = bytes_from(in, piece.len);
		}
		assert_bytes(buf_bytes(&got), buf_bytes(&sent));
		assert_bytes(bytes_of(r.ping, r.ping_len), bytes_of(bytes, 18)); /* the latest ping */
		buf_deinit(&wire);
		buf_deinit(&sent);
		buf_deinit(&got);
	}
}

static void invalid_frames_are_refused(void **state)
{
	static const struct {
		struct bytes wire;
		bool wants_mask;
		int err;
		const char *why;
		uint16_t code;
	} bad[] = {
		{BYTES_LIT("\xc2\x00"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},         /* a reserved bit */
		{BYTES_LIT("\x83\x00"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},         /* unknown opcodes */
		{BYTES_LIT("\x8b\x00"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},
		{BYTES_LIT("\x82\x00"), true, P2P_ERR_PROTOCOL, "ws_frame", 1002},          /* missing mask */
		{BYTES_LIT("\x82\x80"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},         /* unexpected mask */
		{BYTES_LIT("\x80\x00"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},         /* stray continuation */
		{BYTES_LIT("\x02\x00\x82\x00"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002}, /* nested message */
		{BYTES_LIT("\x09\x00"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},         /* fragmented ping */
		{BYTES_LIT("\x89\x7e"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},         /* oversized ping */
		{BYTES_LIT("\x88\x01x"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},        /* partial close code */
		{BYTES_LIT("\x82\x7e\x00\x7d"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002}, /* non-minimal length */
		{BYTES_LIT("\x82\x7f\0\0\0\0\0\0\xff\xff"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},
		{BYTES_LIT("\x82\x7f\x80\0\0\0\0\0\0\0"), false, P2P_ERR_PROTOCOL, "ws_frame", 1002},
		{BYTES_LIT("\x82\x7f\0\0\0\0\0\x10\0\x01"), false, P2P_ERR_TOO_LARGE, "ws_large", 1009},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		struct ws_reader r = {.wants_mask = bad[i].wants_mask};
		struct buf out = BUF_INIT;

		print_message("%zu\n", i);
		assert_err(ws_read(&r, bad[i].wire, &out), bad[i].err);
		assert_string_equal(r.why, bad[i].why);
		assert_int_equal(r.code, bad[i].code);
		assert_err(ws_read(&r, BYTES_LIT("\x82\x00"), &out), P2P_ERR_CLOSED);
		buf_deinit(&out);
	}
}

static void the_largest_frame_is_accepted(void **state)
{
	struct ws_reader r = {.wants_mask = false};
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(ws_read(&r, BYTES_LIT("\x82\x7f\0\0\0\0\0\x10\0\0"), &out));
	assert_int_equal(r.len, WS_FRAME_BYTES_MAX);
	buf_deinit(&out);
}

/* Returns how many repetitions of `frame` are accepted within a message before the reader fails with `why`. */
static unsigned count_accepted(struct bytes frame, const char *why)
{
	struct ws_reader r = {.wants_mask = false};
	struct buf out = BUF_INIT;
	unsigned n = 0;

	assert_ok(ws_read(&r, BYTES_LIT("\x02\x01x"), &out));
	while (ws_read(&r, frame, &out) == 0)
		assert_true(++n < 5000);
	assert_string_equal(r.why, why);
	buf_deinit(&out);
	return n;
}

static void fragments_and_empty_frames_are_limited(void **state)
{
	(void)state;
	assert_int_equal(count_accepted(BYTES_LIT("\x00\x01x"), "ws_fragments"), WS_FRAGMENTS_MAX - 1);
	assert_int_equal(count_accepted(BYTES_LIT("\x89\x01x"), "ws_empty"), WS_EMPTY_FRAMES_MAX);
	assert_int_equal(count_accepted(BYTES_LIT("\x80\x00\x02\x00"), "ws_empty"), WS_EMPTY_FRAMES_MAX / 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(known_frames_are_read),
		cmocka_unit_test(known_headers_are_written),
		cmocka_unit_test(masking_can_resume_at_any_offset),
		cmocka_unit_test(the_payload_survives_any_fragmentation),
		cmocka_unit_test(invalid_frames_are_refused),
		cmocka_unit_test(the_largest_frame_is_accepted),
		cmocka_unit_test(fragments_and_empty_frames_are_limited),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
