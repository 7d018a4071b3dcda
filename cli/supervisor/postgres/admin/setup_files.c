/* SPDX-License-Identifier: Apache-2.0 */
/* setup_files.c: the configuration files that `setup` edits, as the owner of the data directory. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/postgres/admin/setup.h"
#include "cli/supervisor/postgres/inspect.h"
#include "cli/supervisor/postgres/tree.h"
#include "proto/base/text.h"

#define DRAFT "pgsql_tmp.p2pos-setup"
#define SEPARATORS ", \t\"" /* of listen_addresses */

/* Keeps the file's mode and group, and a symbolic link to it. */
static bool replace_file(struct pg_server *s, const char *path, struct bytes content)
{
	struct stat st = {.st_mode = 0600, .st_gid = s->gid};
	struct pg_path file, dir, draft;

	if (!realpath(path, file.text))
		(void)text_copy(file.text, sizeof(file.text), bytes_str(path));
	(void)stat(file.text, &st);
	(void)snprintf(dir.text, sizeof(dir.text), "%.*s.", (int)(basename(file.text) - file.text), file.text);
	draft = pg_path_in(dir.text, DRAFT);
	if (!pg_write_file(s, dir.text, DRAFT, content))
		return false;
	if (chown(draft.text, s->uid, st.st_gid) || chmod(draft.text, st.st_mode & ACCESSPERMS))
		return pg_fail(s, "cannot keep the permissions of %s: %s", path, strerror(errno));
	return pg_move_path(s, draft.text, file.text, 0);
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
	const char *path, *line;
	bool has_password;
	const char *replaced; /* lines that begin with this word become comments; may be NULL */
};

static bool append_line(struct setup *u, const struct edit *e)
{
	struct pg_server *s = u->server;
	struct buf text = BUF_SECRET(0);
	bool ok;

	if (!pg_may_access(e->path, W_OK) && errno != ENOENT)
		return pg_fail(s, "%s may not write to %s: %s", s->user, e->path, strerror(errno));
	u->edits_settings |= !e->has_password;
	if (setup_defer(u, "add to %s: %s", e->path, e->has_password ? "the replication password" : e->line))
		return true;
	if (e->has_password && chmod(e->path, 0600) && errno != ENOENT)
		return pg_fail(s, "cannot make %s private: %s", e->path, strerror(errno));
	if (!e->has_password && !pg_write_file(s, s->statedir, SETUP_RELOAD_FILE, bytes_str("")))
		return false;
	if (!read_text(s, e->path))
		return false;
	for (char *rest = (char *)buf_cstr(&s->output), *line; (line = take_line(&rest));)
		(void)buf_printf(&text, "%s%s\n", e->replaced && begins_with_word(line, e->replaced) ? "#" : "", line);
	(void)buf_printf(&text, "%s\n", e->line);
	ok = replace_file(s, e->path, buf_bytes(&text));
	buf_deinit(&text);
	return ok;
}

/* ---- .pgpass ---- */

/* Only an entry for every host counts, because every server can become the primary. */
static void find_password(char *text, const char *prefix, struct buf *out)
{
	char *line = take_line(&text);

	while (line && strncmp(line, prefix, strlen(prefix)) != 0)
		line = take_line(&text);
	for (const char *p = line ? line + strlen(prefix) : ""; !strchr(":\r", *p); p++) {
		p += p[0] == '\\' && p[1];
		(void)buf_put_u8(out, (uint8_t)*p);
	}
}

