/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/autonat.h"

#include "proto/base/err.h"
#include "proto/keys/pb.h"
#include "proto/multi/varint.h"

/* ---- reading ---- */

/* An unparsable address keeps its position, because responses refer to addresses by index. */
static void add_addr(struct maddr *addrs, size_t *count, struct bytes raw)
{
	if (*count == AUTONAT_ADDRS_MAX)
		return;
	if (maddr_from_bytes(raw, &addrs[*count]))
		addrs[*count] = MADDR_NONE;
	(*count)++;
}

static uint32_t clamp_u32(uint64_t value)
{
	return value < UINT32_MAX ? (uint32_t)value : UINT32_MAX;
}

static int read_request(struct bytes in, struct autonat_message *ret)
{
	struct pb_reader r = pb_begin(in);
	struct pb_field f;

	while (pb_next(&r, &f)) {
		if (pb_is(&f, 1, PB_BYTES))
			add_addr(ret->addrs, &ret->addr_count, f.data);
		else if (pb_is(&f, 2, PB_FIXED64))
			ret->nonce = f.value;
	}
	return r.err;
}

static int read_response(struct bytes in, struct autonat_message *ret)
{
	struct pb_reader r = pb_begin(in);
	struct pb_field f;

	while (pb_next(&r, &f)) {
		if (pb_is(&f, 1, PB_VARINT))
			ret->status = clamp_u32(f.value);
		else if (pb_is(&f, 2, PB_VARINT))
			ret->addr = clamp_u32(f.value);
		else if (pb_is(&f, 3, PB_VARINT))
			ret->dial = clamp_u32(f.value);
	}
	return r.err;
}

static int read_data_request(struct bytes in, struct autonat_message *ret)
{
	struct pb_reader r = pb_begin(in);
	struct pb_field f;

	while (pb_next(&r, &f)) {
		if (pb_is(&f, 1, PB_VARINT))
			ret->addr = clamp_u32(f.value);
		else if (pb_is(&f, 2, PB_VARINT))
			ret->bytes = f.value;
	}
	return r.err;
}

static int read_data(struct bytes in, struct autonat_message *ret)
{
	struct pb_reader r = pb_begin(in);
	struct pb_field f;

	while (pb_next(&r, &f))
		if (pb_is(&f, 1, PB_BYTES))
			ret->bytes = f.data.len;
	return r.err;
}

int autonat_read(struct bytes message, struct autonat_message *ret)
{
	static int (*const readers[])(struct bytes in, struct autonat_message *ret) = {
		[AUTONAT_DIAL_REQUEST] = read_request,
		[AUTONAT_DIAL_RESPONSE] = read_response,
		[AUTONAT_DATA_REQUEST] = read_data_request,
		[AUTONAT_DATA] = read_data,
	};
	struct pb_reader r = pb_begin(message);
	struct pb_field f, last = {0};

	while (pb_next(&r, &f))
		if (f.wire == PB_BYTES && f.number <= AUTONAT_DATA)
			last = f; /* as usual in protobuf, the last occurrence wins */
	if (r.err)
		return r.err;
	if (!last.number)
		return P2P_ERR_UNSUPPORTED;
	*ret = (struct autonat_message){.kind = (enum autonat_kind)last.number};
	return readers[last.number](last.data, ret);
}

int autonat_back_read(struct bytes message, uint64_t *ret_nonce)
{
	struct pb_reader r = pb_begin(message);
	struct pb_field f;
	uint64_t nonce = 0;

	while (pb_next(&r, &f))
		if (pb_is(&f, 1, PB_FIXED64))
			nonce = f.value;
	if (!r.err)
		*ret_nonce = nonce;
	return r.err;
}

int autonat_back_answer_read(struct bytes message)
{
	struct pb_reader r = pb_begin(message);
	struct pb_field f;
	uint64_t status = 0;

	while (pb_next(&r, &f))
		if (pb_is(&f, 1, PB_VARINT))
			status = f.value;
	return r.err ? r.err : status ? P2P_ERR_REFUSED : 0;
}

