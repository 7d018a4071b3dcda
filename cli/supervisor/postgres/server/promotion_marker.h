/* SPDX-License-Identifier: Apache-2.0 */
/* promotion_marker.h: shows whether an operator has opened a copy, even if no driver ran at that time.
 *
 * A server cannot become writable while standby.signal stays in place. The service writes a text into that file, so
 * one that was deleted and created again is recognized. Two empty files in DATADIR/global go with it:
 *
 *   pgsql_tmp.p2pos-sealed   standby.signal must have that text
 *   pgsql_tmp.p2pos-opened   the copy was opened, whatever standby.signal says now
 *
 * After a downgrade, an earlier release puts an empty standby.signal in place when it promotes the copy. It also
 * overwrites the last byte of the file `election` (node.h), so the seal counts only with a flag in that byte.
 *
 * A function that returns false has written `error`, unless it asks a question. */
#ifndef P2POS_SUPERVISOR_POSTGRES_PROMOTION_MARKER_H
#define P2POS_SUPERVISOR_POSTGRES_PROMOTION_MARKER_H

#include "cli/supervisor/postgres/server/server.h"

#define PG_ELECTION_DIGITS 19 /* the flag follows them */

/* The seal of a copy that `is_replaced` does not count, because a restore tool may create standby.signal. */
bool pg_was_opened(struct pg_server *s, bool is_replaced);
bool pg_is_marked_opened(const struct pg_server *s);
bool pg_mark_opened(struct pg_server *s);
/* For a copy that is not known to be opened. Without free space, it stays unsealed. */
void pg_seal_standby(struct pg_server *s);
/* For the copy of a server in custody. Also creates standby.signal, and removes the mark. */
bool pg_seal_primary(struct pg_server *s);
/* Creates standby.signal, and undoes pg_block_start(). It does not repair a seal that an operator has broken. */
bool pg_make_standby(struct pg_server *s);

#endif
