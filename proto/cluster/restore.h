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
 * An unconfirmed node is degraded and does not vote. It stays so while it lacks a snapshot that a peer has shown, or
 * while another machine uses its key. A forced change, or the removal of this node, leads to NONE from both states. The
 * state survives a restart. Only a sole voter watches for more than an hour, or for more than one round after a
 * restart.
 *
 * A sole voter is its own quorum, so that quorum is no evidence. It is *alone*, and stays UNCONFIRMED, until a member
 * shows the same snapshot or the operator confirms it.
 *
 * A non-voting member's claim of another system key cannot be verified, and an approver key can add such members. That
 * claim therefore expires unless it is repeated, and does not count after the operator's confirmation. */
#ifndef P2POS_CLUSTER_RESTORE_H
#define P2POS_CLUSTER_RESTORE_H

#include "proto/cluster/core.h"

#define RESTORE_NOTE     "restore" /* the key of the stored state */
#define RESTORE_BACKUP_NOTE "backup"  /* the key of the voters' digest in the last backup */
#define RESTORE_MARKER   "sole-voter" /* a file in the data directory, with the effect of core_confirm_sole_voter() */
#define RESTORE_ROUND_MS 10000
#define RESTORE_WAIT_MS  30000 /* after the start, non-members can prolong the first round only up to this time */
#define RESTORE_CLAIM_MS 3600000 /* after a claim was last made, or after a restart */
#define RESTORE_TEXT     "this node was restored from a backup, and has not confirmed that its membership is current"

enum restore_state { RESTORE_NONE, RESTORE_UNCONFIRMED, RESTORE_WATCHING }; /* the numbers are stored */
/* Who has vouched for the membership? The numbers are stored, and the note of an earlier release reads as 0. */
enum restore_witness { RESTORE_WITNESS_MEMBER, RESTORE_WITNESS_NONE, RESTORE_WITNESS_OPERATOR };

/* Call this before core_load() if the node has lost its voter state. Returns the note, which must reach the disk before
 * the new voter state does. It is borrowed until the core changes. */
struct bytes core_begin_restore(struct core *c, enum restore_state state, mono_t now);
/* An operator has forced the current membership. */
void core_end_restore(struct core *c, wall_t wall, mono_t now);
/* The operator states that this node is still the only voter. The search goes on, in case that is wrong. Returns false
 * if the node knows better. */
bool core_confirm_sole_voter(struct core *c, mono_t now);
bool core_is_restored_alone(const struct core *c);
/* A backup has the voters of the moment when its copy of the database began, however much later it is saved. */
enum restore_backup_step { RESTORE_BACKUP_BEGUN, RESTORE_BACKUP_SAVED };
void core_note_backup(struct core *c, enum restore_backup_step step);
/* Do the voters or the revocations differ from those in the last saved backup? */
bool core_is_backup_outdated(const struct core *c);
/* The argument for leases_suspend(). Each change comes with a decision. */
bool core_is_unconfirmed(const struct core *c);
/* The peer announces this cluster on the local network. Call this before core_addrs(). */
void core_note_announcement(struct core *c, const struct peer_id *peer, mono_t now);

#endif
