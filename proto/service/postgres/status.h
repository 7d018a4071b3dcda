/* SPDX-License-Identifier: Apache-2.0 */
/* status.h: what a supervisor says about its PostgreSQL copy. The safety of no election depends on it.
 *
 * The status is one line in the `details` of a report, which daemons of every release store and pass on:
 *
 *     standby t=3 lag=4096 sync=1 p=2 set=100,8,10,0,64 port=5432 chk=1,0,0,0,0 mode=1,0,0,1,2,1,1 unreachable=x7Kq2M
 *
 * Readers skip words and problem bits that they do not know. Every report is flooded and written to every member's
 * disk, so a change of the lag alone is published at a limited rate. */
#ifndef P2POS_SERVICE_POSTGRES_STATUS_H
#define P2POS_SERVICE_POSTGRES_STATUS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/base/clock.h"
#include "proto/service/postgres/loss.h"
#include "proto/service/postgres/software.h"

#define PG_STATUS_KEY    "postgres"
#define PG_STATUS_SIZE   816   /* of the longest line, with the NUL */
#define PG_STATUS_LOSS   64    /* of those bytes are for `loss` */
#define PG_STATUS_LAG_MS 10000 /* a new lag waits this long after the previous report */
/* For the primary to report a new failover slot, and for the standbys to report that they lack it. */
#define PG_STATUS_SLOTS_MS 2000
/* For the primary to report that an edit of its configuration has disabled the fallback. */
#define PG_STATUS_FALLBACK_MS 2500

#define PG_STATUS_UNREACHABLE_MAX 8 /* further nodes are not reported, and count as reachable */
#define PG_STATUS_ERROR_AT_SIZE   48 /* a longer file name loses its beginning */
#define PG_STATUS_TAG_LEN         6 /* the line names a node by this many characters from the end of its peer id */

enum pg_status_role {
	PG_STATUS_STOPPED,
	PG_STATUS_UNAVAILABLE, /* the server starts, stops or does not answer */
	PG_STATUS_STANDBY,
	PG_STATUS_PRIMARY,
	PG_STATUS_REBUILDING,
};

/* The position is the bit on the wire, so new ones go last. The text follows the name of the node. */
#define PG_PROBLEMS(X)                                                                                                 \
	X(COMMITS_BLOCKED, "commits_blocked", "blocks commits: too few synchronous standbys confirm them")             \
	X(REPLAY_STOPPED, "replay_stopped", "has stopped replaying WAL")                                               \
	X(WAL_MISSING, "wal_missing", "can never catch up: the primary has removed WAL that it needs")                 \
	X(NEEDS_REBUILD, "needs_rebuild", "has a copy that cannot follow the primary")                                 \
	X(ALONE, "alone", "commits without a synchronous standby, so no failover is possible")                         \
	X(NOT_STREAMING, "not_streaming", "does not stream from the primary")                                          \
	X(SETTINGS_DIFFER, "settings_differ", "has settings that differ from the primary's")                           \
	X(OPENED, "opened_by_hand", "was made writable outside the service")                                           \
	X(PREREQUISITE, "prerequisite", "does not meet a prerequisite")                                                \
	X(OUTDATED, "outdated_program", "runs a program that an upgrade has replaced, and needs a restart")            \
	X(DISK_LOW, "disk_low", "is nearly out of disk space for PostgreSQL's data or WAL")                            \
	X(ARCHIVE_FAILING, "archive_failing", "fails to archive its WAL")                                              \
	X(START_STALLED, "start_stalled", "makes no progress in starting PostgreSQL")                                  \
	X(CATCH_UP_STALLED, "catch_up_stalled", "makes no progress in catching up with the primary")                   \
	X(REWIND_STALLED, "rewind_stalled", "makes no progress in rewinding its copy")                                 \
	X(REBUILD_STALLED, "rebuild_stalled", "makes no progress in rebuilding its copy")                          \
	X(NOT_RELOADED, "not_reloaded", "has changed configuration or certificate files that PostgreSQL has not loaded") \
	X(RESTART_PENDING, "restart_pending", "has a changed setting that applies only after a restart")
enum pg_problem {
#define X(id, code, text) PG_PROBLEM_##id,
	PG_PROBLEMS(X)
#undef X
		PG_PROBLEM_COUNT
};

/* A standby stops its replay if one of these is lower than on the primary. */
#define PG_STATUS_SETTINGS 5
extern const char *const pg_status_settings[PG_STATUS_SETTINGS];

/* What commits and a failover need (forecast.h). */
struct pg_mode {
	bool is_known;   /* false before the record was read */
	uint32_t quorum; /* this and the next two are the copy's options */
	bool async_fallback, no_sync; /* the first only while it would work */
	uint32_t recorded_quorum, recorded_count; /* W and N of rules.h */
	bool can_answer;                          /* the copy is one of those N, and would answer an election */
	bool may_compete;                         /* once the primary is gone, even if it is no ready standby now */
};

/* Zero-initialized, it describes a stopped server of which nothing is known. */
struct pg_status {
	enum pg_status_role role;
	uint32_t timeline; /* 0: unknown */
	bool has_lag;
	uint64_t lag;         /* bytes of the primary's WAL that a standby has not replayed */
	bool is_synchronous;  /* a standby may acknowledge commits; a primary waits for that */
	bool has_local_slots; /* the primary has logical slots that the next one will lack */
	bool syncs_slots;     /* the standbys of this primary copy its failover slots */
	bool is_joining;      /* the copy is no ready standby, but only starts, catches up or is being rebuilt */
	bool ignores_reloads; /* the configuration of this standby has an error, so it cannot detach */
	bool misses_virtual_ip; /* the running server does not listen on it, and nothing else in the service could */
	struct pg_checks checks;
	uint64_t regressions;                   /* pg_find_regressions() */
	char error_at[PG_STATUS_ERROR_AT_SIZE]; /* FILE:LINE of an error in the configuration; may be empty */
	struct pg_software software;
	struct pg_mode mode;
	struct pg_loss loss;
	bool has_problem[PG_PROBLEM_COUNT];
	uint32_t settings[PG_STATUS_SETTINGS]; /* of the running server; unknown if the first is 0 */
	uint32_t port;                         /* 0: unknown */
	/* The copies to which this one cannot open a replication connection. */
	char unreachable[PG_STATUS_UNREACHABLE_MAX][PG_STATUS_TAG_LEN + 1];
	size_t unreachable_count;
};

void pg_status_add_unreachable(struct pg_status *s, const char *peer_id);
bool pg_status_is_unreachable(const struct pg_status *s, const char *peer_id);

void pg_status_encode(const struct pg_status *s, char to[PG_STATUS_SIZE]);
/* Returns false for NULL, an unknown role or a malformed number. */
bool pg_status_decode(const char *text, struct pg_status *ret);

/* When to publish `current`, if `published` went out at `published_at`. MONO_NEVER if they are equal. */
mono_t pg_status_due(const struct pg_status *published, mono_t published_at, const struct pg_status *current);

/* Sets PG_PROBLEM_SETTINGS_DIFFER, which only a reader of both reports can know. */
void pg_status_compare(struct pg_status *s, const struct pg_status *primary);

const char *pg_problem_code(enum pg_problem problem);
const char *pg_problem_text(enum pg_problem problem);
/* Never NULL. PG_PROBLEM_COUNT stands for a problem that this release does not know. */
const char *pg_problem_fix(enum pg_problem problem);

/* A new POSTGRES object (rpc-methods.md). `primary` is the status that `s` was compared with. */
json_t *pg_status_describe(const struct pg_status *s, const struct pg_status *primary);

#endif
