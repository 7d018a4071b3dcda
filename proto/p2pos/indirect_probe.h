/* SPDX-License-Identifier: Apache-2.0 */
/* indirect_probe.h: "ask this member for me", and what it answers (p2pos.md section 3.7).
 *
 * JSON: {"asker","peer_id","nonce"} and a newline; the answer is the same with "sig". Both go by way
 * of one member that is connected to the two: who gets a question about another passes it on to that
 * one, who gets an answer for another passes it on likewise. Signed text:
 * p2pos/ask-through|cluster_id|asker|peer_id|nonce; its first word has a character that no cluster_id
 * has, so no other signed text reads the same.
 *
 * The nonce is of the asker's own making, and fresh: so nobody between can make an answer, or keep one
 * for later. */
#ifndef P2POS_P2POS_INDIRECT_PROBE_H
#define P2POS_P2POS_INDIRECT_PROBE_H

#include "proto/base/jsonscan.h"
#include "proto/p2pos/signature.h"

#define INDIRECT_PROBE_LIMITS      ((struct json_limits){1024, 16, 256})
#define INDIRECT_PROBE_NONCE_BYTES 32

/* A value. */
struct indirect_probe {
	struct peer_id asker, peer; /* who wants to know; who is asked */
	uint8_t nonce[INDIRECT_PROBE_NONCE_BYTES];
	struct signature sig; /* of `peer`; SIGNATURE_NONE: it is a question */
};

/* Appends the message. P2P_ERR_TOO_LARGE. */
int indirect_probe_encode(struct buf *out, const struct indirect_probe *a);

/* Grammar only, which needs all but the signature. P2P_ERR_JSON, P2P_ERR_TRUNCATED,
 * P2P_ERR_TOO_LARGE, P2P_ERR_INVALID. */
int indirect_probe_parse(struct bytes json, struct indirect_probe *ret);

/* Makes the answer of a question: signs it with `k`, the key of `a->peer`. */
void indirect_probe_sign(struct indirect_probe *a, const char *cluster_id, const struct key_pair *k);

/* Did `a->peer` sign this? 0 or P2P_ERR_SIGNATURE. Whether it was asked is for the asker to know. */
int indirect_probe_verify(const struct indirect_probe *a, const char *cluster_id);

#endif
