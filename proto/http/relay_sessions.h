/* SPDX-License-Identifier: Apache-2.0 */
/* relay_sessions.h: the table of relay sessions, in which a node connects two HTTP clients that cannot reach each other
 * directly (http.md H-20 to H-22).
 *
 *   created ──► one client joined ──► both joined ──► ended
 *      └────────────────┴──────────────────┴────────────▲
 *
 * One of the two clients creates the session. Each client gets a token of 128 random bits, which only that client can
 * use, and only once. */
#ifndef P2POS_HTTP_RELAY_SESSIONS_H
#define P2POS_HTTP_RELAY_SESSIONS_H

#include "proto/base/bytes.h"
#include "proto/base/clock.h"
#include "proto/base/list.h"
#include "proto/base/rng.h"

#define RELAY_SESSIONS_MAX            1024   /* waiting and active sessions; further ones are refused */
#define RELAY_SESSIONS_PER_CLIENT_MAX 4      /* sessions created by one client; further ones are refused */
#define RELAY_SESSION_TOKEN_SIZE      33     /* 128 bits in hex, and a NUL */
#define RELAY_SESSION_NAME_SIZE       64     /* a peer id, or the name of an access token */
#define RELAY_SESSION_TOKEN_MS        120000 /* both clients must join within this time */
#define RELAY_SESSION_WAIT_MS         30000  /* how long the first client waits for the second */

struct relay_session {
	struct list node;
	struct {
		char name[RELAY_SESSION_NAME_SIZE];
		char token[RELAY_SESSION_TOKEN_SIZE]; /* "" once it has been used */
		void *client;                 /* borrowed from the caller; NULL until this side joins */
	} sides[2]; /* sides[0] created the session */
	mono_t until; /* expiry; MONO_NEVER once both clients have joined */
};

struct relay_sessions {
	struct list all; /* struct relay_session.node, owned */
	unsigned count;
};

void relay_sessions_init(struct relay_sessions *m);
/* Accepts a zeroed struct. */
void relay_sessions_deinit(struct relay_sessions *m);

/* Creates a session. Returns P2P_ERR_INVALID if the names are equal, empty or too long, and P2P_ERR_FULL at a limit. */
int relay_sessions_create(struct relay_sessions *m, struct rng *rng, const char *creator, const char *other, mono_t now,
	const struct relay_session **ret);

/* Joins `client` to the session that the token belongs to. *ret_side is its side; the `client` field of the other side
 * shows whether that side has joined. Returns P2P_ERR_NOT_FOUND if the token is unknown, used or expired, and
 * P2P_ERR_DENIED if it was issued to another name. */
int relay_sessions_join(struct relay_sessions *m, struct bytes token, const char *name, void *client, mono_t now,
	struct relay_session **ret, unsigned *ret_side);

/* Removes and frees the session. */
void relay_sessions_remove(struct relay_sessions *m, struct relay_session *session);

/* Returns an expired session to pass to relay_sessions_remove(), or NULL. */
struct relay_session *relay_sessions_find_expired(const struct relay_sessions *m, mono_t now);
/* Returns when the next session expires, or MONO_NEVER. */
mono_t relay_sessions_deadline(const struct relay_sessions *m);

#endif
