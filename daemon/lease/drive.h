/* SPDX-License-Identifier: Apache-2.0 */
/* drive.h: the driver of proto/lease/leases.h. It sends and serves lease requests, writes promises to the database and
 * runs the timer. It makes no decisions. */
#ifndef P2POS_LEASE_DRIVE_H
#define P2POS_LEASE_DRIVE_H

#include "daemon/lease/monitor.h"
#include "daemon/net/streams.h"
#include "daemon/net/swarm.h"
#include "daemon/store/store.h"
#include "proto/cluster/core.h"
#include "proto/lease/leases.h"

struct lease_drive;

struct lease_opts {
	struct loop *loop; /* all borrowed; all outlive the driver */
	struct swarm *swarm;
	struct streams *streams;
	struct store *store;
	struct core *core;
	const struct key_pair *identity;
	const struct leases_kept *kept; /* borrowed for the call */
	size_t kept_count;
	struct bytes record, values; /* borrowed for the call */
	enum leases_origin origin;
	void *arg; /* passed to the callbacks */
	/* LEASES_TAKEN, _LOST, _GIVEN, _REFUSED, _WANTED. */
	void (*on_news)(void *arg, const struct leases_decision *d);
	/* A lease of any node may have been renewed, granted or released. */
	void (*on_renewal)(void *arg);
	/* An outage or a vacancy has begun or ended. */
	void (*on_problem)(void *arg, const struct lease_problem_event *e);
	void (*on_recovery)(void *arg); /* see monitor.h */
	/* A lease has moved to another node, or has expired without a successor. */
	void (*on_change)(void *arg, const struct holder_change *c);
	/* This node's copy of a stored value may have changed. */
	void (*on_value)(void *arg, const char *name);
	/* A member has a different membership than this node. Called at most once a second. */
	void (*on_other_list)(void *arg);
	/* A request is about to be sent to this voter, so a connection to it is needed. */
	void (*on_voter)(void *arg, const struct peer_id *voter);
};

/* Serves the lease protocols. */
struct lease_drive *lease_drive_new(const struct lease_opts *o);
/* Call it before streams_free(). Accepts NULL. */
void lease_drive_free(struct lease_drive *d);

/* Reports a decision of the core. The driver needs new memberships, duplicate identities and changes of liveness. */
void lease_drive_notify(struct lease_drive *d, const struct core_decision *x);
/* Reports a new connection. */
void lease_drive_note_conn(struct lease_drive *d, const struct peer_id *peer);
void lease_drive_note_loss(struct lease_drive *d, const struct peer_id *peer); /* `d` may be NULL */
/* Reports the membership that was loaded at start-up. */
void lease_drive_set_membership(struct lease_drive *d, const struct snapshot *held);

/* May the peer use the lease protocols? A removed voter serves all members until the next voters have taken over. */
bool lease_drive_serves(const struct lease_drive *d, const struct peer_id *peer);

/* These call the matching functions of leases.h with the current time. */
void lease_drive_force(struct lease_drive *d);
void lease_drive_note_leaving(struct lease_drive *d, size_t offline);
enum leases_handover lease_drive_check_handover(struct lease_drive *d);
void lease_drive_status(const struct lease_drive *d, struct leases_status *ret);
int lease_drive_take(struct lease_drive *d, const char *name, const struct leases_want *w);
int lease_drive_leave(struct lease_drive *d, const char *name, const struct peer_id *next);
void lease_drive_abandon(struct lease_drive *d, const char *name);
bool lease_drive_get(const struct lease_drive *d, const char *name, struct leases_view *ret);
bool lease_drive_after(const struct lease_drive *d, const char *name, struct leases_view *ret);
bool lease_drive_is_used(const struct lease_drive *d); /* leases_are_used() */
bool lease_drive_waiter_at(
	const struct lease_drive *d, const char *name, size_t i, struct peer_id *ret);

const struct value_record *lease_drive_value_at(const struct lease_drive *d, size_t i);
bool lease_drive_has_values(const struct lease_drive *d);
/* Brings this node's copies of some values with this prefix up to date, at most once a minute. */
void lease_drive_refresh_values(struct lease_drive *d, const char *prefix);

/* See leases_use_value(); `op->id` is ignored. If this returns 0, `on_done` is called once, later, with the
 * LEASES_VALUE_DONE, or with NULL when the driver is freed. */
typedef void lease_value_done_fn(void *arg, const struct leases_decision *done);
int lease_drive_use_value(struct lease_drive *d, const struct leases_value_op *op, lease_value_done_fn *on_done, void *arg);

const struct lease_monitor *lease_drive_monitor(const struct lease_drive *d);
/* See lease_holders_dismiss(). */
void lease_drive_dismiss(struct lease_drive *d, const char *name, uint64_t token);

/* See leases_extend() and leases_confirm(). */
void lease_drive_extend(struct lease_drive *d);
void lease_drive_confirm(struct lease_drive *d, const char *name);

/* See leases_set_candidates(). */
void lease_drive_set_candidates(struct lease_drive *d, const char *name, const struct peer_id *peers, size_t count);
/* See leases_set_order(). */
void lease_drive_set_order(struct lease_drive *d, const char *name, struct leases_order order);

/* See leases_drain(). */
void lease_drive_drain(struct lease_drive *d, bool on);
/* Has this node released all its leases, and has every request to the voters ended? */
bool lease_drive_is_drained(const struct lease_drive *d);

/* Asks the holder, on any node, to hand `name` to `next` (none: to the first in the queue). `on_done` is called once,
 * possibly before this returns, with 0 or the reason why the holder did not accept the request. */
void lease_drive_move(struct lease_drive *d, const char *name, const struct peer_id *next,
	void (*on_done)(void *arg, int err), void *arg);

#endif
