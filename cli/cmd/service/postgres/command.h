/* SPDX-License-Identifier: Apache-2.0 */
/* command.h: the operator's commands for a PostgreSQL copy. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ADMIN_COMMAND_H
#define P2POS_SUPERVISOR_POSTGRES_ADMIN_COMMAND_H

#include "cli/supervisor/postgres/replication/node.h"
#include "proto/service/definition/definition.h"

/* `service postgres` and its actions. They return the exit code. */
int cmd_service_postgres(struct cli *c);
int postgres_rebuild(struct cli *c, const char *datadir);
int postgres_force(struct cli *c, const char *datadir);
int postgres_setup(struct cli *c, const char *datadir, const struct definition *d);

/* ---- verify.c ---- */

enum postgres_occasion { POSTGRES_VERIFY, POSTGRES_ADD };

/* Prints each prerequisite that is not met, with its fix. Blocks for a few seconds at most.
 * Except for `verify`, one that an operator may have left unmet on purpose is only a warning.
 * Returns 0, or the exit code of an error that has been printed. */
int postgres_verify(struct cli *c, const char *datadir, const struct definition *d, enum postgres_occasion occasion);
/* The same for `setup`, which sets the start mode later. With `planned`, only what its plan would leave unmet counts.
 * Returns false with the text in `error`. */
struct login;
bool postgres_verify_setup(
	struct cli *c, const char *datadir, const struct definition *d, struct login *planned, struct buf *error);
/* Fills in the placeholders whose value is known on this server. */
void postgres_format_fix(struct buf *out, const struct pg_server *s, const char *fix);

/* ---- rebuild.c ---- */

struct pg_source {
	char host[256]; /* empty without --from */
	uint32_t port;  /* 0 without --port */
};

/* Returns 0, or the exit code of an error that has been printed. */
int postgres_read_source(struct cli *c, struct pg_source *ret);
/* The checks of the first copy. They change nothing, and add `options` to primary_conninfo. */
bool postgres_check_first_copy(struct pg_server *s, const struct pg_source *source, const char *options);
/* A rebuild that does not ask, and always keeps the old database. It fails with the error in `s`. */
bool postgres_make_first_copy(struct cli *c, struct pg_server *s, const struct pg_source *source);
/* Puts the old data back after an interrupted rebuild. */
bool postgres_undo_rebuild(struct pg_node *n);

#endif
