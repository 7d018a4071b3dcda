/* SPDX-License-Identifier: Apache-2.0 */
/* sequencer.h: publishes membership changes so that a confirmed change is never lost (rules L-16 to L-18).
 *
 * The snapshot with the latest timestamp wins on every node, so of two changes to the same base, one would disappear.
 * The members therefore order their changes by compare-and-swap on one stored value (record.h):
 *
 *   IDLE --> RESERVING --> APPLYING --> CONFIRMING --> IDLE
 *
 * A snapshot is reserved only if its base is at least the confirmed one, and it is newer than the reserved one. It is
 * confirmed only while no newer one is reserved. Every snapshot that can replace a confirmed one is therefore derived
 * from it. The timeouts serve progress only.
 *
 * The members reject a future-dated snapshot only until its date. Its reservation stays until a reset voids it.
 *
 * A new reset undoes the later snapshots of the admins that it revokes. Its number is therefore reserved first, after
 * which no snapshot with a lower one can be confirmed.
 *
 * The module is pure and handles one change at a time. While it has one, the owner calls sequencer_step() after each
 * result and every SEQUENCER_STEP_MS, and carries out the action. */
#ifndef P2POS_PUBLISH_SEQUENCER_H
#define P2POS_PUBLISH_SEQUENCER_H

#include "proto/cluster/core.h"
#include "proto/lease/leases.h"
#include "proto/publish/record.h"

#define SEQUENCER_STEP_MS     10
#define SEQUENCER_TAKEOVER_MS 5000  /* L-18: a reservation that stays unconfirmed for this long is replaced */
#define SEQUENCER_PHASE_MS    12000 /* L-18: the limit for reserving, and again for confirming */

enum sequencer_mode {
	SEQUENCER_ORDERED,    /* apply the snapshot only with a reservation */
	SEQUENCER_FORCED,     /* apply it without one if the voters cannot give one; a changed base is still a conflict */
	SEQUENCER_OVERRIDING, /* apply it regardless of other changes */
	SEQUENCER_RESETTING,  /* like SEQUENCER_ORDERED, for a revocation or a recovery, whose date may be earlier */
	SEQUENCER_CURRENT,    /* only confirm it; it is this node's current snapshot */
};

struct sequencer_change {
	enum sequencer_mode mode;
	struct snapshot_stamp base; /* this node's snapshot when the change was checked; zero if it had none */
	struct snapshot_stamp next;
	bool is_limited;     /* a limited key has signed it */
	bool expects_quorum; /* afterwards; otherwise a confirmation is not attempted */
	mono_t received_at;
};

/* What the operator has permitted. */
enum sequencer_override {
	OVERRIDE_NOTHING,
	OVERRIDE_QUORUM,  /* `force` with an expected base */
	OVERRIDE_CHANGES, /* `force` alone */
};

/* Chooses the mode for a checked snapshot, and expects a quorum. `current` may be NULL. */
struct sequencer_change sequencer_describe_change(
	const struct snapshot *next, const struct snapshot *current, enum sequencer_override override, mono_t now);

/* X(id, "word", "text") */
#define SEQUENCER_OUTCOMES(X)                                                                                          \
	X(CONFIRMED, "confirmed", "a quorum has confirmed it")                                                         \
	X(CONFLICT, "conflict", "another change came first")                                                           \
	X(SUPERSEDED, "superseded", "another change was started after it")                                             \
	X(DATED_AHEAD, "dated_ahead", "another node has a future-dated snapshot that would undo it later")             \
	X(KEY_CHANGE, "key_change", "a revocation, recovery or rekey was interrupted, and must be repeated first")     \
	X(REFUSED, "refused", "this node did not accept the snapshot")                                                 \
	X(BUSY, "busy", "other changes are still in progress")                                                         \
	X(NO_QUORUM, "no_quorum", "no quorum of the members has answered")                                             \
	X(NO_VOTERS, "no_voters", "too few lease voters are available; if they are lost for good, add --force")        \
	X(VOTERS_BEHIND, "voters_behind", "the removed servers are still lease voters, and must keep running")         \
	X(UNORDERED, "unordered", "this cluster has no agreed voter set with which to order concurrent changes")
enum sequencer_outcome {
#define X(id, word, text) SEQUENCER_##id,
	SEQUENCER_OUTCOMES(X)
#undef X
};
const char *sequencer_outcome_name(enum sequencer_outcome outcome);
const char *sequencer_outcome_text(enum sequencer_outcome outcome);

/* Returns whether a change that was applied is reported as a success. */
bool sequencer_is_success(const struct sequencer_change *change, enum sequencer_outcome outcome);

enum sequencer_action {
	SEQUENCER_WAIT,
	SEQUENCER_USE_VALUE, /* start `op`, and report its result with sequencer_note_value() */
	SEQUENCER_SYNC,      /* ask other members for a newer snapshot */
	SEQUENCER_APPLY,     /* pass the snapshot to the core at once, and report with sequencer_note_verdict() */
	SEQUENCER_DONE,      /* see `outcome` and `is_applied`; the result of an unfinished `op` must be dropped */
};

/* Zero is the initial state. It owns no memory. */
struct sequencer {
	enum { SEQUENCER_IDLE, SEQUENCER_RESERVING, SEQUENCER_APPLYING, SEQUENCER_CONFIRMING } state;
	struct leases_value_op op;
	enum sequencer_outcome outcome;
	bool is_applied; /* the snapshot has been this node's current one */

	/* The remaining fields are private. */
	struct sequencer_change change;
	struct voter_set old_voters;
	mono_t gives_up_at, read_at, sync_at;
	bool is_op_pending;
	enum leases_value_outcome op_outcome; /* of the last operation */
	char proposal[PUBLISH_RECORD_SIZE];

	bool has_record; /* it was read during this change, and no operation has failed since */
	struct publish_record record;
	struct lease_value value; /* the text of `record` */
	mono_t takeover_at;       /* of `record.reserved`; outlasts a change, so that a retry does not wait again */
};

struct sequencer_facts {
	const struct core *core;
	struct leases_status leases;
	wall_t wall;
	mono_t now;
};

/* The state must be SEQUENCER_IDLE. */
void sequencer_start(struct sequencer *s, const struct sequencer_change *change, const struct sequencer_facts *f);
enum sequencer_action sequencer_step(struct sequencer *s, const struct sequencer_facts *f);

/* Returns the reservation, as last read, if it blocks changes until a recovery: that of a future-dated snapshot, or of
 * an unfinished reset. Otherwise NULL. `current` is this node's snapshot. */
const struct snapshot_stamp *sequencer_find_recoverable(
	const struct sequencer *s, const struct snapshot *current, wall_t wall);

void sequencer_note_value(struct sequencer *s, enum leases_value_outcome outcome, struct bytes text, mono_t now);
void sequencer_note_verdict(struct sequencer *s, bool is_applied, mono_t now);

#endif
