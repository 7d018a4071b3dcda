/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/message.h"

#include <stdio.h>

#include "proto/base/text.h"
#include "proto/keys/pb.h"
#include "proto/messages/frames.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define NOW_MS INT64_C(1767225600000)

static struct message sample(void)
{
	struct message m = {.from = person_id(0x11), .to = person_id(0x12), .topic = BYTES_LIT("deploy"),
		.type = BYTES_LIT("application/json"), .body = BYTES_LIT("{\"v\":1}"), .created_ms = NOW_MS,
		.expires_ms = NOW_MS + MESSAGE_LIFE_MS_DEFAULT, .wants_receipt = true};

	memset(m.id.at, 0x42, sizeof(m.id.at));
	return m;
}

static void a_message_survives_encoding(void **state)
{
	struct message m = sample(), back;
	struct buf raw = BUF_INIT;

	(void)state;
	m.is_reply = true;
	memset(m.in_reply_to.at, 7, sizeof(m.in_reply_to.at));
	assert_ok(message_encode(&raw, &m));
	assert_ok(message_parse(buf_bytes(&raw), &back));
	assert_true(message_id_eq(&m.id, &back.id) && message_id_eq(&m.in_reply_to, &back.in_reply_to) && back.is_reply);
	assert_true(peer_id_eq(&m.from, &back.from) && peer_id_eq(&m.to, &back.to));
	assert_bytes(m.topic, back.topic);
	assert_bytes(m.type, back.type);
	assert_bytes(m.body, back.body);
	assert_int_equal(back.created_ms, m.created_ms);
	assert_int_equal(back.expires_ms, m.expires_ms);
	assert_true(back.wants_receipt);
	buf_deinit(&raw);
}

/* Made from docs/internals/messages.proto by protobuf's own encoder (Python). */
static void reads_what_protobuf_wrote(void **state)
{
	struct buf raw = BUF_INIT, ours = BUF_INIT;
	struct peer_id from = person_id(0x11), to = person_id(0x12);
	struct message m, again;

	(void)state;
	assert_ok(text_unhex(&raw, BYTES_LIT("0a10424242424242424242424242424242421226")));
	(void)buf_put(&raw, peer_id_bytes(&from));
	assert_ok(text_unhex(&raw, BYTES_LIT("1a26")));
	(void)buf_put(&raw, peer_id_bytes(&to));
	assert_ok(text_unhex(&raw, BYTES_LIT("2a066465706c6f79" "32106170706c69636174696f6e2f6a736f6e" "3a077b2276223a317d"
					     "4080d0eab6b733" "4880d89cd7b933" "5801")));
	assert_ok(message_parse(buf_bytes(&raw), &m));
	assert_bytes(m.body, BYTES_LIT("{\"v\":1}"));
	again = sample();
	assert_ok(message_encode(&ours, &again));
	assert_bytes(buf_bytes(&ours), buf_bytes(&raw));
	buf_deinit(&raw);
	buf_deinit(&ours);
}

static void refuses_what_is_out_of_range(void **state)
{
	struct buf raw = BUF_INIT;
	struct message bad[9], ok = sample();

	(void)state;
	for (size_t i = 0; i < 9; i++)
		bad[i] = ok;
	bad[0].to = PEER_ID_NONE;
	bad[1].expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN - 1;
	bad[2].expires_ms = NOW_MS + MESSAGE_LIFE_MS_MAX + 1;
	bad[3].created_ms = 0;
	bad[4].topic = BYTES_LIT("Deploy");
	bad[5].topic = BYTES_LIT("../deploy");
	bad[6].type = BYTES_LIT("text");
	bad[7].read = BYTES_LIT("fifteen bytes..");
	bad[8].topic = BYTES_LIT(".hidden");
	for (size_t i = 0; i < 9; i++) {
		char what[8];

		(void)snprintf(what, sizeof(what), "%zu", i);
		assert_that(message_encode(&raw, &bad[i]) == P2P_ERR_INVALID && raw.len == 0, what);
	}
	assert_err(message_parse(BYTES_NONE, &ok), P2P_ERR_INVALID);
	buf_deinit(&raw);
}

