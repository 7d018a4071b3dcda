/* SPDX-License-Identifier: Apache-2.0 */
/* new_disk.h: prepares a data or WAL directory whose disk was replaced for a rebuild.
 *
 * A function that returns false has written the server's error, unless it only answers a question. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ADMIN_NEW_DISK_H
#define P2POS_SUPERVISOR_POSTGRES_ADMIN_NEW_DISK_H

#include "cli/supervisor/postgres/server/server.h"

/* Does it have nothing but configuration files, pg_wal, lost+found and the directory of a rebuild? */
bool new_disk_is_empty(const char *datadir);
/* Fails unless it is that or a data directory, because a mistyped path must not be replaced. */
bool new_disk_check_files(struct pg_server *s);
/* Is it certain that it has no table, database or large object besides those of initdb? */
bool new_disk_is_unused(struct pg_server *s);
/* Like pg_server_enter(). First gives an empty directory of root to the owner of DATADIR.p2pos. */
bool new_disk_enter(struct pg_server *s, const char *datadir);
/* Creates the target of a dangling pg_wal, and checks that the server may write to it. */
bool new_disk_prepare_wal(struct pg_server *s);

#endif
