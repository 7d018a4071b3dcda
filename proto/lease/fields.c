/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/fields.h"

#include "proto/base/err.h"
#include "proto/base/text.h"

/* These run for every renewal, and buf_printf() would take most of the time. */
static int put_key(struct buf *out, const char *key)
{
	return buf_put_str(out, ",\"") || buf_put_str(out, key) || buf_put_str(out, "\":");
}

int field_put_number(struct buf *out, const char *key, uint64_t value)
{
	char digits[sizeof("18446744073709551615")];
	size_t first = sizeof(digits);

	if (value == 0)
		return 0;
	for (; value > 0; value /= 10)
		digits[--first] = (char)('0' + value % 10);
	return put_key(out, key) || buf_put(out, bytes_of(digits + first, sizeof(digits) - first));
}

int field_put_flag(struct buf *out, const char *key, bool value)
{
	return value && (put_key(out, key) || buf_put_str(out, "true"));
}

int field_put_peer(struct buf *out, const char *key, const struct peer_id *id)
{
	return !peer_id_is_none(id) && (put_key(out, key) || message_put_peer(out, id));
}

int field_put_list(struct buf *out, const struct lease_list *list)
{
	if (list->issued_at.sec == 0)
		return 0;
	return buf_put_str(out, ",\"list\":{\"issued_at\":") || message_put_time(out, list->issued_at) ||
	       buf_put_str(out, ",\"hash\":\"") || text_hex(out, bytes_of(list->hash, sizeof(list->hash))) ||
	       buf_put_str(out, "\"}");
}

int field_get_ms(const json_t *o, const char *key, int64_t max, int64_t *ret)
{
	const json_t *v = json_object_get(o, key);

	*ret = 0;
	if (!v || json_is_null(v))
		return 0;
	if (!json_is_integer(v) || json_integer_value(v) < 0 || json_integer_value(v) > max)
		return P2P_ERR_INVALID;
	*ret = json_integer_value(v);
	return 0;
}

int field_get_number(const json_t *o, const char *key, uint64_t *ret)
{
	int64_t value;
	int err = field_get_ms(o, key, LEASE_NUMBER_MAX, &value);

	*ret = (uint64_t)value;
	return err;
}

int field_get_word(const json_t *o, const char *key, const char *const *words, size_t count, unsigned *ret)
{
	struct bytes text;

	if (message_text(o, key, JSON_TEXT_MAX, &text))
		return P2P_ERR_INVALID;
	for (unsigned i = 0; i < count; i++)
		if (bytes_eq(text, bytes_str(words[i]))) {
			*ret = i;
			return 0;
		}
	return P2P_ERR_INVALID;
}

int field_get_name(const json_t *o, char ret[LEASE_NAME_SIZE])
{
	struct bytes name;

	if (message_text(o, "name", JSON_TEXT_MAX, &name) || !lease_name_is_valid(name))
		return P2P_ERR_INVALID;
	(void)text_copy(ret, LEASE_NAME_SIZE, name);
	return 0;
}

int field_get_list(const json_t *o, struct lease_list *ret)
{
	const json_t *list = json_object_get(o, "list");
	struct buf hash = BUF_WITH_MAX(SNAPSHOT_HASH_BYTES);
	struct bytes text;
	int err;

	*ret = (struct lease_list){0};
	if (!list || json_is_null(list))
		return 0;
	if (!json_is_object(list) || message_time(list, "issued_at", &ret->issued_at) || wall_is_zero(ret->issued_at) ||
		message_text(list, "hash", JSON_TEXT_MAX, &text))
		return P2P_ERR_INVALID;
	err = text_unhex(&hash, text) || hash.len != SNAPSHOT_HASH_BYTES ? P2P_ERR_INVALID : 0;
	if (!err)
		memcpy(ret->hash, hash.data, SNAPSHOT_HASH_BYTES);
	buf_deinit(&hash);
	return err;
}
