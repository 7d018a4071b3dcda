/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/server/config_files.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>

#include "proto/service/postgres/profile.h"

#define DEPTH_MAX 10 /* of includes, as in PostgreSQL; more is an error */
#define BLANKS    " \t\r"

/* ---- reading ---- */

/* Returns the first of `stops` that is not in quotes, or the end. */
static char *find_unquoted(char *p, char quote, const char *stops)
{
	for (bool is_quoted = false; *p && (is_quoted || !strchr(stops, *p)); p++) {
		is_quoted ^= *p == quote;
		p += quote == '\'' && p[0] == '\\' && p[1];
	}
	return p;
}

/* `name` may be in quotes, and is relative to the file that has it. */
static struct pg_path resolve_name(const char *path, const char *name)
{
	int dir_len = (int)(basename(path) - path), len;
	struct pg_path to;

	name += strspn(name, BLANKS "='\"");
	len = (int)strcspn(name, "'\"");
	(void)snprintf(to.text, sizeof(to.text), "%.*s%.*s", name[0] == '/' ? 0 : dir_len, path, len, name);
	return to;
}

static bool read_line(struct pg_config_reader r, const char *path, char *line)
{
	char *end = find_unquoted(line, r.has_rules ? '"' : '\'', "#");
	glob_t found = {0};
	bool ok = true;

	while (end > line && strchr(BLANKS, end[-1]))
		end--;
	*end = '\0';
	line += strspn(line, BLANKS);
	if (fnmatch("include[ \t=_']*", line, FNM_CASEFOLD) != 0)
		return !line[0] || r.visit(&r, path, line);
	end = line + strcspn(line, BLANKS "='");
	if (strncasecmp(line, "include_dir", strlen("include_dir")) != 0)
		return pg_read_config(r, resolve_name(path, end).text);
	(void)glob(pg_path_in(resolve_name(path, end).text, "*.conf").text, 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc && ok; i++)
		ok = pg_read_config(r, found.gl_pathv[i]);
	globfree(&found);
	return ok;
}

bool pg_read_config(struct pg_config_reader r, const char *path)
{
	struct buf text = BUF_SECRET(0);
	bool ok = !pg_has_file("", path) || pg_read_file(r.server, "", path + 1, &text);
	char *rest = text.len ? (char *)buf_cstr(&text) : NULL;

	if (++r.depth > DEPTH_MAX)
		ok = pg_fail(r.server, "%s is included too deeply", path);
	for (char *p = rest; r.has_rules && p && (p = strstr(p, "\\\n"));) /* a continued line */
		memmove(p, p + 2, strlen(p + 2) + 1);
	while (ok && rest)
		ok = read_line(r, path, strsep(&rest, "\n"));
	buf_deinit(&text);
	return ok;
}

/* ---- the export ---- */

bool pg_is_login_file(const char *name)
{
	return fnmatch("@(ssl_*_file|ssl_crl_dir|krb_server_keyfile)", name, FNM_EXTMATCH) == 0;
}

/* Appends the words of a line, with each @FILE replaced by its names. In such a file, blanks also separate names. */
static bool put_words(const struct pg_config_reader *r, const char *path, char *line, bool is_list);

static bool put_names(const struct pg_config_reader *r, const char *path, char *line)
{
	return put_words(r, path, line, true);
}

static bool put_words(const struct pg_config_reader *r, const char *path, char *line, bool is_list)
{
	struct pg_config_reader list = {r->server, true, put_names, r->arg, r->depth};
	struct buf *out = r->arg;

	for (char *end; *(line += strspn(line, BLANKS ",")); line = end) {
		char after = *(end = find_unquoted(line, '"', BLANKS ",")),
		     separator = is_list || after == ',' ? ',' : ' ';

		*end = '\0';
		if (line[0] != '@' || !line[1])
			(void)buf_printf(out, "%s,", line);
		else if (!pg_read_config(list, resolve_name(path, line + 1).text))
			return false;
		out->data[out->len - 1] = (uint8_t)separator;
		*end = after;
	}
	return true;
}

