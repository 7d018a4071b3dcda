/* SPDX-License-Identifier: Apache-2.0 */
/* framed.h: reassembles varint-length-prefixed messages, which most libp2p protocols use, from input that may be split
 * anywhere.
 *
 *   while (!(err = framed_take(&f, &in, &message)))
 *           handle(message);
 *   if (err != P2P_ERR_AGAIN)
 *           stream_reset(s); */
#ifndef P2POS_LIBP2P_FRAMED_H
#define P2POS_LIBP2P_FRAMED_H

#include "proto/base/buf.h"

struct framed {
	struct buf part;  /* the partial length prefix, and then the partial message */
	size_t bytes_max; /* maximum message size */
	size_t want;      /* size of the current message; SIZE_MAX while the prefix is incomplete */
	bool was_whole;   /* `part` holds a message that was already returned */
};

void framed_init(struct framed *f, size_t bytes_max);
void framed_deinit(struct framed *f);

/* Consumes `in` up to the end of one message. Returns 0 with the message in `ret`, which is valid until the next call,
 * or P2P_ERR_AGAIN if more input is needed. After P2P_ERR_TOO_LARGE or P2P_ERR_INVALID, the rest of the stream is
 * unusable. */
int framed_take(struct framed *f, struct bytes *in, struct bytes *ret);

#endif
