/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/claims.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

static const char *const state_names[] = {
	[CLAIM_WAITING] = "waiting", [CLAIM_SENDING] = "sending", [CLAIM_SENT] = "sent"};

enum claim_state claim_read_state(const json_t *value)
{
	const char *name = json_string_value(value);

	for (enum claim_state state = CLAIM_WAITING; name && state <= CLAIM_SENT; state++)
		if (strcmp(name, state_names[state]) == 0)
			return state;
	return CLAIM_NONE;
}

void claims_add(json_t *claims, const char *key, wall_t at, enum claim_state state)
{
	char time[RFC3339_SIZE];

	assert(state != CLAIM_NONE);
	if (!json_object_get(claims, key))
		json_object_set_new(claims, key, json_object());
	json_object_set_new(json_object_get(claims, key), rfc3339_text(at, time), json_string(state_names[state]));
}

static bool is_valid_at_age(enum claim_state state, int64_t age_ms)
{
	switch (state) {
	case CLAIM_NONE: return false;
	case CLAIM_WAITING: return age_ms < CLAIM_WAITING_MS;
	case CLAIM_SENDING: return age_ms < CLAIM_SENDING_MS;
	case CLAIM_SENT: return true;
	}
	return false;
}

static bool is_valid_key(const char *key)
{
	size_t len = 0;

	while (key[len] >= 0x20 && key[len] < 0x7f)
		len++;
	return key[len] == '\0' && len < CLAIM_KEY_SIZE;
}

json_t *claims_copy_valid(const json_t *claims, int64_t age_ms)
{
	json_t *valid = json_object(), *times, *value;
	const char *key, *time;
	size_t count = 0;

	json_object_foreach ((json_t *)claims, key, times) { /* jansson's iterator takes no const object */
		if (!is_valid_key(key))
			continue;
		json_object_foreach (times, time, value) {
			enum claim_state state = claim_read_state(value);
			wall_t at;

			if (!is_valid_at_age(state, age_ms) || rfc3339_parse(bytes_str(time), &at))
				continue;
			if (count++ == CLAIMS_MAX)
				return valid;
			claims_add(valid, key, at, state);
		}
	}
	return valid;
}

bool claims_hook_is_valid(const char *hook)
{
	size_t len = strspn(hook, "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");

	return hook[len] == '\0' && len > 0 && len < CLAIM_HOOK_SIZE;
}

/* Rows are used in order and never freed, so the first unused row ends the search. */
static struct claims_row *choose_row(struct claims_table *t, const char *hook)
{
	struct claims_row *oldest = &t->rows[0];

	for (size_t i = 0; i < CLAIMS_HOOKS_MAX; i++) {
		struct claims_row *row = &t->rows[i];

		if (!row->claims || strcmp(row->hook, hook) == 0)
			return row;
		if (mono_before(row->set_at, oldest->set_at))
			oldest = row;
	}
	return oldest;
}

/* Returns CLAIMS_HOOKS_MAX for an unknown hook. */
static size_t find_row(const struct claims_table *t, const char *hook)
{
	size_t i = 0;

	while (i < CLAIMS_HOOKS_MAX && !(t->rows[i].claims && strcmp(t->rows[i].hook, hook) == 0))
		i++;
	return i;
}

bool claims_table_set(struct claims_table *t, const char *hook, const json_t *claims, mono_t now)
{
	struct claims_row *row = choose_row(t, hook);
	json_t *valid = claims_copy_valid(claims, 0);
	bool is_new = strcmp(row->hook, hook) != 0, has_changed = is_new || !json_equal(row->claims, valid);

	assert(claims_hook_is_valid(hook));
	if (is_new) {
		json_decref(row->receipts);
		row->receipts = json_object();
		(void)text_copy(row->hook, sizeof(row->hook), bytes_str(hook));
	}
	json_decref(row->claims);
	row->claims = valid;
	row->set_at = now;
	return has_changed;
}

json_t *claims_table_get(const struct claims_table *t, const char *hook, mono_t now)
{
	size_t i = find_row(t, hook);

	if (i == CLAIMS_HOOKS_MAX)
		return json_object();
	return claims_copy_valid(t->rows[i].claims, mono_since_ms(now, t->rows[i].set_at));
}

json_t *claims_table_get_receipts(const struct claims_table *t, const char *hook)
{
	size_t i = find_row(t, hook);

	return i == CLAIMS_HOOKS_MAX ? json_object() : json_deep_copy(t->rows[i].receipts);
}

void claims_table_deinit(struct claims_table *t)
{
	for (size_t i = 0; i < CLAIMS_HOOKS_MAX; i++) {
		json_decref(t->rows[i].claims);
		json_decref(t->rows[i].receipts);
	}
	*t = (struct claims_table){0};
}

/* ---- receipts ---- */

/* Adds the claims of `from` that are sent, with their times moved by `shift_ms`. If `before` is not NULL, they must
 * have been in progress there. */
static void add_sent(json_t *to, const json_t *from, const json_t *before, int64_t shift_ms)
{
	const char *key, *time;
	json_t *times, *value;

	json_object_foreach ((json_t *)from, key, times) {
		json_object_foreach (times, time, value) {
			const json_t *earlier = json_object_get(json_object_get(before, key), time);
			wall_t at;

			if (claim_read_state(value) != CLAIM_SENT || rfc3339_parse(bytes_str(time), &at))
				continue;
			if (before && claim_read_state(earlier) != CLAIM_SENDING)
				continue;
			at = wall_add_ns(wall_add_sec(at, shift_ms / 1000), shift_ms % 1000 * NS_PER_MS);
			claims_add(to, key, at, CLAIM_SENT);
		}
	}
}

bool claims_encode_receipt(struct buf *out, const char *hook, const json_t *before, const json_t *after, wall_t now)
{
	json_t *sent = json_object(), *receipt;
	char time[RFC3339_SIZE], *text;
	bool is_encoded;

	add_sent(sent, after, before, 0);
	receipt = json_pack("{s:s, s:s, s:o}", "hook", hook, "now", rfc3339_text(now, time), "sent", sent);
	text = json_object_size(sent) > 0 ? json_dumps(receipt, JSON_COMPACT) : NULL;
	is_encoded = text && buf_put_str(out, text) == 0;
	free(text);
	json_decref(receipt);
	return is_encoded;
}

static void store_receipt(struct claims_row *row, const json_t *sent, int64_t shift_ms)
{
	json_t *valid = claims_copy_valid(sent, 0), *merged = json_object();

	add_sent(merged, valid, NULL, shift_ms);
	add_sent(merged, row->receipts, NULL, 0);
	json_decref(row->receipts);
	row->receipts = claims_copy_valid(merged, 0); /* the limit drops the last ones, which are the oldest */
	json_decref(merged);
	json_decref(valid);
}

bool claims_table_take_receipt(struct claims_table *t, struct bytes json, wall_t now)
{
	json_t *receipt;
	const char *hook;
	wall_t their_now;
	bool is_receipt;

	if (message_load(json, &CLAIMS_RECEIPT_LIMITS, &receipt))
		return false;
	hook = json_string_value(json_object_get(receipt, "hook"));
	is_receipt = hook && json_object_get(receipt, "sent") && message_time(receipt, "now", &their_now) == 0;
	if (is_receipt && find_row(t, hook) < CLAIMS_HOOKS_MAX)
		store_receipt(
			&t->rows[find_row(t, hook)], json_object_get(receipt, "sent"), wall_diff_ms(now, their_now));
	json_decref(receipt);
	return is_receipt;
}
