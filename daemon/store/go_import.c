/* SPDX-License-Identifier: Apache-2.0 */
/* go_import.c: imports the database of a node of the Go implementation, and leaves the source unchanged.
 *
 * Committed data may exist only in the write-ahead log, so the log is copied too and SQLite replays it here. The
 * shared-memory file is not needed. */
#include "daemon/store/parts.h"

#include "config/file.h"
#include "proto/base/err.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define GO_DB_NAME "sqlite.db"
/* Every process that has a SQLite database open holds a lock in this byte range, which starts at the "pending byte". */
#define LOCK_START 0x40000000
#define LOCK_BYTES 512

static int describe_error(char *why, const char *what, const char *path)
{
	(void)snprintf(why, STORE_WHY_SIZE, "%s %.300s: %s", what, path, strerror(errno));
	return P2P_ERR_STORAGE;
}

/* Copies `from` to `to`. Returns P2P_ERR_NOT_FOUND if `from` does not exist. */
static int copy_file(const char *from, const char *to, char *why)
{
	int in = open(from, O_RDONLY | O_CLOEXEC), out, err = 0;
	struct stat st;
	off_t at = 0;

	if (in < 0)
		return errno == ENOENT ? P2P_ERR_NOT_FOUND : describe_error(why, "cannot read", from);
	(void)unlink(to); /* left by an interrupted import */
	out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (out < 0 || fstat(in, &st) != 0)
		err = describe_error(why, "cannot write", to);
	while (!err && at < st.st_size) {
		uint8_t chunk[65536];
		ssize_t n = pread(in, chunk, sizeof(chunk), at);

		if (n <= 0 || write(out, chunk, (size_t)n) != n)
			err = describe_error(why, "cannot copy to", to);
		at += n;
	}
	if (!err && fsync(out) != 0)
		err = describe_error(why, "cannot write", to);
	close(in);
	if (out >= 0)
		close(out);
	return err;
}

static bool is_in_use(const char *path)
{
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = LOCK_START, .l_len = LOCK_BYTES};
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool is = fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;

	if (fd >= 0)
		close(fd);
	return is;
}

/* Copies the write-ahead log and the rollback journal that a stop or crash may have left beside the database. */
static int copy_logs(const char *db, const char *ours, char *why)
{
	static const char *const ends[] = {"-wal", "-journal"};
	char from[PATH_MAX + 16], to[PATH_MAX + 16];
	int err = 0;

	for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]) && (!err || err == P2P_ERR_NOT_FOUND); i++) {
		(void)snprintf(from, sizeof(from), "%s%s", db, ends[i]);
		(void)snprintf(to, sizeof(to), "%s%s", ours, ends[i]);
		err = copy_file(from, to, why);
	}
	return err == P2P_ERR_NOT_FOUND ? 0 : err;
}

int store_import_go_db(const char *dir, const char *from, char why[STORE_WHY_SIZE])
{
	char db[PATH_MAX], part[PATH_MAX], ours[PATH_MAX];
	int err;

	if (snprintf(db, sizeof(db), "%s/" GO_DB_NAME, from) >= (int)sizeof(db) ||
		snprintf(ours, sizeof(ours), "%s/" STORE_DB_NAME, dir) >= (int)sizeof(ours) ||
		snprintf(part, sizeof(part), "%s/" STORE_DB_NAME ".part", dir) >= (int)sizeof(part)) {
		errno = ENAMETOOLONG;
		return describe_error(why, "cannot use", from);
	}
	if (access(ours, F_OK) == 0)
		return 0; /* already imported, or this node has its own database */
	if (is_in_use(db)) {
		(void)snprintf(why, STORE_WHY_SIZE, "%.300s is in use: stop that node first", db);
		return P2P_ERR_BUSY;
	}
	/* The database gets its final name last, so an interrupted import starts again. */
	err = copy_logs(db, ours, why);
	if (!err)
		err = copy_file(db, part, why);
	if (err)
		return err == P2P_ERR_NOT_FOUND ? 0 : err; /* the Go node has never run */
	if (rename(part, ours) != 0)
		return describe_error(why, "cannot write", ours);
	return file_sync_dir(dir) == 0 ? 0 : describe_error(why, "cannot write", dir);
}
