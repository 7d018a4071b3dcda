/* SPDX-License-Identifier: Apache-2.0 */
/* settings.c: what the service changes in the configuration of a copy.
 *
 * It edits postgresql.auto.conf. ALTER SYSTEM would need a running server, and would put a password into its log. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/server.h"
#include "proto/base/number.h"

#define AUTO_CONF "postgresql.auto.conf"
/* A copy with a standby's name would acknowledge commits. So AUTO_CONF includes OWN_CONF, which base backups leave out
 * for its prefix. That includes the file with the name, which is in RUNTIME_DIR and therefore in no disk snapshot. */
#define RUNTIME_DIR  "/run/p2pos-postgres-%u"
#define OWN_CONF     "global/pgsql_tmp.p2pos-standby"
#define INCLUDE_LINE "include_if_exists = '" OWN_CONF "'"
/* PostgreSQL exits with an error that quotes the path. */
#define BLOCK_LINE "hba_file = '/only p2pos may start this server'"

#define EDIT_ATTEMPTS 5 /* then the step fails, and the service repeats it */

#define NO_ARCHIVE_LINE "restore_command = '" PG_NO_ARCHIVE "'"

bool pg_read_reloadable(struct pg_server *s, const char *name)
{
	char sql[128];

	if (pg_read_setting(s, name))
		return true;
	(void)snprintf(sql, sizeof(sql), "show %s", name);
	return pg_find_postmaster(s).accepts_connections && pg_query(s, sql, PG_QUERY_MS);
}

static void put_setting(struct buf *out, const char *name, const char *value)
{
	(void)buf_printf(out, "%s = '", name);
	for (const char *p = value; *p; p++) {
		if (*p == '\'' || *p == '\\' || *p == '\n')
			(void)buf_put_u8(out, *p == '\'' ? '\'' : '\\');
		(void)buf_put_u8(out, *p == '\n' ? 'n' : (uint8_t)*p);
	}
	(void)buf_put_str(out, "'\n");
}

static bool begins_with_any(const char *line, const char *const *names)
{
	line += strspn(line, " \t");
	for (; *names; names++)
		if (strncasecmp(line, *names, strlen(*names)) == 0 && strchr(" \t=", line[strlen(*names)]))
			return true;
	return false;
}

static enum pg_swap try_replacing(struct pg_server *s, const char *dir, const char *file, const char *const *names,
	const char *lines, bool *has_changed)
{
	struct buf before = BUF_SECRET(0), split = BUF_SECRET(0), kept = BUF_SECRET(0), replaced = BUF_SECRET(0);
	enum pg_swap result = PG_SWAP_DONE;
	char *rest, *line;

	if (pg_has_file(dir, file) && !pg_read_file(s, dir, file, &before))
		result = PG_SWAP_FAILED;
	(void)buf_put(&split, buf_bytes(&before));
	rest = (char *)buf_cstr(&split);
	while (split.len && (line = strsep(&rest, "\n")))
		if (line[0])
			(void)buf_printf(begins_with_any(line, names) ? &replaced : &kept, "%s\n", line);
	if (result == PG_SWAP_DONE && strcmp(buf_cstr(&replaced), lines) != 0) {
		const struct bytes expected = buf_bytes(&before);

		(void)buf_put_str(&kept, lines);
		result = pg_swap_file(s, dir, file, &expected, buf_bytes(&kept));
		*has_changed = true;
	}
	buf_deinit(&before);
	buf_deinit(&split);
	buf_deinit(&kept);
	buf_deinit(&replaced);
	return result;
}

/* Replaces the lines that begin with one of `names` by `lines`. Sets `has_changed` if they differed. ALTER SYSTEM takes
 * no lock that another program could share, so an edit that it has overtaken begins again. */
static bool replace_lines(
	struct pg_server *s, struct pg_path path, const char *const *names, const char *lines, bool *has_changed)
{
	char *file = strrchr(path.text, '/');
	int lock = open(pg_path_in(s->datadir, "PG_VERSION").text, O_RDWR | O_CLOEXEC); /* against a rebuild */
	enum pg_swap result = PG_SWAP_CONFLICT;

