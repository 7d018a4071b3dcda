/* SPDX-License-Identifier: Apache-2.0 */
/* setup_files.c: the configuration files that `setup` edits, as the owner of the data directory. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cmd/service/postgres/setup.h"
#include "cli/supervisor/postgres/server/config_files.h"
#include "cli/supervisor/postgres/checks/inspect.h"
#include "cli/supervisor/postgres/server/tree.h"
#include "proto/base/text.h"

#define DRAFT      "pgsql_tmp.p2pos-setup"
#define SEPARATORS ", \t\"" /* of listen_addresses */

/* Follows a symbolic link. */
static struct pg_path locate_file(const char *path, struct pg_path *ret_dir)
{
	struct pg_path file;

	if (!realpath(path, file.text))
		(void)text_copy(file.text, sizeof(file.text), bytes_str(path));
	(void)snprintf(
		ret_dir->text, sizeof(ret_dir->text), "%.*s.", (int)(basename(file.text) - file.text), file.text);
	return file;
}

static bool check_writable(struct pg_server *s, const char *path)
{
	struct pg_path dir, file = locate_file(path, &dir);
	const char *denied = !pg_may_access(file.text, W_OK) && errno != ENOENT ? file.text : NULL;
	struct stat st;

	if (!denied && !pg_may_access(dir.text, W_OK))
		denied = dir.text;
	if (denied)
		return pg_fail(s, "%s may not write to %s\n  fix: chown %s %s && chmod u+rw %s", s->user, denied,
			s->user, pg_quote_path(denied).text, pg_quote_path(denied).text);
	if (stat(file.text, &st) || st.st_gid == 0 || st.st_gid == s->gid || group_member(st.st_gid))
		return true;
	return pg_fail(s, "%s cannot keep the group of %s\n  fix: chgrp %u %s", s->user, file.text, (unsigned)s->gid,
		pg_quote_path(file.text).text);
}

bool setup_replace_file(struct pg_server *s, const char *path, struct bytes content)
{
	struct stat st = {.st_mode = 0600, .st_gid = s->gid};
	struct pg_path dir, file = locate_file(path, &dir), draft = pg_path_in(dir.text, DRAFT);
	bool ok = pg_write_file(s, dir.text, DRAFT, content);

	(void)stat(file.text, &st);
	if (ok && (chown(draft.text, s->uid, st.st_gid ? st.st_gid : s->gid) ||
			  chmod(draft.text, st.st_mode & ACCESSPERMS)))
		ok = pg_fail(s, "cannot keep the permissions of %s: %s", path, strerror(errno));
	ok = ok && pg_move_path(s, draft.text, file.text, 0);
	/* A draft may have the password. */
	(void)unlink(draft.text);
	(void)unlink(pg_path_in(dir.text, "pgsql_tmp." DRAFT ".new").text);
	return ok;
}

/* Leaves the text in `output`. A missing file is empty. */
static bool read_text(struct pg_server *s, const char *path)
{
	buf_reset(&s->output);
	return !pg_has_file("", path) || pg_read_file(s, "", path + 1, &s->output);
}

/* Returns NULL after the last line. */
static char *take_line(char **rest)
{
	return *rest && **rest ? strsep(rest, "\n") : NULL;
}

static bool begins_with_word(const char *line, const char *word)
{
	line += strspn(line, " \t");
	return strncasecmp(line, word, strlen(word)) == 0 && strchr(" \t=#", line[strlen(word)]);
}

struct edit {
	const char *path, *lines; /* each ends with a line break */
	bool is_passfile;
	const char *setting; /* its lines become comments; may be NULL */
	bool replaces_all;   /* every line becomes a comment */
};

/* A setting takes the place of its last line. A new one goes before the includes, so that later edits there count. */
static void apply_edit(const struct edit *e, char *rest, struct buf *out)
{
	struct buf text = BUF_SECRET(0);
	size_t at = SIZE_MAX;

	for (const char *line; (line = take_line(&rest));) {
		const char *word = line + strspn(line, " \t");
		bool is_replaced =
			e->replaces_all ? !strchr("#", word[0]) : e->setting && begins_with_word(line, e->setting);

		if (e->setting && at == SIZE_MAX && strncasecmp(word, "include", strlen("include")) == 0)
			at = text.len;
		(void)buf_printf(&text, "%s%s\n", is_replaced ? "#" : "", line);
		if (e->setting && is_replaced)
			at = text.len;
	}
	at = at == SIZE_MAX ? text.len : at;
	(void)buf_printf(out, "%.*s%s%s", (int)at, buf_cstr(&text), e->lines, buf_cstr(&text) + at);
	buf_deinit(&text);
}

