/* SPDX-License-Identifier: Apache-2.0 */
/* trust.h: the system keys of a node and of its members, and the order of the steps that replace one. */
#ifndef P2POS_CLUSTER_TRUST_H
#define P2POS_CLUSTER_TRUST_H

#include "proto/cluster/core.h"
#include "proto/trust/key_policy.h"

/* It is valid until the core changes. */
struct key_policy core_key_policy(const struct core *c);
/* The current system key; NULL if none is configured. Like the next result, it is borrowed until the core changes. */
const struct key_public *core_system_key(const struct core *c);
/* The key against which this node verifies the snapshot. */
const struct key_public *core_select_system_key(const struct core *c, const struct snapshot *s);
/* The keys that this node has, or that a member has last announced. Earlier releases announce none. */
struct system_keys core_system_keys_of(const struct core *c, const struct peer_id *member);
/* Returns whether the member could not verify the snapshot that this node has pushed to it. */
bool core_has_refused_key(const struct core *c, const struct peer_id *member);

/* Returns whether this node knows a revocation that only a former system key has signed. New members would miss it. */
bool core_has_old_revocations(const struct core *c);
/* Adds revocations that the current key has signed, and starts to store the set. Returns 0 or P2P_ERR_SIGNATURE. */
int core_add_revocations(struct core *c, const struct reset *resets, size_t count, wall_t wall, mono_t now);

enum revocations_storage { REVOCATIONS_STORED, REVOCATIONS_STORING, REVOCATIONS_NOT_STORED };
enum revocations_storage core_check_revocations_stored(const struct core *c);

/* Decides whether core_configure() may be called with these keys. */
enum trust_verdict core_check_system_keys(const struct core *c, const struct system_keys *keys);

/* Returns whether the peer is a member without metadata, such as a Go node, which knows no non-voting members. */
bool core_blocks_roles(const struct core *c, const struct peer_id *peer);

/* Returns whether the peer has last announced a version before OLDEST_MEMBER_VERSION. Every release of p2pos announces
 * its version, and a Go node none. */
bool core_is_too_old(const struct core *c, const struct peer_id *peer);

/* Returns whether the snapshot has a basis that is revoked, void, or older than that of the current snapshot. */
bool core_refuses_basis(const struct core *c, const struct snapshot *s);
/* Returns whether a revoked admin has signed the current snapshot, or a member's newer one, without an exemption. */
bool core_holds_revoked_snapshot(const struct core *c);
/* Returns whether an online voter does not count yet, because its snapshot may be newer. */
bool core_is_comparing_snapshots(const struct core *c);

#endif
