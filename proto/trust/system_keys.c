/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/system_keys.h"

#include <assert.h>
#include <string.h>

#include "proto/base/err.h"

size_t system_keys_find(const struct system_keys *keys, const struct key_public *key)
{
	size_t i = 0;

	while (i < keys->count && !key_public_eq(&keys->at[i], key))
		i++;
	return i;
}

bool system_keys_has(const struct system_keys *keys, const struct key_public *key)
{
	return system_keys_find(keys, key) < keys->count;
}

int system_keys_add(struct system_keys *keys, const struct key_public *key)
{
	if (system_keys_has(keys, key))
		return 0;
	if (keys->count == SYSTEM_KEYS_MAX)
		return P2P_ERR_FULL;
	keys->at[keys->count++] = *key;
	return 0;
}

void system_keys_remove(struct system_keys *keys, const struct key_public *key)
{
	struct system_keys rest = {0};

	for (size_t i = 0; i < keys->count; i++)
		if (!key_public_eq(&keys->at[i], key))
			rest.at[rest.count++] = keys->at[i];
	*keys = rest;
}

const struct key_public *system_keys_select(const struct system_keys *keys, size_t first, const struct admin_proof *p)
{
	if (keys->count == 0)
		return NULL;
	assert(first < keys->count);
	while (first + 1 < keys->count && admin_proof_verify(p, &keys->at[first]) != 0)
		first++;
	return &keys->at[first];
}

bool system_keys_allows_change(
	const struct system_keys *keys, const struct key_public *current, const struct key_public *next)
{
	if (!system_keys_has(keys, next))
		return false;
	if (!system_keys_has(keys, current))
		return true;
	return system_keys_find(keys, next) >= system_keys_find(keys, current);
}

int system_keys_parse(struct bytes text, struct system_keys *ret)
{
	struct system_keys keys = {0};

	for (bool has_more = text.len > 0; has_more;) {
		const uint8_t *comma = text.len ? memchr(text.at, ',', text.len) : NULL;
		size_t len = comma ? (size_t)(comma - text.at) : text.len;
		struct key_public key;

		if (key_public_parse_text(bytes_head(text, len), &key))
			return P2P_ERR_INVALID;
		if (system_keys_add(&keys, &key))
			return P2P_ERR_FULL;
		has_more = comma != NULL;
		text = bytes_from(text, len + has_more);
	}
	*ret = keys;
	return 0;
}

const char *system_keys_text(const struct system_keys *keys, char to[SYSTEM_KEYS_TEXT_SIZE])
{
	size_t len = 0;

	to[0] = '\0';
	for (size_t i = 0; i < keys->count; i++) {
		if (i > 0)
			to[len++] = ',';
		len += strlen(key_public_text(&keys->at[i], to + len));
	}
	return to;
}

struct bytes system_keys_encode(const struct system_keys *keys)
{
	return bytes_of(keys->at, keys->count * sizeof(keys->at[0]));
}

struct system_keys system_keys_decode(struct bytes raw)
{
	struct system_keys keys = {0};
	struct key_public key;

	if (raw.len % sizeof(key) != 0 || raw.len > sizeof(keys.at))
		return keys;
	for (size_t i = 0; i < raw.len; i += sizeof(key)) {
		memcpy(key.at, raw.at + i, sizeof(key));
		(void)system_keys_add(&keys, &key); /* they fit */
	}
	return keys;
}
