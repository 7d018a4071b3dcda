/* SPDX-License-Identifier: Apache-2.0 */
/* obstacles.h: files that PostgreSQL tolerates, but that make pg_rewind fail.
 *
 * pg_rewind reads every file of the source, and overwrites or deletes every file of the target. That includes pg_wal
 * and the tablespaces. Its dry run does not find out whether it may write. */
#ifndef P2POS_SUPERVISOR_POSTGRES_OBSTACLES_H
#define P2POS_SUPERVISOR_POSTGRES_OBSTACLES_H

#include <fts.h>

#include "cli/supervisor/postgres/server/server.h"

enum pg_obstacle {
	PG_OBSTACLE_UNREADABLE,
	PG_OBSTACLE_READ_ONLY,
	PG_OBSTACLE_LINK, /* the source reports the type of the link's target, so the two sides differ */
};

/* Calls `visit` for each one until that returns false, and then returns false too. Enters a directory that is an
 * obstacle only if `visit` has repaired it. */
bool pg_find_obstacles(
	struct pg_server *s, bool (*visit)(void *arg, const FTSENT *e, enum pg_obstacle kind), void *arg);
/* Makes read-only files writable, and keeps their contents. Fails with the server's error if pg_rewind must not run.
 * Needs the lock until pg_rewind has ended. */
bool pg_clear_obstacles(struct pg_server *s);
/* Removes lost+found from the data and WAL directories if it is empty. fsck creates it again. */
void pg_remove_lost_found(const struct pg_server *s);

#endif
