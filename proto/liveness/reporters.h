/* SPDX-License-Identifier: Apache-2.0 */
/* reporters.h: the members with which this node has exchanged a suspicion about one member.
 *
 * A recent report from another member is a confirmation, which shortens the suspicion timeout. Each member has at most
 * one entry, so repeating a report adds no weight. */
#ifndef P2POS_LIVENESS_REPORTERS_H
#define P2POS_LIVENESS_REPORTERS_H

#include "proto/base/clock.h"

#include <stddef.h>

#define REPORTERS_MAX      16   /* beyond it, the oldest entry is replaced */
#define REPORTERS_FRESH_MS 2000 /* a report counts as a confirmation for this long */

struct reporter_entry {
	uint64_t serial; /* identifies the member */
	uint64_t conn;   /* the connection of its last report, for replies */
	mono_t at;       /* its last report */
	mono_t since;    /* the first of a series of reports that were less than REPORTERS_FRESH_MS apart */
};

/* Zero is empty. Other modules may read the entries. */
struct reporters {
	size_t count;
	struct reporter_entry list[REPORTERS_MAX];
};

/* Records a report. Returns true if the table had no report of that member from the last `repeat_ms`. */
bool reporters_add(struct reporters *r, uint64_t serial, uint64_t conn, int64_t repeat_ms, mono_t now);

/* The number of confirmations at `now`. */
size_t reporters_count_fresh(const struct reporters *r, mono_t now);

/* The earliest `since` among the confirmations, or MONO_NEVER if there is none. */
mono_t reporters_fresh_since(const struct reporters *r, mono_t now);

#endif
