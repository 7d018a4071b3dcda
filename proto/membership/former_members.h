/* SPDX-License-Identifier: Apache-2.0 */
/* former_members.h: the peers that are known to have been members. Their join requests are not offered for approval.
 *
 * A peer with a known role is told of its removal when it shows an old snapshot.
 * The set grants nothing else. An entry stays when its peer is added again, because it remains true. Each entry
 * is stored as the note "former:ID", whose value is the Unix time at which this node learned of it. If the
 * peer's last role is known, " voting" or " non-voting" follows, and then a space and its last name, if it had one. */
#ifndef P2POS_MEMBERSHIP_FORMER_MEMBERS_H
#define P2POS_MEMBERSHIP_FORMER_MEMBERS_H

#include "proto/membership/events.h"

#define FORMER_MEMBERS_MAX 1024 /* beyond it, the oldest entry is forgotten */

enum former_role { FORMER_ROLE_UNKNOWN, FORMER_VOTING, FORMER_NON_VOTING };

struct former_member;

/* Zero is empty. The fields are private. */
struct former_members {
	struct former_member *at;
	size_t count;
};

void former_members_deinit(struct former_members *f);
bool former_members_has(const struct former_members *f, const struct peer_id *peer);
enum former_role former_members_get_role(const struct former_members *f, const struct peer_id *peer);
/* Returns the name that the peer had when it was removed, or NULL. Another member may use that name now. */
const char *former_members_get_name(const struct former_members *f, const struct peer_id *peer);
/* Returns entry `i`, or NULL past the end. */
const struct peer_id *former_members_at(const struct former_members *f, size_t i);

/* Adds the peer or updates its role and name, and emits the notes to store. `name` may be NULL. */
void former_members_add(struct former_members *f, const struct peer_id *peer, enum former_role role, const char *name,
	wall_t wall, struct membership_events *events);

/* Restores a stored note. Notes of other kinds are ignored. */
void former_members_load(struct former_members *f, const char *key, struct bytes value);

#endif
