/* SPDX-License-Identifier: Apache-2.0 */
/* reload.h: lets an operator's reload reach the server, and finds the changes that the server has not applied. */
#ifndef P2POS_SUPERVISOR_POSTGRES_RELOAD_H
#define P2POS_SUPERVISOR_POSTGRES_RELOAD_H

#include "cli/supervisor/postgres/server/server.h"

/* Makes `systemctl reload postgresql` reach a server that does not run in Debian's unit, such as a primary. That lasts
 * until the unit of `service` stops. It does nothing without root, systemd or Debian's layout. */
void pg_forward_reloads(struct pg_server *s, const char *service);

/* The configuration files, the certificate and its key. */
struct pg_files {
	uint64_t stamp;    /* changes with the content or the attributes of any of them */
	char content[112]; /* the time of the last load, and a digest; empty if the server cannot read one */
	bool is_touched;   /* one was changed after that load */
	bool is_overdue;   /* and the usual time for a reload is over */
};

/* The session must be new, because an older one reloads only at its next query. */
void pg_survey_files(struct pg_server *s, struct pg_files *ret);

enum { PG_NEEDS_RELOAD = 1, PG_NEEDS_RESTART = 2 };

/* Returns a combination of those. `has_error`: a server could not start with these files. */
unsigned pg_find_pending_changes(struct pg_server *s, const struct pg_files *files, bool has_error);

#endif
