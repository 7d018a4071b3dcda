/* SPDX-License-Identifier: Apache-2.0 */
/* drive_private.h: what the files of this folder share. */
#ifndef P2POS_CLUSTER_DRIVE_PRIVATE_H
#define P2POS_CLUSTER_DRIVE_PRIVATE_H

#include "daemon/cluster/drive.h"
#include "daemon/net/ask.h"
#include "proto/base/list.h"

#define PULL_MS   5000 /* P-071 */
#define PUSH_MS   8000 /* P-072 */
#define SEND_MS   5000 /* heartbeats, digests, suspicions (P-083) */
#define PEERS_MS  5000
#define RESTART_SEND_MS 1500 /* to tell of a restart: who is slower will see that we are gone */

struct gather;    /* status.c */
struct histories; /* history.c */

struct drive {
	struct drive_opts o;
	struct drive_watch watch;
	struct list observers;  /* struct turn_end; see drive_notify_once() */
	struct turn_end pump;   /* decisions are carried out once a turn */
	struct timer timer;     /* core_deadline() */
	struct list dials;      /* struct drive_dial */
	struct list stored;     /* struct stored_wait: lists that the disk has not confirmed yet */
	struct list questions;  /* struct question: under way */
	struct list verdicts;   /* struct verdict_wait */
	size_t verdict_count;
	uint64_t last_token;
	bool is_stopping;
	bool is_pumping;
	bool has_logged_state;
	struct {                /* an announcement under way */
		size_t members, answered, told;
		void (*on_done)(void *arg, size_t members, size_t told); /* NULL: none is */
		void *arg;
	} restart;
	struct { /* out_of_sight.c */
		bool is_degraded;
		json_t *members;    /* their IDs are the keys; NULL if there is none */
		struct timer timer; /* records those that have not returned */
	} out_of_sight;
	struct gather *gather;  /* status of the cluster; NULL until first asked */
	struct histories *histories;
	struct history_fetch *fetch;
	const char *const *member_protocols; /* kept by the streams: connections outlive the drive */
};

static inline mono_t drive_now(const struct drive *d)
{
	return loop_now(d->o.loop);
}

static inline wall_t drive_wall(const struct drive *d)
{
	return loop_wall(d->o.loop);
}

/* A fact was told: carry out what follows at the end of this turn. */
void drive_wake(struct drive *d);

/* grant.c: what a class may do. */
void grant_init(struct drive *d);
void grant_of(const struct drive *d, const struct peer_id *peer, enum core_class klass, struct swarm_grant *ret);

/* carry.c: one decision. */
void carry_out(struct drive *d, const struct core_decision *x);
void carry_deinit(struct drive *d);
/* The disk still answers, when the drive is gone. */
void carry_forget_stored(struct drive *d);

/* tell.c: log, metrics and rows of one decision. */
void tell(struct drive *d, const struct core_decision *x);
/* A snapshot was refused: pushed, pulled from `from`, or the operator's. */
void tell_rejected(struct drive *d, enum snapshot_reason reason, enum snapshot_source source,
	const struct peer_id *from);
/* CORE_MEMBER_UP or CORE_MEMBER_DOWN. */
void tell_presence(struct drive *d, const struct core_decision *x);
/* The row of one member as it is now. */
void tell_row(struct drive *d, const struct peer_id *peer);
/* A member that came back from another host than before; with either unknown nothing is told. */
void tell_moved(struct drive *d, const struct peer_id *peer, const struct maddr *before, const struct maddr *now);

/* out_of_sight.c */
void out_of_sight_note_state(struct drive *d, enum core_state state);
/* Whether this CORE_MEMBER_UP or CORE_MEMBER_DOWN is left out of the log and the history. */
bool out_of_sight_hides(struct drive *d, const struct core_decision *x);
void out_of_sight_deinit(struct drive *d);

/* The protocols, each in its own file; they serve on `d->o.streams`. */
void pull_serve(struct drive *d);
void pull_ask(struct drive *d, uint64_t conn);
void push_serve(struct drive *d);
void push_send(struct drive *d, uint64_t conn);
/* A list that is not in force: whoever gets it may learn from it what was lost. */
void lost_send(struct drive *d, uint64_t conn, struct bytes json);
void push_verdict(struct drive *d, const struct core_verdict *v);
void push_deinit(struct drive *d);
void heartbeat_serve(struct drive *d);
void heartbeat_request_sync(struct drive *d, uint64_t conn, struct bytes json);
void peers_serve(struct drive *d);
void peers_ask(struct drive *d, uint64_t conn);
void peers_send_metadata(struct drive *d, uint64_t conn, struct bytes json); /* about cards */
void revocations_serve(struct drive *d);
void revocations_send_request(struct drive *d, uint64_t conn, struct bytes json);
void restart_serve(struct drive *d);
void restart_send(struct drive *d, uint64_t conn, struct bytes json);
void restart_deinit(struct drive *d); /* tells of an announcement that is under way how far it came */
void status_serve(struct drive *d);
void status_ask(struct drive *d, uint64_t conn); /* where it has seen others */
void status_deinit(struct drive *d);
void fetch_serve(struct drive *d, const struct store_start *start);
void fetch_note_decision(struct drive *d, const struct core_decision *x);
void fetch_note_loss(struct drive *d); /* the database has been replaced by an empty one */
void fetch_deinit(struct drive *d);
void history_serve(struct drive *d);
void history_deinit(struct drive *d); /* whoever waits is told that it ended */

/* A question that the drive asked and still waits for; freed with it. */
struct question {
	struct list node;
	struct drive *d;
	uint64_t conn;
	struct peer_id peer;
	const char *protocol;
	struct ask *ask;
	void (*on_answer)(struct question *q, int err, struct bytes answer);
};

/* Asks; `on_answer` is called once, also when it could not even be sent (then at once, with that
 * error), unless the drive is freed before. `limits` NULL: a message without an answer. */
void question_send(struct drive *d, uint64_t conn, const char *protocol, struct bytes message,
	const struct json_limits *limits, int64_t timeout_ms,
	void (*on_answer)(struct question *q, int err, struct bytes answer));

#endif
