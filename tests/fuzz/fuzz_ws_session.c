/* SPDX-License-Identifier: Apache-2.0 */
/* The input is the frames of an HTTP API client. The result must be the same for the whole input and for two pieces,
 * and frames and messages must respect their limits. An ended session must send a close frame and accept no more
 * input. */
#include "proto/base/err.h"
#include "proto/ws/session.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct outcome {
	int err;
	unsigned frames;
	struct buf all;
};

static struct outcome feed(struct bytes in, size_t cut)
{
	struct bytes pieces[2] = {bytes_head(in, cut), bytes_from(in, cut)};
	struct outcome o = {0};
	struct buf said = BUF_INIT;
	struct ws_session_frame f;
	struct ws_session t;

	ws_session_init(&t, MONO_ZERO);
	for (int i = 0; i < 2 && o.err >= 0; i++)
		while ((o.err = ws_session_recv(&t, &pieces[i], MONO_ZERO, &f)) == 1) {
			CHECK(f.content.len <= WS_SESSION_FRAME_BYTES_MAX && t.message_bytes <= WS_SESSION_MESSAGE_BYTES_MAX);
			o.frames++;
			(void)buf_put_u8(&o.all, f.first);
			(void)buf_put(&o.all, f.content);
		}
	CHECK((o.err < 0) == t.is_over);
	ws_session_send(&t, &said);
	CHECK(!t.is_over || said.len == 4);
	CHECK(!t.is_over || ws_session_recv(&t, &pieces[1], MONO_ZERO, &f) == P2P_ERR_CLOSED);
	buf_deinit(&said);
	ws_session_deinit(&t);
	return o;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct outcome whole, cut;

	if (!size)
		return 0;
	whole = feed(bytes_of(data + 1, size - 1), size - 1);
	cut = feed(bytes_of(data + 1, size - 1), data[0] % size);
	CHECK(whole.err == cut.err && whole.frames == cut.frames && bytes_eq(buf_bytes(&whole.all), buf_bytes(&cut.all)));
	buf_deinit(&whole.all);
	buf_deinit(&cut.all);
	return 0;
}
