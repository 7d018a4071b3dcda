/* SPDX-License-Identifier: Apache-2.0 */
/* feature.h: the state of leases and jobs in a node. */
#ifndef P2POS_LEASE_FEATURE_H
#define P2POS_LEASE_FEATURE_H

#include "daemon/feature.h"
#include "daemon/lease/jobs.h"

struct lease_feature {
	struct control_node *node;
	struct lease_drive *drive;
	struct job_drive *jobs;
	struct list clients; /* lease_clients.h */
	enum { LEASE_SHUTDOWN_NONE, LEASE_SHUTDOWN_EXTENDING, LEASE_SHUTDOWN_RELEASING, LEASE_SHUTDOWN_DONE } shutdown;
	mono_t shutdown_since; /* of the present step */
};

extern const struct feature lease_feature_table;

static inline struct lease_feature *lease_feature_of(const struct control_node *n)
{
	return feature_get(n, FEATURE_LEASES);
}

/* Returns NULL unless the feature runs. */
static inline struct lease_drive *leases_of(const struct control_node *n)
{
	return lease_feature_of(n) ? lease_feature_of(n)->drive : NULL;
}

#endif