/* While planning, it only checks that it could. */
static bool edit_file(struct setup *u, const struct edit *e)
{
	struct pg_server *s = u->server;
	struct buf text = BUF_SECRET(0);
	bool ok = check_writable(s, e->path);

	u->edits_settings |= !e->is_passfile;
	if (!ok || u->is_planning)
		return ok;
	if (!setup_remember_file(u, e->path))
		return false;
	if (e->is_passfile && chmod(e->path, 0600) && errno != ENOENT)
		return pg_fail(s, "cannot make %s private: %s", e->path, strerror(errno));
	if (!e->is_passfile && !(setup_remember_file(u, pg_path_in(s->statedir, SETUP_RELOAD_FILE).text) &&
				       pg_write_file(s, s->statedir, SETUP_RELOAD_FILE, bytes_str(""))))
		return false;
	if (!read_text(s, e->path))
		return false;
	apply_edit(e, (char *)buf_cstr(&s->output), &text);
	ok = setup_replace_file(s, e->path, buf_bytes(&text));
	buf_deinit(&text);
	return ok;
}

/* ---- .pgpass ---- */

/* A stored password is never replaced, because a mistyped one would end a working replication. */
bool setup_store_password(struct setup *u)
{
	struct pg_server *s = u->server;
	struct pg_path path = pg_path_in(s->home, ".pgpass");
	struct buf stored = BUF_SECRET(0), line = BUF_SECRET(0);
	struct stat st;
	bool ok;

	if (!read_text(s, path.text)) {
		(void)check_writable(s, path.text); /* its error has a fix */
		return false;
	}
	(void)buf_printf(&line, "*:*:*:%s:", u->login.role);
	login_read_password(s, &u->login, &stored);
	if (u->login.password.len == 0)
		(void)buf_put(&u->login.password, buf_bytes(&stored));
	for (const char *p = buf_cstr(&u->login.password); *p; p++)
		(void)buf_printf(&line, "%s%c", strchr(":\\", *p) ? "\\" : "", *p);
	(void)buf_put_str(&line, "\n");
	if (u->login.password.len == 0) /* primary_conninfo may name a certificate or another file */
		ok = u->login.has_conninfo ||
		     pg_fail(s, "the role %s needs a password; pass it with --password", u->login.role);
	else if (stored.len == 0)
		ok = edit_file(u, &(struct edit){path.text, buf_cstr(&line), .is_passfile = true});
	else if (stat(path.text, &st) == 0 && (st.st_mode & (S_IRWXG | S_IRWXO)))
		ok = pg_fail(s, "PostgreSQL ignores %s, because it is not private\n  fix: chmod 600 %s", path.text,
			pg_quote_path(path.text).text);
	else
		ok = bytes_eq(buf_bytes(&stored), buf_bytes(&u->login.password)) ||
		     pg_fail(s,
			     "%s has another password for %s; if that is wrong, delete its line, and correct the "
			     "role with \\password in psql on the primary",
			     path.text, u->login.role);
	if (u->login.password.len && !stored.len)
		(void)setup_defer(u, "add to %s: the replication password", path.text);
	buf_deinit(&stored);
	buf_deinit(&line);
	return ok;
}

/* ---- postgresql.conf ---- */

bool setup_is_loopback(const char *text)
{
	struct bytes host = bytes_of(text, strcspn(text, "/" SEPARATORS));

	return strncmp(text, "127.", strlen("127.")) == 0 || bytes_eq(host, bytes_str("::1")) ||
	       bytes_eq(host, bytes_str("localhost"));
}

static bool is_only_loopback(const char *list)
{
	for (; *(list += strspn(list, SEPARATORS)); list += strcspn(list, SEPARATORS))
		if (!setup_is_loopback(list))
			return false;
	return true;
}

/* The table accepts loopback addresses, because it does not know whether the copies share a machine. */
bool setup_accepts(const struct setup *u, enum pg_need need, const char *value)
{
	if (!pg_prerequisite(need)->accepts(&u->site, value))
		return false;
	if (need != PG_NEED_LISTEN)
		return true;
	if (u->has_remote_copies && is_only_loopback(value))
		return false;
	return pg_prerequisite(PG_NEED_VIRTUAL_IP)->accepts(&u->site, value);
}

struct search {
	struct setup *u;
	const char *name;
	struct pg_path path; /* of the last file that sets it */
};

static bool note_file(const struct pg_config_reader *r, const char *path, char *line)
{
	struct search *found = r->arg;

	if (begins_with_word(line, found->name))
		(void)text_copy(found->path.text, sizeof(found->path.text), bytes_str(path));
	return true;
}

