/* SPDX-License-Identifier: Apache-2.0 */
/* server.h: one PostgreSQL data directory, its files and its server. Everything here blocks.
 *
 * The owner of the directory controls the paths in it. So a root process takes the owner's effective user id while
 * the server is open, and PostgreSQL's programs run as the owner. Our own files are in DATADIR.p2pos, where pg_rewind
 * and pg_basebackup neither copy nor delete them.
 *
 * A function that returns false has written `error`. */
#ifndef P2POS_SUPERVISOR_POSTGRES_SERVER_H
#define P2POS_SUPERVISOR_POSTGRES_SERVER_H

#include <limits.h>
#include <sys/types.h>

#include "proto/service/postgres/rules.h"

#define PG_VERSION_MIN 13 /* the first that reloads primary_conninfo */
#define PG_PATH_SIZE   1024
#define PG_FILE_MAX    (1024 * 1024) /* bytes of a file or of a program's output; a larger file is an error */
#define PG_NO_TIMEOUT  0
#define PG_QUERY_MS    10000
#define PG_DRAIN_MS    5000 /* a shutdown waits this long for the standbys and the archiver */

#define PG_TIMELINE_SETTING "recovery_target_timeline"
#define PG_SYNC_SETTING     "synchronous_standby_names"
#define PG_CRASH_SETTING    "restart_after_crash"
#define PG_NO_ARCHIVE       "exit 1 # p2pos reads the archive only for WAL that the primary lacks"

/* A primary that loses power must not leave pg_rewind or pg_basebackup waiting for hours. */
#define PG_TRANSFER_OPTIONS                                                                                            \
	" connect_timeout=5 keepalives_idle=10 keepalives_interval=5 keepalives_count=4 tcp_user_timeout=30000"

struct pg_path {
	char text[PATH_MAX];
};

/* Why a running server has refused a connection. Only a remote query tells a wrong password from other logins. */
enum pg_refusal { PG_REFUSAL_OTHER, PG_REFUSAL_FULL, PG_REFUSAL_LOGIN, PG_REFUSAL_LOCALE, PG_REFUSAL_PASSWORD };

struct pg_server {
	char datadir[PG_PATH_SIZE], statedir[PG_PATH_SIZE + 8], bindir[PG_PATH_SIZE];
	struct pg_path config, log;
	char version[16];
	char cluster[NAME_MAX + 1]; /* in Debian's layout; otherwise empty */
	char user[LOGIN_NAME_MAX], home[PG_PATH_SIZE];
	uid_t uid;
	gid_t gid;
	bool is_root;
	struct pg_conn *session, *checkpoint; /* libpq's connections; NULL: none */
	enum pg_refusal refusal;              /* after a query or a connection has failed */
	pid_t only_pid;                       /* queries go to this postmaster or fail; 0: to any */
	struct buf output; /* standard output of the last program, without the final line break */
	struct buf errors; /* its standard error */
	char error[2 * PG_REASON_SIZE];
};

