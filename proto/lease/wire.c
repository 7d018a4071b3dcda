/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/wire.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/lease/fields.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define AHEAD_MAX    1024
#define WIRE_VERSION 2

static const char *const request_names[] = {
	[LEASE_LOOK] = "look", [LEASE_TAKE] = "take", [LEASE_GIVE] = "give", [LEASE_MOVE] = "move"};

static const char *const vote_names[] = {
#define X(id, name) name,
	LEASE_VOTES(X)
#undef X
};

static const char *const why_names[] = {
#define X(id, name, text) name,
	LEASES_WHYS(X)
#undef X
};

static const char *const why_texts[] = {
#define X(id, name, text) text,
	LEASES_WHYS(X)
#undef X
};

_Static_assert(sizeof(struct lease_promise) == LEASE_PROMISE_BYTES, "compared byte by byte, without padding");

const char *job_name_of(const char *lease)
{
	return bytes_starts(bytes_str(lease), BYTES_LIT(LEASE_JOB_PREFIX)) ? lease + strlen(LEASE_JOB_PREFIX) : NULL;
}

const char *lease_vote_name(enum lease_vote v)
{
	return v < LEASE_VOTE_COUNT ? vote_names[v] : "no_vote";
}

const char *leases_why_name(enum leases_why why)
{
	return why_names[why];
}

const char *leases_why_text(enum leases_why why)
{
	return why_texts[why];
}

bool lease_name_is_valid(struct bytes name)
{
	if (name.len == 0 || name.len >= LEASE_NAME_SIZE)
		return false;
	for (size_t i = 0; i < name.len; i++) {
		uint8_t c = name.at[i];

		if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
			    c == '_' || c == '-'))
			return false;
	}
	return true;
}

struct lease_list lease_list_of(const struct snapshot *s)
{
	struct lease_list list = {.issued_at = s->issued_at};

	memcpy(list.hash, s->hash, sizeof(list.hash));
	return list;
}

bool lease_list_eq(const struct lease_list *a, const struct lease_list *b)
{
	return wall_cmp(a->issued_at, b->issued_at) == 0 && memcmp(a->hash, b->hash, sizeof(a->hash)) == 0;
}

/* ---- encoding ---- */

static int put_receipt(struct buf *out, const struct lease_promise *p)
{
	static const struct lease_promise none;

	if (memcmp(p, &none, sizeof(none)) == 0)
		return 0;
	return buf_put_str(out, ",\"promise\":\"") || text_base64(out, bytes_of(p->at, sizeof(p->at))) ||
	       buf_put_str(out, "\"");
}

static int put_ms(struct buf *out, const char *key, int64_t ms)
{
	return ms > 0 ? field_put_number(out, key, (uint64_t)ms) : 0;
}

int lease_ask_print(struct buf *out, const struct lease_ask *a)
{
	size_t start = out->len;

	/* Both go into the text without escaping. */
	assert(a->what < COUNT(request_names) && lease_name_is_valid(bytes_str(a->name)));
	if (buf_put_str(out, "{\"do\":\"") || buf_put_str(out, request_names[a->what]) ||
		buf_put_str(out, "\",\"name\":\"") || buf_put_str(out, a->name) || buf_put_str(out, "\"") ||
		field_put_number(out, "token", a->token) || put_ms(out, "term_ms", a->term_ms) ||
		put_ms(out, "longest_ms", a->longest_ms) || put_ms(out, "waited_ms", a->waited_ms) ||
		field_put_flag(out, "prefer", a->prefer) || field_put_list(out, &a->list) ||
		field_put_peer(out, "next", &a->next) || put_receipt(out, &a->promise) ||
		field_put_number(out, "v", WIRE_VERSION) || field_put_number(out, "epoch", a->epoch) ||
		field_put_number(out, "client", a->client) || field_put_flag(out, "holding", a->holding) ||
		field_put_flag(out, "resumed", a->resumed) || field_put_flag(out, "pinned", a->pinned) ||
		field_put_flag(out, "shorten", a->shorten) || field_put_number(out, "priority", a->priority) ||
		field_put_flag(out, "adaptive", a->adaptive) || field_put_number(out, "order", a->order) ||
		(a->why != LEASES_WHY_NONE && buf_printf(out, ",\"why\":\"%s\"", why_names[a->why])) ||
		field_put_peer(out, "to", &a->to) || field_put_peer(out, "origin", &a->origin) ||
		buf_put_str(out, "}\n")) {
		buf_truncate(out, start);
		return P2P_ERR_TOO_LARGE;
	}
	return 0;
}

