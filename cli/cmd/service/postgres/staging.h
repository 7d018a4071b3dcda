/* SPDX-License-Identifier: Apache-2.0 */
/* staging.h: the directories of a rebuild.
 *
 * The new copy is made in DATADIR.p2pos/staging, and one rename exchanges that with DATADIR. So DATADIR is a complete
 * copy after a crash at any moment. If pg_wal is a symbolic link, the new WAL goes beside its target.
 * If one of the two directories cannot be renamed, in_place.h exchanges their contents instead.
 *
 * A function that returns false has written the server's error. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ADMIN_STAGING_H
#define P2POS_SUPERVISOR_POSTGRES_ADMIN_STAGING_H

#include "cli/supervisor/postgres/server/server.h"

struct staging {
	struct pg_server *server;
	struct pg_path data;
	struct pg_path wal, old_wal; /* empty unless pg_wal is a symbolic link or a mount point */
	struct pg_path replaced;     /* the old data, after staging_commit() */
	bool is_in_place;
};

/* Undoes an exchange that was not committed, and stops the new copy for that. If the old data is gone,
 * PG_REBUILDING_FILE stays. Needs the lock. */
bool staging_roll_back(struct pg_server *s);

/* Checks that `bytes` fit, unless staging_init() would first free some space. Changes nothing. */
bool staging_predict_space(struct pg_server *s, uint64_t bytes);
/* Deletes what an earlier run has left, and checks that `bytes` fit. Call staging_roll_back() first. */
bool staging_init(struct staging *st, struct pg_server *s, uint64_t bytes);
/* Deletes the new copy. Must not be called while the directories are exchanged. */
void staging_discard(const struct staging *st);
/* The bytes of tables and indexes that have arrived. */
uint64_t staging_measure(const struct staging *st);
/* Gives the new copy standby.signal and this server's configuration files. */
bool staging_configure(const struct staging *st, bool keeps_auto_conf);
/* Appends this server's postgresql.auto.conf to that of the primary. */
bool staging_merge_settings(const struct staging *st);
/* Creates PG_REBUILDING_FILE, stops the server and exchanges the directories. Needs the lock. */
bool staging_exchange(const struct staging *st);
/* Makes the exchange final, and removes PG_REBUILDING_FILE. */
bool staging_commit(struct staging *st);
bool staging_delete_replaced(const struct staging *st);
/* Tries to move the old data of an exchange in place to DATADIR.p2pos, because it would prevent a rewind. */
void staging_move_replaced_out(struct staging *st);

#endif
