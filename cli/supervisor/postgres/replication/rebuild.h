/* SPDX-License-Identifier: Apache-2.0 */
/* rebuild.h: `service postgres rebuild` replaces a copy with a base backup of the primary.
 *
 * The old copy keeps running during the backup, and may acknowledge commits that the backup lacks. Two rules keep
 * those commits safe:
 *
 * 1. From the stop of the old copy until the new one has all the WAL that the primary had at that moment,
 *    PG_REBUILDING_FILE exists. The service then leaves the copy alone, and it answers no election.
 * 2. During that time, the new copy streams under a name that is never synchronous. So the old one can be put back. */
#ifndef P2POS_SUPERVISOR_POSTGRES_REBUILD_H
#define P2POS_SUPERVISOR_POSTGRES_REBUILD_H

#include "cli/supervisor/postgres/replication/node.h"

#define PG_REBUILDING_FILE "rebuilding" /* in DATADIR.p2pos; it identifies the old copy by an inode number */

#define PG_REPLACE_BY_HAND "replace it with pg_basebackup as in docs/guides/postgresql-copies.md"

/* Like pg_fail(), and adds the command that repairs the copy. */
bool pg_advise_rebuild(struct pg_server *s, const char *problem);

#endif