int lease_answer_print(struct buf *out, const struct lease_answer *a)
{
	size_t start = out->len;

	if (buf_printf(out, "{\"vote\":\"%s\"", lease_vote_name(a->vote)) || field_put_number(out, "token", a->token) ||
		field_put_peer(out, "holder", &a->holder) || put_ms(out, "left_ms", a->left_ms) ||
		field_put_number(out, "ahead", a->ahead) || put_ms(out, "longest_ms", a->longest_ms) ||
		field_put_list(out, &a->list) || put_receipt(out, &a->promise) ||
		field_put_number(out, "v", WIRE_VERSION) || field_put_number(out, "granted", a->granted) ||
		field_put_number(out, "released", a->released) || field_put_flag(out, "disk_failed", a->disk_failed) ||
		field_put_flag(out, "writing", a->is_writing) || buf_put_str(out, "}\n")) {
		buf_truncate(out, start);
		return P2P_ERR_TOO_LARGE;
	}
	return 0;
}

/* ---- decoding ---- */

static int get_receipt(const json_t *o, struct lease_promise *ret)
{
	struct buf raw = BUF_WITH_MAX(LEASE_PROMISE_BYTES);
	struct bytes text;
	int err;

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

static int get_count(const json_t *o, const char *key, int64_t max, unsigned *ret)
{
	int64_t value;
	int err = field_get_ms(o, key, max, &value);

	*ret = (unsigned)value;
	return err;
}

/* A node that sends no version knows neither epochs nor clients, so it gets no vote and its votes do not count (L-04). */
static bool has_version(const json_t *o)
{
	return json_integer_value(json_object_get(o, "v")) >= WIRE_VERSION;
}

enum leases_why field_get_why(const json_t *o)
{
	unsigned why = LEASES_WHY_NONE;

	(void)field_get_word(o, "why", why_names, COUNT(why_names), &why);
	return (enum leases_why)why;
}

static int read_ask(const json_t *o, struct lease_ask *a)
{
	unsigned what;

	if (field_get_word(o, "do", request_names, COUNT(request_names), &what) || field_get_name(o, a->name) ||
		field_get_number(o, "token", &a->token) || field_get_ms(o, "term_ms", LEASE_TERM_MS_MAX, &a->term_ms) ||
		field_get_ms(o, "longest_ms", LEASE_TERM_MS_MAX, &a->longest_ms) ||
		field_get_ms(o, "waited_ms", LEASE_NUMBER_MAX, &a->waited_ms) ||
		message_bool(o, "prefer", false, &a->prefer) || field_get_list(o, &a->list) ||
		message_peer(o, "next", &a->next) || get_receipt(o, &a->promise) ||
		field_get_number(o, "epoch", &a->epoch) ||
		field_get_number(o, "client", &a->client) || message_bool(o, "holding", false, &a->holding) ||
		message_bool(o, "resumed", false, &a->resumed) || message_bool(o, "adaptive", false, &a->adaptive) ||
		message_bool(o, "shorten", false, &a->shorten) || message_bool(o, "pinned", false, &a->pinned) ||
		get_count(o, "priority", LEASE_PRIORITY_MAX, &a->priority) || message_peer(o, "to", &a->to) ||
		message_peer(o, "origin", &a->origin) || field_get_number(o, "order", &a->order))
		return P2P_ERR_INVALID;
	a->what = (enum lease_do)what;
	a->why = field_get_why(o);
	if (a->what != LEASE_MOVE && !has_version(o)) /* release 20270104-2200 sends a move without it */
		return P2P_ERR_INVALID;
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
	unsigned vote;

	if (field_get_word(o, "vote", vote_names, COUNT(vote_names), &vote) ||
		field_get_number(o, "token", &a->token) || message_peer(o, "holder", &a->holder) ||
		field_get_ms(o, "left_ms", LEASE_TERM_MS_MAX, &a->left_ms) ||
		get_count(o, "ahead", AHEAD_MAX, &a->ahead) ||
		field_get_ms(o, "longest_ms", LEASE_TERM_MS_MAX, &a->longest_ms) || field_get_list(o, &a->list) ||
		get_receipt(o, &a->promise) ||
		field_get_number(o, "granted", &a->granted) || field_get_number(o, "released", &a->released) ||
		message_bool(o, "disk_failed", false, &a->disk_failed) ||
		message_bool(o, "writing", false, &a->is_writing))
		return P2P_ERR_INVALID;
	a->vote = (enum lease_vote)vote;
	return has_version(o) ? 0 : P2P_ERR_INVALID;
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
