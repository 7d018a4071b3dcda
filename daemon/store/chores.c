/* SPDX-License-Identifier: Apache-2.0 */
/* chores.c: what an operator may ask for: check, backup, compact. */
#include "daemon/store/parts.h"

#include "daemon/store/msgdb_private.h"
#include "proto/base/err.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static void say(struct job *j, int rc, const char *done)
{
	j->err = rc == SQLITE_OK ? 0 : P2P_ERR_STORAGE;
	snprintf(j->text, STORE_WHY_SIZE, "%s", rc == SQLITE_OK ? done : sqlite3_errstr(rc));
}

static void check(struct store *s, struct job *j)
{
	char found[200] = "";
	int rc = db_check(&s->db, true, found, sizeof(found));

	say(j, rc, "the database passed the integrity check");
	if (rc != SQLITE_OK)
		snprintf(j->text, STORE_WHY_SIZE, "the database is corrupt: %s", found);
}

/* A copy that holds together at one instant, while the node goes on. */
static int copy_to(struct store *s, const char *path)
{
	char *sql = sqlite3_mprintf("VACUUM INTO %Q", path);
	int rc = db_exec(&s->db, sql);

	sqlite3_free(sql);
	if (rc == SQLITE_OK)
		rc = rows_mark_backup(path);
	if (rc != SQLITE_OK)
		(void)unlink(path); /* half a copy would look like one */
	return rc;
}

/* Its name is gone before anybody else sees it, so nothing is left of one that was interrupted but this
 * name, which the next one takes. */
static void copy(struct store *s, struct job *j)
{
	char path[PATH_MAX], messages[PATH_MAX];
	int rc;

	open_path(s, STORE_COPY_NAME, path);
	(void)unlink(path);
	open_path(s, MSGDB_FILE_NAME, messages);
	rc = j->chore == STORE_COPY_CONTACTS ? msgdb_copy_contacts(messages, path) : copy_to(s, path);
	if (rc == SQLITE_OK)
		j->fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	(void)unlink(path);
	say(j, rc != SQLITE_OK || j->fd >= 0 ? rc : SQLITE_CANTOPEN, "copied");
}

static void backup(struct store *s, struct job *j)
{
	char done[STORE_WHY_SIZE];
	int rc;

	if (j->path[0] != '/') {
		j->err = P2P_ERR_INVALID;
		snprintf(j->text, STORE_WHY_SIZE, "the path must be absolute");
		return;
	}
	if (access(j->path, F_OK) == 0) {
		j->err = P2P_ERR_EXISTS;
		snprintf(j->text, STORE_WHY_SIZE, "%.300s already exists", j->path);
		return;
	}
	rc = copy_to(s, j->path);
	snprintf(done, sizeof(done), "written to %.300s", j->path);
	say(j, rc, done);
}

static void compact(struct store *s, struct job *j)
{
	uint64_t before = retain_bytes_used(s), after;
	char done[128];
	int rc = db_exec(&s->db, "PRAGMA incremental_vacuum"); /* VACUUM would copy the database into memory */

	if (rc == SQLITE_OK)
		rc = db_exec(&s->db, "PRAGMA wal_checkpoint(TRUNCATE)");
	after = retain_bytes_used(s);
	/* Whoever hears that it is done may ask at once how large it is now. */
	job_queue_lock(&s->jobs);
	s->figures.bytes = after;
	job_queue_unlock(&s->jobs);
	snprintf(done, sizeof(done), "%llu bytes before, %llu after", (unsigned long long)before,
		(unsigned long long)after);
	say(j, rc, done);
}

void chore_run(struct store *s, struct job *j)
{
	if (!s->db.handle) {
		say(j, SQLITE_CANTOPEN, "");
		return;
	}
	switch (j->chore) {
	case STORE_CHECK: check(s, j); break;
	case STORE_BACKUP: backup(s, j); break;
	case STORE_COPY_CONTACTS:
	case STORE_COPY: copy(s, j); break;
	case STORE_COMPACT: compact(s, j); break;
	}
}
