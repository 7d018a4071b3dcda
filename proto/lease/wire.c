/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/wire.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

#define NUMBER_MAX (INT64_C(1) << 53) /* of JSON, where every reader agrees */

static const char *const deeds[] = {
	[LEASE_LOOK] = "look", [LEASE_TAKE] = "take", [LEASE_GIVE] = "give", [LEASE_MOVE] = "move"};

_Static_assert(sizeof(struct lease_promise) == LEASE_PROMISE_BYTES, "compared byte by byte, without gaps");

const char *lease_vote_name(enum lease_vote v)
{
	static const char *const names[] = {
#define X(id, name) name,
		LEASE_VOTES(X)
#undef X
	};

	return v < LEASE_VOTE_COUNT ? names[v] : "no_vote";
}

bool lease_name_is_valid(struct bytes name)
{
	if (name.len == 0 || name.len >= LEASE_NAME_SIZE)
		return false;
	for (size_t i = 0; i < name.len; i++) {
		uint8_t c = name.at[i];

		if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
			    c == '.' || c == '_' || c == '-'))
			return false;
	}
	return true;
}

/* ---- printing: every member but the first begins with a comma ---- */

static int put_number(struct buf *out, const char *key, int64_t v)
{
	return v > 0 ? buf_printf(out, ",\"%s\":%lld", key, (long long)v) : 0;
}

static int put_peer(struct buf *out, const char *key, const struct peer_id *id)
{
	if (peer_id_is_none(id))
		return 0;
	return buf_printf(out, ",\"%s\":", key) || message_put_peer(out, id) ? P2P_ERR_TOO_LARGE : 0;
}

static int put_list(struct buf *out, const struct snapshot_stamp *s)
{
	if (s->issued_at.sec == 0)
		return 0;
	return buf_put_str(out, ",\"list\":{\"issued_at\":") || message_put_time(out, s->issued_at) ||
			       buf_put_str(out, ",\"hash\":\"") ||
			       text_hex(out, bytes_of(s->hash, sizeof(s->hash))) ||
			       buf_put_str(out, "\"}")
		       ? P2P_ERR_TOO_LARGE
		       : 0;
}

static bool is_none(const struct lease_promise *p)
{
	static const struct lease_promise none;

	return memcmp(p, &none, sizeof(none)) == 0;
}

static int put_promise(struct buf *out, const struct lease_promise *p)
{
	if (is_none(p))
		return 0;
	return buf_put_str(out, ",\"promise\":\"") || text_base64(out, bytes_of(p->at, sizeof(p->at))) ||
			       buf_put_str(out, "\"")
		       ? P2P_ERR_TOO_LARGE
		       : 0;
}

int lease_ask_print(struct buf *out, const struct lease_ask *a)
{
	size_t start = out->len;

	/* Both go into the text as they are. */
	assert(a->what < sizeof(deeds) / sizeof(deeds[0]) && lease_name_is_valid(bytes_str(a->name)));
	if (!buf_printf(out, "{\"do\":\"%s\",\"name\":\"%s\"", deeds[a->what], a->name) &&
		!put_number(out, "token", (int64_t)a->token) && !put_number(out, "term_ms", a->term_ms) &&
		!put_number(out, "longest_ms", a->longest_ms) &&
		!put_number(out, "waited_ms", a->waited_ms) &&
		(!a->prefer || !buf_put_str(out, ",\"prefer\":true")) && !put_list(out, &a->list) &&
		!put_peer(out, "next", &a->next) && !put_promise(out, &a->promise) &&
		!buf_put_str(out, "}\n"))
		return 0;
	buf_truncate(out, start);
	return P2P_ERR_TOO_LARGE;
}

int lease_answer_print(struct buf *out, const struct lease_answer *a)
{
	size_t start = out->len;

	if (!buf_printf(out, "{\"vote\":\"%s\"", lease_vote_name(a->vote)) &&
		!put_number(out, "token", (int64_t)a->token) && !put_peer(out, "holder", &a->holder) &&
		!put_number(out, "left_ms", a->left_ms) && !put_number(out, "ahead", a->ahead) &&
		!put_number(out, "longest_ms", a->longest_ms) && !put_list(out, &a->list) &&
		!put_promise(out, &a->promise) && !buf_put_str(out, "}\n"))
		return 0;
	buf_truncate(out, start);
	return P2P_ERR_TOO_LARGE;
}

/* ---- reading ---- */

/* A whole number from 0 to `max`; 0 when it is not there. */
static int number(const json_t *o, const char *key, int64_t max, int64_t *ret)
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

static int word(const json_t *o, const char *key, const char *(*name)(unsigned), unsigned count,
	unsigned *ret)
{
	struct bytes text;

	if (message_text(o, key, JSON_TEXT_MAX, &text))
		return P2P_ERR_INVALID;
	for (*ret = 0; *ret < count; ++*ret)
		if (bytes_eq(text, bytes_str(name(*ret))))
			return 0;
	return P2P_ERR_INVALID;
}

