/* SPDX-License-Identifier: Apache-2.0 */
/* channel_wire.h: the frames of a lease channel (channel.h).
 *
 * A frame is one line: "NUMBER KIND TEXT". The client numbers its requests, and an answer repeats the number and the
 * kind. TEXT is a message of wire.h or value_wire.h; an answer without one refuses the request. */
#ifndef P2POS_LEASE_CHANNEL_WIRE_H
#define P2POS_LEASE_CHANNEL_WIRE_H

#include "proto/base/buf.h"

#define CHANNEL_FRAME_BYTES_MAX 4096 /* without the newline; a longer frame ends the stream */

enum channel_kind {
	CHANNEL_LEASE,   /* a message of wire.h */
	CHANNEL_FORWARD, /* the same, with `to` or `origin` */
	CHANNEL_VALUE,   /* a message of value_wire.h */
};

struct channel_frame {
	uint32_t number;
	enum channel_kind kind;
	struct bytes text; /* borrowed */
};

/* Appends the frame. A newline may only end its text. Returns 0, or P2P_ERR_TOO_LARGE with nothing appended. */
int channel_frame_print(struct buf *out, const struct channel_frame *f);

/* Splits a stream into frames. All zero is a new one. */
struct channel_reader {
	struct buf line;
	bool is_complete;
};

/* Consumes `*in` up to the end of the next frame, whose text is valid until the next call. Returns 0; P2P_ERR_AGAIN if
 * `*in` ends before; or P2P_ERR_TOO_LARGE or P2P_ERR_PROTOCOL, after which the stream is unusable. */
int channel_reader_next(struct channel_reader *r, struct bytes *in, struct channel_frame *ret);
void channel_reader_deinit(struct channel_reader *r);

#endif
