/* SPDX-License-Identifier: Apache-2.0 */
/* node.h: one run of `p2posctl service postgres`: what the cluster has recorded, and the local copy.
 *
 * The files in DATADIR.p2pos:
 *
 *   lock           held while a process starts, stops, rewinds or reconfigures the server
 *   primary        locked for as long as `primary` runs; it has the heartbeat
 *   election       the token of the last election that this copy answered. It exists once the copy is managed.
 *   identified     a data directory at this path has had an identity (identity.h)
 *   rebuild        locked for as long as `rebuild` runs; rebuild.h and monitor.h have further files
 *   force          written by `force`
 *   rewinding      pg_control as it was before pg_rewind; own_files.h saves the configuration beside it
 *   rewound        pg_rewind has succeeded, so everything that it wrote is on disk
 *   rewind-failed  why pg_rewind refused
 *   unarchived     the first segment that this copy has left for the next primary to archive
 *
 * identity.h describes those in DATADIR.
 *
 * A function that returns false has written `server.error`. */
#ifndef P2POS_SUPERVISOR_POSTGRES_NODE_H
#define P2POS_SUPERVISOR_POSTGRES_NODE_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/supervisor/postgres/server.h"

#define PG_FORCE_SEC     600 /* a forgotten `force` must not take effect weeks later */
#define PG_DETACHED_HOST "/p2pos-detached"
#define PG_POLL_MS       20
#define PG_STORE_MS      5000

struct pg_node {
	struct cli *c;
	const char *service;
	uint64_t token; /* from the environment; 0: none */
	uint32_t quorum;
	uint64_t max_lag;
	int64_t check_timeout_ms, start_timeout_ms;
	bool async_fallback, no_promote, no_sync;
	struct pg_server server;

	json_t *view;           /* owned; the reply to service.get */
	const json_t *self;     /* this node among its candidates */
	struct pg_record *last; /* NULL, or `record` once one was read or stored */
	struct pg_record record;
	uint64_t record_token; /* of its writer */
	struct pg_copy copy;
};

/* What a running server says about its recovery. */
struct pg_recovery {
	bool is_standby;
	bool is_idle; /* it has replayed all the WAL that it has */
	bool has_receiver, is_streaming;
	bool is_paused;    /* by an operator, or because a setting is lower than on the primary */
	bool is_pinned;    /* it follows no newer timeline until it is restarted */
	uint64_t received; /* 0 until it has first run out of local WAL */
	uint64_t replayed;
	const char *conninfo; /* valid until the next program runs */
};

bool pg_load_view(struct pg_node *n);
bool pg_load_record(struct pg_node *n);
bool pg_store_record(struct pg_node *n, int timeout_ms);
/* Fills `copy` from the files, except for its position. Needs the view. */
bool pg_load_copy(struct pg_node *n);
/* Has the copy accepted writes outside the service? */
bool pg_has_own_writes(struct pg_server *s);
/* Is that so, or has pg_rewind failed? */
bool pg_needs_rebuild(struct pg_node *n);
/* Also updates `copy`. */
bool pg_load_recovery(struct pg_node *n, struct pg_recovery *ret);

/* The address of another candidate that is online, valid as long as the view; or NULL. */
const char *pg_find_address(const struct pg_node *n, const struct pg_name *name);
/* The address of the primary that this copy should follow now; NULL if there is none. */
const char *pg_find_upstream(struct pg_node *n);
/* Is `conninfo` what pg_redirect() would make of it? */
bool pg_points_at(const struct pg_node *n, const char *conninfo, const char *host, uint32_t port);

/* Waits for the lock. Returns the descriptor to close, or -1 with the error. */
int pg_lock(struct pg_node *n, const char *name);
bool pg_is_locked(const struct pg_node *n, const char *name);
bool pg_is_primary_running(const struct pg_node *n);

/* These need the lock. */
/* Points primary_conninfo at another standby, which has no slot for this one. */
bool pg_redirect_to_standby(struct pg_node *n, const char *host, uint32_t port);
/* Points it at the recorded primary. */
bool pg_redirect(struct pg_node *n, const char *host, uint32_t port);
/* Points it nowhere, and keeps `follow` from undoing that before the holder of `token` has stored a record. */
bool pg_detach(struct pg_node *n);
/* Afterwards the position is final: nothing more is received, and no local WAL is still to be discovered. */
bool pg_await_detached(struct pg_node *n);
/* Sets synchronous_standby_names. */
bool pg_write_standbys(struct pg_node *n, const struct pg_sync *sync);
/* Stops a server that accepts writes, and makes sure that the next one will not. */
bool pg_demote(struct pg_node *n);
/* promote.c. Afterwards the server is in custody (postmaster.h), which it may be after a failure too. */
bool pg_become_primary(struct pg_node *n);

/* standby.c, heartbeat.c and primary.c */
bool pg_do_ready(struct pg_node *n);
bool pg_do_rank(struct pg_node *n);
bool pg_do_follow(struct pg_node *n);
bool pg_do_check(struct pg_node *n);
bool pg_do_primary(struct pg_node *n);

#endif
