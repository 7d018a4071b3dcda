/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/reset.h"

#include "proto/base/err.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

#include <assert.h>

#define PIECES_PER_STRING 15 /* keeps each string below JSON_TEXT_MAX, which older parsers also enforce */

#define KEY_PIECES (sizeof(struct key_public) / RESET_VOID_BYTES)
/* The exempt snapshot is identified by the second half of its hash, because older versions would read the first half as
 * a voided snapshot. 128 bits are enough to prevent a second preimage. */
#define EXEMPT_PIECES 2
#define EXEMPT_OFFSET 16

static const uint8_t revoked_mark[RESET_VOID_BYTES] = {'r', 'e', 'v', 'o', 'k', 'e', 'd', '!'};
static const uint8_t exempt_mark[RESET_VOID_BYTES] = {'s', 't', 'a', 'n', 'd', 'i', 'n', 'g'};
static const uint8_t former_mark[RESET_VOID_BYTES] = {'f', 'o', 'r', 'm', 'e', 'r', 'l', 'y'};

enum item { ITEM_VOIDED, ITEM_REVOKED, ITEM_EXEMPT, ITEM_FORMER_KEY };

/* Decodes the item at piece `*i`, and advances `*i` to the next item. A marker without enough pieces after it is read
 * as a snapshot hash. */
static enum item next_item(const struct reset *r, size_t *i, const uint8_t **ret_at)
{
	const uint8_t *at = r->voided[*i];
	size_t left = r->void_count - *i - 1;

	assert(r->void_count <= RESET_VOID_MAX && *i < r->void_count);
	if (left >= KEY_PIECES && memcmp(at, revoked_mark, RESET_VOID_BYTES) == 0) {
		*ret_at = at + RESET_VOID_BYTES;
		*i += 1 + KEY_PIECES;
		return ITEM_REVOKED;
	}
	if (left >= KEY_PIECES && memcmp(at, former_mark, RESET_VOID_BYTES) == 0) {
		*ret_at = at + RESET_VOID_BYTES;
		*i += 1 + KEY_PIECES;
		return ITEM_FORMER_KEY;
	}
	if (left >= EXEMPT_PIECES && memcmp(at, exempt_mark, RESET_VOID_BYTES) == 0) {
		*ret_at = at + RESET_VOID_BYTES;
		*i += 1 + EXEMPT_PIECES;
		return ITEM_EXEMPT;
	}
	*ret_at = at;
	(*i)++;
	return ITEM_VOIDED;
}

static bool has_item(const struct reset *r, enum item what, const uint8_t *bytes, size_t len)
{
	const uint8_t *at;

	for (size_t i = 0; i < r->void_count;)
		if (next_item(r, &i, &at) == what && memcmp(at, bytes, len) == 0)
			return true;
	return false;
}

/* Appends a complete item, or nothing if it does not fit. */
static bool append_item(struct reset *r, const uint8_t mark[RESET_VOID_BYTES], const uint8_t *bytes, size_t pieces)
{
	if (r->void_count + 1 + pieces > RESET_VOID_MAX)
		return false;
	memcpy(r->voided[r->void_count], mark, RESET_VOID_BYTES);
	memcpy(r->voided[r->void_count + 1], bytes, pieces * RESET_VOID_BYTES);
	r->void_count += 1 + pieces;
	return true;
}

bool reset_is_void(const struct reset *r, const uint8_t hash[32])
{
	return has_item(r, ITEM_VOIDED, hash, RESET_VOID_BYTES);
}

bool reset_void(struct reset *r, const uint8_t hash[32])
{
	return reset_is_void(r, hash) || append_item(r, hash, hash, 0);
}

bool reset_revoked_at(const struct reset *r, size_t i, struct peer_id *ret)
{
	struct key_public key;
	const uint8_t *at;

	for (size_t k = 0; k < r->void_count;) {
		if (next_item(r, &k, &at) != ITEM_REVOKED || i-- > 0)
			continue;
		memcpy(key.at, at, sizeof(key.at));
		key_peer_id(&key, ret);
		return true;
	}
	return false;
}

bool reset_is_revoked(const struct reset *r, const struct peer_id *admin)
{
	struct bytes key;

	return peer_id_ed25519(admin, &key) == 0 && has_item(r, ITEM_REVOKED, key.at, key.len);
}

bool reset_revoke(struct reset *r, const struct peer_id *admin)
{
	struct peer_id last;
	struct bytes key;

	if (peer_id_ed25519(admin, &key))
		return false;
	return reset_is_revoked(r, admin) ||
	       (!reset_revoked_at(r, RESET_REVOKED_MAX - 1, &last) && append_item(r, revoked_mark, key.at, KEY_PIECES));
}

void reset_put_former_key(struct reset *r, const struct key_public *key)
{
	assert(r->void_count + 1 + KEY_PIECES <= RESET_VOID_MAX);
	(void)append_item(r, former_mark, key->at, KEY_PIECES);
}

bool reset_get_former_key(const struct reset *r, struct key_public *ret)
{
	const uint8_t *at;

	for (size_t i = 0; i < r->void_count;) {
		if (next_item(r, &i, &at) != ITEM_FORMER_KEY)
			continue;
		memcpy(ret->at, at, sizeof(ret->at));
		return true;
	}
	return false;
}

struct reset reset_after(const struct reset *last, wall_t from, const uint8_t *exempt_hash)
{
	struct reset r = {.number = last->number + 1, .from = from, .until = from};
	struct key_public former;
	struct peer_id admin;

