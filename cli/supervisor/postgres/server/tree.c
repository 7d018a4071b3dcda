/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/server/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PLAIN_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._+-"
#define QUOTED_QUOTE  "'\\''"

bool pg_is_link(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0 && S_ISLNK(st.st_mode);
}

/* The attribute needs Linux 5.8. The device does not reveal a bind mount, but it does reveal a Btrfs subvolume. */
bool pg_is_mount_point(const char *dir)
{
	struct statx inner = {0}, outer = {0};

	if (statx(AT_FDCWD, dir, 0, 0, &inner) || statx(AT_FDCWD, pg_path_in(dir, "..").text, 0, 0, &outer))
		return false;
	if (inner.stx_attributes & STATX_ATTR_MOUNT_ROOT)
		return true;
	return inner.stx_dev_major != outer.stx_dev_major || inner.stx_dev_minor != outer.stx_dev_minor;
}

bool pg_may_access(const char *path, int mode)
{
	return faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0;
}

struct pg_path pg_quote_path(const char *path)
{
	const char *quote = path[strspn(path, PLAIN_LETTERS)] ? "'" : "";
	struct pg_path quoted;
	char *to = stpcpy(quoted.text, quote);

	for (; *path && to < quoted.text + sizeof(quoted.text) - sizeof(QUOTED_QUOTE "'"); path++)
		if (*path == '\'')
			to = stpcpy(to, QUOTED_QUOTE);
		else
			*to++ = *path;
	(void)stpcpy(to, quote);
	return quoted;
}

FTS *pg_open_tree(const char *path)
{
	return fts_open((char *[]){(char *)path, NULL}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
}

bool pg_remove_tree(struct pg_server *s, const char *path)
{
	FTS *tree = path[0] ? pg_open_tree(path) : NULL;
	bool ok = true;

	for (FTSENT *e; tree && (e = fts_read(tree));)
		if (e->fts_info != FTS_D && remove(e->fts_path) && errno != ENOENT && ok)
			ok = pg_fail(s, "cannot delete %s: %s", e->fts_path, strerror(errno));
	if (tree)
		(void)fts_close(tree);
	return ok;
}

static bool sync_parent(const char *path)
{
	char parent[PATH_MAX];
	bool ok;
	int fd;

	(void)snprintf(parent, sizeof(parent), "%.*s", (int)(strrchr(path, '/') - path) + 1, path);
	fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	ok = fd >= 0 && fsync(fd) == 0;
	if (fd >= 0)
		close(fd);
	return ok;
}

bool pg_create_directory(struct pg_server *s, const char *path)
{
	return ((mkdir(path, 0700) == 0 || errno == EEXIST) && sync_parent(path)) ||
	       pg_fail(s, "cannot create %s: %s", path, strerror(errno));
}

bool pg_move_path(struct pg_server *s, const char *from, const char *to, unsigned flags)
{
	return (renameat2(AT_FDCWD, from, AT_FDCWD, to, flags) == 0 && sync_parent(from) && sync_parent(to)) ||
	       pg_fail(s, "cannot rename %s to %s: %s", from, to, strerror(errno));
}

bool pg_set_link(struct pg_server *s, const char *path, const char *target)
{
	struct pg_path draft;

	(void)snprintf(draft.text, sizeof(draft.text), "%.4000s.p2pos-link", path);
	(void)unlink(draft.text);
	if (symlink(target, draft.text))
		return pg_fail(s, "cannot create %s: %s", draft.text, strerror(errno));
	return pg_move_path(s, draft.text, path, 0);
}
