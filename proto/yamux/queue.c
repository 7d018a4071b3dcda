/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/yamux/queue.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/mem.h"

#define FIRST_BYTES 64   /* minimum block size; each further block doubles it */
#define KEEP_BYTES  1024 /* blocks up to this size are never shrunk */

struct yamux_block {
	struct yamux_block *next;
	uint32_t cap, begin, end; /* the queued bytes are data[begin..end) */
	_Alignas(16) uint8_t data[]; /* unaligned copies are slower */
};

static size_t at_most(size_t n, size_t max)
{
	return n < max ? n : max;
}

static void add_block(struct yamux_queue *q, size_t cap)
{
	struct yamux_block *b = xmalloc(sizeof(*b) + cap);

	*b = (struct yamux_block){.cap = (uint32_t)cap};
	if (q->last)
		q->last->next = b;
	else
		q->first = b;
	q->last = b;
	q->memory += sizeof(*b) + cap;
}

static void drop_first(struct yamux_queue *q)
{
	struct yamux_block *b = q->first;

	q->first = b->next;
	if (!q->first)
		q->last = NULL;
	q->memory -= sizeof(*b) + b->cap;
	free(b);
}

void yamux_queue_put(struct yamux_queue *q, struct bytes what)
{
	while (what.len) {
		struct yamux_block *b = q->last;
		struct bytes piece;

		if (!b || b->end == b->cap) {
			size_t cap = b ? 2 * (size_t)b->cap : FIRST_BYTES;

			add_block(q, at_most(what.len > cap ? what.len : cap, YAMUX_BLOCK_BYTES));
			b = q->last;
		}
		piece = bytes_head(what, b->cap - b->end);
		memcpy(b->data + b->end, piece.at, piece.len);
		b->end += (uint32_t)piece.len;
		q->len += piece.len;
		what = bytes_from(what, piece.len);
	}
}

/* Moves the remaining bytes to a smaller block, so that many streams with one queued byte do not pin a large block
 * each. */
static void shrink(struct yamux_queue *q)
{
	struct yamux_queue small = {0};

	yamux_queue_put(&small, bytes_of(q->first->data + q->first->begin, q->len));
	drop_first(q);
	*q = small;
}

void yamux_queue_take(struct yamux_queue *q, uint8_t *to, size_t n)
{
	assert(n <= q->len);
	q->len -= n;
	while (n) {
		struct yamux_block *b = q->first;
		size_t piece = at_most(n, b->end - b->begin);

		memcpy(to, b->data + b->begin, piece);
		b->begin += (uint32_t)piece;
		to += piece;
		n -= piece;
		if (b->begin == b->end)
			drop_first(q);
	}
	if (q->first && q->first == q->last && q->first->cap > KEEP_BYTES && q->len <= q->first->cap / 4)
		shrink(q);
}

void yamux_queue_deinit(struct yamux_queue *q)
{
	while (q->first)
		drop_first(q);
	q->len = 0;
}
