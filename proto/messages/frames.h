/* SPDX-License-Identifier: Apache-2.0 */
/* frames.h: splits a stream into frames, each of which is preceded by its length as a varint. */
#ifndef P2POS_MESSAGES_FRAMES_H
#define P2POS_MESSAGES_FRAMES_H

#include "proto/base/buf.h"

struct frames {
	size_t max;        /* the maximum length of a frame */
	struct buf in;     /* the frame that is being assembled */
	bool is_returned;  /* `in` is complete and was returned to the caller */
	struct bytes left; /* the unprocessed rest of the last input; borrowed */
};

void frames_init(struct frames *f, size_t max);
void frames_deinit(struct frames *f);

/* Supplies input. Call frames_next() until it returns an error, and keep `in` valid until then. */
void frames_feed(struct frames *f, struct bytes in);
/* Returns 0 and the next frame, which is borrowed until the next call, or P2P_ERR_AGAIN if more input is needed.
 * After P2P_ERR_TOO_LARGE or P2P_ERR_INVALID, the stream cannot be used any more. */
int frames_next(struct frames *f, struct bytes *ret);

/* Swaps `io` with the buffer that holds the last returned frame, so that the caller need not copy the frame. Returns
 * false if the frame lies in the input; it is then still borrowed. */
bool frames_take(struct frames *f, struct buf *io);

/* Appends the length of `what`, and then `what`. */
void frames_put(struct buf *out, struct bytes what);

#endif
