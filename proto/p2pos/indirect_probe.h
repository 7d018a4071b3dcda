/* SPDX-License-Identifier: Apache-2.0 */
/* indirect_probe.h: the request and response of an indirect probe (p2pos.md section 3.7).
 *
 * The request is the JSON object {"asker","peer_id","nonce"} and a newline. The response adds "sig". Both pass through
 * one member that is connected to both nodes: it forwards the request to `peer_id` and the response to `asker`.
 *
 * The signed text is p2pos/ask-through|cluster_id|asker|peer_id|nonce. The prefix contains a character that is invalid
 * in a cluster_id, so the text cannot be confused with another signed text.
 *
 * The prober generates a new nonce for each request, so the intermediary can neither forge nor replay a response. */
#ifndef P2POS_P2POS_INDIRECT_PROBE_H
#define P2POS_P2POS_INDIRECT_PROBE_H

#include "proto/base/jsonscan.h"
#include "proto/p2pos/signature.h"

#define INDIRECT_PROBE_LIMITS      ((struct json_limits){1024, 16, 256})
#define INDIRECT_PROBE_NONCE_BYTES 32

/* The struct owns no memory. */
struct indirect_probe {
	struct peer_id asker, peer; /* the prober and the target */
	uint8_t nonce[INDIRECT_PROBE_NONCE_BYTES];
	struct signature sig; /* by `peer`; SIGNATURE_NONE in a request */
};

/* Appends the message. Returns 0 or P2P_ERR_TOO_LARGE. */
int indirect_probe_encode(struct buf *out, const struct indirect_probe *a);

/* Checks only the syntax. All fields except the signature are required. Returns 0, P2P_ERR_JSON, P2P_ERR_TRUNCATED,
 * P2P_ERR_TOO_LARGE or P2P_ERR_INVALID. */
int indirect_probe_parse(struct bytes json, struct indirect_probe *ret);

/* Turns a request into its response by signing it with `k`, the key of `a->peer`. */
void indirect_probe_sign(struct indirect_probe *a, const char *cluster_id, const struct key_pair *k);

/* Returns 0 if `a->peer` signed the message, and P2P_ERR_SIGNATURE otherwise. The caller must check that it matches a
 * pending request. */
int indirect_probe_verify(const struct indirect_probe *a, const char *cluster_id);

#endif
