/* SPDX-License-Identifier: Apache-2.0 */
/* admin_record.h: every admin proof that a member has seen in use, and its exchange, /p2pos/admins/1.0.0
 * (p2pos.md 3.7).
 *
 * The record is a set that merges by union. It only informs the operator, and authorizes nothing. It also keeps proofs
 * that this node cannot verify, because a former system key may have signed them. A summary therefore verifies those
 * that have not expired against what the node trusts at that moment.
 *
 * All buffers that are passed in must have no size limit. */
#ifndef P2POS_TRUST_ADMIN_RECORD_H
#define P2POS_TRUST_ADMIN_RECORD_H

#include "proto/p2pos/admin_proof.h"

/* Beyond this, unverified proofs are dropped first, and then those with the earliest expiry. */
#define ADMIN_RECORD_MAX       2048
#define ADMIN_RECORD_PAGE      32 /* proofs in one request; a longer one is invalid */
#define ADMIN_RECORD_LIMITS    {32768, 1024, 256} /* initializes struct json_limits */
#define ADMIN_RECORD_WARN_DAYS 30

/* Checks a proof at that time. Returns ADMIN_PROOF_REVOKED only for a proof that is otherwise valid. */
typedef enum admin_proof_reason admin_check_fn(void *arg, const struct admin_proof *proof, wall_t at);

/* The caller sets the first two fields, zeroes the others, and may read `count` and `digest`. */
struct admin_record {
	admin_check_fn *check;
	void *arg;
	size_t count;
	uint64_t digest;
	struct recorded_proof *proofs; /* sorted by admin, and then by expiry, latest first */
};

void admin_record_deinit(struct admin_record *r);
/* Ignores a proof that is known, incomplete or for another cluster. */
void admin_record_add(struct admin_record *r, const struct admin_proof *proof);
/* The stored form has one proof per line. Loading skips damaged lines. */
void admin_record_encode(const struct admin_record *r, struct buf *out);
void admin_record_load(struct admin_record *r, struct bytes stored);

/* ---- summaries ---- */

/* A summary describes the usable proof with the latest expiry, or else the one whose state comes first here. */
enum admin_state { ADMIN_REVOKED, ADMIN_VALID, ADMIN_EXPIRING, ADMIN_NOT_YET_VALID, ADMIN_EXPIRED, ADMIN_UNTRUSTED };

struct admin_summary {
	struct peer_id admin;
	enum admin_state state;
	wall_t valid_to;
	bool is_limited; /* all of its unexpired proofs are */
};

const char *admin_state_name(enum admin_state state);
/* Returns the state of a trusted proof. It is expiring for its last ADMIN_RECORD_WARN_DAYS, but at most for a third of
 * its lifetime, so that a short-lived proof does not cause a warning from the start. */
enum admin_state admin_state_at(const struct admin_proof *proof, wall_t now);

/* Gets the next admin, or returns false. `*position` starts at 0. */
bool admin_record_next(const struct admin_record *r, size_t *position, wall_t now, struct admin_summary *ret);
/* The same for the state ADMIN_EXPIRING. This verifies no signature while no proof is near its expiry. */
bool admin_record_next_expiring(const struct admin_record *r, size_t *position, wall_t now, struct admin_summary *ret);

/* ---- the exchange ----
 *
 * Each side of a connection pushes its own record: first an empty page, and then full ones until the response has the
 * same digest or all have been sent. A change of the record starts that again. */

/* The state for one connection. Zero is the initial state. */
struct admin_push {
	uint64_t digest; /* of the record that is being sent */
	enum { ADMIN_PUSH_DONE, ADMIN_PUSH_COMPARING, ADMIN_PUSH_SENDING } state;
	size_t acknowledged, sent; /* numbers of proofs */
};

/* Appends the next request, or returns false if none is due. Without a valid response, the request is repeated. */
bool admin_push_request(struct admin_push *p, const struct admin_record *r, struct buf *out);
/* Both return 0 or P2P_ERR_INVALID. */
int admin_push_receive(struct admin_push *p, const struct admin_record *r, struct bytes response);
int admin_record_respond(struct admin_record *r, struct bytes request, struct buf *out);

#endif