static void the_body_size_is_limited(void **state)
{
	static uint8_t large[MESSAGE_BODY_MAX + 1];
	struct buf raw = BUF_INIT;
	struct message m = sample();

	(void)state;
	m.body = bytes_of(large, MESSAGE_BODY_MAX);
	assert_ok(message_encode(&raw, &m));
	buf_reset(&raw);
	m.body.len++;
	assert_err(message_encode(&raw, &m), P2P_ERR_TOO_LARGE);
	buf_deinit(&raw);
}

static void ids_sort_by_time_and_read_back(void **state)
{
	struct rng_seeded rng;
	struct message_id early, late, back;
	char text[MESSAGE_ID_TEXT_SIZE];

	(void)state;
	rng_seed(&rng, 1);
	message_id_make(&early, NOW_MS, &rng.rng);
	message_id_make(&late, NOW_MS + 1, &rng.rng);
	assert_true(memcmp(early.at, late.at, sizeof(early.at)) < 0);
	assert_int_equal(message_id_text(&early, text)[14], '7');
	assert_true(strchr("89ab", text[19]) != NULL);
	assert_ok(message_id_parse(bytes_str(text), &back));
	assert_true(message_id_eq(&early, &back));
	text[0] = 'x';
	assert_err(message_id_parse(bytes_str(text), &back), P2P_ERR_INVALID);
	assert_err(message_id_parse(BYTES_LIT("0197c5a46f217c3e9b0a5d1e8f3a2b4c"), &back), P2P_ERR_INVALID);
}

static void acks_report_the_result_of_each_message(void **state)
{
	struct message_ack said[3] = {{.refusal = MESSAGE_NONE}, {.refusal = MESSAGE_FULL}, {.refusal = MESSAGE_DENIED}};
	static struct message_ack back[MESSAGE_ACKS_MAX];
	struct buf raw = BUF_INIT, theirs = BUF_INIT;
	size_t count;

	(void)state;
	for (uint8_t i = 0; i < 3; i++)
		memset(said[i].id.at, i + 1, sizeof(said[i].id.at));
	assert_ok(message_encode_acks(&raw, said, 3));
	assert_ok(message_parse_acks(buf_bytes(&raw), back, &count));
	assert_int_equal(count, 3);
	for (size_t i = 0; i < 3; i++)
		assert_true(message_id_eq(&said[i].id, &back[i].id) && said[i].refusal == back[i].refusal);
	/* As protobuf's own encoder writes it. */
	buf_reset(&raw);
	said[0].refusal = MESSAGE_NONE;
	assert_ok(message_encode_acks(&raw, said, 2));
	assert_ok(text_unhex(&theirs, BYTES_LIT("0a1001010101010101010101010101010101"
						"12140a10020202020202020202020202020202021001")));
	assert_bytes(buf_bytes(&raw), buf_bytes(&theirs));
	buf_deinit(&theirs);
	/* An unknown reason still counts as a refusal. */
	raw.data[raw.len - 1] = 99;
	assert_ok(message_parse_acks(buf_bytes(&raw), back, &count));
	assert_int_equal(back[1].refusal, MESSAGE_INVALID);
	buf_deinit(&raw);
}

/* ---- an admin's signature ---- */

static int sign_message(struct buf *raw, const struct key_pair *admin, const struct admin_proof *proof)
{
	struct buf text = BUF_INIT;
	struct signature sig;

	message_signed_text(&text, buf_bytes(raw));
	signature_make(admin, buf_bytes(&text), &sig);
	buf_deinit(&text);
	return message_attach_signature(raw, &sig, proof);
}

