/* SPDX-License-Identifier: Apache-2.0 */
/* rules.h: which copy of a PostgreSQL database may become the primary. machine.h applies these rules.
 *
 * The lease holder keeps a record in the lease's stored value. These rules make it safe to rely on:
 *
 * 1. A promotion is recorded before it happens, with a timeline that no copy has used.
 * 2. A standby is promoted only on the recorded timeline, at or after the fork. It then has every commit that was
 *    acknowledged on an earlier timeline, so each timeline can start with an empty set of synchronous standbys.
 *    While that set is too small to acknowledge a commit, the WAL that the winner had on the parent timeline is enough.
 *    So a promotion that fails does not lock out the other copies. A clean shutdown also keeps the commits that
 *    did not wait for a standby, so after one, the parent is enough only if the timeline has no commit at all.
 * 3. Every commit that was acknowledged on the recorded timeline is on W of the N recorded standbys. A standby is
 *    recorded before it may acknowledge. It is forgotten only after it can no longer acknowledge, and W of the others
 *    have flushed everything up to that moment.
 * 4. A candidate answers an election after it has detached from the old primary, and stays detached until the elector
 *    has written a record. Any N - W + 1 answers of recorded standbys include one with every acknowledged commit, and
 *    leave the old primary too few standbys to acknowledge another.
 * 5. A primary that commits without a standby first records itself as the only standby. Rule 4 then allows no other
 *    copy to win, and rule 3 says when the primary may be forgotten again. It may do so with --async-fallback, and
 *    while the service is new, because a standby can be recorded only once an operator has added the service there.
 * 6. The record names nodes, but the commits are in their data directories. A directory that has replaced a recorded
 *    one answers no election until it has all the WAL that the primary had written at some time after the replacement.
 * 7. A restored directory can continue a timeline with other WAL than the standbys have, which neither PostgreSQL nor
 *    pg_rewind detects. It therefore begins a new origin. A copy of another origin is not a prefix of the primary: it
 *    does not follow, acknowledge or answer, and only a rebuild repairs it. A standby without its supervisor can stream
 *    from such a directory, and keep its origin. So no copy is rewound on a timeline that has ended with a clean
 *    shutdown: the primary has all the WAL of that timeline, and any more comes from elsewhere.
 * 8. With a quorum, W of the recorded standbys have flushed the recorded position. If the best of N - W + 1 answers is
 *    lower, a disk was rolled back, so no standby wins, whatever --max-lag allows.
 * 9. A copy that was opened by hand may have commits that no other has. The last primary can still win, and so keeps
 *    them. Any other such copy is quarantined: it is stopped, and neither follows nor is rewound.
 *
 * Rules 3 and 4 are the read and write quorums of Patroni's quorum commit mode. Positions are WAL locations (LSNs). */
#ifndef P2POS_SERVICE_POSTGRES_RULES_H
#define P2POS_SERVICE_POSTGRES_RULES_H

#include "proto/base/buf.h"

#define PG_NAME_PREFIX  "p2pos_"
#define PG_NAME_SIZE    19
#define PG_STANDBYS_MAX 16 /* further standbys replicate asynchronously */
#define PG_LSN_SIZE     18
#define PG_SEGMENT_SIZE 25   /* the name of a WAL segment */
#define PG_ALONE_MS     3000 /* without a standby that makes progress for so long, a primary may commit alone */
#define PG_CLOSED_MS    100  /* instead, after the standbys have closed their connections */
#define PG_REASON_SIZE  256
#define PG_TORN_BYTES   (UINT64_C(1) << 20)      /* more WAL than this is not taken for one incomplete record */
#define PG_RANK_FORCED  ((INT64_C(1) << 53) - 1) /* the largest number in JSON-RPC, above every position */

/* A node's application_name: the prefix and the end of its peer id, in lower case. */
struct pg_name {
	char text[PG_NAME_SIZE];
};
struct pg_name pg_name_of_peer(const char *peer_id);
bool pg_name_eq(const struct pg_name *a, const struct pg_name *b);

struct pg_set {
	struct pg_name at[PG_STANDBYS_MAX];
	size_t count;
};
bool pg_set_has(const struct pg_set *s, const char *name);
/* Returns false if the set is full. */
bool pg_set_add(struct pg_set *s, const struct pg_name *name);

/* "16/B374D848" */
bool pg_lsn_parse(const char *text, uint64_t *ret);
const char *pg_lsn_print(uint64_t lsn, char to[PG_LSN_SIZE]);

/* ---- record.c: the stored value ---- */

struct pg_record {
	struct pg_name primary;
	uint64_t system; /* the database system identifier */
	uint32_t port;
	uint32_t timeline;
	uint32_t parent;   /* the timeline that it forked from; 0: an earlier release adopted it as it was */
	uint64_t fork;     /* where it forked or was adopted */
	uint64_t position; /* recent; with a quorum, what W standbys have flushed */
	bool is_stopped;   /* the primary shut down cleanly, and only a copy that reached `position` has all its WAL */
	uint32_t quorum;   /* W; 0: replication is asynchronous */
	struct pg_set standbys;
	bool has_slots;                   /* the standbys attach to their slots (slots.h) */
	char unarchived[PG_SEGMENT_SIZE]; /* with `is_stopped`: the oldest segment that was not archived, or empty */

