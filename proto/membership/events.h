/* SPDX-License-Identifier: Apache-2.0 */
/* events.h: the output of the membership protocol.
 *
 * The protocol modules of this folder do not send, store or keep time. They append events to a queue, which their owner
 * empties after each call. They share one queue so that the order of their events is defined. The queue needs no limit,
 * because it holds only the results of one call. */
#ifndef P2POS_MEMBERSHIP_EVENTS_H
#define P2POS_MEMBERSHIP_EVENTS_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/base/list.h"
#include "proto/p2pos/snapshot.h"

enum membership_timer {
	MEMBERSHIP_TIMER_JOIN,     /* call accept_review() */
	MEMBERSHIP_TIMER_APPLY,    /* call accept_next() */
	MEMBERSHIP_TIMER_SYNC,     /* call spread_begin_sync() */
	MEMBERSHIP_TIMER_PULLS,    /* call spread_pulls() */
	MEMBERSHIP_TIMER_SPREAD,   /* call spread_offer() for each connected member */
	MEMBERSHIP_TIMER_METADATA, /* call gossip_flush() */
};

enum membership_event_kind {
	MEMBERSHIP_SET_TIMER,     /* u.timer: arm or move the timer */
	MEMBERSHIP_ADVANCE_TIMER, /* u.timer: the same, unless it would fire earlier anyway */
	MEMBERSHIP_ALERT,         /* code, and a sentence in `data`; peer, if it concerns one */

	/* Snapshots */
	MEMBERSHIP_STORE_SNAPSHOT,    /* u.store; peer sent it. Call accept_stored() or accept_store_failed() */
	MEMBERSHIP_VERDICT,           /* u.verdict: the answer to accept_pushed() */
	MEMBERSHIP_PULL_REFUSED,      /* conn, u.reason: the response to a pull was rejected */
	MEMBERSHIP_CONFIRMED,         /* a second source has confirmed the first snapshot */
	MEMBERSHIP_DESCRIPTION,       /* the description of the current snapshot has arrived after it */
	MEMBERSHIP_SENDER_IS_ADMIN,   /* conn, u.since: the peer has pushed a valid new snapshot that it signed */
	MEMBERSHIP_SENDER_WAS_MEMBER, /* conn: the guest has shown a valid old snapshot that lists it */
	MEMBERSHIP_EQUIVOCATION,      /* peer issued the loser of two snapshots with one time; `data` is the evidence */
	MEMBERSHIP_CHANGE_LOST,       /* peer issued the snapshot in `data`, whose change was lost */
	MEMBERSHIP_FORWARD_LOST,      /* send lost_change_json() to all connected members */

	/* Propagation */
	MEMBERSHIP_PULL,        /* conn: request the peer's snapshot, then call spread_pull_done() */
	MEMBERSHIP_PUSH,        /* conn: send the current snapshot, then call spread_push_done() */
	MEMBERSHIP_PUSH_FAILED, /* conn, code */

	/* Metadata */
	MEMBERSHIP_STORE_NOTE,    /* store `data` under `key`, or delete the key if it is empty; peer, for a record */
	MEMBERSHIP_DRAINED,       /* peer; u.is_drained has changed */
	MEMBERSHIP_METADATA,      /* peer; its displayed name or its tags have changed */
	MEMBERSHIP_NAME_CONFLICT, /* peer uses the name in `data`, which u.owner owns */
};

#define MEMBERSHIP_EVENT_KINDS (MEMBERSHIP_NAME_CONFLICT + 1)

struct membership_verdict {
	uint64_t token;
	bool applied;                /* the snapshot is current and stored */
	bool unchanged;              /* it was current before this request */
	enum snapshot_reason reason; /* SNAPSHOT_OK if it was applied, or if only the database failed */
	const char *error;           /* static; NULL if it was applied, or if the event has the text in `data` */
};

/* The comment on each kind names the fields that it uses. The others are zero. */
struct membership_event {
	struct list node;
	enum membership_event_kind kind;
	uint64_t conn;
	struct peer_id peer;
	const char *code;     /* a static reason code */
	struct buf key, data; /* the owner may take these over with buf_swap() */
	union {
		struct {
			enum membership_timer which;
			mono_t at;
		} timer;
		struct {
			uint64_t token; /* 0: it is current already, and only its text has changed */
			const struct snapshot *snapshot; /* borrowed until it has been stored */
			enum snapshot_source source;
		} store;
		struct membership_verdict verdict;
		enum snapshot_reason reason;
		mono_t since;
		bool is_drained;
		struct peer_id owner;
	} u;
};

struct membership_events {
	struct list queue;
};

void membership_events_init(struct membership_events *q);
void membership_events_deinit(struct membership_events *q);
bool membership_events_is_empty(const struct membership_events *q);

/* Removes the oldest event, which the caller frees. Returns NULL if there is none. */
struct membership_event *membership_events_next(struct membership_events *q);
void membership_event_free(struct membership_event *e);

/* The remaining functions are for the modules that produce events. */

/* Appends an event, whose other fields the caller fills in. `peer` may be NULL. */
struct membership_event *membership_emit(
	struct membership_events *q, enum membership_event_kind kind, const struct peer_id *peer);
/* The same for an event about a connection. */
struct membership_event *membership_emit_on(
	struct membership_events *q, enum membership_event_kind kind, uint64_t conn);
void membership_alert(struct membership_events *q, const char *code, const struct peer_id *peer, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
void membership_set_timer(struct membership_events *q, enum membership_timer which, mono_t at);
void membership_advance_timer(struct membership_events *q, enum membership_timer which, mono_t at);

#endif
