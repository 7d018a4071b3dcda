/* SPDX-License-Identifier: Apache-2.0 */
/* postgres.h: what --postgres stands for, and its prerequisites.
 *
 * The option expands to six commands, each of them `p2posctl service postgres ACTION DATADIR`. They use only
 * service.get, lease.value and lease.store, and read P2POS_SERVICE, P2POS_SOCKET, P2POS_LEASE_TOKEN and
 * P2POS_POSTGRES, which has further settings of the definition. The decisions are in proto/service/postgres/rules.h. */
#ifndef P2POS_SUPERVISOR_POSTGRES_POSTGRES_H
#define P2POS_SUPERVISOR_POSTGRES_POSTGRES_H

#include "cli/supervisor/resource.h"
#include "proto/service/definition.h"

#define POSTGRES_WORDS             10
#define POSTGRES_HUNG_STOP_MS      500 /* for a primary that has failed its check */
#define POSTGRES_FOLLOW_RETRY_MS   1000
#define POSTGRES_FOLLOW_TIMEOUT_MS (24 * 3600 * INT64_C(1000)) /* pg_rewind may have to copy a whole database */

/* Argument vectors that end with NULL. They point into the struct. */
struct postgres_commands {
	/* A ready check. It passes on the holder too. */
	char *ready[POSTGRES_WORDS];
	/* The rank command. It needs the elector's token in P2POS_LEASE_TOKEN. With --synchronous, `primary` counts the
	 * answers, so every rank must stay in the view, with its rank_token, while that token is current. */
	char *rank[POSTGRES_WORDS];
	/* An on-change hook that starts, rewinds and attaches a standby. Run it with `may_daemonize`: at the start,
	 * when the holder or the token changes, and every POSTGRES_FOLLOW_RETRY_MS while `ready` fails. Never abort it
	 * for a newer change: an interrupted pg_rewind damages the data directory. */
	char *follow[POSTGRES_WORDS];
	/* The check of `primary`. The resource has started when it passes. */
	char *check[POSTGRES_WORDS];
	/* A foreground command. Run it with `terminates_command_only` (supervisor.h). */
	char *primary[POSTGRES_WORDS];
	/* For monitor_link.h. */
	char *monitor[POSTGRES_WORDS];

	/* Private. */
	char program[DEFINITION_TEXT_MAX], datadir[DEFINITION_TEXT_MAX + 1], synchronous[40], max_lag[40];
};

/* Validates `datadir` and sets P2POS_POSTGRES. Free the result with free(). Returns NULL on an error. */
struct postgres_commands *postgres_expand(const struct definition *d, const char *datadir, struct resource_error *ret);

/* Sets P2POS_POSTGRES again, for the commands that start from now on. */
void postgres_export_settings(const struct definition *d);

/* For `service add`: prints each prerequisite that is not met, with its fix. Blocks for a few seconds at most.
 * Returns 0, or the exit code of an error that has been printed. */
int postgres_verify(struct cli *c, const char *datadir, int64_t synchronous);

/* `service postgres`. Returns the exit code. */
int cmd_service_postgres(struct cli *c);

#endif
