/* SPDX-License-Identifier: Apache-2.0 */
/* reload.h: lets an operator's reload reach the server, and finds the changes that the server has not applied. */
#ifndef P2POS_SUPERVISOR_POSTGRES_RELOAD_H
#define P2POS_SUPERVISOR_POSTGRES_RELOAD_H

#include "cli/supervisor/postgres/server.h"

/* Makes `systemctl reload postgresql` reach a server that does not run in Debian's unit, such as a primary. That lasts
 * until the unit of `service` stops. It does nothing without root, systemd or Debian's layout. */
void pg_forward_reloads(struct pg_server *s, const char *service);

enum { PG_NEEDS_RELOAD = 1, PG_NEEDS_RESTART = 2 };

/* Returns a combination of those. The session must be new, because an older one reloads only at its next query. */
unsigned pg_find_pending_changes(struct pg_server *s);

#endif
