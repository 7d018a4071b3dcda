/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/tokens.h"

#include <sodium.h>
#include <stdlib.h>

#include "proto/base/enum.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

static const struct enum_label scope_labels[] = {TOKEN_SCOPE_LIST(ENUM_LABEL)};

const char *token_scope_name(enum token_scope scope)
{
	return ENUM_GET(scope_labels, scope).name;
}

unsigned token_scope_parse(const char *word)
{
	int scope = ENUM_FIND(scope_labels, word);

	return scope < 0 ? 0 : 1u << scope;
}

void tokens_deinit(struct tokens *t)
{
	free(t->at);
	*t = (struct tokens){0};
}

static bool is_name(const char *name)
{
	size_t len = strlen(name);

	return len > 0 && len < TOKEN_NAME_SIZE &&
	       strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-") == len;
}

static struct token *find(const struct tokens *t, const char *name)
{
	for (unsigned i = 0; i < t->count; i++)
		if (strcmp(t->at[i].name, name) == 0)
			return &t->at[i];
	return NULL;
}

static int add(struct tokens *t, const struct token *token)
{
	if (!is_name(token->name))
		return P2P_ERR_INVALID;
	if (find(t, token->name))
		return P2P_ERR_EXISTS;
	if (t->count == TOKENS_MAX)
		return P2P_ERR_FULL;
	t->at = xrealloc(t->at, (t->count + 1) * sizeof(*t->at));
	t->at[t->count++] = *token;
	return 0;
}

/* A fast hash is enough, because 128 random bits cannot be guessed by brute force. */
static void hash(struct bytes word, uint8_t ret[TOKEN_HASH_BYTES])
{
	(void)crypto_hash_sha256(ret, word.at, word.len);
}

int tokens_create(struct tokens *t, struct rng *rng, struct token *token, char ret_secret[TOKEN_SECRET_SIZE])
{
	uint8_t raw[(TOKEN_SECRET_SIZE - 1) / 2];
	char word[TOKEN_SECRET_SIZE];
	int err;

	rng_fill(rng, raw, sizeof(raw));
	(void)sodium_bin2hex(word, sizeof(word), raw, sizeof(raw));
	hash(bytes_str(word), token->hash);
	err = add(t, token);
	if (!err)
		memcpy(ret_secret, word, sizeof(word));
	sodium_memzero(raw, sizeof(raw));
	sodium_memzero(word, sizeof(word));
	return err;
}

void token_store(const struct token *t, uint8_t ret[TOKEN_BYTES])
{
	struct buf out = {.data = ret, .cap = TOKEN_BYTES, .max = TOKEN_BYTES};

	(void)buf_put(&out, bytes_of(t->hash, sizeof(t->hash))); /* the fields fit exactly */
	(void)buf_put_u8(&out, (uint8_t)t->scopes);
	for (int i = 0; i < 2; i++) {
		uint64_t sec = (uint64_t)(i ? t->until : t->made_at).sec;

		(void)buf_put_u32be(&out, (uint32_t)(sec >> 32));
		(void)buf_put_u32be(&out, (uint32_t)sec);
	}
}

static wall_t time_at(const uint8_t at[8])
{
	uint64_t sec = 0;

	for (int i = 0; i < 8; i++)
		sec = sec << 8 | at[i];
	return (wall_t){(int64_t)sec, 0};
}

int tokens_load(struct tokens *t, const char *name, struct bytes stored)
{
	struct token token = {.used_at = WALL_ZERO};

	if (stored.len != TOKEN_BYTES || !text_copy(token.name, sizeof(token.name), bytes_str(name)))
		return P2P_ERR_INVALID;
	memcpy(token.hash, stored.at, TOKEN_HASH_BYTES);
	token.scopes = stored.at[TOKEN_HASH_BYTES] & TOKEN_SCOPES_ALL;
	token.made_at = time_at(stored.at + TOKEN_HASH_BYTES + 1);
	token.until = time_at(stored.at + TOKEN_HASH_BYTES + 1 + 8);
	return add(t, &token);
}

bool tokens_remove(struct tokens *t, const char *name)
{
	struct token *token = find(t, name);

	if (!token)
		return false;
	memmove(token, token + 1, (size_t)(t->at + --t->count - token) * sizeof(*token));
	return true;
}

const char *tokens_find_expired(const struct tokens *t, wall_t now)
{
	for (unsigned i = 0; i < t->count; i++)
		if (wall_cmp(t->at[i].until, now) <= 0)
			return t->at[i].name;
	return NULL;
}

const struct token *tokens_find_by_name(const struct tokens *t, const char *name, wall_t now)
{
	const struct token *token = find(t, name);

	return token && wall_cmp(token->until, now) > 0 ? token : NULL;
}

const struct token *tokens_authenticate(struct tokens *t, struct bytes word, wall_t now)
{
	uint8_t hashed[TOKEN_HASH_BYTES];

	hash(word, hashed);
	for (unsigned i = 0; i < t->count; i++)
		if (sodium_memcmp(t->at[i].hash, hashed, sizeof(hashed)) == 0) {
			if (wall_cmp(t->at[i].until, now) <= 0)
				return NULL;
			t->at[i].used_at = now;
			return &t->at[i];
		}
	return NULL;
}
