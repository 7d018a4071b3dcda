/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/message.h"

#include "proto/base/enum.h"
#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/keys/pb.h"

enum {
	FIELD_ID = 1,
	FIELD_FROM,
	FIELD_TO,
	FIELD_GROUP,
	FIELD_TOPIC,
	FIELD_TYPE,
	FIELD_BODY,
	FIELD_CREATED,
	FIELD_EXPIRES,
	FIELD_REPLY,
	FIELD_WANTS_RECEIPT,
	FIELD_READ,
	FIELD_SIGNATURE, /* must be written last */
	FIELD_ATTEMPT,
	FIELD_OUTPUT,
	FIELD_ERRORS,
	FIELD_REJECTION,
};

enum { SIGNATURE_PROOF = 1, SIGNATURE_SIG };
enum { ACKS_STORED = 1, ACKS_REFUSED };
enum { REFUSED_ID = 1, REFUSED_WHY };

#define NUMBERED_LABEL(id, number, name, text) [number] = {name, text},
static const struct enum_label refusals[] = {MESSAGE_REFUSALS(NUMBERED_LABEL)};

const char *message_refusal_name(enum message_refusal r)
{
	return ENUM_GET(refusals, r).name;
}

const char *message_refusal_text(enum message_refusal r)
{
	return ENUM_GET(refusals, r).text;
}

bool message_refusal_is_rejection(uint64_t r)
{
	return r == MESSAGE_EXPIRED || (r >= MESSAGE_REJECTED && r <= MESSAGE_WRONG_SENDER);
}

/* ---- ids ---- */

void message_id_make(struct message_id *ret, int64_t unix_ms, struct rng *rng)
{
	rng_fill(rng, ret->at, sizeof(ret->at));
	for (int i = 0; i < 6; i++)
		ret->at[i] = (uint8_t)((uint64_t)unix_ms >> (40 - 8 * i));
	ret->at[6] = (uint8_t)(0x70 | (ret->at[6] & 0x0f));
	ret->at[8] = (uint8_t)(0x80 | (ret->at[8] & 0x3f));
}

char *message_id_text(const struct message_id *id, char *to)
{
	char *at = to;

	for (size_t i = 0; i < sizeof(id->at); i++) {
		if (i == 4 || i == 6 || i == 8 || i == 10)
			*at++ = '-';
		*at++ = "0123456789abcdef"[id->at[i] >> 4];
		*at++ = "0123456789abcdef"[id->at[i] & 15];
	}
	*at = '\0';
	return to;
}

int message_id_parse(struct bytes text, struct message_id *ret)
{
	struct message_id id;
	size_t at = 0;

	if (text.len != MESSAGE_ID_TEXT_SIZE - 1)
		return P2P_ERR_INVALID;
	for (size_t i = 0; i < sizeof(id.at); i++, at += 2) {
		int high, low;

		if ((i == 4 || i == 6 || i == 8 || i == 10) && text.at[at++] != '-')
			return P2P_ERR_INVALID;
		high = number_decode_digit(text.at[at]);
		low = number_decode_digit(text.at[at + 1]);
		if (high < 0 || low < 0)
			return P2P_ERR_INVALID;
		id.at[i] = (uint8_t)(high << 4 | low);
	}
	*ret = id;
	return 0;
}

/* ---- messages ---- */

