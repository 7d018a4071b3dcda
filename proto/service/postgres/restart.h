/* SPDX-License-Identifier: Apache-2.0 */
/* restart.h: whether a copy would work after a restart of PostgreSQL with its present files. */
#ifndef P2POS_SERVICE_POSTGRES_RESTART_H
#define P2POS_SERVICE_POSTGRES_RESTART_H

#include "proto/service/postgres/status.h"

#define PG_RESTART_TEXT_SIZE 192

/* The settings of a running server, or those in its files. Begin with zeros. */
struct pg_setting_facts {
	struct pg_checks checks;
	uint32_t port, limits[PG_STATUS_SETTINGS]; /* 0: unknown */
	bool is_loopback_only;
};

void pg_note_setting(struct pg_setting_facts *f, const struct pg_site *site, const char *name, const char *value);
/* Returns the prerequisites of clients and standbys that the running server meets, and the next one would not. */
uint64_t pg_find_regressions(const struct pg_setting_facts *running, const struct pg_setting_facts *next);
/* Would this standby pause its replay once the primary has restarted? */
bool pg_would_exceed_limits(
	const struct pg_setting_facts *running, const struct pg_setting_facts *next, const struct pg_status *standby);

/* Returns false if the copy would come back. Otherwise it writes the cause. `as_primary`: it keeps the lease. */
bool pg_explain_restart_failure(const struct pg_status *copy, bool as_primary, char ret[PG_RESTART_TEXT_SIZE]);

#endif