/* A stored password is never replaced, because a mistyped one would end a working replication. */
bool setup_store_password(struct setup *u)
{
	struct pg_server *s = u->server;
	struct pg_path path = pg_path_in(s->home, ".pgpass");
	struct buf stored = BUF_SECRET(0), line = BUF_SECRET(0);
	bool ok;

	if (!read_text(s, path.text))
		return false;
	(void)buf_printf(&line, "*:*:*:%s:", u->role);
	find_password((char *)buf_cstr(&s->output), buf_cstr(&line), &stored);
	if (u->password.len == 0)
		(void)buf_put(&u->password, buf_bytes(&stored));
	for (const char *p = buf_cstr(&u->password); *p; p++)
		(void)buf_printf(&line, "%s%c", strchr(":\\", *p) ? "\\" : "", *p);
	if (u->password.len == 0) /* primary_conninfo may name a certificate or another file */
		ok = u->has_conninfo || pg_fail(s, "the role %s needs a password; pass it with --password", u->role);
	else if (stored.len == 0)
		ok = append_line(u, &(struct edit){path.text, buf_cstr(&line), .has_password = true});
	else
		ok = bytes_eq(buf_bytes(&stored), buf_bytes(&u->password)) ||
		     pg_fail(s,
			     "%s has another password for %s; if that is wrong, delete its line, and correct the "
			     "role with \\password in psql on the primary",
			     path.text, u->role);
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

/* postgresql.auto.conf would be lost with the disk, and a base backup would impose it on the other servers. */
static bool write_setting(struct setup *u, const char *name, const char *value)
{
	struct pg_server *s = u->server;
	char line[PG_PATH_SIZE];

	(void)snprintf(line, sizeof(line), "%s = %s", name, value);
	if (!append_line(u, &(struct edit){s->config.text, line, .replaced = name}))
		return false;
	if (!read_text(s, pg_path_in(s->datadir, "postgresql.auto.conf").text))
		return false;
	for (char *rest = (char *)buf_cstr(&s->output), *other; (other = take_line(&rest));)
		if (begins_with_word(other, name))
			return setup_defer(u, "remove the value that ALTER SYSTEM has given %s", name) ||
			       pg_write_setting(s, name, NULL);
	return true;
}

static bool write_conninfo(struct setup *u)
{
	char value[sizeof(u->role) + sizeof(u->source.host) + 32];

	if (u->source.host[0] && !u->needs_copy)
		(void)snprintf(
			value, sizeof(value), "'user=%s host=%s port=%u'", u->role, u->source.host, u->source.port);
	else
		(void)snprintf(value, sizeof(value), "'user=%s'", u->role);
	return write_setting(u, "primary_conninfo", value);
}

bool setup_write_settings(struct setup *u)
{
	struct pg_server *s = u->server;

	u->site.has_checksums = pg_has_checksums(s);
	for (enum pg_need need = 0; need < PG_NEEDS; need++) {
		const struct pg_prerequisite *p = pg_prerequisite(need);

		if (!p->setting || p->is_relative || p->may_be_intended)
			continue;
		if (!pg_read_setting(s, p->setting))
			return false;
		if (setup_accepts(u, need, buf_cstr(&s->output)))
			continue;
		if (p->remedy == PG_REMEDY_BY_HAND)
			return setup_refuse(u, need);
		if (!(need == PG_NEED_CONNINFO ? write_conninfo(u) : write_setting(u, p->setting, p->value)))
			return false;
	}
	return true;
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

/* The rule goes last, so that the operator's own rules take precedence. */
static bool write_rule(struct setup *u, const char *path, const char *database, const char *network)
{
	struct pg_server *s = u->server;
	char rule[PG_PATH_SIZE];

	if (!read_text(s, path))
		return false;
	for (char *rest = (char *)buf_cstr(&s->output), *line; (line = take_line(&rest));)
		if (is_rule_for(line, database, u->role, network))
			return true;
	if (!network)
		return pg_fail(s, "%s does not admit the other servers; name their subnet with --network", path);
	(void)snprintf(rule, sizeof(rule), "host %s %s %s scram-sha-256", database, u->role, network);
	return append_line(u, &(struct edit){.path = path, .line = rule});
}

bool setup_write_rules(struct setup *u)
{
	struct pg_path path;

	if (!pg_read_setting(u->server, "hba_file"))
		return false;
	(void)text_copy(path.text, sizeof(path.text), buf_bytes(&u->server->output));
	for (int i = 0; i == 0 || cli_value_at(u->c, "network", i); i++) {
		const char *network = cli_value_at(u->c, "network", i);

		if (!write_rule(u, path.text, "replication", network) || !write_rule(u, path.text, "postgres", network))
			return false;
	}
	return true;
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
		return true;
	if (!replace_file(s, path, bytes_str("manual\n")))
		return false;
	/* systemd also reads the file at the next boot, so an interruption here does no harm. */
	return !s->is_root || !pg_has_file("/run/systemd", "system") || pg_run(s, &reload);
}
