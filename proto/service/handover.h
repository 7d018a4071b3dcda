/* SPDX-License-Identifier: Apache-2.0 */
/* handover.h: whether a service is a reason not to stop this node yet, for `can restart` and `node drain --wait`. */
#ifndef P2POS_SERVICE_HANDOVER_H
#define P2POS_SERVICE_HANDOVER_H

#include "proto/service/registry.h"

/* A service, as seen from the node that is about to stop. */
struct handover_facts {
	enum registry_state state;
	bool is_candidate; /* this node is one of its candidates */
	bool is_holder;    /* it is also the holder */
	size_t candidate_count;
	size_t standby_count; /* those that are ready */
};

/* Before the handover: returns whether the service runs here and no other candidate is ready to take it over. */
bool handover_lacks_standby(const struct handover_facts *facts);

/* After this node has released its leases: returns whether the service is still on its way to another node. */
bool handover_is_pending(const struct handover_facts *facts);

enum handover_outcome { HANDOVER_OPEN, HANDOVER_COMPLETE, HANDOVER_FAILED };

/* For a service that ran on this node until it drained: returns whether the node can go away permanently. */
enum handover_outcome handover_find_outcome(const struct handover_facts *facts);

#endif
