/* SPDX-License-Identifier: Apache-2.0 */
/* tree.h: operations on directory trees. Paths are absolute.
 *
 * A function that takes the server and returns false has written its error. */
#ifndef P2POS_SUPERVISOR_POSTGRES_TREE_H
#define P2POS_SUPERVISOR_POSTGRES_TREE_H

#include <fts.h>

#include "cli/supervisor/postgres/server/server.h"

#define PG_LOST_FOUND "lost+found"

bool pg_is_link(const char *path);
bool pg_is_mount_point(const char *dir);
/* As access(), for the effective user. Sets errno. */
bool pg_may_access(const char *path, int mode);
/* For a shell command in a message. */
struct pg_path pg_quote_path(const char *path);

/* The walk follows no symbolic link, and stays on one file system. */
FTS *pg_open_tree(const char *path);
/* The path may be empty, or may not exist. */
bool pg_remove_tree(struct pg_server *s, const char *path);

/* These are atomic, and on disk when they return. */
/* It may exist already. */
bool pg_create_directory(struct pg_server *s, const char *path);
/* `flags` are those of renameat2(). */
bool pg_move_path(struct pg_server *s, const char *from, const char *to, unsigned flags);
bool pg_set_link(struct pg_server *s, const char *path, const char *target);

#endif
