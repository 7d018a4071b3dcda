/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/reload.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/cli.h"

#define GRACE_MS 5000 /* between a change and the reload that usually follows it */

/* systemd passes a reload on only to active units, so this one is active without a process. It is ordered like
 * Debian's, so that the operator's command waits for it. After a restart of the driver, it exists already. */
void pg_forward_reloads(struct pg_server *s, const char *service)
{
	char unit[NAME_MAX + 64], part_of[NAME_MAX + 64], reload[NAME_MAX + 96];
	const char *argv[] = {"systemd-run", "--quiet", "--no-block", "--collect", "--remain-after-exit", unit,
		"--description=Reload of the PostgreSQL copy of a P2POS service", "--service-type=oneshot",
		"--property=ReloadPropagatedFrom=postgresql.service", "--property=Before=postgresql.service", part_of,
		reload, "true", NULL};

	if (!s->is_root || !s->cluster[0] || !pg_has_file("/run/systemd", "system"))
		return;
	(void)snprintf(unit, sizeof(unit), "--unit=p2pos-postgres-reload-%s-%s.service", s->version, s->cluster);
	(void)snprintf(part_of, sizeof(part_of), "--property=PartOf=p2pos-service@%s.service", service);
	(void)snprintf(reload, sizeof(reload), "--property=ExecReload=/usr/bin/pg_ctlcluster %s %s reload", s->version,
		s->cluster);
	(void)pg_run(s, &(struct pg_program){argv, .is_system = true, .timeout_ms = PG_QUERY_MS});
}

/* The modification time would miss a file that was put in place with its old one, as by `cp -p`. The owner's effective
 * user id lacks the groups that may be needed to reach a key. */
static bool has_changed_since(const struct pg_server *s, const char *file, int64_t loaded_ms)
{
	struct stat st;
	int64_t changed_ms;
	bool exists;

	pg_act_as_owner(s, false);
	exists = stat(file[0] == '/' ? file : pg_path_in(s->datadir, file).text, &st) == 0;
	pg_act_as_owner(s, true);
	if (!exists)
		return false;
	changed_ms = (int64_t)st.st_ctim.tv_sec * 1000 + st.st_ctim.tv_nsec / NS_PER_MS;
	return changed_ms > loaded_ms && changed_ms < wall_to_ms(cli_now()) - GRACE_MS;
}

/* The service itself changes the recovery settings and those on the command line for one start. PostgreSQL
 * leaves pending_restart set after a setting was added to a file and removed again. */
static bool awaits_restart(struct pg_server *s)
{
	static const char sql[] =
		"select name from pg_settings where pending_restart and source not in ('command line', 'override') "
		"and name !~ '^(recovery_target|restore_command)' "
		"and (source = 'configuration file' or name in (select lower(name) from pg_file_settings))";

	return pg_query(s, sql, PG_QUERY_MS) && s->output.len > 0;
}

/* The first row is the time of the last load, and the others are files. The time is 0 if a file that
 * has supplied a setting is gone. The column file_name, for included rules, is new in version 16. */
static bool awaits_reload(struct pg_server *s)
{
	static const char sql[] =
		"with c as (select sourcefile from pg_file_settings where sourcefile is not null) "
		"select case when exists (select from pg_settings where context <> 'postmaster' and source = "
		"'configuration file' and sourcefile not in (table c)) then '0' "
		"else ceil(extract(epoch from pg_conf_load_time()) * 1000)::bigint::text end "
		"union all select f from (table c union select to_jsonb(r) ->> 'file_name' from pg_hba_file_rules r "
		"union select setting from pg_settings where name ~ '^(config|hba|ident)_file$' "
		"or name ~ '^ssl_.*_file$' and current_setting('ssl')::bool) x(f) where f <> ''";
	int64_t loaded_ms;
	char *rest;

	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	rest = (char *)buf_cstr(&s->output);
	loaded_ms = strtoll(strsep(&rest, "\n"), NULL, 10);
	while (rest)
		if (has_changed_since(s, strsep(&rest, "\n"), loaded_ms))
			return true;
	return false;
}

unsigned pg_find_pending_changes(struct pg_server *s)
{
	return (awaits_reload(s) ? PG_NEEDS_RELOAD : 0) | (awaits_restart(s) ? PG_NEEDS_RESTART : 0);
}
