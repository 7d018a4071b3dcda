/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/claims.h"

#include <assert.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "proto/base/text.h"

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

bool claims_table_set(struct claims_table *t, const char *hook, const json_t *claims, mono_t now)
{
	struct claims_row *row = choose_row(t, hook);
	json_t *valid = claims_copy_valid(claims, 0);
	bool has_changed = strcmp(row->hook, hook) != 0 || !json_equal(row->claims, valid);

	assert(claims_hook_is_valid(hook));
	json_decref(row->claims);
	*row = (struct claims_row){.claims = valid, .set_at = now};
	(void)text_copy(row->hook, sizeof(row->hook), bytes_str(hook));
	return has_changed;
}

json_t *claims_table_get(const struct claims_table *t, const char *hook, mono_t now)
{
	for (size_t i = 0; i < CLAIMS_HOOKS_MAX; i++)
		if (strcmp(t->rows[i].hook, hook) == 0)
			return claims_copy_valid(t->rows[i].claims, mono_since_ms(now, t->rows[i].set_at));
	return json_object();
}

void claims_table_deinit(struct claims_table *t)
{
	for (size_t i = 0; i < CLAIMS_HOOKS_MAX; i++)
		json_decref(t->rows[i].claims);
	*t = (struct claims_table){0};
}
