/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/checks/compare.h"

#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/supervisor/postgres/checks/inspect.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/service/postgres/profile.h"
#include "proto/tls/cert_names.h"
#include "proto/tls/tls.h"

#define PROFILE_FILE "pgsql_tmp.p2pos-profile" /* backups and pg_rewind skip this prefix */
#define CERTIFICATE  "certificate:"

/* The queries return a name and a value in hex. */
#define HEX(text) "encode(textsend(" text "), 'hex')"

/* clang-format off */
/* reset_val is the value of the server, unless a role, the database or this session overrides it. A default is left
 * out, because only some copies may know the setting, in a minor upgrade or with another set of libraries. */
static const char settings_sql[] =
	"with conf as (select distinct on (1) lower(name) as name, setting, error from pg_file_settings "
	"where name is not null order by 1, seqno desc), "
	"running as (select lower(s.name) as name, vartype, boot_val, reset_val, "
	"source ~ '^(client|session|global|database|user)' as is_hidden, "
	/* pending_restart stays set after a change was undone. */
	"case when context = 'postmaster' and (error is not null or conf.name is null and "
	"source = 'configuration file' and reset_val <> boot_val) then concat(' then ', conf.setting) end as pending, "
	"coalesce(substring(pg_read_file('postmaster.opts', 0, 65536, true) "
	"from '(?i)\"(?:-c|--)?' || s.name || '=([^\"]*)\"'), "
	"case when error is null then conf.setting end, boot_val) as configured "
	"from pg_settings s left join conf on conf.name = lower(s.name) where context <> 'internal'), "
	/* set_config() gives each spelling of a number or a switch the same form. */
	"items(name, value) as (select name, concat(v, pending) from running, lateral (select case "
	"when not is_hidden then reset_val when vartype = 'string' then configured "
	"else set_config(name, configured, true) end) x(v) "
	"where pending is not null or is_hidden or v is distinct from boot_val "
	"union all select name, setting from conf where name like '%.%' and name not in (select name from running)) "
	"select name, " HEX("case when name ~ '(_libraries|_path)$' then replace(value, ', ', ',') "
	"when name in ('timezone', 'log_timezone', 'log_connections') then lower(value) else value end")
	" from items order by name collate \"C\"";

static const char rules_sql[] =
	"select case when type = 'local' or address in ('127.0.0.1', '::1', 'localhost') "
	"then 'pg_hba.conf:local' else 'pg_hba.conf' end, "
	HEX("string_agg((type, database, user_name, address, netmask, auth_method, options)::text, '' order by n)")
	" from (select *, row_number() over () n from pg_hba_file_rules) h where " PG_IS_CLIENT_RULE " group by 1 order by 1";

static const char maps_sql[] =
	"select 'pg_ident.conf', " HEX("string_agg(m, '' order by m collate \"C\")")
	" from (select (map_name, sys_name, pg_username)::text m from pg_ident_file_mappings) i having count(*) > 0";

/* Before version 15, there is no view of the maps, and a database does not record the version of its collation. */
static const char old_maps_sql[] =
	"select 'pg_ident.conf', " HEX("m") " from btrim(regexp_replace(pg_read_file(current_setting('ident_file')), "
	"'(?n)([[:space:]]|#.*)+', ' ', 'g')) m where m <> ''";
static const char old_collation_sql[] =
	"select '" PG_COLLATION "', " HEX("pg_collation_actual_version(min(oid))") " from pg_collation "
	"where collprovider = 'c' and collversion is not null "
	"having exists (select from pg_database where datcollate !~ '^(C|POSIX)([.]|$)')";

/* No client can verify the placeholder that Debian generates on each server. */
static const char tls_sql[] =
	"select name || ':content', encode(case when name = 'ssl_cert_file' then f else sha256(f) end, 'hex') "
	"from pg_settings, lateral (select case when name in ('ssl_cert_file', 'ssl_ca_file', 'ssl_crl_file') "
	"and setting !~ '^$|/ssl-cert-snakeoil[.]pem$' and current_setting('ssl')::bool "
	"then pg_read_binary_file(setting) end offset 0) x(f) where f is not null order by 1";
/* clang-format on */

static bool is_own_name(const char *name, const char *own_address)
{
	char host[HOST_NAME_MAX + 1] = "";
	size_t len = strcspn(name, ".");

	if (own_address && strcasecmp(name, own_address) == 0)
		return true;
	(void)gethostname(host, sizeof(host) - 1);
	return len == strcspn(host, ".") && strncasecmp(name, host, len) == 0;
}

static void add_certificate(struct pg_profile *p, struct bytes pem, const char *own_address)
{
	struct cert_names cert = {0};
	char *rest, *name, item[PG_ITEM_NAME_SIZE];

	if (tls_global_init() || cert_read_names(pem, &cert))
		return;
	pg_profile_add(p, PG_DEMAND_PRESENT, CERTIFICATE "issuer", buf_bytes(&cert.issuer));
	if (cert.expires_sec > time(NULL))
		pg_profile_add(p, PG_DEMAND_PRESENT, CERTIFICATE "validity", bytes_str(""));
	for (rest = (char *)buf_cstr(&cert.names); (name = strsep(&rest, "\n")) && rest;) {
		(void)snprintf(item, sizeof(item), CERTIFICATE "%s", name);
		pg_profile_add(
			p, is_own_name(name, own_address) ? PG_DEMAND_NONE : PG_DEMAND_PRESENT, item, bytes_str(""));
	}
	buf_deinit(&cert.names);
	buf_deinit(&cert.issuer);
}

