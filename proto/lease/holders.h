/* SPDX-License-Identifier: Apache-2.0 */
/* holders.h: remembers the last holder of each lease, so that every node notices a failover, and so that a lease whose
 * only holder died does not simply disappear.
 *
 * A lease that expires is orphaned until it has a holder again or an operator dismisses it. A lease that is released
 * is forgotten unless another node takes it. The lease `restart` and those of jobs come and go, and are not tracked.
 * Nothing is stored, so a restarted node knows only the leases that have had a holder since.
 *
 * The module is pure and only reads the lease state. The owner calls lease_holders_update() soon after that state has
 * changed and at lease_holders_deadline(), and then pulls lease_holders_next() until that returns false. */
#ifndef P2POS_LEASE_HOLDERS_H
#define P2POS_LEASE_HOLDERS_H

#include "proto/lease/leases.h"

#define LEASE_HOLDERS_MAX 512 /* names; the lease that has been without a holder for longest makes room */

enum holder_change_kind {
	HOLDER_CHANGE_NONE,
	HOLDER_CHANGE_MOVED,
	HOLDER_CHANGE_ORPHANED, /* reported after LEASE_VACANCY_AFTER_MS */
};

struct holder_change {
	enum holder_change_kind kind;
	char name[LEASE_NAME_SIZE];
	struct peer_id from, to; /* `to` is none for an orphan */
	uint64_t token;          /* of `to`, or else of `from` */
	bool was_released;       /* otherwise the lease of `from` expired */
	int64_t gap_ms;          /* since the release, or since the last renewal */
};

struct lease_holder {
	char name[LEASE_NAME_SIZE];
	struct peer_id peer;
	uint64_t token;
	mono_t seen_at;   /* when it last renewed the lease */
	bool is_reported; /* it has been without a holder for LEASE_VACANCY_AFTER_MS */

	/* Private. */
	mono_t until;     /* when its lease ends unless it is renewed */
	int64_t lag_ms;   /* see leases_view */
	mono_t ended_at;  /* MONO_NEVER while it holds the lease */
	bool is_released; /* or dismissed */
	struct holder_change change; /* not yet pulled */
};

/* All zero is a valid initial state. */
struct lease_holders {
	size_t count;
	struct lease_holder *all; /* owned; in byte order */
};

void lease_holders_deinit(struct lease_holders *h);
void lease_holders_update(struct lease_holders *h, const struct leases *l, mono_t now);
mono_t lease_holders_deadline(const struct lease_holders *h);
bool lease_holders_next(struct lease_holders *h, struct holder_change *ret);

/* The last holder of an orphaned lease, or NULL. Valid until the next update. */
const struct lease_holder *lease_holders_find_orphan(
	const struct lease_holders *h, const struct leases *l, const char *name, mono_t now);
/* The same for the next orphan after `name` in byte order ("" for the first). */
const struct lease_holder *lease_holders_next_orphan(
	const struct lease_holders *h, const struct leases *l, const char *name, mono_t now);

/* Treats the lease as released, unless it has had a holder with a token above `token`. */
void lease_holders_dismiss(struct lease_holders *h, const char *name, uint64_t token);

/* Is it a lease that is normally without a holder? */
bool lease_is_transient(const char *name);

#endif
