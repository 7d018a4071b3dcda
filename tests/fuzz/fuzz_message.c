/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a stream of messages or of acknowledgements from an untrusted peer. Whatever parses must round-trip.
 *
 * The first byte selects the kind of stream, and the second the fragment size. */
#include "proto/base/err.h"
#include "proto/messages/frames.h"
#include "proto/messages/message.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_message(struct bytes raw)
{
	struct message m, again;
	struct buf out = BUF_INIT;

	if (message_parse(raw, &m))
		return;
	CHECK(m.body.len <= MESSAGE_BODY_MAX && m.topic.len <= MESSAGE_TOPIC_MAX && m.read.len % 16 == 0);
	CHECK(message_encode(&out, &m) == 0);
	CHECK(message_parse(buf_bytes(&out), &again) == 0);
	CHECK(message_id_eq(&m.id, &again.id) && peer_id_eq(&m.from, &again.from) && peer_id_eq(&m.to, &again.to));
	CHECK(bytes_eq(m.body, again.body) && bytes_eq(m.topic, again.topic) && bytes_eq(m.type, again.type));
	CHECK(m.created_ms == again.created_ms && m.expires_ms == again.expires_ms && m.is_reply == again.is_reply);
	buf_deinit(&out);
}

static void check_answer(struct bytes raw)
{
	static struct message_ack v[MESSAGE_ACKS_MAX], again[MESSAGE_ACKS_MAX];
	struct buf out = BUF_INIT;
	size_t count, back;

	if (message_parse_acks(raw, v, &count))
		return;
	CHECK(message_encode_acks(&out, v, count) == 0);
	CHECK(message_parse_acks(buf_bytes(&out), again, &back) == 0 && back == count);
	for (size_t i = 0; i < count; i++)
		CHECK(message_id_eq(&v[i].id, &again[i].id) && v[i].refusal == again[i].refusal);
	buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_of(data, size), frame;
	struct frames f;
	size_t step;

	if (size < 2)
		return 0;
	step = data[1] ? data[1] : size;
	frames_init(&f, data[0] & 1 ? MESSAGE_ACKS_BYTES_MAX : MESSAGE_BYTES_MAX);
	for (in = bytes_from(in, 2); in.len; in = bytes_from(in, step)) {
		int err;

		frames_feed(&f, bytes_head(in, step));
		while ((err = frames_next(&f, &frame)) == 0)
			if (data[0] & 1)
				check_answer(frame);
			else
				check_message(frame);
		if (err != P2P_ERR_AGAIN)
			break;
	}
	frames_deinit(&f);
	return 0;
}
