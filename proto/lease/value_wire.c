/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/value_wire.h"

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/lease/fields.h"

static const char *const kind_names[] = {[VALUE_READ] = "read",
	[VALUE_PREPARE] = "prepare",
	[VALUE_ACCEPT] = "accept",
	[VALUE_OK] = "ok",
	[VALUE_OUTBID] = "outbid",
	[VALUE_FENCED] = "fenced",
	[VALUE_FULL] = "full",
	[VALUE_BUSY] = "busy"};

int value_ballot_cmp(struct value_ballot a, struct value_ballot b)
{
	if (a.token != b.token)
		return a.token < b.token ? -1 : 1;
	return a.round < b.round ? -1 : a.round > b.round;
}

int value_record_put_fields(struct buf *out, const struct value_record *r)
{
	if (buf_printf(out, "\"name\":\"%s\"", r->name) || field_put_number(out, "token", r->promised.token) ||
		field_put_number(out, "round", r->promised.round) ||
		field_put_number(out, "accepted_token", r->accepted.token) ||
		field_put_number(out, "accepted_round", r->accepted.round) ||
		field_put_number(out, "writer", r->value.writer))
		return P2P_ERR_TOO_LARGE;
	if (r->value.len == 0)
		return 0;
	return buf_put_str(out, ",\"text\":\"") || text_base64(out, bytes_of(r->value.text, r->value.len)) ||
	       buf_put_str(out, "\"");
}

int value_message_print(struct buf *out, const struct value_message *m)
{
	size_t start = out->len;

	if (buf_printf(out, "{\"kind\":\"%s\",", kind_names[m->kind]) || value_record_put_fields(out, &m->record) ||
		field_put_number(out, "epoch", m->epoch) || field_put_flag(out, "write", m->is_write) ||
		field_put_peer(out, "to", &m->to) || buf_put_str(out, "}\n")) {
		buf_truncate(out, start);
		return P2P_ERR_TOO_LARGE;
	}
	return 0;
}

static int get_text(const json_t *o, struct lease_value *ret)
{
	struct buf raw = BUF_WITH_MAX(LEASE_VALUE_BYTES_MAX);
	struct bytes text;
	int err = message_text(o, "text", LEASE_VALUE_TEXT_MAX, &text);

	if (!err && text.len > 0)
		err = text_unbase64(&raw, text);
	if (!err && raw.len > 0) {
		memcpy(ret->text, raw.data, raw.len);
		ret->len = raw.len;
	}
	buf_deinit(&raw);
	return err;
}

int value_record_get_fields(const json_t *o, struct value_record *ret)
{
	*ret = (struct value_record){0};
	if (!json_is_object(o) || field_get_name(o, ret->name) || field_get_number(o, "token", &ret->promised.token) ||
		field_get_number(o, "round", &ret->promised.round) ||
		field_get_number(o, "accepted_token", &ret->accepted.token) ||
		field_get_number(o, "accepted_round", &ret->accepted.round) ||
		field_get_number(o, "writer", &ret->value.writer) || get_text(o, &ret->value))
		return P2P_ERR_INVALID;
	return value_ballot_cmp(ret->accepted, ret->promised) > 0 ? P2P_ERR_INVALID : 0;
}

int value_message_parse(struct bytes json, struct value_message *ret)
{
	unsigned kind = 0;
	json_t *o;
	int err = message_load(json, &LEASE_VALUE_LIMITS, &o);

	if (err)
		return err;
	if (field_get_word(o, "kind", kind_names, sizeof(kind_names) / sizeof(kind_names[0]), &kind) ||
		value_record_get_fields(o, &ret->record) || field_get_number(o, "epoch", &ret->epoch) ||
		message_bool(o, "write", false, &ret->is_write) || message_peer(o, "to", &ret->to))
		err = P2P_ERR_INVALID;
	ret->kind = (enum value_kind)kind;
	json_decref(o);
	return err;
}
