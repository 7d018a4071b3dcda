/* SPDX-License-Identifier: Apache-2.0 */
/* identity.h: tells the data directory that has a node's commits from a backup or a clone that has taken its place.
 *
 * Files in DATADIR/global do that. They vanish with the data, and pg_basebackup and pg_rewind do not copy them:
 *
 *   pgsql_tmp.p2pos-primary   the name of the node on which the directory won an election
 *   pgsql_tmp.p2pos-identity  the node's name, the inode and birth time of pg_control, `copy.catch_up` and the origin
 *   pgsql_tmp.p2pos-adopting  `copy.is_adopting`
 *
 * PostgreSQL updates pg_control in place, and a file copy creates a new one. A rollback to a snapshot goes unnoticed.
 *
 * A function that returns false has written `server.error`. All but the first need the lock, or a running rebuild. */
#ifndef P2POS_SUPERVISOR_POSTGRES_IDENTITY_H
#define P2POS_SUPERVISOR_POSTGRES_IDENTITY_H

#include "cli/supervisor/postgres/replication/node.h"

/* Fills `was_primary`, `is_replaced`, `is_adopting`, `catch_up` and the origin of the copy. Needs its name. */
void pg_load_identity(struct pg_node *n);
/* Gives an identity to a copy that an earlier version has managed. Call it before the name leaves its settings. */
bool pg_upgrade_identity(struct pg_node *n);
/* Gives an identity to a replaced copy that is about to follow the recorded primary. If that needs an answer from the
 * primary and gets none, the copy stays replaced, which is not an error. */
bool pg_admit_standby(struct pg_node *n, const char *host, uint32_t port);
/* Declares that the copy has every commit that this node has acknowledged, and the recorded origin. */
bool pg_mark_complete(struct pg_node *n);
/* The same with `origin`, and sets `copy.was_primary`. Call it before a record names this copy as running. */
bool pg_mark_primary(struct pg_node *n, uint32_t origin);
bool pg_mark_adopting(struct pg_node *n);
void pg_end_adoption(struct pg_node *n);

/* Is the server at `host` the copy of that node? Needs no lock. */
bool pg_has_remote_identity(struct pg_server *s, const char *host, uint32_t port, const struct pg_name *name);

#endif
