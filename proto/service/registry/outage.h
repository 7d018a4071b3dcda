/* SPDX-License-Identifier: Apache-2.0 */
/* outage.h: decides from one node's observations when a service is in an outage, and when that has ended.
 *
 * The state of a service changes with every attempt to start it. This module measures only how long clients have had
 * no service, whatever the attempts and holders. A service that runs for less than OUTAGE_RECOVERY_MS has not
 * recovered, so the gaps of a crash loop add up. */
#ifndef P2POS_SERVICE_OUTAGE_H
#define P2POS_SERVICE_OUTAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/clock.h"

#define OUTAGE_AFTER_MS    10000 /* a shorter gap is a failover */
#define OUTAGE_RECOVERY_MS 5000

enum outage_evidence {
	OUTAGE_UNKNOWN,  /* this node has no quorum, so the service may run where it cannot see */
	OUTAGE_STOPPED,  /* by an operator */
	OUTAGE_STARTING, /* for the first time since it was added or stopped, and no attempt has failed */
	OUTAGE_SERVED,
	OUTAGE_UNSERVED,
};

/* A zeroed one has observed nothing. */
struct outage_watch {
	enum outage_evidence evidence;
	mono_t evidence_at;  /* when it last changed, plus the stalls that were skipped since */
	bool has_gap;        /* the service has been unserved, and has not recovered */
	mono_t gap_at;       /* when that began */
	int64_t unserved_ms; /* between `gap_at` and `evidence_at` */
	mono_t awake_at;     /* the end of this node's last stall */
};

/* Call it whenever the evidence may have changed. Returns whether a new gap begins. */
bool outage_observe(struct outage_watch *w, enum outage_evidence evidence, mono_t now);

/* This node has observed nothing for the last `ms`, so that time does not turn a gap into an outage. */
void outage_skip_stall(struct outage_watch *w, int64_t ms, mono_t now);

/* When the gap becomes an outage, or became one; MONO_NEVER unless the service is unserved. */
mono_t outage_begins_at(const struct outage_watch *w);
/* When an outage ends, or would have ended; MONO_NEVER unless the service is served or stopped. */
mono_t outage_ends_at(const struct outage_watch *w);
/* When this node may tell the others so. An outage may have begun during a stall, so only service after it counts. */
mono_t outage_end_confirmed_at(const struct outage_watch *w);

#endif
