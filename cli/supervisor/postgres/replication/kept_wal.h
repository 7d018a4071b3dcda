/* SPDX-License-Identifier: Apache-2.0 */
/* kept_wal.h: keeps a copy's own WAL until it is known that no rewind needs it.
 *
 * A rewind needs the WAL from the last checkpoint before the fork. The checkpoint of a shutdown removes that, and
 * pg_rewind removes what the primary lacks. A replication slot would prevent only the first, and would fill the disk if
 * it was forgotten. So the segments get hard links in a directory outside the data. That fails if pg_wal or the data
 * directory is a mount point, and a rewind then depends on wal_keep_size or the archive. */
#ifndef P2POS_SUPERVISOR_POSTGRES_KEPT_WAL_H
#define P2POS_SUPERVISOR_POSTGRES_KEPT_WAL_H

#include "cli/supervisor/postgres/server/server.h"

/* Call it before a shutdown that a rewind may follow. */
void pg_keep_wal(struct pg_server *s);
/* Puts back the missing segments that end at or before `end`. The server must be stopped. */
void pg_restore_kept_wal(struct pg_server *s, uint64_t end);
void pg_discard_kept_wal(struct pg_server *s);

#endif