static bool remove_line(const struct pg_config_reader *r, const char *path, char *line)
{
	struct search *wanted = r->arg;

	if (!begins_with_word(line, wanted->name))
		return true;
	(void)setup_defer(wanted->u, "remove from %s: %s, which the primary does not set", path, wanted->name);
	return edit_file(wanted->u, &(struct edit){path, "", .setting = wanted->name});
}

/* Edits the file whose value counts; postgresql.auto.conf would be lost with the disk, and a base backup would impose
 * it on the other servers. Without a `value`, it removes the setting. `shown` stands for the value in the plan. */
static bool write_setting(struct setup *u, const char *name, const char *value, const char *shown)
{
	struct pg_server *s = u->server;
	struct pg_path altered = pg_path_in(s->datadir, SETUP_AUTO_CONF);
	struct search found = {u, name, s->config};
	struct buf line = BUF_SECRET(0);
	bool ok = pg_read_config(
		(struct pg_config_reader){s, false, value ? note_file : remove_line, &found, 0}, s->config.text);

	if (ok && value) {
		(void)buf_printf(&line, "%s = %s\n", name, value);
		(void)setup_defer(u, "add to %s: %s = %s", found.path.text, name, shown);
		ok = edit_file(u, &(struct edit){found.path.text, buf_cstr(&line), .setting = name});
	}
	buf_deinit(&line);
	found.path.text[0] = '\0';
	if (!ok || !pg_read_config((struct pg_config_reader){s, false, note_file, &found, 0}, altered.text))
		return false;
	if (!found.path.text[0] || setup_defer(u, "remove the value that ALTER SYSTEM has given %s", name))
		return true;
	u->has_reloaded = true;
	return setup_remember_file(u, altered.text) && pg_write_setting(s, name, NULL);
}

static bool write_conninfo(struct setup *u)
{
	char value[sizeof(u->login.role) + sizeof(u->source.host) + 32];

	if (u->source.host[0] && !u->needs_copy)
		(void)snprintf(value, sizeof(value), "'user=%s host=%s port=%u'", u->login.role, u->source.host,
			u->source.port);
	else
		(void)snprintf(value, sizeof(value), "'user=%s'", u->login.role);
	return write_setting(u, "primary_conninfo", value, value);
}

static bool write_planned_settings(struct setup *u)
{
	struct buf quoted = BUF_SECRET(0);
	bool ok = true;

	for (const struct setup_setting *e = u->settings; e; e = e->next) {
		const char *text = e->value;

		buf_reset(&quoted);
		(void)buf_put_str(&quoted, "'");
		for (const char *p = text; p && *p; p++)
			(void)buf_printf(&quoted, "%.*s%c", strchr("'\\", *p) != NULL, p, *p);
		(void)buf_put_str(&quoted, "'");
		ok = ok && write_setting(u, e->name, text ? buf_cstr(&quoted) : NULL,
				   u->needs_copy ? buf_cstr(&quoted) : "the value with which PostgreSQL was started");
	}
	buf_deinit(&quoted);
	return ok;
}

bool setup_write_settings(struct setup *u)
{
	struct pg_server *s = u->server;

	/* The primary has checksums or wal_log_hints, and a copy of its configuration gets the same. */
	u->site.has_checksums = (u->rules.len > 0 && !u->has_copied) || pg_has_checksums(s);
	for (enum pg_need need = 0; need < PG_NEEDS; need++) {
		const struct pg_prerequisite *p = pg_prerequisite(need);
		const struct setup_setting *planned;

		if (!p->setting || p->is_relative || p->may_be_intended)
			continue;
		planned = u->has_copied ? NULL : *setup_find_setting(u, p->setting);
		if (planned && (!planned->value || setup_accepts(u, need, planned->value)))
			continue;
		setup_drop_setting(u, p->setting);
		if (!pg_read_setting(s, p->setting))
			return false;
		if (setup_accepts(u, need, buf_cstr(&s->output)) && !(need == PG_NEED_CONNINFO && u->changes_user))
			continue;
		if (p->remedy == PG_REMEDY_BY_HAND)
			return setup_refuse(u, need);
		u->login.will_listen |= need == PG_NEED_LISTEN;
		if (!(need == PG_NEED_CONNINFO ? write_conninfo(u) : write_setting(u, p->setting, p->value, p->value)))
			return false;
	}
	return u->has_copied || write_planned_settings(u);
}

/* ---- pg_hba.conf ---- */

static bool is_listed(const char *list, const char *word)
{
	for (size_t len; (len = strcspn(list += strspn(list, ",\""), ",\"")) > 0; list += len)
		if (bytes_eq(bytes_of(list, len), bytes_str(word)))
			return true;
	return false;
}

