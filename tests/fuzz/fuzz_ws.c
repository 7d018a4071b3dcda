/* SPDX-License-Identifier: Apache-2.0 */
/* The input is the byte stream of a WebSocket. The first byte selects the reader:
 *
 *   0  a listener before the upgrade   1  a dialer before the upgrade
 *   2  a listener after the upgrade    3  a dialer after the upgrade
 *
 * The result must be the same for the whole input and for two pieces, and the payload must not exceed the input. After
 * a failure, the reader must have a refusal or close frame to send, and accept no more input. */
#include "proto/base/err.h"
#include "proto/ws/ws.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The result of one run. */
struct outcome {
	int err;
	const char *why;
	enum ws_state state;
	struct buf carried, said;
};

static struct outcome feed(uint8_t mode, struct bytes in, size_t cut)
{
	struct outcome o = {0};
	struct rng_seeded seeded;
	struct bytes first = bytes_head(in, cut), rest = bytes_from(in, cut);
	struct ws w;

	rng_seed(&seeded, 1);
	ws_init(&w, mode & 1, BYTES_LIT("example.org"), &seeded.rng);
	if (mode & 2) {
		w.state = WS_OPEN;
		buf_deinit(&w.wire);
	}
	o.err = ws_recv(&w, first, &o.carried);
	if (!o.err)
		o.err = ws_recv(&w, rest, &o.carried);
	CHECK(o.carried.len <= in.len);
	CHECK(!o.err == (w.state != WS_ENDED) && !o.err == !w.why);
	o.why = w.why;
	o.state = w.state;
	ws_send(&w, &o.said);
	CHECK(!ws_wants_send(&w));
	if (o.err) {
		CHECK(mode == 1 || o.said.len > 0); /* a dialer has no refusal to send during the upgrade */
		CHECK(ws_recv(&w, in, &o.carried) == P2P_ERR_CLOSED);
	}
	ws_deinit(&w);
	return o;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_from(bytes_of(data, size), 1);
	struct outcome whole, cut;

	if (size < 2)
		return 0;
	whole = feed(data[0] % 4, in, in.len);
	cut = feed(data[0] % 4, in, data[size / 2] % in.len);
	CHECK(whole.err == cut.err && whole.why == cut.why && whole.state == cut.state);
	CHECK(bytes_eq(buf_bytes(&whole.carried), buf_bytes(&cut.carried)));
	CHECK(bytes_eq(buf_bytes(&whole.said), buf_bytes(&cut.said)));
	buf_deinit(&whole.carried);
	buf_deinit(&whole.said);
	buf_deinit(&cut.carried);
	buf_deinit(&cut.said);
	return 0;
}
