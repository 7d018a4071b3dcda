/* SPDX-License-Identifier: Apache-2.0 */
/* accept.h: validates snapshots and decides which one becomes current (p2pos.md 3.5; ).
 *
 * members.h shows the stages through which a snapshot passes. This module moves it from one to the next, and guarantees
 * that:
 *
 * - a snapshot becomes current only after it has been verified and stored, and never falls below the floor;
 * - at most one snapshot is being stored at a time;
 * - each request with a token gets exactly one MEMBERSHIP_VERDICT, and success is reported only after the snapshot has
 *   been stored.
 *
 * It passes what it learns about the senders to spread.h, and replaced snapshots to lost_change.h. */
#ifndef P2POS_MEMBERSHIP_ACCEPT_H
#define P2POS_MEMBERSHIP_ACCEPT_H

#include "proto/membership/authority.h"
#include "proto/membership/events.h"
#include "proto/membership/members.h"

struct lost_change;
struct spread;
struct verify_limits;

/* A snapshot that was rejected because of its content. */
struct accept_rejection {
	enum snapshot_reason why; /* SNAPSHOT_OK: none was rejected */
	wall_t at, issued_at, proof_from, proof_to;
	int64_t reset_number; /* of the snapshot that was current at the time */
	bool has_later_key;   /* it claims that the system key has been replaced */
	char cluster_id[CLUSTER_ID_SIZE];
};

/* Everything is borrowed, and outlives the module. */
struct accept_opts {
	const char *cluster_id;
	struct members *members; /* only this module and `lost` modify it */
	struct spread *spread;
	struct lost_change *lost;
	struct verify_limits *verify;
	struct membership_events *events;
};

/* The fields are private. */
struct accept {
	struct accept_opts o;
	bool allows_any_issuer;
	struct accept_rejection refused;
	/* Between accept_stored() and accept_applied(): the requests to answer, and the previous snapshot. */
	struct judged *stored;
	struct snapshot replaced;
};

/* Between complete operations, the module owns no memory. */
void accept_init(struct accept *a, const struct accept_opts *opts);
/* Whether snapshots of any issuer are accepted if there is no system key (P-060). */
void accept_allow_any_issuer(struct accept *a, bool allow);
/* The list must contain the key of the current snapshot, and of the one that is being stored. */
void accept_set_system_keys(struct accept *a, const struct system_keys *keys);
/* Asserts the invariants; for tests. */
void accept_check(const struct accept *a);

/* Restores the floor and the snapshot from the database; `json` may be empty. A snapshot that is invalid or below the
 * floor is dropped with an alert. Call this before any snapshot is received. */
void accept_load(struct accept *a, const struct snapshot_stamp *floor, struct bytes json, wall_t wall);

/* ---- receiving ---- */

enum accept_result {
	ACCEPT_UNREAD,      /* it was not parsed: it is known, malformed, or over the sender's limit */
	ACCEPT_READ,        /* it was evaluated, so accept_review() may now come to a decision */
	ACCEPT_EXCLUDES_US, /* likewise; a member sent it, and it was rejected, but does not list this node */
};

/* A snapshot was pushed (SNAPSHOT_PUSHED), or submitted on the control socket (SNAPSHOT_LOCAL). `from` is NULL if there
 * is no connection. */
enum accept_result accept_pushed(struct accept *a, uint64_t token, enum snapshot_source source,
	const struct membership_conn *from, struct bytes json, wall_t wall, mono_t now);
/* The response to a pull. */
enum accept_result accept_pulled(
	struct accept *a, const struct membership_conn *from, struct bytes json, wall_t wall, mono_t now);

/* ---- agreement among sources (authority.h) ---- */

/* While the first function returns true, the owner calls the second after each pull, each snapshot that was read and
 * each change of a peer's protocols. `time_is_up` is set for MEMBERSHIP_TIMER_JOIN. */
bool accept_needs_sources(const struct accept *a);
void accept_review(struct accept *a, const struct snapshot_sources *sources, bool time_is_up, mono_t now);

/* ---- storing ---- */

/* Whether `token` belongs to the MEMBERSHIP_STORE_SNAPSHOT in progress. The next three functions require that. */
bool accept_is_storing(const struct accept *a, uint64_t token);
void accept_store_failed(struct accept *a, mono_t now);
/* Makes the stored snapshot current, and returns the previous one, which is empty if there was none. The owner updates
 * its own state and then calls accept_applied(), which answers the requests and releases the result. */
const struct snapshot *accept_stored(struct accept *a, wall_t wall);
void accept_applied(struct accept *a, mono_t now);
/* Starts to store the waiting snapshot, if its issuer's rate limit allows that. */
void accept_next(struct accept *a, mono_t now);
/* Rejects the pending snapshots that a new revocation invalidates, except the one that is already being stored. */
void accept_drop_revoked(struct accept *a);

/* ---- queries ---- */

/* Checks that `proof` makes `peer` an admin now. Returns 0, P2P_ERR_REFUSED or P2P_ERR_SIGNATURE. `ret_reason` is
 * always written. */
int accept_check_proof(const struct accept *a, const struct admin_proof *proof, const struct peer_id *peer, wall_t wall,
	enum admin_proof_reason *ret_reason);
/* The same for display. It also accepts a limited proof, so the result must authorize nothing. */
enum admin_proof_reason accept_describe_proof(const struct accept *a, const struct admin_proof *proof, wall_t wall);
const struct accept_rejection *accept_last_rejection(const struct accept *a);

#endif