	/* Earlier releases write none of these. */
	uint64_t base;    /* the end of the winner's WAL on `parent`; 0: a copy on `parent` must not be promoted */
	uint32_t origin;  /* a random number (rule 7); 0: copies of any origin may follow */
	uint32_t adopted; /* the first timeline under the service; the history before it is not trusted for a rewind */
	uint32_t chosen;  /* the timeline that `service postgres adopt` began; the operator gave up older copies */
	int64_t time_ms;  /* when it was stored, on the primary's clock; it only makes each version differ */
	uint64_t parent_fork; /* where `parent` itself begins; 0: it is not known */
	bool is_empty;        /* with `is_stopped`: no transaction has ended on this timeline */
	bool is_new;          /* this is the service's first primary, and W standbys have never followed it */
	uint32_t clean;       /* bit N: timeline `timeline` - 1 - N was continued exactly at its clean shutdown */
};

/* May the primary have acknowledged commits that no standby has (rule 5)? */
bool pg_is_alone(const struct pg_record *r);

/* One line of JSON, well below 1 KiB. Decoding ignores unknown fields, and returns 0 or P2P_ERR_INVALID. */
void pg_record_encode(struct buf *out, const struct pg_record *r);
int pg_record_decode(struct bytes text, struct pg_record *ret);

/* Identifies one stored version of the record, by the fencing token of its writer and all its fields. `r` may be NULL. */
uint64_t pg_digest_record(const struct pg_record *r, uint64_t token);

/* ---- candidates ---- */

struct pg_point {
	uint32_t timeline;
	uint64_t position;
};

/* One node's data directory. */
struct pg_copy {
	struct pg_name name;
	uint64_t system;
	uint32_t timeline; /* the newest of which it has WAL */
	uint64_t position; /* the end of its WAL */
	bool is_writable;  /* it would start as a primary; `timeline` and `position` are then unknown */
	bool is_forced;    /* an operator accepts the loss of data */
	bool was_primary;  /* this very directory has won an election on this node; false for a backup of it */
	bool is_replaced;  /* it is new, restored or cloned, and `catch_up` is not known yet (rule 6) */
	/* The directory that it has replaced acknowledged nothing beyond this. Zero: there is no such point. */
	struct pg_point catch_up;
	struct pg_point fork; /* where `timeline` left its parent, according to its history file */
	bool has_origin;      /* it has followed a recorded primary, or has been one */
	uint32_t origin;
	bool was_opened;     /* an operator has made it writable, and the service has not promoted it since */
	bool has_own_writes; /* it is quarantined, because it has accepted writes outside the service */
	bool is_adopting;    /* it was the primary when the service found it, and is a standby only to be promoted */
	bool is_chosen;      /* it is forced by `service postgres adopt` */
};

struct pg_reason {
	char text[PG_REASON_SIZE];
};

