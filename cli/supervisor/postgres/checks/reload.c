/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/checks/reload.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/cli.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

#define GRACE_MS    5000 /* between a change and the reload that usually follows it */
#define LOADED_FILE "loaded"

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
 * user id lacks the groups that may be needed to reach a key. Returns 0 for a missing file. */
static int64_t read_change_time(const struct pg_server *s, const char *file)
{
	struct stat st;
	bool exists;

	pg_act_as_owner(s, false);
	exists = stat(file[0] == '/' ? file : pg_path_in(s->datadir, file).text, &st) == 0;
	pg_act_as_owner(s, true);
	return exists ? (int64_t)st.st_ctim.tv_sec * 1000 + st.st_ctim.tv_nsec / NS_PER_MS : 0;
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

/* The column file_name, for included rules, is new in version 16. */
#define WITH_FILES                                                                                                     \
	"with c as (select sourcefile from pg_file_settings where sourcefile is not null), "                           \
	"files as (select f from (table c union select to_jsonb(r) ->> 'file_name' from pg_hba_file_rules r "          \
	"union select setting from pg_settings where name ~ '^(config|hba|ident)_file$' "                              \
	"or name ~ '^ssl_.*_file$' and current_setting('ssl')::bool) x(f) where f <> '') "

/* The contents are read before the times, so files that count as unchanged had this content when they were loaded. */
void pg_survey_files(struct pg_server *s, struct pg_files *ret)
{
	static const char content_sql[] = WITH_FILES
		"select pg_conf_load_time() || ' ' || encode(sha256(string_agg(sha256(pg_read_binary_file(f, 0, "
		"10000000, true)), '' order by f)), 'hex') from files";
	/* The first row is the time of the last load. It is 0 if a file that has supplied a setting is gone. */
	static const char names_sql[] = WITH_FILES
		"select case when exists (select from pg_settings where context <> 'postmaster' and source = "
		"'configuration file' and sourcefile not in (table c)) then '0' "
		"else ceil(extract(epoch from pg_conf_load_time()) * 1000)::bigint::text end union all table files";
	int64_t loaded_ms;
	char *rest;

	*ret = (struct pg_files){0};
	if (pg_query(s, content_sql, PG_QUERY_MS))
		(void)text_copy(ret->content, sizeof(ret->content), buf_bytes(&s->output));
	if (!pg_query(s, names_sql, PG_QUERY_MS))
		return;
	rest = (char *)buf_cstr(&s->output);
	loaded_ms = number_first(strsep(&rest, "\n"));
	while (rest) {
		int64_t changed_ms = read_change_time(s, strsep(&rest, "\n"));

		ret->stamp += (uint64_t)changed_ms;
		ret->is_touched |= changed_ms > loaded_ms;
		ret->is_overdue |= changed_ms > loaded_ms && changed_ms < wall_to_ms(cli_now()) - GRACE_MS;
	}
}

/* A new mode, owner or label also sets the change time. A reload keeps the old certificate if it cannot use the new
 * one, so files with an error never count as loaded, and their repair needs another reload. */
static bool awaits_reload(struct pg_server *s, const struct pg_files *files, bool has_error)
{
	if (!files->content[0])
		return files->is_overdue;
	if (pg_read_file(s, s->statedir, LOADED_FILE, &s->output) && strcmp(buf_cstr(&s->output), files->content) == 0)
		return false;
	if (!files->is_touched && !has_error)
		(void)pg_write_file(s, s->statedir, LOADED_FILE, bytes_str(files->content));
	return files->is_overdue;
}

unsigned pg_find_pending_changes(struct pg_server *s, const struct pg_files *files, bool has_error)
{
	return (awaits_reload(s, files, has_error) ? PG_NEEDS_RELOAD : 0) | (awaits_restart(s) ? PG_NEEDS_RESTART : 0);
}
