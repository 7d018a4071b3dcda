/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/challenges.h"

#include <assert.h>
#include <string.h>

void challenges_add(struct challenges *c, struct rng *rng, mono_t now, uint8_t ret_nonce[CHALLENGE_NONCE_BYTES])
{
	assert(c->next < CHALLENGES_MAX);
	rng_fill(rng, ret_nonce, CHALLENGE_NONCE_BYTES);
	memcpy(c->ring[c->next].nonce, ret_nonce, CHALLENGE_NONCE_BYTES);
	c->ring[c->next].sent_at = now;
	c->next = (c->next + 1) % CHALLENGES_MAX;
}

struct challenge *challenges_find(struct challenges *c, const uint8_t nonce[CHALLENGE_NONCE_BYTES])
{
	for (size_t i = 0; i < CHALLENGES_MAX; i++)
		if (c->ring[i].sent_at.ns != MONO_ZERO.ns &&
			memcmp(c->ring[i].nonce, nonce, CHALLENGE_NONCE_BYTES) == 0)
			return &c->ring[i];
	return NULL;
}

mono_t challenge_complete(struct challenge *challenge, mono_t now)
{
	mono_t sent_at = challenge->sent_at;

	assert(sent_at.ns != MONO_ZERO.ns && !mono_before(now, sent_at));
	challenge->sent_at = MONO_ZERO;
	return sent_at;
}