	*file++ = '\0';
	if (lock < 0 || flock(lock, LOCK_EX) != 0) {
		(void)pg_fail(s, "cannot lock %s/PG_VERSION", s->datadir);
		result = PG_SWAP_FAILED;
	}
	for (int attempt = 0; attempt < EDIT_ATTEMPTS && result == PG_SWAP_CONFLICT; attempt++)
		result = try_replacing(s, path.text, file, names, lines, has_changed);
	if (lock >= 0)
		close(lock);
	return result == PG_SWAP_DONE;
}

bool pg_write_setting(struct pg_server *s, const char *name, const char *value)
{
	struct buf line = BUF_SECRET(0);
	bool has_changed = false, ok;

	if (value)
		put_setting(&line, name, value);
	ok = replace_lines(
		s, pg_path_in(s->datadir, AUTO_CONF), (const char *[]){name, NULL}, buf_cstr(&line), &has_changed);
	if (has_changed)
		pg_reload(s);
	buf_deinit(&line);
	return ok;
}

/* Only root can create it, so no other user can put settings at the included path after a reboot. */
static struct pg_path create_runtime_dir(const struct pg_server *s)
{
	struct pg_path dir;

	(void)snprintf(dir.text, sizeof(dir.text), RUNTIME_DIR, (unsigned)s->uid);
	pg_act_as_owner(s, false);
	if (s->is_root && (mkdir(dir.text, 0700) == 0 || errno == EEXIST))
		(void)!lchown(dir.text, s->uid, s->gid);
	pg_act_as_owner(s, true);
	return dir;
}

