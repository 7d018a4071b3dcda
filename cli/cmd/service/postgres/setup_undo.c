/* SPDX-License-Identifier: Apache-2.0 */
/* setup_undo.c: takes back the changes of a `setup` that has failed. They are noted only in memory: after a kill, a
 * repetition completes the run instead. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cmd/service/postgres/setup.h"
#include "cli/supervisor/postgres/replication/rebuild.h"
#include "proto/base/mem.h"

struct setup_original {
	struct setup_original *next;
	char *path;
	struct buf content;
	mode_t mode; /* 0: the file did not exist */
};

bool setup_remember_file(struct setup *u, const char *path)
{
	struct setup_original *o = u->originals;
	struct buf content = BUF_SECRET(0);
	struct stat st = {0};

	while (o && strcmp(o->path, path) != 0)
		o = o->next;
	if (o || (stat(path, &st) == 0 && !pg_read_file(u->server, "", path + 1, &content)))
		return o != NULL;
	o = xcalloc(1, sizeof(*o));
	*o = (struct setup_original){u->originals, xstrdup(path), content, st.st_mode};
	u->originals = o;
	return true;
}

void setup_forget_files(struct setup *u)
{
	for (struct setup_original *o; (o = u->originals); free(o)) {
		u->originals = o->next;
		buf_deinit(&o->content);
		free(o->path);
	}
}

static void restore_files(struct setup *u, struct buf *remains)
{
	for (const struct setup_original *o = u->originals; o; o = o->next)
		if (!o->mode)
			(void)unlink(o->path);
		else if (!setup_replace_file(u->server, o->path, buf_bytes(&o->content)) ||
			 chmod(o->path, o->mode & ACCESSPERMS))
			(void)buf_printf(remains, "\n  the changes to %s (%s)", o->path, u->server->error);
}

/* A server that was restarted keeps running, because a second restart would end its sessions again. */
static void restore_server(struct setup *u, struct buf *message, struct buf *remains)
{
	struct pg_server *s = u->server;

	if (!u->was_running) {
		if (u->has_restarted && !pg_stop(s))
			(void)buf_put_str(remains, "\n  PostgreSQL runs");
		return;
	}
	if (pg_find_postmaster(s).pid) {
		if (u->has_restarted)
			(void)buf_printf(remains, "\n  until its next restart, PostgreSQL runs with the new%s",
				buf_cstr(&u->restarted_for));
	} else if (u->may_restart && setup_start_server(s)) {
		(void)buf_put_str(message, "\nPostgreSQL was started again.");
	} else {
		(void)buf_printf(remains, "\n  PostgreSQL is stopped; see %s", s->log.text);
	}
	if (u->has_restarted && u->settings && !u->needs_copy)
		(void)buf_put_str(remains, "\n  PostgreSQL has lost the options of its command line");
}

void setup_undo(struct setup *u, struct buf *message)
{
	struct pg_server *s = u->server;
	struct buf remains = BUF_INIT;

	/* The new standby needs its configuration. */
	if (u->has_copied || (u->needs_copy && pg_has_file(s->statedir, PG_REBUILDING_FILE))) {
		(void)buf_printf(message, "\nThe copy of the primary and the changes to the files remain.%s",
			s->cluster[0] ? " start.conf is unchanged." : "");
		return;
	}
	if (u->undo_sql.len && !pg_query(s, buf_cstr(&u->undo_sql), PG_QUERY_MS))
		(void)buf_printf(&remains, "\n  the role %s and its new privileges (%s)", u->login.role, s->error);
	restore_files(u, &remains);
	if (u->has_reloaded)
		pg_reload(s);
	restore_server(u, message, &remains);
	(void)buf_printf(message, "\nThe changes were undone%s%s", remains.len ? ", except:" : ".", buf_cstr(&remains));
	buf_deinit(&remains);
}
