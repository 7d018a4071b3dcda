/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/checks/inventory.h"

#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/postgres/checks/inspect.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

#define BASE_NAME(path) "regexp_replace(" path ", '^.*/|[.]so$', '', 'g')"
#define VERSION(text)   "string_to_array(substring(" text " from '^[0-9]+(?:[.][0-9]+)*'), '.')::numeric[]"

/* Each row has the letter of an enum pg_item, 1 if the database needs the item, and its name. */
/* clang-format off */
static const char items_sql[] =
	"with conf as (select distinct on (1) lower(name) as name, setting from pg_file_settings "
	"order by 1, seqno desc), "
	"lists(origin, list) as (select name, setting from conf where name ~ '^(shared|session)_preload_libraries$' "
	"union select case source when 'command line' then source else 'running' end, setting from pg_settings "
	"where name = 'shared_preload_libraries' "
	"union select 'role', split_part(c, '=', 2) from pg_db_role_setting, unnest(setconfig) c "
	"where c like 'session_preload_libraries=%'), "
	"preloads as (select origin, path from lists, unnest(string_to_array(list, ',')) e, btrim(e, ' \"') path "
	"where path <> ''), "
	/* 13 is the language C, and the objects of initdb end at 16384. */
	"called as (select distinct probin as path from pg_proc where prolang = 13 and oid >= 16384), "
	"items(kind, is_needed, name) as ("

	/* Since version 18, dynamic_library_path also applies to a name after $libdir. */
	"select 'M', true, " BASE_NAME("path") " || '.so' from (table called union select path from preloads) l "
	"where not exists (select from pg_config, unnest(array['', '.so']) suffix, "
	"unnest(string_to_array(current_setting('dynamic_library_path'), ':')) dir, "
	"unnest(array[path, dir || '/' || case when current_setting('server_version_num')::int < 180000 then path "
	"else replace(path, '$libdir/', '') end]) file where case when name = 'PKGLIBDIR' then "
	"not (pg_stat_file(replace(file, '$libdir', setting) || suffix, true)).isdir end) "

	"union select 'M', true, extname::text from pg_extension left join pg_available_extensions() on name = extname "
	"where name is null or " VERSION("default_version") " < " VERSION("extversion") " "

	/* A library counts only if it is loaded now and after a restart. */
	"union select 'P', n in (select " BASE_NAME("path") " from called union select extname::text from pg_extension), n "
	"from preloads, " BASE_NAME("path") " n group by n having bool_or(origin ~ '^(session|command)') "
	"or bool_or(origin = 'running') and bool_or(origin ~ '^shared')) "

	"select kind || is_needed::int || translate(name, chr(10), ' ') from items order by name collate \"C\"";
/* clang-format on */

/* A connection to a database that is being copied, moved or dropped would wait. A name can have any character. */
static const char databases_sql[] =
	"select encode(convert_to(datname, getdatabaseencoding()), 'hex') from pg_database "
	"where datallowconn and datconnlimit <> -2 and oid not in (select objid from pg_locks "
	"where classid = 'pg_database'::regclass and mode in ('ShareLock', 'AccessExclusiveLock')) order by oid";

/* A collation that no index uses has stored no order. */
#define COLLATIONS_SQL                                                                                                 \
	"select 1 from pg_collation where case when oid in (select unnest(indcollation) from pg_index) "               \
	"then collversion <> pg_collation_actual_version(oid) end"
#define DEFAULT_COLLATION_SQL                                                                                          \
	" union select 1 from pg_database where case when datname = current_database() "                               \
	"then datcollversion <> pg_database_collation_actual_version(oid) end"

static bool check_collations(struct pg_server *s, const char *database, struct pg_inventory *own)
{
	bool has_default = number_first(s->version) >= PG_COLLATION_VERSION_MIN;

	if (!pg_query(s, has_default ? COLLATIONS_SQL DEFAULT_COLLATION_SQL : COLLATIONS_SQL, PG_QUERY_MS))
		return false;
	if (s->output.len > 0)
		pg_note_collation(own, database);
	return true;
}

/* Reading the table, or pg_relation_size(), would wait for the lock of a bulk load. */
static bool find_unlogged_tables(struct pg_server *s, struct pg_inventory *own)
{
	static const char sql[] =
		"select current_database() || '.' || oid::regclass from pg_class where case when relkind = 'r' and "
		"relpersistence = 'u' and not pg_is_in_recovery() "
		"then (pg_stat_file(pg_relation_filepath(oid), true)).size > 0 end order by 1 limit 20";

	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	if (s->output.len == 0)
		return true;
	for (char *rest = (char *)buf_cstr(&s->output); rest;)
		pg_note_unlogged(own, strsep(&rest, "\n"));
	return true;
}

/* `accepted` is the value of PG_ACCEPT_SETTING. */
static bool scan_database(struct pg_server *s, const char *database, const char *accepted, struct pg_inventory *own)
{
	if (!pg_connect_to_database(s, database)) {
		if (s->refusal == PG_REFUSAL_LOCALE)
			pg_inventory_add(own, PG_ITEM_MISSING, "locale", true);
		return s->refusal == PG_REFUSAL_LOCALE;
	}
	if (!pg_query(s, items_sql, PG_QUERY_MS))
		return false;
	for (char *rest = (char *)buf_cstr(&s->output); rest;) {
		const char *row = strsep(&rest, "\n");

		if (row[0] && row[1])
			pg_inventory_add(own, (enum pg_item)row[0], row + 2, row[1] == '1');
	}
	if (!pg_is_listed(accepted, PG_UNLOGGED) && !find_unlogged_tables(s, own))
		return false;
	return pg_is_listed(accepted, PG_COLLATION) || check_collations(s, database, own);
}

bool pg_take_inventory(struct pg_server *s, struct pg_inventory *own)
{
	char *accepted, *rows;

	if (!pg_connect_to_database(s, "postgres") || !pg_query(s, PG_ACCEPTED_SQL, PG_QUERY_MS))
		return false;
	accepted = xstrdup(buf_cstr(&s->output));
	if (!pg_query(s, databases_sql, PG_QUERY_MS)) {
		free(accepted);
		return false;
	}
	rows = xstrdup(buf_cstr(&s->output));
	for (char *rest = rows; rest && s->refusal != PG_REFUSAL_FULL; own->database_count++) {
		struct buf name = BUF_INIT;

		if (text_unhex(&name, bytes_str(strsep(&rest, "\n"))) ||
			!scan_database(s, buf_cstr(&name), accepted, own))
			own->is_incomplete = true;
		buf_deinit(&name);
	}
	free(rows);
	free(accepted);
	own->reported.is_known = true;
	return s->refusal != PG_REFUSAL_FULL;
}
