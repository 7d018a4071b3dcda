/* SPDX-License-Identifier: Apache-2.0 */
/* tokens.h: bearer tokens for HTTP API clients that have no libp2p key. A token has a name, an expiry, scopes and a
 * secret of 128 random bits. The secret is shown once, and only its hash is stored. */
#ifndef P2POS_HTTP_TOKENS_H
#define P2POS_HTTP_TOKENS_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/base/rng.h"

#define TOKENS_MAX        256 /* further tokens are refused until one is revoked or expires */
#define TOKEN_SECRET_SIZE 33  /* 128 bits in hex, and a NUL */
#define TOKEN_NAME_SIZE   41  /* A-Z a-z 0-9 . _ -; shorter than a peer id, so the two cannot be confused */
#define TOKEN_SEC_MAX     (366 * 86400)
#define TOKEN_HASH_BYTES  32
#define TOKEN_BYTES       (TOKEN_HASH_BYTES + 1 + 8 + 8) /* the stored form, without the name */

#define TOKEN_SCOPE_LIST(X)                                                                        \
	X(EVENTS, "events", "read events")                                                         \
	X(ASSIST, "assist", "look up the addresses of a member")                                   \
	X(RELAY, "relay", "relay data to other clients")

enum token_scope {
#define X(id, name, about) TOKEN_SCOPE_##id,
	TOKEN_SCOPE_LIST(X)
#undef X
	TOKEN_SCOPE_COUNT
};
#define TOKEN_SCOPES_ALL ((1u << TOKEN_SCOPE_COUNT) - 1)

const char *token_scope_name(enum token_scope scope);
/* Returns the bit of the named scope, or 0 for an unknown name. */
unsigned token_scope_parse(const char *word);

struct token {
	char name[TOKEN_NAME_SIZE];
	uint8_t hash[TOKEN_HASH_BYTES];
	unsigned scopes; /* bit mask of enum token_scope */
	wall_t made_at, until;
	wall_t used_at;  /* WALL_ZERO if unused since the node started */
};

struct tokens {
	unsigned count;
	struct token *at; /* owned; NULL before the first token */
};

void tokens_deinit(struct tokens *t);

/* Generates a secret and adds the token. The caller sets the name, scopes and times in `token`. Returns P2P_ERR_INVALID
 * for an invalid name, P2P_ERR_EXISTS or P2P_ERR_FULL. */
int tokens_create(struct tokens *t, struct rng *rng, struct token *token, char ret_secret[TOKEN_SECRET_SIZE]);
/* Adds a stored token. Returns 0, P2P_ERR_INVALID, P2P_ERR_EXISTS or P2P_ERR_FULL. */
int tokens_load(struct tokens *t, const char *name, struct bytes stored);
void token_store(const struct token *t, uint8_t ret[TOKEN_BYTES]);

bool tokens_remove(struct tokens *t, const char *name);
/* Returns the name of an expired token, or NULL. */
const char *tokens_find_expired(const struct tokens *t, wall_t now);

/* Returns the unexpired token with this name, or NULL. */
const struct token *tokens_find_by_name(const struct tokens *t, const char *name, wall_t now);

/* Returns the unexpired token with this secret and records its use, or returns NULL. */
const struct token *tokens_authenticate(struct tokens *t, struct bytes word, wall_t now);

#endif
