/* SPDX-License-Identifier: Apache-2.0 */
/* monitor.h: drives problems.h and holders.h of proto/lease, and reports their findings to the log, the metrics
 * and the owner. */
#ifndef P2POS_LEASE_MONITOR_H
#define P2POS_LEASE_MONITOR_H

#include "daemon/net/swarm.h"
#include "proto/cluster/core.h"
#include "proto/lease/holders.h"
#include "proto/lease/problems.h"

struct lease_monitor_opts {
	struct loop *loop; /* all borrowed; all outlive the monitor */
	struct swarm *swarm;
	const struct core *core;
	const struct leases *leases;
	void (*on_problem)(void *arg, const struct lease_problem_event *e);
	void (*on_change)(void *arg, const struct holder_change *c);
	void (*on_recovery)(void *arg); /* `is_recovering` has changed; may be NULL */
	void *arg;
};

struct lease_monitor {
	struct lease_monitor_opts o;
	struct lease_problems problems;
	struct lease_holders holders;
	struct timer timer;
	uint64_t epoch; /* of the voter set that was logged last */
	bool is_recovering; /* this node is a voting member without its state as a voter (L-10) */
};

void lease_monitor_init(struct lease_monitor *m, const struct lease_monitor_opts *o);
void lease_monitor_deinit(struct lease_monitor *m);

/* The set of online members, or the metadata of one, may have changed. */
void lease_monitor_note_members(struct lease_monitor *m);
/* The lease state may have changed. The callbacks can run before this returns. */
void lease_monitor_notify_or_check(struct lease_monitor *m);
/* Do leases belong in the status? They do once they were used, and while they are unavailable. */
bool lease_monitor_is_relevant(const struct lease_monitor *m);

/* The voter number `i` of leases_voter_at(), and whether it is online. Returns false beyond the last. */
bool lease_monitor_voter_at(const struct lease_monitor *m, size_t i, struct peer_id *ret, bool *ret_is_online);

#endif
