/* SPDX-License-Identifier: Apache-2.0 */
/* node.h: what the cluster has recorded, and the local copy, for the driver and for an operator's commands.
 *
 * The files in DATADIR.p2pos have what must survive a crash, or what one of those commands shares with the driver:
 *
 *   lock           held while a process starts, stops, rewinds or reconfigures the server
 *   primary        locked for as long as the driver has the lease
 *   service        the name of the service
 *   addresses      where the other copies were reached (addresses.h)
 *   election       the token of the last election that this copy answered. It exists once the copy is managed.
 *   left           written by `service add` and `service remove`: the fact `has_left`
 *   identified     a data directory at this path has had an identity (identity.h)
 *   rebuild        locked for as long as `rebuild` runs; rebuild.h has a further file
 *   force          written by `force` and `adopt`
 *   force-record   the digest of the record that `force` has seen
 *   setup          locked for as long as `setup` runs
 *   adopt          locked for as long as `adopt` runs
 *   discarded      what the last rewind or forced promotion has given up (discarded.h)
 *   loaded         the time of the last reload, and a digest of the files that it has read (reload.h)
 *   start-test     with upgrade-test, the directories of pg_rehearse_start()
 *   rewinding      pg_control as it was before pg_rewind; own_files.h saves the configuration beside it
 *   rewound        pg_rewind has succeeded, so everything that it wrote is on disk
 *   unarchived     the first segment that this copy has left for the next primary to archive
 *
 * identity.h and promotion_marker.h describe those in DATADIR.
 *
 * A function that returns false has written `server.error`. */
#ifndef P2POS_SUPERVISOR_POSTGRES_NODE_H
#define P2POS_SUPERVISOR_POSTGRES_NODE_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/supervisor/postgres/replication/addresses.h"
#include "cli/supervisor/postgres/server/server.h"
#include "proto/service/postgres/machine.h"
#include "proto/view/node.h"
#include "proto/view/service.h"

#define PG_DETACHED_HOST "/p2pos-detached"
#define PG_SERVICE_FILE  "service"
#define PG_LEFT_FILE     "left"

struct pg_node {
	struct cli *c;
	const char *service;
	struct pg_options options;
	struct pg_server server;
	struct pg_addresses addresses;

	struct view_service view; /* owned; zero until it was loaded */
	struct pg_record *last;   /* NULL, or `record` once one was read or stored */
	struct pg_record record;
	uint64_t record_token; /* of its writer */
	uint64_t forced_record; /* the fact of that name */
	int64_t forced_ms;      /* tells two commands apart */
	struct pg_copy copy;
	bool runs_as_primary;
};

/* After true, `view.self` is set. An invalid reply is a failure, and leaves the last view. */
bool pg_load_view(struct pg_node *n);
/* The caller frees these results. */
bool pg_list_services(struct pg_node *n, struct view_services *ret);
bool pg_load_member(struct pg_node *n, const char *peer_id, struct view_member_details *ret);
/* The name of this node's copy. Without a view, it matches no copy. */
struct pg_name pg_name_self(const struct pg_node *n);
bool pg_load_record(struct pg_node *n);
bool pg_store_record(struct pg_node *n, const struct pg_record *r, uint64_t token);
/* Has the copy recovery.signal, and is its recovery not over? */
bool pg_is_being_restored(struct pg_server *s);
/* Fills `copy` from the files, except for its position. Needs the view. */
bool pg_load_copy(struct pg_node *n);
/* Asks the running server. Also updates `copy`, and sets `runs_as_primary`. */
bool pg_load_recovery(struct pg_node *n, struct pg_recovery *ret);

/* The address of the primary that this copy should follow now; NULL if there is none. */
const char *pg_find_upstream(struct pg_node *n);
/* The token of the last election that the copy has answered, or 0. */
uint64_t pg_read_election(struct pg_server *s);

/* Waits for the lock. Returns the descriptor to close, or -1 with the error. */
int pg_lock(struct pg_node *n, const char *name);
bool pg_is_locked(const struct pg_node *n, const char *name);
bool pg_is_primary_running(const struct pg_node *n);

/* These need the lock. */
/* Points primary_conninfo at another standby, which has no slot for this one. */
bool pg_redirect_to_standby(struct pg_node *n, const char *host, uint32_t port);
/* Points it at the recorded primary. */
bool pg_redirect(struct pg_node *n, const char *host, uint32_t port);
/* Points it nowhere. Unless `token` is 0, it stays so until the holder of that token has stored a record. */
bool pg_detach(struct pg_node *n, uint64_t token);
/* Sets synchronous_standby_names. */
bool pg_write_standbys(struct pg_node *n, const struct pg_sync *sync);

#endif
