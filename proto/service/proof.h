/* SPDX-License-Identifier: Apache-2.0 */
/* proof.h: what the probes (probe.h) have shown about each address and port of one candidate.
 *
 * The results are part of that candidate's own record, and only its daemon writes them. They are therefore stored and
 * replicated, and outlast moves, restarts and the servers that have probed. */
#ifndef P2POS_SERVICE_PROOF_H
#define P2POS_SERVICE_PROOF_H

#include <jansson.h>

#include "proto/service/definition/probe_target.h"

enum proof_result { PROOF_UNTESTED, PROOF_PROVEN, PROOF_UNKNOWN, PROOF_FAILED };
const char *proof_result_name(enum proof_result result);

struct proof {
	enum proof_result result;
	uint64_t since_ms; /* Unix time; 0 while it is untested */
};

struct port_proof {
	struct probe_target target;
	struct proof serving; /* the virtual IP, while the server runs the service */
	struct proof standby; /* its own address in that network, while it is a standby */
	uint64_t token;       /* of the last run in which `serving` was judged */
	bool is_retired;      /* a learned port that is not expected on this server, until it answers */
	bool is_direct;       /* in that run, it has answered at its own address too */
};

struct port_proofs {
	struct port_proof at[PROBE_TARGETS_MAX];
	size_t count;
};

/* Invalid items are skipped. `array` may be NULL. */
void proofs_parse(const json_t *array, struct port_proofs *ret);
/* NULL if there are none. */
json_t *proofs_encode(const struct port_proofs *p);
bool proofs_are_same(const struct port_proofs *a, const struct port_proofs *b);

/* Keeps the time if the result is the same. */
void proof_set(struct proof *p, enum proof_result result, uint64_t now_ms);
bool proof_has_failed(const struct port_proof *port);

/* The one with the address and port of `target`, or NULL. */
const struct port_proof *proofs_find(const struct port_proofs *p, const struct probe_target *target);
/* Adds `target` with the results of `known`, which may be NULL, unless it is listed or there is no room. */
void proofs_add(struct port_proofs *p, const struct probe_target *target, const struct port_proof *known);

#endif
