/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/file_watch.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

#define CHANGES (IN_CLOSE_WRITE | IN_MOVED_TO | IN_CREATE | IN_DELETE | IN_MOVED_FROM)

struct file_watch {
	int fd;
	struct fd_watch *readable;
	void (*on_change)(void *arg);
	void *arg;
};

/* A change of any file in the directory is reported, because a certificate's directory rarely changes. */
static void on_readable(void *arg)
{
	struct file_watch *w = arg;
	char events[4096];
	bool any = false;

	while (read(w->fd, events, sizeof(events)) > 0)
		any = true;
	if (any)
		w->on_change(w->arg);
}

static int watch_dir(int fd, const char *path)
{
	const char *slash = strrchr(path, '/');
	char *dir = slash ? xstrndup(path, slash == path ? 1 : (size_t)(slash - path)) : xstrdup(".");
	int found = inotify_add_watch(fd, dir, CHANGES);

	free(dir);
	return found < 0 ? errno == ENOENT ? P2P_ERR_NOT_FOUND : P2P_ERR_IO : 0;
}

int file_watch_open(struct loop *l, const char *path, void (*on_change)(void *arg), void *arg,
	struct file_watch **ret)
{
	struct file_watch *w = xcalloc(1, sizeof(*w));
	int err;

	*w = (struct file_watch){.fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC), .on_change = on_change, .arg = arg};
	err = w->fd < 0 ? P2P_ERR_IO : watch_dir(w->fd, path);
	if (!err)
		err = fd_watch_open(l, w->fd, on_readable, w, &w->readable);
	if (err) {
		file_watch_close(w);
		return err;
	}
	*ret = w;
	return 0;
}

void file_watch_close(struct file_watch *w)
{
	if (!w)
		return;
	fd_watch_close(w->readable);
	if (w->fd >= 0)
		close(w->fd);
	free(w);
}
