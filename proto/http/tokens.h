/* SPDX-License-Identifier: Apache-2.0 */
/* tokens.h: who may use the HTTP door without a key of libp2p: words of 128 random bits, each with a name, an end and
 * what it is good for. A word is shown once; what is kept is its hash. */
#ifndef P2POS_HTTP_TOKENS_H
#define P2POS_HTTP_TOKENS_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/base/rng.h"

#define TOKENS_MAX       256 /* the next is refused until one is revoked or over */
#define TOKEN_SECRET_SIZE  33  /* 128 bits in hex, and a NUL */
#define TOKEN_NAME_SIZE  41  /* A-Z a-z 0-9 . _ -: shorter than any peer id, so that neither is taken for the other */
#define TOKEN_SEC_MAX    (366 * 86400)
#define TOKEN_HASH_BYTES 32
#define TOKEN_BYTES      (TOKEN_HASH_BYTES + 1 + 8 + 8) /* as it is stored, without its name */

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
/* The bit of a word; 0 for another one. */
unsigned token_scope_parse(const char *word);

struct token {
	char name[TOKEN_NAME_SIZE];
	uint8_t hash[TOKEN_HASH_BYTES];
	unsigned scopes; /* bits */
	wall_t made_at, until;
	wall_t used_at;  /* since this node runs; WALL_ZERO: not yet */
};

struct tokens {
	unsigned count;
	struct token *at; /* owned; NULL while there is none */
};

void tokens_deinit(struct tokens *t);

/* `t->name`, `scopes` and the times are the caller's, the rest is filled in. P2P_ERR_INVALID (the name), P2P_ERR_EXISTS,
 * P2P_ERR_FULL. */
int tokens_create(struct tokens *t, struct rng *rng, struct token *token, char ret_word[TOKEN_SECRET_SIZE]);
/* One that was stored. P2P_ERR_INVALID, P2P_ERR_FULL. */
int tokens_load(struct tokens *t, const char *name, struct bytes stored);
void token_store(const struct token *t, uint8_t ret[TOKEN_BYTES]);

bool tokens_remove(struct tokens *t, const char *name);
/* The name of one that is over; NULL when none is. */
const char *tokens_find_expired(const struct tokens *t, wall_t now);

/* The one of that name, while it holds; or NULL. */
const struct token *tokens_find_by_name(const struct tokens *t, const char *name, wall_t now);

/* Whose word it is, while it holds; NULL for any other. Notes that it was used. */
const struct token *tokens_authenticate(struct tokens *t, struct bytes word, wall_t now);

#endif
