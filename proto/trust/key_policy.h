/* SPDX-License-Identifier: Apache-2.0 */
/* key_policy.h: may this key do this now?
 *
 * proto/p2pos checks what a document shows by itself: its signatures, dates and role. This module adds what the node
 * knows: the current system key and the revoked admins. */
#ifndef P2POS_TRUST_KEY_POLICY_H
#define P2POS_TRUST_KEY_POLICY_H

#include "proto/p2pos/snapshot.h"
#include "proto/trust/revoked_keys.h"
#include "proto/trust/system_keys.h"

/* Everything is borrowed. */
struct key_policy {
	const struct system_keys *system;
	size_t current_key; /* index into `system` */
	const struct revoked_keys *revoked;
	const struct snapshot *current; /* NULL if the node has none */
};

/* Both return NULL if no system key is configured. The second returns the key that must verify the snapshot. */
const struct key_public *key_policy_get_system_key(struct key_policy p);
const struct key_public *key_policy_select_system_key(struct key_policy p, const struct snapshot *s);
/* Is there such a key, and has it not signed the snapshot's proof? */
bool key_policy_refuses_proof(struct key_policy p, const struct snapshot *s);
/* Is there a revocation that only a former system key has signed? */
bool key_policy_has_old_revocations(struct key_policy p);

enum trust_verdict {
	TRUST_ALLOWED,
	TRUST_KEY_IS_CURRENT,
	TRUST_KEY_WAS_REPLACED,
	TRUST_REVOCATIONS_ARE_OLD,
};

/* May `keys` replace the node's list? `next` is the snapshot that is being stored, or NULL. */
enum trust_verdict key_policy_check_system_keys(
	struct key_policy p, const struct system_keys *keys, const struct snapshot *next);

bool key_policy_is_revoked(struct key_policy p, const struct peer_id *admin);
/* Does a revocation or the verified reset `r` invalidate the snapshot's issuer, or its basis? */
bool key_policy_refuses_issuer(struct key_policy p, const struct snapshot *s, const struct reset *r);
bool key_policy_refuses_basis(struct key_policy p, const struct snapshot *s, const struct reset *r);
/* Does `r` by itself void the snapshot, or revoke its issuer? */
bool key_policy_reset_rejects(const struct reset *r, const struct snapshot *s);
/* Would the snapshot be invalid under `r`, for any of these three reasons? */
bool key_policy_refuses_under(struct key_policy p, const struct snapshot *s, const struct reset *r);
/* Has a revocation chosen this snapshot to stay valid? The system key then vouches for it instead of its admin. */
bool key_policy_is_standing(const struct snapshot *s);
/* Could its admin have signed it at this time? Otherwise it may be backdated. */
bool key_policy_has_live_proof(const struct snapshot *s, wall_t wall);
/* May its admin still sign? Unlike the above, that is false for a revoked one whose snapshot stands. */
bool key_policy_can_still_sign(struct key_policy p, const struct snapshot *s, wall_t wall);
/* Verifies the snapshot as snapshot_check() does, against the key that this policy selects instead of `rules.system`.
 */
int key_policy_check_snapshot(
	struct key_policy p, const struct snapshot *s, struct snapshot_rules rules, enum snapshot_reason *ret_reason);
/* Does the verified snapshot show that the peer is a full admin? */
bool key_policy_shows_admin(struct key_policy p, const struct snapshot *s, const struct peer_id *peer);

/* A peer presents a proof in order to act as an admin. */
struct admin_claim {
	const struct admin_proof *proof;
	const struct peer_id *peer;
	const char *cluster_id;
	bool accepts_limited; /* a limited proof suffices for the action */
};
/* Returns 0, an error of admin_proof_check(), or P2P_ERR_REFUSED for a revoked key. An error sets `ret_reason`. */
int key_policy_check_admin(
	struct key_policy p, const struct admin_claim *c, wall_t wall, enum admin_proof_reason *ret_reason);

#endif
