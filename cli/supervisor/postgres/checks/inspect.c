/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/checks/inspect.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/postgres/server/own_files.h"
#include "config/file.h"
#include "proto/base/text.h"

static bool allows_nonlocal_bind(const char *address)
{
	bool is_ipv6 = address[strcspn(address, ":/@")] == ':';
	const char *path = is_ipv6 ? "/proc/sys/net/ipv6/ip_nonlocal_bind" : "/proc/sys/net/ipv4/ip_nonlocal_bind";
	char value[8];

	return file_read_start(path, value, sizeof(value))[0] == '1';
}

struct pg_site pg_describe_site(const struct definition *d, struct pg_virtual_ip ips[DEFINITION_RESOURCES_MAX])
{
	struct pg_site site = {.is_synchronous = d->synchronous > 0, .copy_count = 1, .ips = ips};

	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++)
		if (r->kind == DEFINITION_ADDRESS)
			ips[site.ip_count++] = (struct pg_virtual_ip){r->argument, allows_nonlocal_bind(r->argument)};
	return site;
}

/* ---- the running server ---- */

static bool log_in(struct pg_server *s, struct pg_checks *checks)
{
	if (!pg_connect_as_client(s)) {
		if (s->refusal == PG_REFUSAL_LOGIN)
			checks->unmet |= PG_BIT(PG_NEED_LOGIN);
		return false;
	}
	if (!pg_query(s, "show is_superuser", PG_QUERY_MS))
		return false;
	if (strcmp(buf_cstr(&s->output), "on") == 0)
		return true;
	checks->unmet |= PG_BIT(PG_NEED_LOGIN);
	return pg_fail(s, "the role %s is not a superuser", s->user);
}

/* A setting that waits for a restart has the same error in pg_file_settings as an invalid one. A rule that can never
 * match has an error and a type. The column file_name, for included rules, is new in version 16. */
#define WITH_ERRORS                                                                                                    \
	"with h as (select * from pg_hba_file_rules), e(file, line) as ("                                              \
	"select sourcefile, sourceline from pg_file_settings f where error is not null and sourcefile is not null "    \
	"and not exists (select from pg_settings s where s.name = lower(f.name) and context = 'postmaster') "          \
	"union all select coalesce(to_jsonb(h) ->> 'file_name', current_setting('hba_file')), line_number from h "     \
	"where type is null) "

/* The result is one word of ASCII, as the status requires. */
static void locate_error(struct pg_server *s, char to[PG_STATUS_ERROR_AT_SIZE])
{
	static const char sql[] =
		WITH_ERRORS "select regexp_replace(regexp_replace(file, '.*/', ''), '[^!-~]', '?', 'g') "
			    "|| ':' || line from e limit 1";

	if (pg_query(s, sql, PG_QUERY_MS)) {
		size_t excess =
			s->output.len < PG_STATUS_ERROR_AT_SIZE ? 0 : s->output.len - PG_STATUS_ERROR_AT_SIZE + 1;

		(void)text_copy(to, PG_STATUS_ERROR_AT_SIZE, bytes_from(buf_bytes(&s->output), excess));
	}
}

static bool inspect_files(
	struct pg_server *s, struct pg_site *site, struct pg_checks *checks, char error_at[PG_STATUS_ERROR_AT_SIZE])
{
	if (!pg_query(s, "show data_checksums", PG_QUERY_MS))
		return false;
	site->has_checksums = strcmp(buf_cstr(&s->output), "on") == 0;
	/* If the session has survived, the server could not read pg_hba.conf. The other checks must go on. */
	if (!pg_query(s, WITH_ERRORS "select 1 from e", PG_QUERY_MS)) {
		checks->unmet |= PG_BIT(PG_NEED_VALID_FILES);
		return s->session != NULL;
	}
	if (s->output.len > 0) {
		checks->unmet |= PG_BIT(PG_NEED_VALID_FILES);
		locate_error(s, error_at);
	}
	return true;
}

/* The slot of a standby from before the service is left over, because the service gives it another. */
static bool inspect_slots(struct pg_server *s, struct pg_checks *checks)
{
	static const char sql[] = "select 1 from pg_replication_slots where slot_type = 'physical' and not active and "
				  "slot_name !~ '^" PG_NAME_PREFIX "' and case when not pg_is_in_recovery() then "
				  "pg_current_wal_lsn() - restart_lsn > pg_size_bytes('64 MB') end";

	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	if (s->output.len)
		checks->unmet |= PG_BIT(PG_NEED_NO_OLD_SLOT);
	return true;
}

/* The service starts a standby with the primary's limits on its command line if its own are lower. They outlast a
 * promotion, but not the next restart. The files are not changed, because the operator may be lowering the limit. */
