/* SPDX-License-Identifier: Apache-2.0 */
/* agreement.h: decides when enough peers agree on a pulled snapshot that no single peer is trusted with.
 *
 * That applies to two kinds of verified snapshots, which wait in `struct members`:
 *
 * - `join`: the first snapshot of a node, which a single source could roll back. The node takes the newest of
 *   several responses.
 * - `late`: a snapshot whose admin proof has expired, so that a former admin could have backdated it. A node
 *   that has a snapshot takes it if more than half of its connected voters hold it. A joining node takes it if all
 *   sources that responded in time hold it. A snapshot on an outdated basis needs a quorum of the voters, which shows
 *   that the newer basis was never confirmed. */
#ifndef P2POS_MEMBERSHIP_AGREEMENT_H
#define P2POS_MEMBERSHIP_AGREEMENT_H

#include "proto/membership/conn.h"
#include "proto/membership/members.h"

struct snapshot_sources {
	const struct membership_conn *conns; /* all open connections */
	size_t count;
	size_t dials; /* in progress */
	size_t known; /* the other peers and bootstrap addresses that this node knows */
};

/* Removes from `m` the snapshot that may now be accepted, and passes its ownership to the caller. Returns NULL if there
 * is none. For a first snapshot, it also sets `m->single_source`. `time_is_up` means that a joining node no longer
 * waits for slow sources. */
struct judged *agreement_take(struct members *m, const struct snapshot_sources *from, bool time_is_up, mono_t now);

#endif
