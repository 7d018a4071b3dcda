/* SPDX-License-Identifier: Apache-2.0 */
/* queue.h: a queue of outgoing bytes, stored in blocks.
 *
 * Each byte is copied in once and out once, and is rarely moved in between. Blocks are freed as they drain, so memory
 * use is at most the queued bytes plus two blocks. A queue with a single block uses at most four times its content,
 * except for small blocks. An empty queue uses no memory. */
#ifndef P2POS_YAMUX_QUEUE_H
#define P2POS_YAMUX_QUEUE_H

#include "proto/base/bytes.h"

#define YAMUX_BLOCK_BYTES 16384 /* maximum block size */

struct yamux_block;

/* A zeroed queue is empty. */
struct yamux_queue {
	struct yamux_block *first, *last;
	size_t len;    /* queued bytes */
	size_t memory; /* bytes allocated for blocks */
};

void yamux_queue_put(struct yamux_queue *q, struct bytes what);

/* Moves the first `n` bytes to `to`. `n` must not exceed q->len. */
void yamux_queue_take(struct yamux_queue *q, uint8_t *to, size_t n);

void yamux_queue_deinit(struct yamux_queue *q);

#endif
