/* SPDX-License-Identifier: Apache-2.0 */
/* client.h: what a node does with a lease whose local client leaves, disconnects or stalls.
 *
 * The rule: a lease is released only if no work can be running under it. If work may be running and its end cannot be
 * confirmed, the lease expires, which gives the client's supervisor time to stop it. While work is known to be
 * running after its client is gone, the lease is renewed. */
#ifndef P2POS_LEASE_CLIENT_H
#define P2POS_LEASE_CLIENT_H

#include "proto/lease/leases.h"

#define LEASE_CLIENT_WAITING_MS 3000 /* a waiting client must show progress at least this often */
#define LEASE_CLIENT_ACCEPT_MS  1000 /* a granted lease that its client has not read by then is passed on */
#define LEASE_CLIENT_KILL_MS    20   /* the work is killed this long before the lease expires */
#define LEASE_CLIENT_CHECK_MS   20   /* between checks for something that is about to happen */

enum lease_client_phase {
	LEASE_CLIENT_ACTIVE,
	LEASE_CLIENT_STALLED, /* showed no progress; the lease is expiring */
	LEASE_CLIENT_LEFT,    /* says that its work has ended */
	LEASE_CLIENT_GONE,    /* disconnected without saying so */
};

struct lease_client {
	enum lease_client_phase phase; /* the caller sets _LEFT and _GONE */
	int64_t progress_ms;           /* 0: progress is not required */
	bool may_have_work;            /* it resumed the lease, or may have learned that it holds it */
	bool is_granted;
	mono_t progress_by;
};

enum lease_client_action {
	LEASE_CLIENT_WAIT,
	LEASE_CLIENT_STOP_RENEWING, /* leases_abandon(); the record stays */
	LEASE_CLIENT_KILL,          /* kill the work; the record stays */
	/* The next three end the record. If there may be work, kill it first, and decide again until it is dead. */
	LEASE_CLIENT_RELEASE, /* leases_leave() */
	LEASE_CLIENT_EXPIRE,  /* leases_abandon() */
	LEASE_CLIENT_FORGET,  /* the lease has expired */
};

void lease_client_init(struct lease_client *c, int64_t progress_ms, bool resumes, mono_t now);

/* The client reads `v`. With progress_ms, it must not start work before such a read shows the lease as held. */
void lease_client_note_progress(struct lease_client *c, const struct leases_view *v, mono_t now);

/* Call it whenever the phase or the lease changes, and at `*ret_next`. */
enum lease_client_action lease_client_decide(struct lease_client *c, const struct leases_view *v, mono_t now,
	mono_t *ret_next);

#endif
