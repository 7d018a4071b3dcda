/* SPDX-License-Identifier: Apache-2.0 */
/* inspect.h: tests a copy against proto/service/postgres/prerequisites.h, for `verify` and the driver. It blocks. */
#ifndef P2POS_SUPERVISOR_POSTGRES_INSPECT_H
#define P2POS_SUPERVISOR_POSTGRES_INSPECT_H

#include "cli/supervisor/postgres/server/obstacles.h"
#include "proto/service/definition/definition.h"
#include "proto/service/postgres/prerequisites.h"
#include "proto/service/postgres/profile.h"
#include "proto/service/postgres/restart.h"

/* For pg_query_remote(). The result is "t" if the user may run pg_rewind. */
#define PG_REWIND_QUERY "select bool_and(has_function_privilege(f, 'execute')) from " PG_REWIND_TABLE " f"
#define PG_REWIND_TABLE "regexp_split_to_table('" PG_REWIND_FUNCTIONS "', '(?<=[)]), ')"

/* A condition on pg_hba_file_rules. The rules for replication name other addresses on each server. */
#define PG_IS_CLIENT_RULE                                                                                              \
	"database <> '{replication}' and not user_name <@ array(select rolname::text from pg_roles "                   \
	"where current_setting('primary_conninfo') || ' ' like any (array['%user=' || rolname || ' %', "               \
	"'%user=''' || rolname || '''%']))"
#define PG_ACCEPTED_SQL          "select current_setting('" PG_ACCEPT_SETTING "', true)"
#define PG_COLLATION_VERSION_MIN 15 /* the first in which a database records the version of its collation */

/* The result points into `d` and `ips`. */
struct pg_site pg_describe_site(const struct definition *d, struct pg_virtual_ip ips[DEFINITION_RESOURCES_MAX]);

/* What a restart would change. */
struct pg_inspection {
	struct pg_setting_facts running, next;
	char error_at[PG_STATUS_ERROR_AT_SIZE];
};

/* Opens a new session, and adds what it finds to `checks`: in the running server, in the files that the next reload or
 * restart applies, and in the settings of roles and databases. Returns false with the server's error if it could not
 * read them. A refused login is then in `checks`; a server that is full or stops leaves them unchanged.
 * `ret` may be NULL. */
bool pg_inspect_server(
	struct pg_server *s, const struct pg_site *site, struct pg_checks *checks, struct pg_inspection *ret);
bool pg_has_checksums(struct pg_server *s);
/* True outside Debian's layout. */
bool pg_starts_manually(struct pg_server *s);
/* Does the service remove this obstacle itself, before a rewind? */
bool pg_is_harmless(const FTSENT *e, enum pg_obstacle kind);

#endif