bool message_topic_is_valid(struct bytes topic)
{
	if (topic.len == 0 || topic.len > MESSAGE_TOPIC_MAX)
		return false;
	for (size_t i = 0; i < topic.len; i++) {
		uint8_t c = topic.at[i];

		if ((c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '.' && c != '_' && c != '-')
			return false;
	}
	return topic.at[0] != '.'; /* it names a file of /etc/p2pos/handlers.d */
}

bool message_type_is_valid(struct bytes type)
{
	if (type.len > MESSAGE_TYPE_MAX || !memchr(type.at, '/', type.len))
		return false;
	for (size_t i = 0; i < type.len; i++)
		if (type.at[i] < 0x20 || type.at[i] > 0x7e)
			return false;
	return true;
}

static int validate_message(const struct message *m)
{
	int64_t life = m->expires_ms - m->created_ms;

	if (m->body.len > MESSAGE_BODY_MAX)
		return P2P_ERR_TOO_LARGE;
	if (peer_id_is_none(&m->from) || peer_id_is_none(&m->to) || m->created_ms <= 0 || life < MESSAGE_LIFE_MS_MIN ||
		life > MESSAGE_LIFE_MS_MAX)
		return P2P_ERR_INVALID;
	if ((m->topic.len && !message_topic_is_valid(m->topic)) || (m->type.len && !message_type_is_valid(m->type)))
		return P2P_ERR_INVALID;
	if (m->read.len % sizeof(m->id.at) || m->read.len > MESSAGE_RECEIPT_IDS_MAX * sizeof(m->id.at))
		return P2P_ERR_INVALID;
	return 0;
}

int message_encode(struct buf *out, const struct message *m)
{
	size_t before = out->len;
	int err = validate_message(m);

	if (!err) /* one allocation; the other fields rarely exceed 256 bytes */
		err = buf_reserve(out, m->body.len + m->read.len + 256);
#define PUT(field, data)                                                                                               \
	if (!err)                                                                                                      \
	err = pb_put_bytes(out, field, data)
#define PUT_UINT(field, value)                                                                                         \
	if (!err)                                                                                                      \
	err = pb_put_uint(out, field, value)

	PUT(FIELD_ID, bytes_of(m->id.at, sizeof(m->id.at)));
	PUT(FIELD_FROM, peer_id_bytes(&m->from));
	PUT(FIELD_TO, peer_id_bytes(&m->to));
	if (m->has_group)
		PUT(FIELD_GROUP, bytes_of(m->group.at, sizeof(m->group.at)));
	if (m->topic.len)
		PUT(FIELD_TOPIC, m->topic);
	if (m->type.len)
		PUT(FIELD_TYPE, m->type);
	if (m->body.len)
		PUT(FIELD_BODY, m->body);
	PUT_UINT(FIELD_CREATED, (uint64_t)m->created_ms);
	PUT_UINT(FIELD_EXPIRES, (uint64_t)m->expires_ms);
	if (m->is_reply)
		PUT(FIELD_REPLY, bytes_of(m->in_reply_to.at, sizeof(m->in_reply_to.at)));
	if (m->wants_receipt)
		PUT_UINT(FIELD_WANTS_RECEIPT, 1);
	if (m->read.len)
		PUT(FIELD_READ, m->read);
	if (m->attempt)
		PUT_UINT(FIELD_ATTEMPT, m->attempt);
	if (m->output.len)
		PUT(FIELD_OUTPUT, m->output);
	if (m->errors.len)
		PUT(FIELD_ERRORS, m->errors);
	if (m->rejection)
		PUT_UINT(FIELD_REJECTION, m->rejection);
#undef PUT
#undef PUT_UINT
	if (!err && out->len - before > MESSAGE_BYTES_MAX)
		err = P2P_ERR_TOO_LARGE;
	if (err)
		buf_truncate(out, before);
	return err;
}

#define SIGNATURE_PURPOSE "p2pos-message|"

void message_signed_text(struct buf *out, struct bytes raw)
{
	(void)buf_put_str(out, SIGNATURE_PURPOSE);
	(void)buf_put(out, raw);
}

int message_attach_signature(struct buf *raw, const struct signature *sig, const struct admin_proof *proof)
{
	struct buf json = BUF_INIT, inner = BUF_INIT;
	int err = admin_proof_print(&json, proof);

	if (!err)
		err = pb_put_bytes(&inner, SIGNATURE_PROOF, buf_bytes(&json));
	if (!err)
		err = pb_put_bytes(&inner, SIGNATURE_SIG, bytes_of(sig->at, sizeof(sig->at)));
	if (!err && raw->len + inner.len + 8 > MESSAGE_BYTES_MAX)
		err = P2P_ERR_TOO_LARGE;
	if (!err)
		err = pb_put_bytes(raw, FIELD_SIGNATURE, buf_bytes(&inner));
	buf_deinit(&json);
	buf_deinit(&inner);
	return err;
}

int message_verify(const struct message *m, struct admin_proof *ret_proof)
{
	if (!m->is_signed || admin_proof_parse(m->proof, ret_proof))
		return P2P_ERR_INVALID;
	return signature_verify_as(&ret_proof->peer, SIGNATURE_PURPOSE, m->before_signature, m->sig);
}

static int parse_signature(struct bytes raw, struct message *m)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;

	m->is_signed = true;
	while (pb_next(&pb, &f))
		if (pb_is(&f, SIGNATURE_PROOF, PB_BYTES))
			m->proof = f.data;
		else if (pb_is(&f, SIGNATURE_SIG, PB_BYTES))
			m->sig = f.data;
	return pb.err ? P2P_ERR_INVALID : 0;
}

static int parse_id(struct bytes raw, struct message_id *ret)
{
	if (raw.len != sizeof(ret->at))
		return P2P_ERR_INVALID;
	memcpy(ret->at, raw.at, raw.len);
	return 0;
}

static int parse_time(uint64_t ms, int64_t *ret)
{
	if (ms > INT64_MAX / 2) /* so that differences do not overflow */
		return P2P_ERR_INVALID;
	*ret = (int64_t)ms;
	return 0;
}

