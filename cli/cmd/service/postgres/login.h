/* SPDX-License-Identifier: Apache-2.0 */
/* login.h: finds the cause for which the login of the replication user fails, or would fail after `setup`.
 *
 * A check that returns false has written the cause to the server's error, and the remedy to `fix`. What it cannot find
 * out counts as correct. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ADMIN_LOGIN_H
#define P2POS_SUPERVISOR_POSTGRES_ADMIN_LOGIN_H

#include "cli/cli.h"
#include "cli/supervisor/postgres/server/server.h"

#define LOGIN_ROLE_SIZE 64

struct login {
	char role[LOGIN_ROLE_SIZE];
	struct buf password;    /* of --password, or else of the entry for every host in .pgpass; may be empty */
	bool has_conninfo;      /* primary_conninfo names the role */
	bool has_own_password;  /* it also names a password or its file, so .pgpass does not count */
	const struct cli *plan; /* the `setup` whose rules, role and privileges count as present; may be NULL */
	bool will_listen;       /* that plan sets listen_addresses to '*' */
	char fix[2 * PG_REASON_SIZE];
};

/* Sets the role. It accepts only names that need no escaping in SQL, pg_hba.conf, .pgpass or a connection string. */
bool login_use_role(struct pg_server *s, struct login *l, struct bytes name);
/* Takes the role from primary_conninfo, if that is set. */
bool login_read_conninfo(struct pg_server *s, struct login *l);
/* Appends the password of the role's entry for every host in .pgpass, if there is one. */
void login_read_password(struct pg_server *s, const struct login *l, struct buf *out);
/* Does an earlier entry of .pgpass give this host another password? */
bool login_check_passfile(struct pg_server *s, struct login *l, const char *host, uint32_t port);
/* Checks a connection from this server to its own `address`. The database is "replication" or "postgres". */
bool login_check(struct pg_server *s, struct login *l, const char *address, const char *database);

#endif
