/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a stream of relay messages. Whatever parses must round-trip.
 *
 * The first byte selects hop or stop, and the second the fragment size. */
#include "proto/base/err.h"
#include "proto/libp2p/framed.h"
#include "proto/libp2p/relay.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(struct bytes in, bool is_hop)
{
	struct relay_message m, again;
	struct buf out = BUF_INIT;
	struct bytes text, rest;
	struct framed f;

	if ((is_hop ? relay_hop_parse : relay_stop_parse)(in, &m))
		return;
	CHECK(m.addr_count <= RELAY_ADDRS_MAX && m.voucher.len <= in.len);
	CHECK(m.type != RELAY_CONNECT || !peer_id_is_none(&m.peer));
	(void)relay_reservation_check(&m, &m.peer, &m.peer, WALL_ZERO);
	CHECK((is_hop ? relay_hop_put(&out, &m, NULL) : relay_stop_put(&out, &m)) == 0);
	framed_init(&f, RELAY_BYTES_MAX);
	rest = buf_bytes(&out);
	if (framed_take(&f, &rest, &text) == 0) { /* fails if the new encoding exceeds the limit */
		CHECK(rest.len == 0);
		CHECK((is_hop ? relay_hop_parse : relay_stop_parse)(text, &again) == 0);
		CHECK(again.type == m.type && peer_id_eq(&again.peer, &m.peer) && again.addr_count == m.addr_count);
		CHECK(again.limit.bytes == m.limit.bytes && again.limit.duration_sec == m.limit.duration_sec);
		CHECK(m.type != RELAY_STATUS || again.status == m.status);
	}
	framed_deinit(&f);
	buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes all, text;
	struct framed f;
	size_t step;
	int err = P2P_ERR_AGAIN;

	if (size < 2)
		return 0;
	framed_init(&f, RELAY_BYTES_MAX);
	all = bytes_of(data + 2, size - 2);
	step = data[1] ? data[1] : size;
	while (all.len && err == P2P_ERR_AGAIN) {
		struct bytes piece = bytes_head(all, step);

		all = bytes_from(all, piece.len);
		while (!(err = framed_take(&f, &piece, &text)))
			check(text, data[0] & 1);
	}
	framed_deinit(&f);
	return 0;
}
