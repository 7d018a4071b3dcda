/* SPDX-License-Identifier: Apache-2.0 */
/* restore.h: a node that starts from a backup searches for a newer membership.
 *
 * The cluster may have replaced the voters of the backup, so their quorum proves nothing. In each round of the search,
 * the node therefore also dials non-members, and asks them for their snapshots.
 *
 *   backup --> UNCONFIRMED --------------------------> WATCHING -------------------> NONE
 *                   ^       a round has ended, and a      |      an ordinary change
 *                   |       quorum is online              |
 *                   +-------------------------------------+ a peer shows a change that this node has missed
 *
 * An unconfirmed node is degraded and does not vote. It stays so while it lacks a snapshot that a peer has shown. A
 * forced change, or the removal of this node, leads to NONE from both states. The state survives a restart.
 * Only a sole voter watches for more than an hour, or for more than one round after a restart. */
#ifndef P2POS_CLUSTER_RESTORE_H
#define P2POS_CLUSTER_RESTORE_H

#include "proto/cluster/core.h"

#define RESTORE_NOTE     "restore" /* the key of the stored state */
#define RESTORE_ROUND_MS 10000
#define RESTORE_WAIT_MS  30000 /* after the start, non-members can prolong the first round only up to this time */
#define RESTORE_TEXT     "this node was restored from a backup, and has not confirmed that its membership is current"

enum restore_state { RESTORE_NONE, RESTORE_UNCONFIRMED, RESTORE_WATCHING }; /* the numbers are stored */

/* Call this before core_load() if the node has lost its voter state. Returns the note, which must reach the disk before
 * the new voter state does. It is borrowed until the core changes. */
struct bytes core_begin_restore(struct core *c, enum restore_state state, mono_t now);
/* An operator has forced the current membership. */
void core_end_restore(struct core *c, wall_t wall, mono_t now);
/* The argument for leases_suspend(). Each change comes with a decision. */
bool core_is_unconfirmed(const struct core *c);
/* The peer announces this cluster on the local network. Call this before core_addrs(). */
void core_note_announcement(struct core *c, const struct peer_id *peer, mono_t now);

#endif
