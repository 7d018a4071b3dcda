/* SPDX-License-Identifier: Apache-2.0 */
/* relay_sessions.h: two clients that cannot reach each other meet at a node (http.md H-20 to H-22): who was given which word,
 * and who is there.
 *
 *   made ──► one is there ──► both are there ──► over
 *     └────────────┴───────────────┴──────────────▲
 *
 * One of the two has the meeting made. Each gets a word of 128 random bits, which lets in that client alone, once. */
#ifndef P2POS_HTTP_RELAY_SESSIONS_H
#define P2POS_HTTP_RELAY_SESSIONS_H

#include "proto/base/bytes.h"
#include "proto/base/clock.h"
#include "proto/base/list.h"
#include "proto/base/rng.h"

#define RELAY_SESSIONS_MAX      1024 /* made and going on; the next is refused */
#define RELAY_SESSIONS_PER_CLIENT_MAX 4    /* made by one client; likewise */
#define RELAY_SESSION_TOKEN_SIZE 33   /* 128 bits in hex, and a NUL */
#define RELAY_SESSION_NAME_SIZE 64   /* a peer id, or the name of a token */
#define RELAY_SESSION_TOKEN_MS   120000 /* for both to come */
#define RELAY_SESSION_WAIT_MS   30000  /* that the first one waits for the other */

struct relay_session {
	struct list node;
	struct {
		char name[RELAY_SESSION_NAME_SIZE];
		char word[RELAY_SESSION_TOKEN_SIZE]; /* "": it was used */
		void *client;                 /* who has come; NULL: nobody yet. Borrowed from the caller */
	} sides[2]; /* the first one had it made */
	mono_t until; /* it is over then; MONO_NEVER: both are there */
};

struct relay_sessions {
	struct list all; /* struct relay_session.node, owned */
	unsigned count;
};

void relay_sessions_init(struct relay_sessions *m);
/* Safe on a zeroed one. */
void relay_sessions_deinit(struct relay_sessions *m);

/* P2P_ERR_INVALID (both are one, or a name is too long), P2P_ERR_FULL. */
int relay_sessions_create(struct relay_sessions *m, struct rng *rng, const char *maker, const char *other, mono_t now,
	const struct relay_session **ret);

/* `client` comes with a word: *ret_side is its own, and whether the other one is there, `client` of that tells.
 * P2P_ERR_NOT_FOUND (no such word, or used up), P2P_ERR_DENIED (it is somebody else's). */
int relay_sessions_join(struct relay_sessions *m, struct bytes word, const char *name, void *client, mono_t now, struct relay_session **ret,
	unsigned *ret_side);

/* Forgets it. */
void relay_sessions_remove(struct relay_sessions *m, struct relay_session *meeting);

/* One whose time is over, for relay_sessions_remove(); NULL when none is. */
struct relay_session *relay_sessions_find_expired(const struct relay_sessions *m, mono_t now);
/* When there will be one; MONO_NEVER. */
mono_t relay_sessions_deadline(const struct relay_sessions *m);

#endif
