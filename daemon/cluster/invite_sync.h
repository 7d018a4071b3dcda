/* SPDX-License-Identifier: Apache-2.0 */
/* invite_sync.h: anti-entropy for the invitation table (proto/membership/invites.h).
 *
 * A member sends the digest of its table. If the receiver's digest differs, it responds with its whole table and then
 * makes the same request in turn. */
#ifndef P2POS_CLUSTER_INVITE_SYNC_H
#define P2POS_CLUSTER_INVITE_SYNC_H

#include "daemon/net/streams.h"
#include "proto/cluster/core.h"
#include "proto/membership/invites.h"

#define INVITE_SYNC_MS 5000 /* the timeout of a comparison, and the longest time for which the table is syncing */

struct invite_sync;

struct invite_sync_opts {
	struct loop *loop; /* all borrowed; all outlive the module */
	struct core *core;
	struct streams *streams;
	struct invites *table;
	void *arg;
	void (*on_change)(void *arg); /* the table has changed, or is no longer syncing */
};

struct invite_sync *invite_sync_new(const struct invite_sync_opts *o);
void invite_sync_free(struct invite_sync *s);

/* Marks the table as syncing until all comparisons from now on have ended, and at least one has succeeded. */
void invite_sync_catch_up(struct invite_sync *s);

/* Compares the table with that of the member on `conn`. */
void invite_sync_compare(struct invite_sync *s, uint64_t conn);

/* Appends the response to a comparison that the member on `conn` has requested. */
void invite_sync_respond(struct invite_sync *s, uint64_t conn, const struct invite_comparison *c, struct buf *out);

#endif
