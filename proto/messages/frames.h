/* SPDX-License-Identifier: Apache-2.0 */
/* frames.h: messages behind their lengths, cut out of a stream. */
#ifndef P2POS_MESSAGES_FRAMES_H
#define P2POS_MESSAGES_FRAMES_H

#include "proto/base/buf.h"

struct frames {
	size_t max;    /* of one */
	struct buf in; /* what is not complete yet */
	bool is_returned; /* it is complete, and somebody looks at it */
	struct bytes left; /* of what arrived last; borrowed */
};

void frames_init(struct frames *f, size_t max);
void frames_deinit(struct frames *f);

/* What arrived. To be followed by frames_next() until there is no more, while `in` is still there. */
void frames_feed(struct frames *f, struct bytes in);
/* 0 with the next one, borrowed until the next call; P2P_ERR_AGAIN when more must arrive; P2P_ERR_TOO_LARGE,
 * P2P_ERR_INVALID: the stream is of no use any more. */
int frames_next(struct frames *f, struct bytes *ret);

/* The bytes behind the frame that frames_next() gave last become the caller's, so that they need not be copied; what `io` owned
 * is used for the next ones. False when they lie in what arrived: then they are still borrowed. */
bool frames_take(struct frames *f, struct buf *io);

/* Appends `what` behind its length. */
void frames_put(struct buf *out, struct bytes what);

#endif
