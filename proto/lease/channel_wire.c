/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/channel_wire.h"

#include <inttypes.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/number.h"

static const char kind_letters[] = {[CHANNEL_LEASE] = 'l', [CHANNEL_FORWARD] = 'f', [CHANNEL_VALUE] = 'v'};

int channel_frame_print(struct buf *out, const struct channel_frame *f)
{
	struct bytes text = f->text;
	size_t start = out->len;

	if (text.len > 0 && text.at[text.len - 1] == '\n')
		text.len--;
	if (buf_printf(out, "%" PRIu32 " %c ", f->number, kind_letters[f->kind]) || buf_put(out, text) ||
		out->len - start > CHANNEL_FRAME_BYTES_MAX || buf_put_u8(out, '\n')) {
		buf_truncate(out, start);
		return P2P_ERR_TOO_LARGE;
	}
	return 0;
}

static int parse_frame(struct bytes line, struct channel_frame *ret)
{
	uint64_t number;
	const char *letter;

	if (!number_take(&line, UINT32_MAX, &number) || line.len < 3 || line.at[0] != ' ' || line.at[2] != ' ')
		return P2P_ERR_PROTOCOL;
	letter = memchr(kind_letters, line.at[1], sizeof(kind_letters));
	if (!letter)
		return P2P_ERR_PROTOCOL;
	*ret = (struct channel_frame){
		(uint32_t)number, (enum channel_kind)(letter - kind_letters), bytes_from(line, 3)};
	return 0;
}

int channel_reader_next(struct channel_reader *r, struct bytes *in, struct channel_frame *ret)
{
	const uint8_t *end = in->len > 0 ? memchr(in->at, '\n', in->len) : NULL;
	size_t len = end ? (size_t)(end - in->at) : in->len;

	if (r->is_complete)
		buf_reset(&r->line);
	r->is_complete = end != NULL;
	if (in->len == 0)
		return P2P_ERR_AGAIN;
	if (r->line.len + len > CHANNEL_FRAME_BYTES_MAX)
		return P2P_ERR_TOO_LARGE;
	(void)buf_put(&r->line, bytes_of(in->at, len)); /* it has no maximum */
	*in = bytes_from(*in, len + r->is_complete);
	return r->is_complete ? parse_frame(buf_bytes(&r->line), ret) : P2P_ERR_AGAIN;
}

void channel_reader_deinit(struct channel_reader *r)
{
	buf_deinit(&r->line);
}
