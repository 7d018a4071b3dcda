/* SPDX-License-Identifier: Apache-2.0 */
/* schema.h: the tables and how older databases become them. */
#ifndef P2POS_STORE_SCHEMA_H
#define P2POS_STORE_SCHEMA_H

#include "daemon/store/db.h"

/* The rows of presence_events for which history_is_routine() holds. If this text changes, so must the name of the index
 * in schema_add_indexes(): SQLite uses a partial index only for the same expression. */
#define SCHEMA_IS_ROUTINE                                                                                              \
	"(kind IN ('lease_taken','lease_given','lease_refused')"                                                       \
	" OR kind='job_run' AND instr(reason,' outcome=succeeded')>0"                                                  \
	" OR kind='lease_moved' AND instr(reason,' cause=released')>0)"

struct schema_result {
	bool is_new;        /* there were no tables */
	bool from_original; /* the tables of the Go implementation */
	int migrated_from;  /* -1 = it was up to date, or new */
};

/* Brings a configured database of `version` <= DB_SCHEMA_VERSION up to date in one transaction; a
 * copy of a database that is changed is kept beside it as p2pos.db.v<version>. SQLite's codes. */
int schema_migrate(struct db *db, int version, struct schema_result *ret);

/* Adds the indexes that only make queries faster. Older releases keep them up to date, so they need no new version. */
void schema_add_indexes(struct db *db);

#endif
