/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.h: replaces the contents of a data directory that cannot be renamed, such as a mount point.
 *
 * Both copies are in IN_PLACE_DIR, and their entries are moved one by one. A pg_wal that is a link or a mount point
 * stays, and has its own IN_PLACE_DIR. After a crash, the directories in there show which copy the entries are from:
 *
 *   staging            the old one, which is complete
 *   staging, leaving   the old one; the rest of it is in `leaving`
 *   staging, old       the new one; the rest of it is in `staging`
 *   replaced-TIME      the new one, which is complete
 *
 * `global` leaves first and arrives last, so PostgreSQL cannot start on a part of a copy.
 *
 * A function that returns false has written the server's error. */
#ifndef P2POS_SUPERVISOR_POSTGRES_IN_PLACE_H
#define P2POS_SUPERVISOR_POSTGRES_IN_PLACE_H

#include "cli/supervisor/postgres/server/server.h"

/* pg_basebackup and pg_rewind do not copy pgsql_tmp. For pg_rewind, that name must be below the top level. */
#define IN_PLACE_TOP     "p2pos-rebuild"
#define IN_PLACE_DIR     IN_PLACE_TOP "/pgsql_tmp"
#define IN_PLACE_STAGING IN_PLACE_DIR "/staging"

/* Moves the old copy out and the new one in. The server must be stopped. */
bool in_place_exchange(struct pg_server *s);
/* Is all of the new copy in the data directory, and not yet committed? */
bool in_place_is_exchanged(const struct pg_server *s);
/* Undoes any part of an exchange, or completes a rollback. The server must be stopped if it is exchanged. */
bool in_place_roll_back(struct pg_server *s);
/* Makes an exchange final, if there is one. The old copy becomes IN_PLACE_DIR/`name`. */
bool in_place_commit(struct pg_server *s, const char *name);
/* Removes the directories that are empty. */
void in_place_clean_up(const struct pg_server *s);
/* Does the data directory contain a replaced copy? pg_rewind would delete it. */
bool in_place_has_replaced(const struct pg_server *s);

#endif