static const char *deed_name(unsigned i)
{
	return deeds[i];
}

static const char *vote_name(unsigned i)
{
	return lease_vote_name((enum lease_vote)i);
}

static int list_stamp(const json_t *o, struct snapshot_stamp *ret)
{
	const json_t *list = json_object_get(o, "list");
	struct buf hash = BUF_WITH_MAX(SNAPSHOT_HASH_BYTES);
	struct bytes text;
	int err;

	*ret = (struct snapshot_stamp){0};
	if (!list || json_is_null(list))
		return 0;
	if (!json_is_object(list) || message_time(list, "issued_at", &ret->issued_at) ||
		wall_is_zero(ret->issued_at) || message_text(list, "hash", JSON_TEXT_MAX, &text))
		return P2P_ERR_INVALID;
	err = text_unhex(&hash, text) || hash.len != SNAPSHOT_HASH_BYTES ? P2P_ERR_INVALID : 0;
	if (!err)
		memcpy(ret->hash, hash.data, SNAPSHOT_HASH_BYTES);
	buf_deinit(&hash);
	return err;
}

static int promise(const json_t *o, struct lease_promise *ret)
{
	struct buf raw = BUF_WITH_MAX(LEASE_PROMISE_BYTES);
	struct bytes text;
	int err;

	*ret = (struct lease_promise){0};
	if (message_text(o, "promise", JSON_TEXT_MAX, &text))
		return P2P_ERR_INVALID;
	if (text.len == 0)
		return 0;
	err = text_unbase64(&raw, text) || raw.len != LEASE_PROMISE_BYTES ? P2P_ERR_INVALID : 0;
	if (!err)
		memcpy(ret->at, raw.data, LEASE_PROMISE_BYTES);
	buf_deinit(&raw);
	return err;
}

static int read_ask(const json_t *o, struct lease_ask *a)
{
	struct bytes name;
	unsigned what;
	int64_t token;

	if (word(o, "do", deed_name, sizeof(deeds) / sizeof(deeds[0]), &what) || message_text(o, "name", JSON_TEXT_MAX, &name) ||
		!lease_name_is_valid(name) || number(o, "token", NUMBER_MAX, &token) ||
		number(o, "term_ms", LEASE_TERM_MS_MAX, &a->term_ms) ||
		number(o, "longest_ms", LEASE_TERM_MS_MAX, &a->longest_ms) ||
		number(o, "waited_ms", NUMBER_MAX, &a->waited_ms) ||
		message_bool(o, "prefer", false, &a->prefer) || list_stamp(o, &a->list) ||
		message_peer(o, "next", &a->next) || promise(o, &a->promise))
		return P2P_ERR_INVALID;
	a->what = (enum lease_do)what;
	a->token = (uint64_t)token;
	(void)text_copy(a->name, sizeof(a->name), name);
	/* A token of nothing and a term out of range promise nothing. */
	if (a->what != LEASE_LOOK && a->token == 0)
		return P2P_ERR_INVALID;
	return (a->what == LEASE_LOOK || a->what == LEASE_TAKE) && a->term_ms < LEASE_TERM_MS_MIN ? P2P_ERR_INVALID : 0;
}

int lease_ask_parse(struct bytes json, struct lease_ask *ret)
{
	struct lease_ask a = {0};
	json_t *o;
	int err = message_load(json, &LEASE_LIMITS, &o);

	if (err)
		return err;
	err = read_ask(o, &a);
	json_decref(o);
	if (!err)
		*ret = a;
	return err;
}

static int read_answer(const json_t *o, struct lease_answer *a)
{
	int64_t token, ahead;
	unsigned vote;

	if (word(o, "vote", vote_name, LEASE_VOTE_COUNT, &vote) ||
		number(o, "token", NUMBER_MAX, &token) || message_peer(o, "holder", &a->holder) ||
		number(o, "left_ms", LEASE_TERM_MS_MAX, &a->left_ms) ||
		number(o, "ahead", 1024, &ahead) ||
		number(o, "longest_ms", LEASE_TERM_MS_MAX, &a->longest_ms) ||
		list_stamp(o, &a->list) || promise(o, &a->promise))
		return P2P_ERR_INVALID;
	a->vote = (enum lease_vote)vote;
	a->token = (uint64_t)token;
	a->ahead = (unsigned)ahead;
	return 0;
}

int lease_answer_parse(struct bytes json, struct lease_answer *ret)
{
	struct lease_answer a = {0};
	json_t *o;
	int err = message_load(json, &LEASE_LIMITS, &o);

	if (err)
		return err;
	err = read_answer(o, &a);
	json_decref(o);
	if (!err)
		*ret = a;
	return err;
}
