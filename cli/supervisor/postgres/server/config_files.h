/* SPDX-License-Identifier: Apache-2.0 */
/* config_files.h: reads the configuration files of a server, and exports them for `setup --from`.
 *
 * The replication user can read only the data directory, and not all of pg_settings. So the primary keeps an export
 * there. It has no comments, and no value that may be a secret. Each line is an enum pg_export_kind and its text.
 *
 * A function that returns false has written the server's error. */
#ifndef P2POS_SUPERVISOR_POSTGRES_CONFIG_FILES_H
#define P2POS_SUPERVISOR_POSTGRES_CONFIG_FILES_H

#include "cli/supervisor/postgres/server/server.h"

#define PG_EXPORT_FILE "global/pgsql_tmp.p2pos-export" /* pg_basebackup and pg_rewind skip this prefix */
/* SQL for the last line, which shows that the export is complete and current. */
#define PG_EXPORT_STAMP "'T' || extract(epoch from pg_conf_load_time())"

enum pg_export_kind {
	PG_EXPORT_SETTING = 'S', /* NAME=VALUE */
	PG_EXPORT_ALTERED = 'A', /* the same from ALTER SYSTEM, which a base backup copies in any case */
	PG_EXPORT_SECRET = 'X',  /* only NAME */
	PG_EXPORT_SIZE = 'L',    /* NAME=VALUE of a number that may differ */
	PG_EXPORT_RULE = 'H',    /* a line of pg_hba.conf */
	PG_EXPORT_MAP = 'I',     /* a line of pg_ident.conf */
};
/* Ends a rule whose options have a secret. Without the rule, a later one could admit its clients. */
#define PG_EXPORT_REJECT "reject # the primary's rule has a secret"

struct pg_config_reader {
	struct pg_server *server;
	bool has_rules; /* the syntax is that of pg_hba.conf and pg_ident.conf */
	bool (*visit)(const struct pg_config_reader *r, const char *path, char *line);
	void *arg;
	unsigned depth;
};

/* Visits each line that is not empty, without its comment, in the order in which PostgreSQL reads the file and those
 * that it includes. A missing file is empty. */
bool pg_read_config(struct pg_config_reader r, const char *path);
/* Does this setting name a certificate, a key or a similar file that logins need? */
bool pg_is_login_file(const char *name);
/* Writes PG_EXPORT_FILE, unless it is current or the server is a standby. */
bool pg_export_config(struct pg_server *s);

#endif