static int read_peer(struct bytes in, struct autonat_1_dial *ret)
{
	struct pb_reader r = pb_begin(in);
	struct pb_field f;

	while (pb_next(&r, &f)) {
		if (pb_is(&f, 1, PB_BYTES) && peer_id_from_bytes(f.data, &ret->peer))
			return P2P_ERR_INVALID;
		if (pb_is(&f, 2, PB_BYTES))
			add_addr(ret->addrs, &ret->addr_count, f.data);
	}
	return r.err;
}

int autonat_1_read(struct bytes message, struct autonat_1_dial *ret)
{
	struct pb_reader r = pb_begin(message), dial;
	struct bytes in = BYTES_NONE;
	struct pb_field f;
	int err = 0;

	while (pb_next(&r, &f)) {
		if (pb_is(&f, 1, PB_VARINT) && f.value != 0)
			return P2P_ERR_UNSUPPORTED; /* a response, not a request */
		if (pb_is(&f, 2, PB_BYTES))
			in = f.data;
	}
	if (r.err)
		return r.err;
	*ret = (struct autonat_1_dial){0};
	dial = pb_begin(in);
	while (!err && pb_next(&dial, &f))
		if (pb_is(&f, 1, PB_BYTES))
			err = read_peer(f.data, ret);
	if (!err)
		err = dial.err;
	return !err && peer_id_is_none(&ret->peer) ? P2P_ERR_INVALID : err;
}

/* ---- writing ---- */

/* Omits zero values, as proto3 encoders do. */
static int put_uint(struct buf *out, uint32_t number, uint64_t value)
{
	return value ? pb_put_uint(out, number, value) : 0;
}

/* Appends a length-prefixed message that has `body` as field `number`, and frees `body`. */
static int put_wrapped(struct buf *out, uint32_t number, struct buf *body, int err)
{
	struct buf message = BUF_INIT;

	if (!err)
		err = pb_put_bytes(&message, number, buf_bytes(body));
	if (!err)
		err = varint_put_bytes(out, buf_bytes(&message));
	buf_deinit(&message);
	buf_deinit(body);
	return err;
}

int autonat_put(struct buf *out, const struct autonat_message *m)
{
	static const uint8_t zeros[AUTONAT_CHUNK_BYTES];
	struct buf body = BUF_INIT;
	int err = 0;

	switch (m->kind) {
	case AUTONAT_DIAL_REQUEST:
		for (size_t i = 0; !err && i < m->addr_count; i++)
			err = pb_put_bytes(&body, 1, maddr_bytes(&m->addrs[i]));
		err = err ? err : pb_put_fixed64(&body, 2, m->nonce);
		break;
	case AUTONAT_DIAL_RESPONSE:
		err = put_uint(&body, 1, m->status);
		err = err ? err : put_uint(&body, 2, m->addr);
		err = err ? err : put_uint(&body, 3, m->dial);
		break;
	case AUTONAT_DATA_REQUEST:
		err = put_uint(&body, 1, m->addr);
		err = err ? err : put_uint(&body, 2, m->bytes);
		break;
	case AUTONAT_DATA:
		err = m->bytes > sizeof(zeros) ? P2P_ERR_TOO_LARGE
					       : pb_put_bytes(&body, 1, bytes_of(zeros, (size_t)m->bytes));
		break;
	}
	return put_wrapped(out, m->kind, &body, err);
}

int autonat_back_put(struct buf *out, uint64_t nonce)
{
	struct buf message = BUF_INIT;
	int err = pb_put_fixed64(&message, 1, nonce);

	if (!err)
		err = varint_put_bytes(out, buf_bytes(&message));
	buf_deinit(&message);
	return err;
}

int autonat_back_answer_put(struct buf *out)
{
	return varint_put_bytes(out, BYTES_NONE);
}

int autonat_1_put(struct buf *out, enum autonat_1_status status, const char *text, const struct maddr *addr)
{
	struct buf message = BUF_INIT, body = BUF_INIT;
	int err = pb_put_uint(&body, 1, status);

	if (!err && *text)
		err = pb_put_bytes(&body, 2, bytes_str(text));
	if (!err && addr)
		err = pb_put_bytes(&body, 3, maddr_bytes(addr));
	if (!err)
		err = pb_put_uint(&message, 1, 1);
	if (!err)
		err = pb_put_bytes(&message, 3, buf_bytes(&body));
	if (!err)
		err = varint_put_bytes(out, buf_bytes(&message));
	buf_deinit(&message);
	buf_deinit(&body);
	return err;
}
