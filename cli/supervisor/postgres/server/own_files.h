/* SPDX-License-Identifier: Apache-2.0 */
/* own_files.h: the configuration that a server keeps when pg_rewind or a rebuild gives it the primary's files.
 *
 * These are the files named *.conf, *.crt and *.key in the data directory and in its subdirectories, except for those
 * in which PostgreSQL keeps data. A symbolic link with such a name is kept as a link. A file keeps its mode. One
 * of another user becomes a private file of the server's user.
 *
 * A function that returns false has written the server's error. */
#ifndef P2POS_SUPERVISOR_POSTGRES_OWN_FILES_H
#define P2POS_SUPERVISOR_POSTGRES_OWN_FILES_H

#include "cli/supervisor/postgres/server/server.h"

bool pg_is_own_file(const char *name);
/* Copies them, except for the file `skipped` at the top, which may be NULL. A subdirectory that `from` has ends up with
 * no other such file, because include_dir would load it. */
bool pg_copy_own_files(struct pg_server *s, const char *from, const char *to, const char *skipped);

/* Around pg_rewind. The files are saved in DATADIR.p2pos, and then pg_clear_obstacles() is called. */
bool pg_save_own_files(struct pg_server *s);
bool pg_restore_own_files(struct pg_server *s);
bool pg_discard_own_files(struct pg_server *s);

#endif
