/* SPDX-License-Identifier: Apache-2.0 */
/* failures.h: what failed dials and closed connections reveal about a peer.
 *
 * The diagnosis derives its symptoms from these records. The fallback for paths with a small MTU uses the dial outcome
 * too. They never affect whether a member counts as online. */
#ifndef P2POS_MESH_FAILURES_H
#define P2POS_MESH_FAILURES_H

#include "proto/mesh/addrs.h"
#include "proto/mesh/close_reason.h"

/* How far a dial got, from the least to the most informative. */
enum dial_failure {
	DIAL_UNKNOWN,  /* not dialled, or failed in another way */
	DIAL_NO_REPLY, /* no packet came back */
	DIAL_NO_ROUTE, /* the network reports that the host is unreachable */
	DIAL_REFUSED,  /* the host reports that the port is closed */
	DIAL_STUCK,    /* TCP connected, but the process did not respond */
};

enum dial_scope {
	DIALS_ALL,
	DIALS_RECENT, /* only those that failed since the peer was last connected */
};

/* Summarizes the failed addresses in `as`. `seen` lists addresses at which the peer has been connected. Failures on
 * those hosts take precedence, because other addresses may lead elsewhere, such as to a local container bridge.
 * Silent private addresses come last.
 * Otherwise the dial that got furthest counts. `*ret_example` is NULL for DIAL_UNKNOWN. */
enum dial_failure failures_classify_dials(const struct addrs *as, enum dial_scope scope, const struct maddr *seen,
	size_t seen_count, const struct addr **ret_example);

/* The recent failures of one peer. Zero is empty. Other modules may read the fields. */
struct failures {
	uint32_t first_crash, last_crash; /* mono_sec() of the first and the last one in the series */
	uint16_t crashes;                 /* how often its process ended without a graceful close */
	uint8_t lost_snapshots;           /* consecutive connections that stalled while a snapshot was in transit */
	bool may_have_crashed;            /* its connection broke; a refused dial would confirm a crash */
};

/* Records the end of the peer's connection, unless this node closed it for a reason other than silence. */
void failures_note_close(struct failures *f, enum close_reason reason, bool was_silent, bool lost_snapshot, mono_t now);
/* Records a failed dial to a peer that has no connection. */
void failures_note_dial(struct failures *f, enum dial_failure outcome, mono_t now);
/* The length of the series of crashes, or 0 if the last one was ten minutes ago or more. */
unsigned failures_recent_crashes(const struct failures *f, mono_t now);

#endif
