/* SPDX-License-Identifier: Apache-2.0 */
/* pg_sim.h: a PostgreSQL service on a simulated clock. The state machine, the codec of its record and the supervisor's
 * policy are real. The servers, the drivers and the lease are models.
 *
 * Every tick checks the first two invariants of proto/service/postgres/machine.h. A test changes the fields directly.
 * The model has no second system identifier, no nodes of earlier releases, and no gaps in the archive. A replication
 * slot keeps WAL only while its standby is connected. */
#ifndef P2POS_TESTS_LIB_PG_SIM_H
#define P2POS_TESTS_LIB_PG_SIM_H

#include "proto/base/rng.h"
#include "proto/service/candidate/candidate.h"
#include "proto/service/postgres/machine.h"
#include "proto/service/postgres/summary.h"

#define PGS_NODES_MAX     5
#define PGS_RECORDS_MAX   20000
#define PGS_TIMELINES_MAX 256
#define PGS_RECORD_BYTES  208
#define PGS_SEGMENT_BYTES UINT64_C(1000)
#define PGS_TICK_MS       100
#define PGS_TERM_MS       10000
#define PGS_CHECK_MS      2000
#define PGS_START_MS      60000
#define PGS_SETTLE_MS     180000 /* for all copies to follow; a rebuild that has failed waits 60 s */

#define PGS_EACH(n, s) for (struct pgs_node *n = (s)->nodes; n < (s)->nodes + (s)->count; n++)

/* A WAL record, which also stands for the WAL that ends with it. Each is unique, so two copies can have different WAL
 * at the same timeline and position. */
struct pgs_wal {
	const struct pgs_wal *previous;
	const struct pgs_wal *fork; /* the last record of the parent timeline, as in a history file; or NULL */
	uint32_t timeline;
	uint64_t end;
	uint64_t redo; /* the last checkpoint up to here */
};

struct pgs_settings {
	struct pgs_node *upstream; /* or NULL */
	bool uses_archive;
	uint32_t quorum; /* of `standbys`; 0: commits do not wait */
	struct pg_set standbys;
};

struct pgs_directory {
	const struct pgs_wal *wal;
	uint64_t checkpoint, oldest; /* the WAL before `oldest` was removed */
	uint64_t kept;               /* the service has hard links to the WAL from here on; 0: it has none */
	/* A rewind has left a gap from `wal` to `gap_end`. The data is consistent only with this WAL; NULL: it is. */
	const struct pgs_wal *consistent;
	uint64_t gap_end;
	struct pgs_settings settings;
	bool has_signal, has_target, is_backup, has_shut_down;
	bool is_rewinding, is_torn, is_rebuilding; /* torn: a rewind has ended halfway */
	bool is_marked;                            /* by PG_MARK_OPENED */
	const struct pgs_wal *outside;             /* the last commit by hand, until the service promotes it; or NULL */
	uint32_t marked_timeline;                  /* it has writes from outside the service */
	struct pg_copy marks;                      /* only the fields that the driver keeps in files */
};

struct pgs_server {
	enum pg_run_state runs;
	int64_t upgraded_ms; /* its program is replaced, so it cannot start a WAL receiver; the upgrade ends then */
	struct pgs_settings settings;
	bool is_in_custody, is_manual; /* the latter: an operator has made it writable */
	bool starts_writable, has_target, is_paused, is_blocked, is_idle, awaits_archive;
	uint32_t pinned, heading, promote_to; /* timelines, or 0 */
	struct pgs_node *source;              /* of its WAL receiver; or NULL */
	uint64_t sent, received, replayed;
	int64_t connect_ms;
	bool skips_waiting;    /* the checkpointer has last seen synchronous_standby_names empty */
	bool wants_checkpoint; /* it has been requested, and has not completed */
};

struct pgs_driver {
	struct pg_machine machine;
	struct pg_step step; /* it takes effect at `due_ms` */
	int64_t due_ms;
	bool was_chosen; /* when it began the step; `adopt` cannot recall a write that is under way */
	uint64_t token, next_token, election; /* a new run begins only after the last one has ended */
	struct pg_record record;              /* as last read */
	uint64_t record_token;
	bool has_record;
	bool has_final_wal; /* when it began the step */
	struct pg_readiness readiness;
	struct pg_checks checks;
	struct pg_status status;
	int64_t held_ms; /* when it last saw a holder */
};

