/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/framed.h"

#include "proto/base/err.h"
#include "proto/multi/varint.h"

#define PREFIX_BYTES_MAX 3 /* allows 2 MiB, far more than any of these messages */

void framed_init(struct framed *f, size_t bytes_max)
{
	*f = (struct framed){.bytes_max = bytes_max, .want = SIZE_MAX};
}

void framed_deinit(struct framed *f)
{
	buf_deinit(&f->part);
}

/* Reads one byte at a time, because the bytes after the prefix belong to the message. */
static int take_length(struct framed *f, struct bytes *in)
{
	uint64_t value;
	size_t len;
	int err = P2P_ERR_AGAIN;

	while (err == P2P_ERR_AGAIN && in->len) {
		err = buf_put_u8(&f->part, in->at[0]);
		*in = bytes_from(*in, 1);
		if (!err)
			err = varint_read(buf_bytes(&f->part), PREFIX_BYTES_MAX, &value, &len);
	}
	if (err)
		return err;
	if (value > f->bytes_max)
		return P2P_ERR_TOO_LARGE;
	f->want = (size_t)value;
	buf_reset(&f->part);
	return 0;
}

int framed_take(struct framed *f, struct bytes *in, struct bytes *ret)
{
	struct bytes piece;
	int err;

	if (f->was_whole) {
		buf_reset(&f->part);
		f->want = SIZE_MAX;
		f->was_whole = false;
	}
	if (f->want == SIZE_MAX) {
		err = take_length(f, in);
		if (err)
			return err;
	}
	piece = bytes_head(*in, f->want - f->part.len);
	err = buf_put(&f->part, piece);
	if (err)
		return err;
	*in = bytes_from(*in, piece.len);
	if (f->part.len < f->want)
		return P2P_ERR_AGAIN;
	f->was_whole = true;
	*ret = buf_bytes(&f->part);
	return 0;
}
