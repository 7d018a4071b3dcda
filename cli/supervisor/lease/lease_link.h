/* SPDX-License-Identifier: Apache-2.0 */
/* lease_link.h: the client's side of one lease, for a program with a poll loop.
 *
 * The link never waits for the daemon, so a stalled daemon cannot delay a stop. Each renewal moves the owner's
 * deadlines; without renewals the owner stops its work before the lease expires. After a daemon restart the link
 * reconnects, and resumes the lease if work is running. It uses the connection of `struct cli`, on which the owner may
 * send its own requests with rpc_ask(). Times are on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_LEASE_LEASE_LINK_H
#define P2POS_SUPERVISOR_LEASE_LEASE_LINK_H

#include "cli/rpc.h"
#include "cli/process/process.h"
#include "proto/view/lease.h"

struct lease_link_opts {
	struct cli *c;
	const char *lease;
	int64_t term_ms, margin_ms;
	bool is_adaptive; /* the daemon may use a longer term while the network is slow */
	bool prefer;
	int priority;                /* 0 to LEASE_PRIORITY_MAX; the highest comes first, but evicts no holder */
	int64_t accepted_by_ms; /* until then, on cli_clock_ms(), a refused first connection is tried again */
	const char *event_type;      /* subscribed to besides "lease"; may be NULL */
	const struct cgroup *cgroup; /* that the daemon may kill; may be NULL */
};

enum lease_link_event_kind {
	LEASE_LINK_NOTHING,
	LEASE_LINK_CONNECTED,    /* again after each restart of the daemon */
	LEASE_LINK_DISCONNECTED, /* the last deadlines stand */
	LEASE_LINK_WAITING,      /* no work runs, and the lease is not held, because of `reason` */
	LEASE_LINK_REFUSED,      /* lease.take failed with `reply`; the link tries again until it is released */
	LEASE_LINK_HELD,         /* granted or renewed until `deadlines` */
	LEASE_LINK_LOST,         /* the work must have ended by `deadlines`; may be repeated with earlier ones */
	LEASE_LINK_WANTED,       /* stop the work and release: an operator, a drain or a preferred node asks for it */
	LEASE_LINK_UNREADABLE,   /* replies to lease.get are invalid from now on; the last deadlines stand */
	LEASE_LINK_OTHER,        /* `reply` is an event, or answers a request of the owner */
};

/* Its pointers are valid until the next call of lease_link_next(). */
struct lease_link_event {
	enum lease_link_event_kind kind;
	struct process_deadlines deadlines;
	struct view_lease lease;        /* of LEASE_LINK_WAITING and LEASE_LINK_HELD */
	struct view_lease_event notice; /* if `reply` is an event of this lease; otherwise zero */
	const char *reason;             /* for people; may be NULL */
	const struct rpc_reply *reply;
};

struct lease_link;

/* Connects, which honours --wait. Returns 0, or the exit code of an error that has been printed. */
int lease_link_open(const struct lease_link_opts *o, struct lease_link **ret);
/* The work has succeeded and needs no successor, which the release then says. */
void lease_link_note_finish(struct lease_link *l);
/* With `may_release`, gives the lease back first, which may block for a few seconds. Otherwise it expires. */
void lease_link_close(struct lease_link *l, bool may_release);

/* Starts or stops competing for the lease. The link begins without competing. A lease that is held stays held. */
void lease_link_compete(struct lease_link *l, bool competes);
/* A waiting client leaves the queue and joins it again. A lease that is held stays held. */
void lease_link_set_priority(struct lease_link *l, int priority);
/* Asks for the state of the lease now, unless a request is under way. */
void lease_link_refresh(struct lease_link *l);
/* Call it before any work starts, and only in response to LEASE_LINK_HELD or while its deadlines last. */
void lease_link_begin_work(struct lease_link *l);
/* True from then until lease_link_release(). */
bool lease_link_has_work(const struct lease_link *l);
/* Everything that enforces the deadlines has those of the last LEASE_LINK_HELD. After a restart of the daemon, the
 * voters may then drop the extension for that restart. */
void lease_link_confirm_deadlines(struct lease_link *l);
/* The work is confirmed dead, or never began. Gives the lease to `successor` (a peer id); NULL means the one that
 * LEASE_LINK_WANTED asked for, or else the first in the queue. The link then waits again if it competes. */
void lease_link_release(struct lease_link *l, const char *successor);
/* The work goes on despite LEASE_LINK_WANTED, so a later release does not go to that successor. */
void lease_link_keep(struct lease_link *l);
/* The work cannot be stopped. The daemon raises an alert, and the lease is still renewed. */
void lease_link_report_stuck(struct lease_link *l);

/* The fencing token of the last LEASE_LINK_HELD; 0 if there was none. */
uint64_t lease_link_token(const struct lease_link *l);
/* Did an operator move the lease to this node? */
bool lease_link_is_pinned(const struct lease_link *l);
/* Asks the daemon whether this client has lost the lease. Blocks for a few seconds at most. */
bool lease_link_ask_if_lost(struct lease_link *l);

/* Poll rpc_fd() for POLLIN until lease_link_wakeup(). After every poll, call lease_link_next() until it returns
 * LEASE_LINK_NOTHING. It never blocks. */
enum lease_link_event_kind lease_link_next(struct lease_link *l, struct lease_link_event *ret);
int64_t lease_link_wakeup(const struct lease_link *l);

#endif
