/* SPDX-License-Identifier: Apache-2.0 */
/* lost_change.h: detects a membership change that was lost because two admins started from the same snapshot
 * (features.md N-02).
 *
 * The later snapshot wins on every node. A node that had applied the other one sees from the two chains that its change
 * was left out. It reports the loss, keeps the lost snapshot, and forwards it once to each connected member, which may
 * never have seen it. */
#ifndef P2POS_MEMBERSHIP_LOST_CHANGE_H
#define P2POS_MEMBERSHIP_LOST_CHANGE_H

#include "proto/membership/events.h"
#include "proto/membership/members.h"

struct gossip;

/* The fields are private. */
struct lost_change {
	struct members *members;
	const struct gossip *names;
	struct membership_events *events;
	struct buf json; /* the snapshot to forward; may be empty */
	mono_t at;       /* when its loss was detected */
};

/* The arguments are borrowed and outlive `lc`. `names` supplies the names of members for the alert. */
void lost_change_init(
	struct lost_change *lc, struct members *members, const struct gossip *names, struct membership_events *events);
void lost_change_deinit(struct lost_change *lc);

/* If `s` is the current snapshot with a chain that this node's copy lacks, adopts and stores the chain. This verifies a
 * signature, so call it only for snapshots from members or from the control socket. */
void lost_change_learn_chain(struct lost_change *lc, struct snapshot *s, mono_t now);
/* Whether the current snapshot seems to leave out the change that `s` made, and that has not been reported yet. `s`
 * need not be verified. */
bool lost_change_is_new(const struct lost_change *lc, const struct snapshot *s);
/* Reports, once, that `s` leaves out the change that `lost` made, if it does. Both are verified. */
void lost_change_report(struct lost_change *lc, const struct snapshot *s, const struct snapshot *lost);
/* The same when `s` replaces `old`, which this node had applied or accepted. A lost snapshot is also forwarded. */
void lost_change_check(struct lost_change *lc, const struct snapshot *s, const struct snapshot *old, mono_t now);

/* Whether a member that connects now should also be sent the lost snapshot. */
bool lost_change_is_recent(const struct lost_change *lc, mono_t now);
/* The snapshot to forward. It is borrowed until the next call that takes a non-const `lc`. */
struct bytes lost_change_json(const struct lost_change *lc);

#endif
