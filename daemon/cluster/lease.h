/* SPDX-License-Identifier: Apache-2.0 */
/* lease.h: drives the leases (proto/lease/leases.h) on real time: questions over the members'
 * connections, promises into the database, one timer. What is decided is decided there. */
#ifndef P2POS_CLUSTER_LEASE_H
#define P2POS_CLUSTER_LEASE_H

#include "daemon/net/streams.h"
#include "daemon/net/swarm.h"
#include "daemon/store/store.h"
#include "proto/cluster/core.h"
#include "proto/lease/leases.h"

struct lease_drive;

struct lease_opts {
	struct loop *loop; /* all borrowed; all outlive the drive */
	struct swarm *swarm;
	struct streams *streams;
	struct store *store;
	const struct key_pair *identity;
	const struct leases_kept *kept; /* borrowed for the call */
	size_t kept_count;
	struct bytes record; /* borrowed for the call */
	enum leases_origin origin;
	void *arg; /* of these functions */
	/* LEASES_TAKEN, _LOST, _GIVEN, _REFUSED, _WANTED. */
	void (*on_news)(void *arg, const struct leases_decision *d);
	/* Some member has another list than this node; at most once a second. */
	void (*on_other_list)(void *arg);
	/* This member is asked for its vote, which takes a connection. */
	void (*on_voter)(void *arg, const struct peer_id *voter);
};

/* Serves the three lease protocols. */
struct lease_drive *lease_drive_new(const struct lease_opts *o);
/* Before streams_free(). NULL is fine. */
void lease_drive_free(struct lease_drive *d);

/* Each decision of the core: lists that come into force, members that are two machines. */
void lease_drive_hear(struct lease_drive *d, const struct core_decision *x);
/* A connection came up. */
void lease_drive_met(struct lease_drive *d, const struct peer_id *peer);
/* The list that was in force at the start. */
void lease_drive_list(struct lease_drive *d, const struct snapshot *held);

/* As the functions of leases.h, at this moment. */
void lease_drive_force(struct lease_drive *d);
bool lease_drive_is_voter(const struct lease_drive *d, const struct peer_id *peer);
void lease_drive_status(const struct lease_drive *d, struct leases_status *ret);
int lease_drive_take(struct lease_drive *d, const char *name, const struct leases_want *w);
int lease_drive_leave(struct lease_drive *d, const char *name, const struct peer_id *next);
/* Whoever held it is gone without a word: it is not renewed, and free when its time is over. */
void lease_drive_abandon(struct lease_drive *d, const char *name);
bool lease_drive_get(const struct lease_drive *d, const char *name, struct leases_view *ret);
bool lease_drive_after(const struct lease_drive *d, const char *name, struct leases_view *ret);
bool lease_drive_is_used(const struct lease_drive *d); /* leases_are_used() */
bool lease_drive_waiter_at(
	const struct lease_drive *d, const char *name, size_t i, struct peer_id *ret);

/* As leases_drain(): from now on this node gives away what it holds. */
void lease_drive_drain(struct lease_drive *d, bool on);
/* Has it given all away, and have the others heard of it? */
bool lease_drive_is_drained(const struct lease_drive *d);

/* Asks the holder, wherever it is, to give `name` to `next` (none: to who waits). `on_done` is told
 * once, now or later: 0, or why it was not asked. */
void lease_drive_move(struct lease_drive *d, const char *name, const struct peer_id *next,
	void (*on_done)(void *arg, int err), void *arg);

#endif