static bool inspect_limits(struct pg_server *s, struct pg_checks *checks)
{
	if (!pg_query(s, "select 1 from pg_settings where source = 'command line' and name ~ '^max_'", PG_QUERY_MS))
		return false;
	if (s->output.len > 0 && pg_find_minimums(s).count > 0)
		checks->unmet |= PG_BIT(PG_NEED_OWN_LIMITS);
	return true;
}

/* Two rows for each setting: its value in the running server (R), and at the next start (N). A row without a name has a
 * role's or a database's synchronous_commit. With a syntax error, the files are not known in full. The service itself
 * reads primary_conninfo only from the files. */
static bool list_settings(struct pg_server *s, bool is_new)
{
	struct buf sql = BUF_INIT;
	bool ok;

	(void)buf_printf(&sql,
		"with f as (select * from pg_file_settings) "
		"select kind || name, translate(v, chr(10), ' ') from pg_settings s, lateral (values "
		"('R', case when %s and name <> 'primary_conninfo' and source !~ 'user|database|global' then setting "
		"end), "
		"('N', case when source <> 'command line' then coalesce("
		"(select setting from f where lower(f.name) = s.name order by seqno desc limit 1), "
		"(select boot_val from f having bool_or(applied))) end)) x(kind, v) where v is not null and name in "
		"('port'",
		is_new ? "false" : "true");
	for (enum pg_need need = 0; need < PG_NEEDS; need++)
		if (pg_prerequisite(need)->setting)
			(void)buf_printf(&sql, ", '%s'", pg_prerequisite(need)->setting);
	for (size_t i = 0; i < PG_STATUS_SETTINGS; i++)
		(void)buf_printf(&sql, ", '%s'", pg_status_settings[i]);
	(void)buf_put_str(&sql,
		") union select 'R', split_part(c, '=', 2) from pg_db_role_setting, unnest(setconfig) c "
		"where c ilike 'synchronous_commit=%'");
	ok = pg_query(s, buf_cstr(&sql), PG_QUERY_MS);
	buf_deinit(&sql);
	return ok;
}

bool pg_inspect_server(
	struct pg_server *s, const struct pg_site *site, struct pg_checks *checks, struct pg_inspection *ret)
{
	uint32_t port = pg_find_postmaster(s).port;
	struct pg_inspection found = {0};
	struct pg_site here = *site;

	if (!log_in(s, checks) || !inspect_files(s, &here, checks, found.error_at) || !inspect_slots(s, checks) ||
		!inspect_limits(s, checks) || !list_settings(s, here.is_new))
		return false;
	for (char *rest = (char *)buf_cstr(&s->output); rest;) {
		char *value = strsep(&rest, "\n");
		const char *kind = strsep(&value, "|"), *name = kind + 1;
		struct pg_setting_facts *facts = kind[0] == 'R' ? &found.running : &found.next;

		if (!value || !kind[0])
			return pg_fail(s, "cannot understand pg_settings");
		if (!name[0] && !pg_prerequisite(PG_NEED_ROLE_COMMIT)->accepts(&here, value))
			checks->unmet |= PG_BIT(PG_NEED_ROLE_COMMIT);
		if (here.ip_count > 0 && strcmp(name, "port") == 0 && strtoul(value, NULL, 0) != port)
			facts->checks.unmet |= PG_BIT(PG_NEED_SAME_PORT);
		pg_note_setting(facts, &here, name, value);
	}
	checks->unmet |= found.running.checks.unmet | found.next.checks.unmet;
	checks->absent |= found.running.checks.absent | found.next.checks.absent;
	checks->is_known = true;
	if (ret)
		*ret = found;
	return true;
}

/* ---- files ---- */

bool pg_has_checksums(struct pg_server *s)
{
	return pg_read_control(s, "Data page checksum version") && strcmp(buf_cstr(&s->output), "0") != 0;
}

bool pg_starts_manually(struct pg_server *s)
{
	char dir[PATH_MAX], mode[16] = "auto", *rest, *line;

	if (!s->cluster[0])
		return true;
	(void)snprintf(dir, sizeof(dir), "/etc/postgresql/%s/%s", s->version, s->cluster);
	rest = pg_read_file(s, dir, "start.conf", &s->output) && s->output.len ? (char *)buf_cstr(&s->output) : NULL;
	while ((line = strsep(&rest, "\n")) && sscanf(line, " %15[a-z]", mode) != 1)
		;
	return strcmp(mode, "manual") == 0;
}

bool pg_is_harmless(const FTSENT *e, enum pg_obstacle kind)
{
	return kind == PG_OBSTACLE_READ_ONLY && e->fts_info == FTS_F && pg_is_own_file(e->fts_name);
}