/* Writes the reason, and returns false. */
bool pg_refuse(struct pg_reason *ret, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#define PG_HAS_OWN_WRITES "this copy accepted writes outside the service"
#define PG_IS_FOREIGN     "this copy has another history than the primary"
#define PG_WAS_ALONE      "the last primary committed without a standby, and this copy has not caught up"
#define PG_RUNS_OUTSIDE   "the last primary was restarted outside the service; add the service on the current primary"

/* In the following, `r` is NULL if nothing is recorded, and `ret_why` is written if the result is false. */

/* Is it the directory that the recorded primary wrote to? The node's name alone does not prove that. After a clean
 * shutdown, a file copy counts too, and the caller must check that it has reached the recorded position. */
bool pg_is_recorded_primary(const struct pg_record *r, const struct pg_copy *c);
/* Is it the recorded database, but with a history that the recorded timeline does not continue (rule 7)? */
bool pg_is_foreign(const struct pg_record *r, const struct pg_copy *c);
/* Has it writes from outside the service that no election can bring into the service's history (rule 9)? */
bool pg_has_stray_writes(const struct pg_record *r, const struct pg_copy *c);
/* May it become the primary, provided that it wins the election? */
bool pg_is_eligible(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag, struct pg_reason *ret_why);
/* Does it take part in elections? A recorded standby does even if it lags, because its answer may be needed. */
bool pg_is_ready(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag, struct pg_reason *ret_why);
/* Of a copy that is ready and detached. */
int64_t pg_rank(const struct pg_record *r, const struct pg_copy *c);
/* Has the copy all WAL of a primary that has shut down cleanly? Its election then needs no other answer. */
bool pg_has_final_wal(const struct pg_record *r, const struct pg_copy *c);

struct pg_answer {
	struct pg_name name;
	int64_t rank;
	bool is_failing; /* that node cannot take over: it is not ready, or the service has just failed there */
};

enum pg_verdict { PG_PROMOTE, PG_REFUSE, PG_NEED_ANSWERS };

/* May the lease holder's copy become the primary? `answers` are those of the other nodes to this holder's election. */
enum pg_verdict pg_judge_election(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag,
	const struct pg_answer *answers, size_t count, struct pg_reason *ret_why);

/* The copy from which the lease holder should fetch WAL, because it has the most and cannot take over; or NULL. */
const struct pg_answer *pg_find_donor(
	const struct pg_record *r, const struct pg_copy *c, const struct pg_answer *answers, size_t count);

struct pg_promotion {
	uint32_t port, quorum;
	uint32_t used_timeline; /* the highest that is known from elsewhere, such as the WAL archive */
	uint32_t new_origin;    /* a random number other than 0 */
	uint64_t received;      /* the position with which the copy has won */
};

/* The record to store before a standby is promoted. `c->position` is the end of its replay. */
struct pg_record pg_record_promotion(const struct pg_record *r, const struct pg_copy *c, const struct pg_promotion *p);

/* May a standby that has replayed all its WAL have some that the recorded primary lacks? Then it needs pg_rewind. */
bool pg_may_have_diverged(const struct pg_record *r, const struct pg_copy *c);
/* Rule 7: can pg_rewind trust that a copy on the earlier `timeline` has the primary's WAL up to the fork? */
bool pg_may_rewind(const struct pg_record *r, uint32_t timeline);

/* ---- sync.c: the synchronous standbys of the primary ---- */

/* A row of pg_stat_replication. */
struct pg_sender {
	struct pg_name name;
	uint64_t sent, flushed;
	bool is_streaming;
	bool can_acknowledge; /* its sync_priority is not 0 */
	bool can_answer;      /* its node is online and runs the service */
	bool is_unconfirmed;  /* its node has not reported yet that the copy has the primary's history */
	bool is_starting;     /* it accepts no connections yet, so it would abstain from an election */
	bool ignores_reloads; /* it cannot detach, so it would abstain too */
	bool is_candidate;    /* its node has the service, but may be offline or without a supervisor */
};

struct pg_observation {
	bool has_setting; /* the server had loaded the text of pg_sync_print() before the rows were read */
	const struct pg_sender *senders;
	size_t count;
	uint64_t flushed; /* by the primary, after the rows were read */
	int64_t now_ms;   /* above 0 */
	bool may_be_alone; /* --async-fallback; the quorum is 1 */
};

/* A standby that lacks WAL, and has flushed nothing since `since_ms`. */
struct pg_stall {
	struct pg_name name;
	uint64_t flushed;
	int64_t since_ms;
};

/* Zeroed at the promotion. */
struct pg_sync {
	struct pg_set active; /* the standbys that may acknowledge; a subset of the recorded ones */
	uint64_t barrier;     /* no other standby has acknowledged a commit beyond this; 0: not known yet */
	int64_t alone_at_ms;  /* when to stop waiting for a standby; 0: one follows */
	int64_t excused_ms;   /* but not before then, because the primary itself was cut off */
	bool has_streamed;    /* a standby has followed since the server started */
	bool is_waived;       /* commits wait for no standby */
	struct pg_stall stalls[PG_STANDBYS_MAX];
	size_t stall_count;
};

/* Does this report of a standby show that it has the history of `r` (rule 7)? */
bool pg_is_confirmed(const struct pg_record *r, bool is_ready, bool has_lag, uint32_t timeline);

/* Updates the record's position and standbys, and the active set. The caller then stores the record, and only after
 * that configures the active set. If storing fails, it must repeat that and not call this function. */
void pg_sync_step(struct pg_sync *s, struct pg_record *r, const struct pg_observation *o, uint64_t max_lag);

/* After that step: when the primary may commit alone if nothing changes; 0 if a standby works. */
int64_t pg_sync_find_deadline(const struct pg_sync *s, const struct pg_observation *o);
/* Does an active standby lack WAL or a connection, but not yet for long enough to be given up? */
bool pg_sync_has_suspect(const struct pg_sync *s, int64_t now_ms);

/* Appends the value of synchronous_standby_names. With fewer than `quorum` standbys it blocks commits, unless waived.
 */
void pg_sync_print(struct buf *out, const struct pg_sync *s, uint32_t quorum);

/* ---- guard.c ---- */

/* Does this value of synchronous_standby_names make commits wait for the recorded standbys, as rule 3 requires? */
bool pg_sync_is_covered(const struct pg_record *r, const char *setting);

/* ---- conninfo.c ---- */

/* Appends `conninfo` with these values in place of host, hostaddr, port and application_name. Returns 0, or
 * P2P_ERR_INVALID if it is not a list of keyword=value pairs. Unless `password` is NULL, the password goes there
 * instead of into `out`, so that it stays off a command line. */
int pg_conninfo_redirect(
	struct buf *out, struct buf *password, const char *conninfo, const char *host, uint32_t port, const char *name);

#endif