/* What a node knows of the others, possibly from some time ago. */
struct pgs_view {
	struct candidate_view candidate;
	uint64_t token;
	const struct pgs_node *holder;
	struct pgs_report {
		bool is_online; /* an offline node keeps its timeline and its rank */
		bool is_opened;
		enum report_state state;
		uint32_t timeline;
		uint64_t rank_token;
		int64_t rank;
		bool is_unavailable, has_lag; /* from its status */
	} reports[PGS_NODES_MAX];
};

enum pgs_fault {
	PGS_OFF,
	PGS_NO_QUORUM,
	PGS_NO_NETWORK, /* for replication too */
	PGS_STALE_VIEW,
	PGS_HUNG,
	PGS_SLOW,
	PGS_DISK_FULL,
	PGS_SAVEPOINTS, /* a standby that starts streams, but cannot open before a transaction ends */
	PGS_FAULTS,
};

struct pgs_node {
	struct pgs_cluster *cluster;
	struct pg_name name;
	char peer_id[PEER_ID_TEXT_SIZE]; /* only for the statuses */
	struct pg_options options;
	int64_t faults[PGS_FAULTS]; /* each lasts until then */
	struct pgs_directory dir;
	struct pgs_server server;
	struct pgs_driver driver;
	struct pgs_view view;
	unsigned cuts; /* a bit for each node to which its PostgreSQL cannot connect */
	bool is_drained;
	bool lacks_service; /* the operator has not added it yet, so only PostgreSQL runs */
	bool has_wal_disk; /* pg_wal is a mount point, so hard links fail */
	int64_t silent_ms; /* for so long, it has neither streamed nor asked for a rebuild */
	bool was_restored; /* the directory may lack what the record expects of this node */
	bool may_lose_commits; /* an operator has forced it, and no other copy has been the primary since */

	/* postgresql.conf, which a rewind and a rebuild keep. */
	bool has_delay, commits_locally, cannot_start;
	bool misses_address; /* it does not listen on the virtual IP */

	/* DATADIR.p2pos */
	bool is_managed, is_forced, is_chosen;
	uint64_t answered;
	uint64_t forced_record;

	/* The supervisor. */
	struct candidate *candidate;
	const struct policy_status *status;
	enum resource_state resource;
	int64_t rank_ms, kill_ms, unready_ms;
};

struct pgs_coverage {
	unsigned states[PG_STATES], actions[PG_RELEASE + 1];
	unsigned failed_rewinds, archive_rewinds, filled_gaps, rebuilt_gaps;
};

struct pgs_cluster {
	uint64_t seed;
	struct rng_seeded random;
	int64_t now_ms;
	bool is_watched;
	struct pgs_coverage *coverage;
	struct pgs_node nodes[PGS_NODES_MAX];
	size_t count;
	unsigned trouble; /* one in so many actions fails, hangs or is interrupted; 0: none */

	struct pgs_wal records[PGS_RECORDS_MAX];
	size_t record_count;
	const struct pgs_wal *archive[PGS_TIMELINES_MAX];
	bool has_archive, is_archive_down, is_quiet; /* the last: no client writes */
	uint64_t keep_bytes;                         /* wal_keep_size; 0: checkpoints remove no WAL */
	const struct pgs_wal *acknowledged;
	const struct pgs_wal *by_hand; /* the first record of the last timeline that was begun by hand; or NULL */

	/* The lease, and what an operator has ordered. */
	struct pgs_node *holder, *successor, *move_to;
	uint64_t token, record_token;
	int64_t expires_ms;
	bool is_paused;
	struct policy_order order;

	struct pg_record record;
	struct pgs_node *recorded;          /* the node that has stored it; NULL: there is none */
	const struct pgs_wal *recorded_wal; /* of that node, at that time */
};

/* ---- pg_sim.c ---- */

