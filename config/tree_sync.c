/* SPDX-License-Identifier: Apache-2.0 */
#include "config/tree_sync.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Calls `fn` for everything below `name`, and then for `name`. Returns E2BIG after `*left` entries. A symbolic link
 * cannot be opened, and is synced with its directory. */
/* NOLINTNEXTLINE(misc-no-recursion): `left` limits the depth */
static int visit_tree(int parent, const char *name, int (*fn)(int fd), int *left)
{
	const int fd = openat(parent, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	const struct dirent *e;
	DIR *d;
	int err;

	if (fd < 0)
		return errno == ELOOP ? 0 : errno;
	d = fdopendir(fd);
	err = d || errno == ENOTDIR ? 0 : errno;
	while (d && !err) {
		errno = 0;
		e = readdir(d);
		if (!e) {
			err = errno;
			break;
		}
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
			err = (*left)-- > 0 ? visit_tree(fd, e->d_name, fn, left) : E2BIG;
	}
	if (!err && fn(fd) != 0)
		err = errno;
	(void)(d ? closedir(d) : close(fd));
	return err;
}

/* The writes of all files then overlap, and share one commit of the journal. fsync() reports their errors. */
static int start_writeback(int fd)
{
	(void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
	return 0;
}

int tree_sync(int dir)
{
	const int err = visit_tree(dir, ".", start_writeback, &(int){TREE_SYNC_ENTRIES_MAX});

	if (err == E2BIG)
		return syncfs(dir) == 0 ? 0 : errno;
	return err ? err : visit_tree(dir, ".", fsync, &(int){TREE_SYNC_ENTRIES_MAX});
}