/* Without a `network`, any but loopback will do. This only avoids needless lines: a login tests the result. */
static bool is_rule_for(const char *line, const char *database, const char *role, const char *network)
{
	char type[16], databases[256], roles[256], address[256], method[64];
	bool is_in_all = strcmp(database, "replication") != 0;

	if (sscanf(line, "%15s %255s %255s %255s %63s", type, databases, roles, address, method) != 5)
		return false;
	if (strncmp(type, "host", strlen("host")) != 0 || strcmp(method, "reject") == 0)
		return false;
	if (!is_listed(databases, database) && !(is_in_all && is_listed(databases, "all")))
		return false;
	if (!is_listed(roles, role) && !is_listed(roles, "all"))
		return false;
	if (network)
		return strcmp(address, network) == 0 || strcmp(address, "all") == 0;
	return !is_listed("127.0.0.1/32,::1/128,localhost,samehost", address);
}

static bool collect_line(const struct pg_config_reader *r, const char *path, char *line)
{
	(void)path;
	return buf_printf(r->arg, "%s\n", line) == 0;
}

/* Finds the file of this setting, and gives it the primary's lines, if there are any. `lines` then has its lines. */
static bool import_file(struct setup *u, const char *name, struct buf *theirs, struct pg_path *path, struct buf *lines)
{
	struct pg_server *s = u->server;

	if (!pg_read_setting(s, name))
		return false;
	(void)text_copy(path->text, sizeof(path->text), buf_bytes(&s->output));
	buf_reset(lines);
	if (!pg_read_config((struct pg_config_reader){s, true, collect_line, lines, 0}, path->text))
		return false;
	if (u->rules.len == 0 || bytes_eq(buf_bytes(lines), buf_bytes(theirs)))
		return true;
	buf_reset(lines);
	(void)buf_put(lines, buf_bytes(theirs));
	(void)setup_defer(u, "turn the lines of %s into comments, and add those of the primary", path->text);
	return edit_file(u, &(struct edit){path->text, buf_cstr(theirs), .replaces_all = true});
}

/* The rule goes last, so that the operator's own rules take precedence. */
static bool write_rule(
	struct setup *u, const char *path, const struct buf *lines, const char *database, const char *network)
{
	struct pg_server *s = u->server;
	char rule[PG_PATH_SIZE];

	buf_reset(&s->output);
	(void)buf_put(&s->output, buf_bytes(lines));
	for (char *rest = (char *)buf_cstr(&s->output), *line; (line = take_line(&rest));)
		if (is_rule_for(line, database, u->login.role, network))
			return true;
	if (!network)
		return pg_fail(s, "%s does not admit the other servers; name their subnet with --network", path);
	(void)snprintf(rule, sizeof(rule), "host %s %s %s scram-sha-256\n", database, u->login.role, network);
	(void)setup_defer(u, "add to %s: %.*s", path, (int)strlen(rule) - 1, rule);
	return edit_file(u, &(struct edit){.path = path, .lines = rule});
}

bool setup_write_rules(struct setup *u)
{
	struct buf lines = BUF_SECRET(0);
	struct pg_path path;
	bool ok = (u->rules.len == 0 || import_file(u, "ident_file", &u->maps, &path, &lines)) &&
		  import_file(u, "hba_file", &u->rules, &path, &lines);

	for (int i = 0; ok && (i == 0 || cli_value_at(u->c, "network", i)); i++) {
		const char *network = cli_value_at(u->c, "network", i);

		ok = write_rule(u, path.text, &lines, "replication", network) &&
		     write_rule(u, path.text, &lines, "postgres", network);
	}
	buf_deinit(&lines);
	return ok;
}

/* ---- start.conf ---- */

bool setup_write_start_mode(struct setup *u)
{
	const struct pg_program reload = {(const char *[]){"systemctl", "daemon-reload", NULL}, .is_system = true};
	struct pg_server *s = u->server;
	char path[PATH_MAX];

	if (pg_starts_manually(s))
		return true;
	(void)snprintf(path, sizeof(path), "/etc/postgresql/%s/%s/start.conf", s->version, s->cluster);
	if (setup_defer(u, "set %s to manual, so that only the service starts PostgreSQL at boot", path))
		return check_writable(s, path);
	if (!setup_remember_file(u, path) || !setup_replace_file(s, path, bytes_str("manual\n")))
		return false;
	/* systemd also reads the file at the next boot, so a failure here does no harm. */
	if (s->is_root && pg_has_file("/run/systemd", "system"))
		(void)pg_run(s, &reload);
	return true;
}
