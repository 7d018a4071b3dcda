/* SPDX-License-Identifier: Apache-2.0 */
/* revocation_sync.h: anti-entropy for revoked keys, /p2pos/revocations/1.0.0 (p2pos.md 3.7).
 *
 * The client reads the server's resets in pages, newest first, until the digests are equal or it has read them all. A
 * server that sees an unknown digest starts an exchange in the other direction.
 *
 *   IDLE --> COMPARING --> FETCHING --> IDLE       An error in either state leads to FAILED, and from there
 *                 \---------------------^          revocation_sync_retry() leads to IDLE.
 *
 * All buffers that are passed in must have no size limit. */
#ifndef P2POS_TRUST_REVOCATION_SYNC_H
#define P2POS_TRUST_REVOCATION_SYNC_H

#include "proto/trust/revoked_keys.h"

#define REVOCATION_SYNC_PAGE 32 /* resets in one response; a longer one is invalid */
/* An exchange starts again when the server's set changes. It fails after this many responses. */
#define REVOCATION_SYNC_PAGES_MAX (4 * REVOKED_KEYS_CAPACITY / REVOCATION_SYNC_PAGE)
/* Initializers of struct json_limits. */
#define REVOCATION_REQUEST_LIMITS  {1024, 16, 256}
#define REVOCATION_RESPONSE_LIMITS {65536, 1024, 256}

enum revocation_sync_state {
	REVOCATION_SYNC_IDLE,
	REVOCATION_SYNC_COMPARING,
	REVOCATION_SYNC_FETCHING,
	REVOCATION_SYNC_FAILED,
};

/* The state for one connection. Zero is the initial state. The first two fields may be read. */
struct revocation_sync {
	enum revocation_sync_state state;
	uint32_t snapshot_mark;       /* of the peer's snapshot, from its last response */
	struct revoked_digest shown;  /* this node's set, as the peer last saw it */
	struct revoked_digest theirs; /* the peer's set, from its last response */
	uint16_t offset, pages;
	bool is_partial; /* a part of `theirs` has not been read */
	bool is_wanted;
};

/* Returns whether the state is IDLE and either side may lack a revocation; never while both sets are empty. */
bool revocation_sync_is_due(const struct revocation_sync *s, const struct revoked_keys *set);
/* Appends the next request. In the state IDLE, that starts an exchange. */
void revocation_sync_request(struct revocation_sync *s, const struct revoked_keys *set, struct buf *out);
/* Merges a response; a failed request has an empty one. In the state FETCHING, the caller sends the next request. */
void revocation_sync_receive(
	struct revocation_sync *s, struct revoked_keys *set, const struct trust_anchor *anchor, struct bytes response);
void revocation_sync_retry(struct revocation_sync *s);
/* Reads the peer's whole set again, because resets that were skipped may be valid under a new system key. */
void revocation_sync_restart(struct revocation_sync *s);

/* Appends the response to a request. Returns 0 or P2P_ERR_INVALID. */
int revocation_sync_respond(struct revocation_sync *s, const struct revoked_keys *set, uint32_t snapshot_mark,
	struct bytes request, struct buf *out);

#endif