static int parse_field(const struct pb_field *f, struct message *m, bool *has_id)
{
	if (f->wire == PB_VARINT)
		switch (f->number) {
		case FIELD_CREATED: return parse_time(f->value, &m->created_ms);
		case FIELD_EXPIRES: return parse_time(f->value, &m->expires_ms);
		case FIELD_WANTS_RECEIPT: m->wants_receipt = f->value != 0; return 0;
		case FIELD_ATTEMPT: m->attempt = f->value <= INT32_MAX ? (unsigned)f->value : 0; return 0;
		case FIELD_REJECTION:
			m->rejection = message_refusal_is_rejection(f->value) ? (unsigned)f->value : 0;
			return 0;
		default: return 0;
		}
	if (f->wire != PB_BYTES)
		return 0;
	switch (f->number) {
	case FIELD_ID: *has_id = true; return parse_id(f->data, &m->id);
	case FIELD_OUTPUT: m->output = f->data; return 0;
	case FIELD_ERRORS: m->errors = f->data; return 0;
	case FIELD_FROM: return peer_id_from_bytes(f->data, &m->from);
	case FIELD_TO: return peer_id_from_bytes(f->data, &m->to);
	case FIELD_GROUP: m->has_group = true; return parse_id(f->data, &m->group);
	case FIELD_TOPIC: m->topic = f->data; return 0;
	case FIELD_TYPE: m->type = f->data; return 0;
	case FIELD_BODY: m->body = f->data; return 0;
	case FIELD_REPLY: m->is_reply = true; return parse_id(f->data, &m->in_reply_to);
	case FIELD_READ: m->read = f->data; return 0;
	case FIELD_SIGNATURE: return parse_signature(f->data, m);
	default: return 0; /* fields of later versions are ignored */
	}
}

int message_parse(struct bytes raw, struct message *ret)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;
	bool has_id = false;
	int err = raw.len > MESSAGE_BYTES_MAX ? P2P_ERR_TOO_LARGE : 0;

	*ret = (struct message){0};
	for (size_t at = 0; !err && pb_next(&pb, &f); at = pb.in.pos) {
		if (ret->is_signed) /* nothing may be added to what an admin has signed */
			return P2P_ERR_INVALID;
		ret->before_signature = bytes_head(raw, at);
		err = parse_field(&f, ret, &has_id);
	}
	if (!err && (pb.err || !has_id))
		err = P2P_ERR_INVALID;
	return err ? err : validate_message(ret);
}

/* ---- acknowledgements ---- */

static int encode_ack(struct buf *out, const struct message_ack *v)
{
	struct bytes id = bytes_of(v->id.at, sizeof(v->id.at));
	struct buf inner = BUF_WITH_MAX(32);
	int err;

	if (v->refusal == MESSAGE_NONE)
		return pb_put_bytes(out, ACKS_STORED, id);
	err = pb_put_bytes(&inner, REFUSED_ID, id);
	if (!err)
		err = pb_put_uint(&inner, REFUSED_WHY, v->refusal);
	if (!err)
		err = pb_put_bytes(out, ACKS_REFUSED, buf_bytes(&inner));
	buf_deinit(&inner);
	return err;
}

int message_encode_acks(struct buf *out, const struct message_ack *acks, size_t count)
{
	size_t before = out->len;
	int err = count > MESSAGE_ACKS_MAX ? P2P_ERR_TOO_LARGE : 0;

	for (size_t i = 0; i < count && !err; i++)
		err = encode_ack(out, &acks[i]);
	if (err)
		buf_truncate(out, before);
	return err;
}

static bool is_sent_refusal(uint64_t r)
{
	return (r > MESSAGE_NONE && r <= MESSAGE_DENIED) || r == MESSAGE_HISTORY_FULL;
}

static int parse_refusal(struct bytes raw, struct message_ack *ret)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;
	int err = P2P_ERR_INVALID;

	ret->refusal = MESSAGE_INVALID;
	while (pb_next(&pb, &f))
		if (pb_is(&f, REFUSED_ID, PB_BYTES))
			err = parse_id(f.data, &ret->id);
		else if (pb_is(&f, REFUSED_WHY, PB_VARINT) && is_sent_refusal(f.value))
			ret->refusal = (enum message_refusal)f.value;
	return pb.err ? P2P_ERR_INVALID : err;
}

int message_parse_acks(struct bytes raw, struct message_ack *ret, size_t *ret_count)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;
	int err = 0;

	*ret_count = 0;
	while (!err && pb_next(&pb, &f)) {
		struct message_ack *v = &ret[*ret_count];

		if (!pb_is(&f, ACKS_STORED, PB_BYTES) && !pb_is(&f, ACKS_REFUSED, PB_BYTES))
			continue;
		if (*ret_count == MESSAGE_ACKS_MAX)
			return P2P_ERR_TOO_LARGE;
		v->refusal = MESSAGE_NONE;
		err = f.number == ACKS_STORED ? parse_id(f.data, &v->id) : parse_refusal(f.data, v);
		++*ret_count;
	}
	return err ? err : pb.err ? P2P_ERR_INVALID : 0;
}