static bool add_items(struct pg_server *s, const char *sql, const char *own_address, struct pg_profile *p)
{
	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	for (char *rest = (char *)buf_cstr(&s->output); rest;) {
		char *hex = strsep(&rest, "\n");
		const char *name = strsep(&hex, "|");
		struct buf value = BUF_SECRET(0);

		if (hex && text_unhex(&value, bytes_str(hex)) == 0) {
			if (strcmp(name, "ssl_cert_file:content") == 0)
				add_certificate(p, buf_bytes(&value), own_address);
			else if (strchr(name, ':')) /* not a setting, and perhaps not a text */
				pg_profile_add(p, PG_DEMAND_EQUAL, name, buf_bytes(&value));
			else if (pg_is_in_profile(name))
				pg_profile_add_setting(p, name, buf_cstr(&value));
		}
		buf_deinit(&value);
	}
	return true;
}

/* No version is recorded for C.UTF-8, although glibc before 2.35 does not sort it by code points. The line is left out
 * for that order, as it is by an earlier release. */
static bool add_code_point_order(struct pg_server *s, struct pg_profile *p)
{
	static const char *const ascending[] = {"A", "a", "z", "\u00e9", "\u0378", "\u4e2d", "\uffee", "\U00010000",
		"\U0001f600", "\U00020000", "\U000e0001"};
	uint32_t reversed = 0;
	locale_t locale;

	if (!pg_query(s, "select 1 from pg_database where datcollate ~* '^C[.]utf'", PG_QUERY_MS))
		return false;
	locale = s->output.len > 0 ? newlocale(LC_COLLATE_MASK, "C.UTF-8", NULL) : NULL;
	if (!locale)
		return true;
	for (size_t i = 1; i < sizeof(ascending) / sizeof(ascending[0]); i++)
		reversed |= (uint32_t)(strcoll_l(ascending[i - 1], ascending[i], locale) >= 0) << i;
	freelocale(locale);
	if (reversed) {
		char text[24];

		(void)snprintf(text, sizeof(text), "C.UTF-8 %x", (unsigned)reversed);
		pg_profile_add(p, PG_DEMAND_EQUAL, PG_COLLATION, bytes_str(text));
	}
	return true;
}

static bool take_profile(struct pg_server *s, const char *own_address, struct pg_profile *p)
{
	bool is_old = number_first(s->version) < PG_COLLATION_VERSION_MIN;
	const char *const files[] = {
		rules_sql, tls_sql, is_old ? old_maps_sql : maps_sql, is_old ? old_collation_sql : NULL, NULL};

	/* It is random, the same in all copies, and readable only with the data directory. */
	if (!pg_read_control(s, "Mock authentication nonce"))
		return false;
	pg_profile_set_key(p, buf_bytes(&s->output));
	if (!pg_connect_to_database(s, "postgres") || !pg_query(s, PG_ACCEPTED_SQL, PG_QUERY_MS))
		return false;
	pg_profile_accept(p, buf_cstr(&s->output));
	if (!add_code_point_order(s, p) || !add_items(s, settings_sql, own_address, p))
		return false;
	/* A file that the server cannot read counts as empty. */
	for (const char *const *sql = files; *sql; sql++)
		if (!add_items(s, *sql, own_address, p) && !s->session)
			return false;
	return true;
}

static void store_profile(struct pg_server *s, struct bytes text)
{
	struct pg_path dir = pg_path_in(s->datadir, "global");

	if (pg_read_file(s, dir.text, PROFILE_FILE, &s->output) && bytes_eq(buf_bytes(&s->output), text))
		return;
	if (!pg_write_file(s, dir.text, PROFILE_FILE, text))
		pg_remove_file(dir.text, PROFILE_FILE); /* an outdated one would hide a difference */
}

static void find_differences(
	struct pg_server *s, const struct pg_comparison *c, struct pg_profile *p, struct pg_inventory *own)
{
	static const char sql[] = "select encode(pg_read_binary_file('global/" PROFILE_FILE "'), 'escape')";
	struct pg_software *to = &own->reported;
	uint32_t wanted = c->primary->software.profile;
	struct buf names = BUF_INIT;

	if (wanted == 0 || wanted == to->profile)
		return;
	if (wanted == c->last->compared_with && to->profile == c->last->reported.profile) {
		own->compared_with = wanted;
		memcpy(to->differences, c->last->reported.differences, sizeof(to->differences));
		return;
	}
	if (!c->primary_host || !pg_query_remote(s, c->primary_host, c->primary->port, "", sql)) {
		(void)text_copy(to->differences, sizeof(to->differences), bytes_str("unknown"));
		(void)dprintf(STDERR_FILENO, "unknown (%s)", c->primary_host ? s->error : "the primary has no address");
		return;
	}
	own->compared_with = pg_digest_profile(buf_bytes(&s->output));
	pg_list_differences(p, buf_cstr(&s->output), &names);
	pg_shorten_list(buf_cstr(&names), to->differences, sizeof(to->differences));
	(void)dprintf(STDERR_FILENO, "%s", buf_cstr(&names));
	buf_deinit(&names);
}

bool pg_compare_with_primary(struct pg_server *s, const struct pg_comparison *c, struct pg_inventory *own)
{
	struct pg_profile p = {0};
	bool ok = take_profile(s, c->own_address, &p);

	if (ok) {
		own->reported.profile = pg_digest_profile(buf_bytes(&p.text));
		store_profile(s, buf_bytes(&p.text));
		find_differences(s, c, &p, own);
	}
	pg_profile_deinit(&p);
	return ok;
}
