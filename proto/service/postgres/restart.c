/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/restart.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Only a restart applies these, so only another restart could repair them. */
#define APPLIED_AT_START                                                                                               \
	(PG_BIT(PG_NEED_HINTS) | PG_BIT(PG_NEED_WAL_LEVEL) | PG_BIT(PG_NEED_SENDERS) | PG_BIT(PG_NEED_HOT_STANDBY) |   \
		PG_BIT(PG_NEED_LISTEN) | PG_BIT(PG_NEED_VIRTUAL_IP) | PG_BIT(PG_NEED_SAME_PORT))

void pg_note_setting(struct pg_setting_facts *f, const struct pg_site *site, const char *name, const char *value)
{
	pg_check_setting(&f->checks, site, name, value);
	if (strcmp(name, "port") == 0)
		f->port = (uint32_t)strtoul(value, NULL, 0);
	if (strcmp(name, "listen_addresses") == 0)
		f->is_loopback_only = pg_is_loopback_only(value);
	for (size_t i = 0; i < PG_STATUS_SETTINGS; i++)
		if (strcmp(name, pg_status_settings[i]) == 0)
			f->limits[i] = (uint32_t)strtoul(value, NULL, 0);
}

uint64_t pg_find_regressions(const struct pg_setting_facts *running, const struct pg_setting_facts *next)
{
	uint64_t unmet = next->checks.unmet & ~running->checks.unmet & APPLIED_AT_START;

	/* The prerequisite accepts a loopback address, because several copies can share a machine. */
	if (next->is_loopback_only && !running->is_loopback_only)
		unmet |= PG_BIT(PG_NEED_LISTEN);
	return unmet;
}

bool pg_would_exceed_limits(
	const struct pg_setting_facts *running, const struct pg_setting_facts *next, const struct pg_status *standby)
{
	if (standby->role != PG_STATUS_STANDBY || standby->settings[0] == 0)
		return false;
	for (size_t i = 0; i < PG_STATUS_SETTINGS; i++)
		if (next->limits[i] > running->limits[i] && next->limits[i] > standby->settings[i])
			return true;
	return false;
}

bool pg_explain_restart_failure(const struct pg_status *copy, bool as_primary, char ret[PG_RESTART_TEXT_SIZE])
{
	const char *error =
		pg_describe_unmet(copy->checks.unmet & (PG_BIT(PG_NEED_VALID_FILES) | PG_BIT(PG_NEED_START)));
	const char *regression = pg_describe_unmet(copy->regressions);

	if (error)
		(void)snprintf(
			ret, PG_RESTART_TEXT_SIZE, "%s%s%s", error, copy->error_at[0] ? ": " : "", copy->error_at);
	else if (regression)
		(void)snprintf(ret, PG_RESTART_TEXT_SIZE, "with the changed configuration, %s", regression);
	else if (as_primary && (copy->checks.unmet & PG_BIT(PG_NEED_STANDBY_LIMITS)))
		(void)snprintf(ret, PG_RESTART_TEXT_SIZE, "%s; change and restart the standbys first",
			pg_prerequisite(PG_NEED_STANDBY_LIMITS)->problem);
	else
		return false;
	return true;
}