/* Changes nothing on disk. Close the server even if this fails. */
bool pg_server_open(struct pg_server *s, const char *datadir);
/* The two halves of that, for a directory that may be empty. After the first, only files and pg_stop() can be used. */
bool pg_server_enter(struct pg_server *s, const char *datadir);
/* Without PG_VERSION, the version is that of Debian's cluster, else `assumed`, or for 0 the newest one installed. */
bool pg_server_find_layout(struct pg_server *s, unsigned assumed);
/* Does the installed server run, and has it the major version of the directory? */
bool pg_has_right_version(struct pg_server *s);
void pg_server_close(struct pg_server *s);
/* Switches between the owner and the user who started this process. */
void pg_act_as_owner(const struct pg_server *s, bool as_owner);
bool pg_fail(struct pg_server *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* ---- files ---- */

struct pg_path pg_path_in(const char *dir, const char *name);
bool pg_has_file(const char *dir, const char *name);
bool pg_is_same_file(const char *a, const char *b);
bool pg_read_file(struct pg_server *s, const char *dir, const char *name, struct buf *ret);
/* Atomic, and on disk when it returns. */
bool pg_write_file(struct pg_server *s, const char *dir, const char *name, struct bytes content);
/* The same, unless the file no longer has the `expected` content when the new one is ready. NULL expects nothing. */
enum pg_swap { PG_SWAP_DONE, PG_SWAP_CONFLICT, PG_SWAP_FAILED };
enum pg_swap pg_swap_file(
	struct pg_server *s, const char *dir, const char *name, const struct bytes *expected, struct bytes content);
void pg_remove_file(const char *dir, const char *name);
bool pg_create_statedir(struct pg_server *s);

bool pg_read_system(struct pg_server *s, uint64_t *ret);

/* ---- wal.c ---- */

/* The size of a segment; 0 if pg_wal has none. */
uint64_t pg_measure_segment(const struct pg_server *s);
/* Where the segment of this name begins; zero for any other file. */
struct pg_point pg_locate_segment(const char *name, uint64_t segment_bytes);
void pg_name_segment(struct pg_point at, uint64_t segment_bytes, char ret[PG_SEGMENT_SIZE]);
/* The newest timeline of which pg_wal has a segment and a history file; 0 if there is none. Unlike the timeline of the
 * replay, it includes WAL that was only received. */
uint32_t pg_read_timeline(const struct pg_server *s);
/* Its parent, and where it has left that; zero if it has none. */
struct pg_point pg_read_fork(struct pg_server *s, uint32_t timeline);
/* Call it before a standby starts. */
void pg_forget_unused_timelines(const struct pg_server *s);
/* Makes the next promotion choose the timeline of the record. */
bool pg_skip_timelines(struct pg_server *s, const struct pg_record *r);
/* Has the copy accepted writes outside the service? */
bool pg_has_own_writes(struct pg_server *s);
bool pg_mark_own_writes(struct pg_server *s);
/* For the parent timeline of a new primary, whose standbys would get the mark with the history file. */
void pg_unmark_own_writes(struct pg_server *s, uint32_t timeline);
/* Is the copy a backup that may lack WAL that it needs to become consistent? */
bool pg_is_incomplete_backup(struct pg_server *s);
/* Is there too little space for a promotion? */
bool pg_is_disk_full(const struct pg_server *s);
/* pg_is_space_low() for the data or the WAL. */
bool pg_is_disk_low(const struct pg_server *s, bool was_low);
/* Fills the rest of that segment with zeros, if it exists. The server must be stopped. */
bool pg_erase_wal(struct pg_server *s, struct pg_point from);
/* Gives back the space that the last change of timeline took. The standby must have replayed beyond `fork`. */
void pg_remove_forked_segment(const struct pg_server *s, struct pg_point fork);

/* ---- programs ---- */

struct pg_program {
	const char *const *argv; /* argv[0] is a program of PostgreSQL, unless `is_system` */
	bool is_system;          /* found in PATH, and run as the user who started this process */
	const char *password;    /* for PGPASSWORD; may be NULL */
	int timeout_ms;
	bool starts_server;     /* the timeout is repeated until a server runs */
	struct bytes variables; /* for the environment, after the change of user: NAME=VALUE, each ending in NUL */
	int (*function)(
		const char *const *argv); /* if set, it runs in place of the program, and returns the exit code */
};

/* Runs it to its end. The error quotes what it printed. */
bool pg_run(struct pg_server *s, const struct pg_program *p);
/* Starts it with its output in the log. It gets SIGQUIT, an immediate shutdown, if this process dies. Returns the
 * process id, or -1 with `error`. */
pid_t pg_spawn(struct pg_server *s, const struct pg_program *p);

/* A function that runs in a new process under a helper (process/child.h), which ends or reaps all that it starts. */
struct pg_job {
	const char *name;
	bool (*run)(struct pg_server *s, const void *arg);
	const void *arg;
	int64_t timeout_ms;
	bool may_daemonize;
};
bool pg_run_job(struct pg_server *s, const struct pg_job *job);

/* These leave their result in `output`. */
bool pg_read_setting(struct pg_server *s, const char *name);  /* from the configuration files */
bool pg_read_control(struct pg_server *s, const char *label); /* a line of pg_controldata */
struct bytes pg_read_environment(struct pg_server *s);        /* for `variables` of a program */

/* ---- session.c ---- */

/* SQL for a hash of 32 bits that is the same on every server; 0 for NULL. */
#define PG_HASH(text) "coalesce(('x' || encode(sha256(convert_to(" text ", 'UTF8')), 'hex'))::bit(32)::bigint, 0)"

/* Replaces the session by a new one that has the synchronous_commit of other clients. It must not write. */
bool pg_connect_as_client(struct pg_server *s);
/* Replaces it by one for reading the catalog of this database, without the libraries of other sessions. */
bool pg_connect_to_database(struct pg_server *s, const char *database);
/* The connection stays open. The result is in `output`, with a line for each row and '|' between the columns. */
bool pg_query(struct pg_server *s, const char *sql, int timeout_ms);
/* Connects to `host` with the credentials of primary_conninfo and the further `options`. */
bool pg_query_remote(struct pg_server *s, const char *host, uint32_t port, const char *options, const char *sql);
/* Leaves its SCRAM verifier in `output`. Needs an open session, but sends nothing. */
bool pg_hash_password(struct pg_server *s, const char *password);
/* Reads a row of `count` integers. */
bool pg_parse_numbers(struct pg_server *s, const char *row, uint64_t *to, size_t count);
/* Does the postmaster answer a new connection? A refusal for too many clients is an answer. */
bool pg_ping(struct pg_server *s);
/* Requests a checkpoint on a second connection, unless it has done so. Returns true once, when that has completed. */
bool pg_poll_checkpoint(struct pg_server *s);
void pg_forget_checkpoint(struct pg_server *s);
/* Pauses until the server closes the connection, one of the files is readable or the time is over. */
void pg_await_close(const struct pg_server *s, int fd, int other_fd, int timeout_ms);
void pg_disconnect(struct pg_server *s);

/* ---- settings.c ---- */

/* As pg_read_setting(), but asks the running server if an invalid value makes the files unusable for a start. */
bool pg_read_reloadable(struct pg_server *s, const char *name);
/* Sets it in postgresql.auto.conf, or removes it if `value` is NULL. After a change, a running server reloads. */
bool pg_write_setting(struct pg_server *s, const char *name, const char *value);
/* Sets primary_conninfo to `own` and primary_slot_name to `slot`, for the node `name`. A base backup of this copy gets
 * `copied` and no slot. So does a file copy on another machine, and this copy itself after a reboot. If this process
 * cannot write to /run, that holds only for a file copy without DATADIR.p2pos. */
bool pg_write_upstream(struct pg_server *s, const char *name, const char *own, const char *slot, const char *copied);
/* False after ALTER SYSTEM has undone that separation, and after an upgrade from a version without it. */
bool pg_hides_upstream(struct pg_server *s);
/* Is this application_name in one of the files that the service writes to the data directory? */
bool pg_exposes_name(struct pg_server *s, const char *name);
/* Overrides restore_command with PG_NO_ARCHIVE if it is set, or undoes that. A base backup gets the operator's value.
 * The override takes effect only after pg_write_upstream(). */
bool pg_disable_archive(struct pg_server *s);
bool pg_enable_archive(struct pg_server *s);
/* The name of a setting at which the recovery would end, or NULL. */
const char *pg_find_target(struct pg_server *s);
/* Removes each recovery_target setting from postgresql.auto.conf, and overrides a target in another file. */
bool pg_clear_targets(struct pg_server *s);
/* Call it before standby.signal is removed. A server then starts only with hba_file on its command line. */
bool pg_block_start(struct pg_server *s);
bool pg_unblock_start(struct pg_server *s);
bool pg_is_start_blocked(struct pg_server *s);

/* A standby does not start with a lower max_connections, for example, than its last primary had. */
#define PG_MINIMUMS 5
struct pg_minimums {
	char options[PG_MINIMUMS][64]; /* for the command line of a server whose settings are too low */
	size_t count;
};
struct pg_minimums pg_find_minimums(struct pg_server *s);

/* ---- the server ---- */

struct pg_postmaster {
	pid_t pid; /* 0: it does not run */
	uint32_t port;
	char host[PG_PATH_SIZE];
	bool accepts_connections, is_stopping;
};

struct pg_postmaster pg_find_postmaster(const struct pg_server *s);
/* Is this a live process of the server? */
bool pg_has_process(const struct pg_server *s, long pid);
/* Has a running server read its configuration files again. */
void pg_reload(const struct pg_server *s);
/* A fast shutdown of the server, if it runs. */
bool pg_stop(struct pg_server *s);

/* ---- start.c ---- */

/* Starts a standby outside the supervised process tree: with pg_ctlcluster, which uses systemd, or with pg_ctl in a
 * scope. With a `timeline`, it reads the WAL archive if there is one, and is then pinned to that timeline. The server
 * may not have opened yet when this returns. */
bool pg_start_standby(struct pg_server *s, uint32_t timeline);

#endif