/* Writes `lines` to a file in `dir`, and makes OWN_CONF include that. */
static bool write_included(struct pg_server *s, const char *dir, const char *name, const char *lines, bool *has_changed)
{
	static const char *const names[] = {"primary_conninfo", "primary_slot_name", "include_if_exists", NULL};
	struct buf include = BUF_INIT;
	struct stat st;
	char file[96];
	bool ok;

	if (stat(s->datadir, &st))
		return pg_fail(s, "%s: %s", s->datadir, strerror(errno));
	/* A node may have several databases. */
	(void)snprintf(file, sizeof(file), "%s-%ju-%ju.upstream", name, (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
	put_setting(&include, "include_if_exists", pg_path_in(dir, file).text);
	ok = replace_lines(s, pg_path_in(dir, file), names, lines, has_changed) &&
	     replace_lines(s, pg_path_in(s->datadir, OWN_CONF), names, buf_cstr(&include), has_changed);
	buf_deinit(&include);
	return ok;
}

static bool has_text(struct pg_server *s, const char *file, const char *text)
{
	return pg_read_file(s, s->datadir, file, &s->output) && strstr(buf_cstr(&s->output), text);
}

/* Has an operator appended a restore_command, which would hide the override? */
static bool has_late_archive(struct pg_server *s)
{
	const char *rest = has_text(s, AUTO_CONF, INCLUDE_LINE) ? strstr(buf_cstr(&s->output), INCLUDE_LINE) : NULL;

	return rest && strstr(rest, "\nrestore_command");
}

bool pg_write_upstream(struct pg_server *s, const char *name, const char *own, const char *slot, const char *copied)
{
	static const char include[] = INCLUDE_LINE;
	static const char *const names[] = {"primary_conninfo", "primary_slot_name", include, NULL};
	struct buf hidden = BUF_SECRET(0), visible = BUF_SECRET(0);
	bool has_changed = false, ok;

	put_setting(&hidden, "primary_conninfo", own);
	put_setting(&hidden, "primary_slot_name", slot);
	put_setting(&visible, "primary_conninfo", copied);
	(void)buf_put_str(&visible, INCLUDE_LINE "\n");
	ok = write_included(s, create_runtime_dir(s).text, name, buf_cstr(&hidden), &has_changed) ||
	     write_included(s, s->statedir, name, buf_cstr(&hidden), &has_changed);
	if (ok && has_late_archive(s))
		(void)replace_lines(
			s, pg_path_in(s->datadir, AUTO_CONF), (const char *[]){include, NULL}, "", &has_changed);
	/* The included file takes precedence, so a full disk does not keep a standby from detaching. */
	if (ok && !replace_lines(s, pg_path_in(s->datadir, AUTO_CONF), names, buf_cstr(&visible), &has_changed))
		ok = pg_hides_upstream(s);
	if (has_changed)
		pg_reload(s);
	buf_deinit(&hidden);
	buf_deinit(&visible);
	return ok;
}

bool pg_hides_upstream(struct pg_server *s)
{
	return has_text(s, AUTO_CONF, INCLUDE_LINE) && !has_text(s, OWN_CONF, "application_name=");
}

bool pg_exposes_name(struct pg_server *s, const char *name)
{
	char text[PG_NAME_SIZE + 24];

	(void)snprintf(text, sizeof(text), "application_name=%s", name);
	return has_text(s, AUTO_CONF, text) || has_text(s, OWN_CONF, text);
}

/* ALTER SYSTEM copies the override into AUTO_CONF, where it would get into backups. */
static bool write_archive_override(struct pg_server *s, const char *line)
{
	static const char override[] = NO_ARCHIVE_LINE;
	static const char *const names[] = {override, NULL};
	bool has_changed = false;
	bool ok = replace_lines(s, pg_path_in(s->datadir, OWN_CONF), names, line, &has_changed) &&
		  replace_lines(s, pg_path_in(s->datadir, AUTO_CONF), names, "", &has_changed);

	if (has_changed)
		pg_reload(s);
	return ok;
}

bool pg_disable_archive(struct pg_server *s)
{
	if (!pg_read_reloadable(s, "restore_command"))
		return false;
	return s->output.len == 0 || write_archive_override(s, NO_ARCHIVE_LINE "\n");
}

bool pg_enable_archive(struct pg_server *s)
{
	return write_archive_override(s, "");
}

enum { TARGETS = 5 }; /* the first of these end the recovery */
static const char *const target_names[] = {"recovery_target", "recovery_target_lsn", "recovery_target_name",
	"recovery_target_time", "recovery_target_xid", "recovery_target_action", "recovery_target_inclusive",
	PG_TIMELINE_SETTING, NULL};

const char *pg_find_target(struct pg_server *s)
{
	for (size_t i = 0; i < TARGETS; i++)
		if (pg_read_reloadable(s, target_names[i]) && s->output.len > 0)
			return target_names[i];
	return NULL;
}

/* An empty value is written only where it is needed, because it would hide the target of a later restore. */
bool pg_clear_targets(struct pg_server *s)
{
	if (!replace_lines(s, pg_path_in(s->datadir, AUTO_CONF), target_names, "", &(bool){false}))
		return false;
	for (size_t i = 0; i < TARGETS; i++) {
		if (!pg_read_setting(s, target_names[i]))
			return false;
		if (s->output.len > 0 && !pg_write_setting(s, target_names[i], ""))
			return false;
	}
	if (!pg_read_setting(s, PG_TIMELINE_SETTING))
		return false;
	return strcmp(buf_cstr(&s->output), "latest") == 0 || pg_write_setting(s, PG_TIMELINE_SETTING, "latest");
}

bool pg_block_start(struct pg_server *s)
{
	return replace_lines(s, pg_path_in(s->datadir, AUTO_CONF), (const char *[]){BLOCK_LINE, NULL}, BLOCK_LINE "\n",
		&(bool){false});
}

bool pg_unblock_start(struct pg_server *s)
{
	bool has_changed = false;
	bool ok = replace_lines(s, pg_path_in(s->datadir, AUTO_CONF), (const char *[]){BLOCK_LINE, NULL}, "", &has_changed);

	if (has_changed)
		pg_reload(s); /* or the file would count as changed and not loaded (reload.h) */
	return ok;
}

bool pg_is_start_blocked(struct pg_server *s)
{
	/* It is never the first line, and an operator may have turned it into a comment. */
	return has_text(s, AUTO_CONF, "\n" BLOCK_LINE);
}

struct pg_minimums pg_find_minimums(struct pg_server *s)
{
	static const struct {
		const char *name, *label;
	} settings[PG_MINIMUMS] = {{"max_connections", "max_connections setting"},
		{"max_worker_processes", "max_worker_processes setting"},
		{"max_wal_senders", "max_wal_senders setting"},
		{"max_prepared_transactions", "max_prepared_xacts setting"},
		{"max_locks_per_transaction", "max_locks_per_xact setting"}};
	struct pg_minimums m = {0};

	for (size_t i = 0; i < PG_MINIMUMS && pg_read_control(s, settings[i].label); i++) {
		long minimum = number_first(buf_cstr(&s->output));

		if (pg_read_setting(s, settings[i].name) && number_first(buf_cstr(&s->output)) < minimum)
			(void)snprintf(
				m.options[m.count++], sizeof(m.options[0]), "-c%s=%ld", settings[i].name, minimum);
	}
	return m;
}
