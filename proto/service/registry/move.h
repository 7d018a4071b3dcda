/* SPDX-License-Identifier: Apache-2.0 */
/* move.h: when an operator's request to move a service has succeeded or failed. The reasons to refuse it are in
 * proto/diagnose/consequences.h. */
#ifndef P2POS_SERVICE_MOVE_H
#define P2POS_SERVICE_MOVE_H

#include "proto/service/registry/working.h"

struct move {
	char name[LEASE_NAME_SIZE];
	struct peer_id from, target; /* without a target, any other node will do */
	uint64_t token;              /* of `from` */
	bool was_leaving;            /* `from` has waited for its successor */
	struct working working;
};

/* A failure reads as the name of `peer`, if there is one, then `problem`, then `detail`. */
struct move_outcome {
	bool is_pending;
	struct peer_id peer;
	const char *problem; /* static; NULL unless the move has failed */
	const char *detail;  /* borrowed from the registry; may be empty */
	bool is_early;       /* nothing has stopped, and the same move can succeed once the target has caught up */
};

struct move move_begin(const struct registry_view *v, const struct peer_id *target);

/* The outcome of any request that has led to a running service. */
struct move_outcome move_check_holder(
	struct working *w, const struct registry *r, const struct registry_view *v, mono_t now);

/* After each change of the service, and also regularly once `working` has begun. */
struct move_outcome move_check(struct move *m, const struct registry *r, mono_t now);

/* Has a service with a tiebreaker left this node, and its standby not got the lease yet? A daemon that stops must vote
 * until then, because a pair grants no lease without it, and the tiebreaker takes a term. */
bool move_awaits_vote(const struct registry *r, mono_t now);

#endif
