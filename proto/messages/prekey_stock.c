/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/prekey_stock.h"

#include "proto/messages/frames.h"
#include "proto/messages/prekeys.h"

static bool has_key(const struct prekey_stock *s, const struct seal_key *key)
{
	for (size_t i = 0; i < s->count; i++)
		if (memcmp(&s->keys[i].key, key, sizeof(*key)) == 0)
			return true;
	return false;
}

void prekey_stock_add(struct prekey_stock *s, const struct seal_keys *keys)
{
	for (size_t i = 0; i < keys->count; i++) {
		if (has_key(s, &keys->keys[i].key))
			continue;
		if (s->count == PREKEY_STOCK_MAX)
			memmove(&s->keys[0], &s->keys[1], --s->count * sizeof(s->keys[0]));
		s->keys[s->count++] = keys->keys[i];
	}
	if (keys->has_fallback) {
		s->has_fallback = true;
		s->fallback = keys->fallback;
	}
}

void prekey_stock_update(struct prekey_stock *s, const struct seal_keys *keys)
{
	s->has_fallback = false;
	if (keys->replaces_stock)
		s->count = 0;
	prekey_stock_add(s, keys);
}

void prekey_stock_lend(struct prekey_stock *s, struct seal_keys *keys)
{
	for (keys->count = 0; s->count > 0 && keys->count < PREKEY_LENT; keys->count++)
		keys->keys[keys->count] = s->keys[--s->count];
	keys->has_fallback = s->has_fallback;
	keys->fallback = s->fallback;
}

void prekey_stock_encode(struct buf *out, const struct prekey_stock *s, const struct peer_id *owner)
{
	struct seal_keys part = {.of = *owner, .has_fallback = s->has_fallback, .fallback = s->fallback};
	struct buf frame = BUF_INIT;
	size_t at = 0;

	do {
		for (part.count = 0; part.count < SEALED_KEYS_MAX && at < s->count; part.count++)
			part.keys[part.count] = s->keys[at++];
		buf_reset(&frame);
		seal_keys_encode(&frame, &part);
		frames_put(out, buf_bytes(&frame));
	} while (at < s->count);
	buf_deinit(&frame);
}
