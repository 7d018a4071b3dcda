/* SPDX-License-Identifier: Apache-2.0 */
/* tiebreaker_claims.h: the tiebreaker's notes as they travel in the cluster, where the clients' network cannot lose them.
 *
 * A claim is a detail of a candidate's report. The registry keeps a report for any length of time, and repeats it over
 * each new connection. So the author changes a serial number in every round, and only a change shows that it is awake:
 *
 *   EXPIRED --a new text, or the author comes online--> SEEN --another text, a tenth of a term later--> CONFIRMED
 *   SEEN, CONFIRMED --a term without a new text, or a report without a claim--> EXPIRED
 *
 * A claim that is only SEEN may be old. It is a reason not to start, but no reason to stop. The module is pure. */
#ifndef P2POS_SERVICE_NETWORK_TIEBREAKER_CLAIMS_H
#define P2POS_SERVICE_NETWORK_TIEBREAKER_CLAIMS_H

#include "proto/service/network/tiebreaker.h"

struct claim {
	enum tiebreaker_role role;
	int priority;
	uint8_t mac[TIEBREAKER_MAC_SIZE];
};

/* The order of precedence, which is the same on both networks. */
bool claim_comes_before(const struct claim *a, const struct claim *b);
void claim_encode(const struct claim *c, uint16_t serial, char ret[TIEBREAKER_CLAIM_SIZE]);

enum rival_state { RIVAL_EXPIRED, RIVAL_SEEN, RIVAL_CONFIRMED };

struct rivals_entry {
	char id[POLICY_ID_SIZE], text[TIEBREAKER_CLAIM_SIZE];
	struct claim claim;
	enum rival_state state;
	mono_t seen_at, changed_at;
	bool is_listed; /* the last view had a claim of this author */
};

/* Zero it, and set the term. */
struct rivals {
	int64_t term_ms;
	/* What the reports of the last view say besides the claims. */
	bool has_holder_serving;          /* another node has the lease and the address */
	bool has_unreleased_lease;        /* another node has not reported the end of its last lease */
	bool has_unclaimed_serving;       /* another node has the address, but neither a lease nor a claim */

	/* Private. */
	struct rivals_entry entries[POLICY_PEERS_MAX]; /* a further author replaces the one that changed longest ago */
};

/* `texts` has the claim of each peer of `v`, or NULL. A text that is no claim counts as none. */
void rivals_set_view(struct rivals *c, const struct policy_view *v, const char *const *texts, mono_t now);
/* Call it before the queries. Returns when the next claim expires. */
mono_t rivals_expire(struct rivals *c, mono_t now);

/* The first of the claims whose state is at least `state`, and whose role is at most `limit`; NULL if there is none. */
const struct claim *rivals_find_first(const struct rivals *c, enum rival_state state, enum tiebreaker_role limit);

#endif