/* The first node is a primary, the others stream from it, and the service has just been added. */
struct pgs_cluster *pgs_new(uint64_t seed, size_t count, const struct pg_options *o, struct pgs_coverage *coverage);
void pgs_free(struct pgs_cluster *s);
void pgs_tick(struct pgs_cluster *s);
unsigned pgs_below(struct pgs_cluster *s, size_t bound);
bool pgs_one_in(struct pgs_cluster *s, unsigned count);
bool pgs_has(const struct pgs_node *n, enum pgs_fault fault);
bool pgs_is_online(const struct pgs_node *n);
void pgs_cut_power(struct pgs_node *n, int64_t for_ms);
/* As the registry shows it. */
enum report_state pgs_read_state(const struct pgs_node *n);
void pgs_drain(struct pgs_node *n);
void pgs_kill_supervisor(struct pgs_node *n);
void pgs_kill_driver(struct pgs_node *n);
/* With WATCH=1. */
void pgs_log(const struct pgs_node *n, const char *format, ...) __attribute__((format(printf, 2, 3)));
void pgs_require(const struct pgs_cluster *s, bool holds, const char *failure);

/* ---- pg_sim_server.c ---- */

const struct pgs_wal *pgs_append(struct pgs_cluster *s, const struct pgs_wal *wal, uint32_t timeline);
/* The longest prefix that ends no later than `end`. */
const struct pgs_wal *pgs_truncate(const struct pgs_wal *wal, uint64_t end);
bool pgs_contains(const struct pgs_wal *wal, const struct pgs_wal *prefix);
/* Where two copies part according to their history files. UINT64_MAX: they are on the same timeline. */
uint64_t pgs_find_divergence(const struct pgs_wal *a, const struct pgs_wal *b);
/* The timeline that PostgreSQL chooses for a promotion outside the service. */
uint32_t pgs_next_timeline(const struct pgs_cluster *s, uint32_t timeline);
uint64_t pgs_find_segment(uint64_t position);
/* The last record in pg_wal, which may lie beyond a gap. */
const struct pgs_wal *pgs_find_newest(const struct pgs_directory *dir);
/* Would restore_command deliver this WAL now? */
bool pgs_is_archived(const struct pgs_cluster *s, const struct pgs_wal *wal);
bool pgs_can_connect(const struct pgs_node *from, const struct pgs_node *to);
void pgs_start_server(struct pgs_node *n);
void pgs_stop_server(struct pgs_node *n);
void pgs_kill_server(struct pgs_node *n);
void pgs_promote(struct pgs_node *n, uint32_t timeline);
void pgs_tick_server(struct pgs_node *n);

/* ---- pg_sim_driver.c ---- */

void pgs_tick_driver(struct pgs_node *n);
/* `service postgres rebuild` */
bool pgs_rebuild(struct pgs_node *n);

/* ---- pg_sim_recovery.c ---- */

struct pgs_node *pgs_pick_node(struct pgs_cluster *s);
bool pgs_has_primary(const struct pgs_cluster *s);
void pgs_run_for(struct pgs_cluster *s, int64_t ms);
void pgs_give_force(struct pgs_node *n);
/* `service postgres adopt`. Returns whether it has succeeded. */
bool pgs_adopt_copy(struct pgs_node *n);
void pgs_end_faults(struct pgs_cluster *s);
/* Returns false if the service is right to have no primary. */
bool pgs_await_primary(struct pgs_cluster *s);
/* Ends the faults, and runs until all copies follow a primary. */
void pgs_settle(struct pgs_cluster *s);

/* ---- pg_sim_oracle.c ---- */

bool pgs_can_have_primary(struct pgs_cluster *s);
/* Can it get all WAL that `donor` has, while there is no primary? */
bool pgs_can_fetch(const struct pgs_node *n, const struct pgs_node *donor);
bool pgs_may_need_rebuild(const struct pgs_node *n);
/* Is it an open standby that receives the WAL of the lease holder? */
bool pgs_is_streaming(const struct pgs_node *n);
bool pgs_asks_for_rebuild(const struct pgs_node *n);

#endif
