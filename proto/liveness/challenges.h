/* SPDX-License-Identifier: Apache-2.0 */
/* challenges.h: the unanswered challenges of the indirect probes to one member.
 *
 * A challenge is a random nonce that the member signs. The response proves that the member was alive when the challenge
 * was sent, not when the response arrived, so a forwarder gains nothing by delaying it. Each challenge counts once. */
#ifndef P2POS_LIVENESS_CHALLENGES_H
#define P2POS_LIVENESS_CHALLENGES_H

#include "proto/base/clock.h"
#include "proto/base/rng.h"

#define CHALLENGES_MAX        16 /* beyond it, the oldest challenge is forgotten */
#define CHALLENGE_NONCE_BYTES 32

struct challenge {
	uint8_t nonce[CHALLENGE_NONCE_BYTES];
	mono_t sent_at; /* MONO_ZERO = unused or answered */
};

/* Zero is empty. The fields are private. */
struct challenges {
	size_t next;
	struct challenge ring[CHALLENGES_MAX];
};

/* Creates a challenge that is sent at `now`. */
void challenges_add(struct challenges *c, struct rng *rng, mono_t now, uint8_t ret_nonce[CHALLENGE_NONCE_BYTES]);

/* Returns the unanswered challenge with this nonce, or NULL. */
struct challenge *challenges_find(struct challenges *c, const uint8_t nonce[CHALLENGE_NONCE_BYTES]);

/* Marks a challenge as answered, after the caller has verified the signature. Returns when it was sent. */
mono_t challenge_complete(struct challenge *challenge, mono_t now);

#endif
