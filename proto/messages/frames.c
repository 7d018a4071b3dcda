/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/frames.h"

#include "proto/base/err.h"
#include "proto/multi/varint.h"

#define PREFIX_BYTES_MAX 4
#define IDLE_BYTES_MAX   4096 /* the buffer of an idle stream is trimmed to this size */

void frames_init(struct frames *f, size_t max)
{
	*f = (struct frames){.max = max};
}

void frames_deinit(struct frames *f)
{
	buf_deinit(&f->in);
}

void frames_feed(struct frames *f, struct bytes in)
{
	f->left = in;
}

/* Reads the lengths of the first frame in `in` and of its prefix. */
static int read_length(const struct frames *f, struct bytes in, size_t *ret_prefix, size_t *ret_len)
{
	uint64_t len;
	int err = in.len ? varint_read(in, PREFIX_BYTES_MAX, &len, ret_prefix) : P2P_ERR_AGAIN;

	if (err)
		return err;
	if (len > f->max)
		return P2P_ERR_TOO_LARGE;
	*ret_len = (size_t)len;
	return 0;
}

int frames_next(struct frames *f, struct bytes *ret)
{
	if (f->is_returned) {
		buf_reset(&f->in);
		buf_trim(&f->in, IDLE_BYTES_MAX);
		f->is_returned = false;
	}
	for (;;) {
		bool is_fresh = f->in.len == 0; /* a frame that arrives whole is not copied */
		struct bytes at = is_fresh ? f->left : buf_bytes(&f->in);
		size_t prefix = 0, len = 0, more;
		int err = read_length(f, at, &prefix, &len);

		if (err && err != P2P_ERR_AGAIN)
			return err;
		if (!err && at.len >= prefix + len) {
			*ret = bytes_of(at.at + prefix, len);
			if (is_fresh)
				f->left = bytes_from(f->left, prefix + len);
			else
				f->is_returned = true;
			return 0;
		}
		if (f->left.len == 0)
			return P2P_ERR_AGAIN;
		more = err ? 1 : prefix + len - f->in.len;
		if (more > f->left.len)
			more = f->left.len;
		(void)buf_put(&f->in, bytes_head(f->left, more)); /* bounded by `max` */
		f->left = bytes_from(f->left, more);
	}
}

bool frames_take(struct frames *f, struct buf *io)
{
	struct buf mine = *io;

	if (!f->is_returned)
		return false;
	*io = f->in;
	f->in = mine;
	buf_reset(&f->in);
	f->is_returned = false;
	return true;
}

void frames_put(struct buf *out, struct bytes what)
{
	(void)varint_put_bytes(out, what); /* the caller's buffer has no maximum */
}
