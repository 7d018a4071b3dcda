/* SPDX-License-Identifier: Apache-2.0 */
/* conn_choice.h: the choice between two connections to one peer (p2pos.md section 6; R-17).
 *
 * Both ends must keep the same connection, and neither may be left without one, because that would count as a failure.
 * When the new connection comes up, the first matching row applies. *Young* means less than 5 s old.
 *
 *     Situation                                            Outcome
 *     1. the new one is a backup, the old one not young    the new one if the old one is still late, else the old one
 *     2. one is relayed, the old one young and unbroken    the direct one
 *     3. each end dialled one, the old one is young        the one that the smaller ID dialled
 *     4. this node accepted an upgrade                     the new one
 *     5. this node accepted the new one                    ping the old one; see "accepting end"
 *     6. this node dialled the new one                     wait for the other end; see "dialling end"
 *
 * A winner that this node has dialled may not be up at the other end yet. The loser is therefore closed only when data
 * has arrived on the winner.
 *
 * Accepting end: if the old connection does not answer within CHOICE_WAIT_MS, the new one replaces it. If it answers,
 * the new one is closed, but first gets the same time to show whether it belongs to another process (duplicates.h).
 *
 * Dialling end: the other end normally closes one of the two. If that has not happened after 3 s, both are pinged, and
 * the first answer decides.
 *
 * The owner keeps one timer for the pair. Each input returns one decision, which the owner carries out at once. */
#ifndef P2POS_MESH_CONN_CHOICE_H
#define P2POS_MESH_CONN_CHOICE_H

#include "proto/conn/conn.h"
#include "proto/mesh/close_reason.h"
#include "proto/multi/maddr.h"

#define CHOICE_WAIT_MS 1000 /* for the old connection to answer, at the end that accepted the new one */

/* The state of one connection, for its whole life. Zero is the initial state. */
struct choice_state {
	bool is_backup;    /* set by the owner: it was dialled because the primary connection did not respond */
	bool has_answered; /* it answered a ping sent after the new connection came up; other modules may read this */

	/* Private. */
	bool wins;     /* the other connection is closed when data arrives on this one */
	bool is_clone; /* it belongs to another process, and stays open until the timer so that it gets the report */
};

struct choice_conn {
	struct choice_state *state;
	enum conn_side side;
	struct maddr remote;
	mono_t up, heard;
};

/* What the owner knows at the time of a call. */
struct choice_pair {
	struct choice_conn old, fresh;
	bool has_smaller_id;             /* this node's ID is smaller than the peer's */
	bool is_old_late, is_old_broken; /* a ping is overdue; the connection no longer counts, which implies late */
	bool is_old_identified;          /* it is a member's connection, and a heartbeat has named its process */
};

enum choice_action {
	CHOICE_NONE,
	CHOICE_CLOSE_OLD, /* with `reason` */
	CHOICE_CLOSE_NEW,
	CHOICE_WAIT, /* this and the following ones set the timer to `wait_ms` */
	CHOICE_PING_OLD,
	CHOICE_PING_NEW,
	CHOICE_PING_BOTH,
};

struct choice {
	enum choice_action action;
	enum close_reason reason;
	int64_t wait_ms;
	bool complain_first; /* tell the peer, on the new connection, that it does not answer on the old one */
	bool compare_next;   /* afterwards, compare the two processes and call choice_note_identity() */
};

enum identity_verdict {
	IDENTITY_UNDECIDED,    /* an answer or a heartbeat is still missing */
	IDENTITY_SAME_PROCESS, /* one host, one instance id */
	IDENTITY_OTHER_HOST,   /* two hosts, but no proof of two processes */
	IDENTITY_DUPLICATE,
};

/* The new connection has come up. */
struct choice choice_begin(const struct choice_pair *pair, mono_t now);
/* `on`, which points into `pair`, has answered a ping that was sent at `sent_at`. */
struct choice choice_note_pong(const struct choice_pair *pair, const struct choice_conn *on, mono_t sent_at);
/* A heartbeat has named the process at the other end of one of the two. */
struct choice choice_note_instance(const struct choice_pair *pair);
struct choice choice_note_identity(const struct choice_pair *pair, enum identity_verdict verdict);
/* The peer reports, on the new connection, that this node does not answer it. */
struct choice choice_note_complaint(const struct choice_pair *pair);
struct choice choice_note_timeout(const struct choice_pair *pair);
/* Data has arrived on a connection. Returns whether the other one, if any, is now closed with CLOSE_DUPLICATE. */
bool choice_note_data(struct choice_state *state);

/* A peer never has more than two connections. */
enum third_action {
	THIRD_REFUSE,         /* before it is admitted */
	THIRD_CLOSE,          /* after it has counted as evidence of life */
	THIRD_REPLACE_SECOND, /* close the second one, and call choice_begin() */
};
enum third_action choice_decide_third(enum conn_side second, enum conn_side third, bool has_smaller_id);

/* Whether `to` is a better path than `from`: direct instead of relayed, or QUIC instead of TCP to the same host. */
bool choice_is_upgrade(const struct maddr *from, const struct maddr *to);

#endif
