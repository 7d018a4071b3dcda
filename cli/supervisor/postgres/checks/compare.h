/* SPDX-License-Identifier: Apache-2.0 */
/* compare.h: takes the profile of a copy (proto/service/postgres/profile.h), and compares it with the primary's.
 *
 * Each copy keeps its profile in a file, which a standby reads over the connection that pg_rewind would use. It does so
 * only if the digests in the statuses differ, and one of them has changed. Everything here blocks. */
#ifndef P2POS_SUPERVISOR_POSTGRES_COMPARE_H
#define P2POS_SUPERVISOR_POSTGRES_COMPARE_H

#include "cli/supervisor/postgres/server/server.h"
#include "proto/service/postgres/status.h"

struct pg_comparison {
	const char *own_address;  /* --replication-address; may be NULL */
	const char *primary_host; /* NULL: unknown */
	const struct pg_status *primary;
	const struct pg_inventory *last; /* the previous result */
};

/* Sets the profile and the differences in `own`, and replaces the session. It prints the names of new differences on
 * standard error. Returns false with the server's error. */
bool pg_compare_with_primary(struct pg_server *s, const struct pg_comparison *c, struct pg_inventory *own);

#endif