static void a_signature_covers_all_and_nothing_follows_it(void **state)
{
	const struct admin_proof proof = proof_for("prod", 0x21, 0x31, "2026-01-01T00:00:00Z", "2026-12-31T00:00:00Z");
	struct key_pair admin = person(0x21), other = person(0x22);
	struct message m = sample(), back;
	struct admin_proof said;
	struct buf raw = BUF_INIT;
	size_t body;

	(void)state;
	assert_ok(message_encode(&raw, &m));
	body = raw.len - 18;
	assert_ok(message_parse(buf_bytes(&raw), &back));
	assert_err(message_verify(&back, &said), P2P_ERR_INVALID);
	assert_ok(sign_message(&raw, &admin, &proof));
	assert_ok(message_parse(buf_bytes(&raw), &back));
	assert_ok(message_verify(&back, &said));
	assert_true(peer_id_eq(&said.peer, &proof.peer));
	raw.data[body] ^= 1; /* one byte of the body */
	assert_ok(message_parse(buf_bytes(&raw), &back));
	assert_err(message_verify(&back, &said), P2P_ERR_SIGNATURE);
	raw.data[body] ^= 1;
	assert_ok(pb_put_bytes(&raw, 7, BYTES_LIT("another body")));
	assert_err(message_parse(buf_bytes(&raw), &back), P2P_ERR_INVALID);
	/* With the proof of another key. */
	buf_reset(&raw);
	assert_ok(message_encode(&raw, &m));
	assert_ok(sign_message(&raw, &other, &proof));
	assert_ok(message_parse(buf_bytes(&raw), &back));
	assert_err(message_verify(&back, &said), P2P_ERR_SIGNATURE);
	buf_deinit(&raw);
}

/* ---- frames ---- */

static void frames_may_be_cut_anywhere(void **state)
{
	struct buf all = BUF_INIT;
	struct bytes frame;
	struct frames f;

	(void)state;
	frames_put(&all, BYTES_LIT("one"));
	frames_put(&all, BYTES_NONE);
	for (int i = 0; i < 300; i++)
		(void)buf_put_u8(&all, 0); /* three hundred more without content */
	frames_put(&all, BYTES_LIT("last"));
	for (size_t step = 1; step <= all.len; step++) {
		size_t count = 0;
		char last[8] = "";

		frames_init(&f, 100);
		for (size_t at = 0; at < all.len; at += step) {
			frames_feed(&f, bytes_head(bytes_from(buf_bytes(&all), at), step));
			while (frames_next(&f, &frame) == 0) {
				count++;
				(void)text_copy(last, sizeof(last), frame);
			}
		}
		assert_int_equal(count, 303);
		assert_string_equal(last, "last");
		frames_deinit(&f);
	}
	buf_deinit(&all);
}

static void a_frame_that_is_too_long_is_refused_by_its_length(void **state)
{
	struct bytes frame;
	struct frames f;

	(void)state;
	frames_init(&f, 100);
	frames_feed(&f, bytes_of("\x65", 1));
	assert_err(frames_next(&f, &frame), P2P_ERR_TOO_LARGE);
	frames_feed(&f, bytes_of("\x80\x80\x80\x80\x01", 5));
	assert_err(frames_next(&f, &frame), P2P_ERR_TOO_LARGE);
	frames_deinit(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_message_survives_encoding),
		cmocka_unit_test(reads_what_protobuf_wrote),
		cmocka_unit_test(refuses_what_is_out_of_range),
		cmocka_unit_test(the_body_size_is_limited),
		cmocka_unit_test(ids_sort_by_time_and_read_back),
		cmocka_unit_test(acks_report_the_result_of_each_message),
		cmocka_unit_test(a_signature_covers_all_and_nothing_follows_it),
		cmocka_unit_test(frames_may_be_cut_anywhere),
		cmocka_unit_test(a_frame_that_is_too_long_is_refused_by_its_length),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