static bool put_rule(const struct pg_config_reader *r, const char *path, char *line)
{
	bool has_secret = strstr(line, "ldapbindpasswd") || strstr(line, "radiussecret");
	char *method = strchrnul(line, '=');

	/* The method is the word before the first option. */
	for (int words = 0; has_secret && method > line && words < 2; method--)
		words += strchr(BLANKS, method[-1]) && !strchr(BLANKS, method[0]);
	if (has_secret)
		*method = '\0';
	(void)buf_put_u8(r->arg, PG_EXPORT_RULE);
	if (!put_words(r, path, line, false))
		return false;
	buf_truncate(r->arg, ((struct buf *)r->arg)->len - !has_secret);
	return buf_printf(r->arg, "%s\n", has_secret ? PG_EXPORT_REJECT : "") == 0;
}

static bool put_map(const struct pg_config_reader *r, const char *path, char *line)
{
	(void)path;
	return buf_printf(r->arg, "%c%s\n", PG_EXPORT_MAP, line) == 0;
}

static bool put_file(struct pg_config_reader r, const char *sql)
{
	return pg_query(r.server, sql, PG_QUERY_MS) &&
	       pg_read_config(r, resolve_name("", buf_cstr(&r.server->output)).text);
}

/* Only the files count, because `setup` has moved the options of the command line there. */
static bool put_settings(struct pg_server *s, struct buf *out)
{
	static const char sql[] =
		"select distinct on (n) (coalesce(vartype, 'string') = 'string')::int || "
		"(f.sourcefile like '%/postgresql.auto.conf')::int::text || n, translate(f.setting, chr(10), ' ') "
		"from (select lower(name) n, setting, sourcefile, seqno from pg_file_settings where name is not null "
		"union select name, setting, '', 0 from pg_settings where name in ('ssl_cert_file', 'ssl_key_file') "
		"and current_setting('ssl')::bool) f left join pg_settings on lower(name) = n order by n, seqno desc";

	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	for (char *rest = s->output.len ? (char *)buf_cstr(&s->output) : NULL; rest;) {
		char *value = strsep(&rest, "\n"), *row = strsep(&value, "|"), *name = row + 2;
		bool is_text = row[0] == '1', is_altered = row[1] == '1';
		enum pg_scope scope = pg_is_login_file(name) ? PG_SCOPE_SHARED : pg_classify_setting(name, is_text);

		if (scope == PG_SCOPE_SHARED)
			(void)buf_printf(
				out, "%c%s=%s\n", is_altered ? PG_EXPORT_ALTERED : PG_EXPORT_SETTING, name, value);
		else if ((scope == PG_SCOPE_SECRET || pg_is_listed("*_command", name)) && !is_altered)
			(void)buf_printf(out, "%c%s\n", PG_EXPORT_SECRET, name);
		else if (!is_text && !is_altered)
			(void)buf_printf(out, "%c%s=%s\n", PG_EXPORT_SIZE, name, value);
	}
	return true;
}

bool pg_export_config(struct pg_server *s)
{
	struct buf out = BUF_INIT;
	char stamp[64];
	bool ok;

	if (!pg_query(s, "select " PG_EXPORT_STAMP " where not pg_is_in_recovery()", PG_QUERY_MS))
		return false;
	(void)snprintf(stamp, sizeof(stamp), "%s", buf_cstr(&s->output));
	if (!stamp[0] ||
		(pg_read_file(s, s->datadir, PG_EXPORT_FILE, &s->output) && strstr(buf_cstr(&s->output), stamp)))
		return true;
	ok = put_settings(s, &out) &&
	     put_file((struct pg_config_reader){s, true, put_rule, &out, 0}, "show hba_file") &&
	     put_file((struct pg_config_reader){s, true, put_map, &out, 0}, "show ident_file") &&
	     buf_put_str(&out, stamp) == 0 && pg_write_file(s, s->datadir, PG_EXPORT_FILE, buf_bytes(&out));
	buf_deinit(&out);
	return ok;
}