	if (exempt_hash)
		(void)append_item(&r, exempt_mark, exempt_hash + EXEMPT_OFFSET,
			EXEMPT_PIECES); /* all of this fits into an empty reset */
	if (reset_get_former_key(last, &former))
		reset_put_former_key(&r, &former);
	for (size_t i = 0; reset_revoked_at(last, i, &admin); i++)
		(void)reset_revoke(&r, &admin);
	return r;
}

void reset_inherit_voided(struct reset *r, const struct reset *last)
{
	const uint8_t *hash;

	if (!last->number || wall_cmp(last->until, r->from) <= 0)
		return;
	if (wall_cmp(last->until, r->until) > 0)
		r->until = last->until;
	for (size_t i = 0; i < last->void_count;)
		if (next_item(last, &i, &hash) == ITEM_VOIDED)
			(void)reset_void(r, hash);
}

bool reset_is_exempt(const struct reset *r, const uint8_t hash[32])
{
	return has_item(r, ITEM_EXEMPT, hash + EXEMPT_OFFSET, EXEMPT_PIECES * (size_t)RESET_VOID_BYTES);
}

bool reset_refuses(const struct reset *r, const struct peer_id *issuer, const uint8_t hash[32])
{
	return reset_is_revoked(r, issuer) && !reset_is_exempt(r, hash);
}

static void signed_text(struct buf *out, const struct reset *r, const char *cluster_id)
{
	char from[RFC3339_SIZE], until[RFC3339_SIZE];

	/* Appending cannot fail, because the buffer has no size limit. */
	(void)buf_printf(out, "p2pos/reset|%s|%lld|%s|%s|", cluster_id, (long long)r->number,
		rfc3339_text(r->from, from), rfc3339_text(r->until, until));
	(void)text_hex(out, bytes_of(r->voided, r->void_count * RESET_VOID_BYTES));
}

void reset_sign(struct reset *r, const char *cluster_id, const struct key_pair *system)
{
	struct buf text = BUF_INIT;

	assert(r->number > 0 && wall_cmp(r->from, r->until) <= 0);
	signed_text(&text, r, cluster_id);
	signature_make(system, buf_bytes(&text), &r->sig);
	buf_deinit(&text);
}

int reset_verify(const struct reset *r, const char *cluster_id, const struct key_public *system)
{
	struct buf text = BUF_INIT;
	int err;

	signed_text(&text, r, cluster_id);
	err = signature_verify(system, buf_bytes(&text), &r->sig);
	buf_deinit(&text);
	return err ? P2P_ERR_SIGNATURE : 0;
}

static int read_void(const json_t *array, struct reset *r)
{
	struct buf all = BUF_WITH_MAX(sizeof(r->voided));
	const json_t *v;
	size_t i;
	int err = json_is_array(array) ? 0 : P2P_ERR_INVALID;

	json_array_foreach(array, i, v) if (!err) err =
		!json_is_string(v) ? P2P_ERR_INVALID
				   : text_unhex(&all, bytes_of(json_string_value(v), json_string_length(v)));
	if (!err && all.len % RESET_VOID_BYTES)
		err = P2P_ERR_INVALID;
	if (!err && all.len) {
		memcpy(r->voided, all.data, all.len);
		r->void_count = all.len / RESET_VOID_BYTES;
	}
	buf_deinit(&all);
	return err ? P2P_ERR_INVALID : 0;
}

int reset_from_json(const struct json_t *o, struct reset *ret)
{
	const json_t *number = json_object_get(o, "number");
	struct reset r = {0};

	if (!json_is_integer(number) || json_integer_value(number) < 1 ||
		json_integer_value(number) > RESET_NUMBER_MAX ||
		message_time(o, "from", &r.from) || message_time(o, "until", &r.until) ||
		wall_is_zero(r.from) || wall_cmp(r.from, r.until) > 0 || message_signature(o, &r.sig) ||
		read_void(json_object_get(o, "void"), &r))
		return P2P_ERR_INVALID;
	r.number = json_integer_value(number);
	*ret = r;
	return 0;
}

int reset_parse(struct bytes json, struct reset *ret)
{
	static const struct json_limits limits = {4096, 32, JSON_TEXT_MAX};
	json_t *o;
	int err;

	if (message_load(json, &limits, &o))
		return P2P_ERR_INVALID;
	err = reset_from_json(o, ret);
	json_decref(o);
	return err;
}

static int print_void(struct buf *out, const struct reset *r)
{
	int err = 0;

	for (size_t i = 0; !err && i < r->void_count; i++) {
		if (i % PIECES_PER_STRING == 0)
			err = buf_put_str(out, i ? "\",\"" : "\"");
		if (!err)
			err = text_hex(out, bytes_of(r->voided[i], RESET_VOID_BYTES));
	}
	return err || !r->void_count ? err : buf_put_u8(out, '"');
}

int reset_print(struct buf *out, const struct reset *r)
{
	assert(r->number > 0);
	if (!buf_printf(out, "{\"number\":%lld,\"from\":", (long long)r->number) &&
		!message_put_time(out, r->from) && !buf_put_str(out, ",\"until\":") &&
		!message_put_time(out, r->until) && !buf_put_str(out, ",\"void\":[") &&
		!print_void(out, r) && !buf_put_str(out, "],\"sig\":") &&
		!message_put_signature(out, &r->sig) && !buf_put_u8(out, '}'))
		return 0;
	return P2P_ERR_TOO_LARGE;
}
