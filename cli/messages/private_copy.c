/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/messages/private_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "config/file.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

static void access_files_as(uid_t user, gid_t group)
{
	(void)setfsgid(group);
	(void)setfsuid(user);
}

int private_copy_open_source(const struct private_copy *p, const char *source)
{
	int fd;

	access_files_as(p->owner.uid, p->owner.gid);
	fd = open(source, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	access_files_as(geteuid(), getegid());
	return fd;
}

static int copy_content(struct private_copy *p, int from, int to)
{
	ssize_t n;

	while ((n = sendfile(to, from, NULL, FILE_PIECE_BYTES)) > 0) {
		if ((uint64_t)n > p->bytes_left)
			return EFBIG;
		p->bytes_left -= (uint64_t)n;
		p->on_progress(p->arg, (uint64_t)n);
	}
	return n < 0 ? errno : 0;
}

/* An entry is visited only after its parent has been created as a directory, so no path leads through a link. */
static int create_entry(void *arg, const struct tree_entry *e)
{
	struct private_copy *p = arg;
	int fd, err;

	if (S_ISLNK(e->st.st_mode))
		return symlinkat(e->target, p->root, e->path) == 0 ? 0 : errno;
	if (S_ISDIR(e->st.st_mode))
		return mkdirat(p->root, e->path, 0700) == 0 ? 0 : errno;
	fd = openat(p->root, e->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return errno;
	err = copy_content(p, e->fd, fd);
	return close(fd) != 0 && !err ? errno : err;
}

static int set_attributes(void *arg, const struct tree_entry *e)
{
	const struct private_copy *p = arg;
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, e->st.st_mtim};
	const bool is_executable = S_ISDIR(e->st.st_mode) || e->st.st_mode & S_IXUSR;
	const unsigned mode = file_limit_mode(is_executable ? FILE_EXECUTABLE : FILE_REGULAR, e->st.st_mode);

	if (!S_ISLNK(e->st.st_mode) && fchmodat(p->root, e->path, mode, 0) != 0)
		return errno;
	return utimensat(p->root, e->path, times, AT_SYMLINK_NOFOLLOW) == 0 ? 0 : errno;
}

static int copy_top(struct private_copy *p, struct tree_entry *top)
{
	struct tree_walk walk = {.enter = create_entry, .leave = set_attributes, .arg = p};
	int err = fstat(top->fd, &top->st) == 0 ? create_entry(p, top) : errno;

	if (!err && S_ISDIR(top->st.st_mode)) {
		p->root = open(top->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (p->root < 0)
			return errno;
		err = tree_walk(&walk, top->fd);
		close(p->root);
		p->root = AT_FDCWD;
	}
	return err ? err : set_attributes(p, top);
}

int private_copy_make(struct private_copy *p, const char *source)
{
	char path[PATH_MAX];
	struct tree_entry top = {.path = path};
	const int len = snprintf(path, sizeof(path), "%s/p2pos-file.%d", p->state_dir, (int)getpid());
	int err;

	private_copy_remove(p);
	if (mkdir(path, 0700) != 0)
		return errno;
	(void)snprintf(path + len, sizeof(path) - (size_t)len, "%s", strrchr(source, '/'));
	top.fd = private_copy_open_source(p, source);
	if (top.fd < 0)
		return errno;
	p->root = AT_FDCWD;
	err = copy_top(p, &top);
	close(top.fd);
	if (!err && text_copy(p->source, sizeof(p->source), bytes_str(source)))
		memcpy(p->path, path, sizeof(path));
	return err;
}

void private_copy_remove(struct private_copy *p)
{
	char pattern[PATH_MAX];
	glob_t copies = {0};

	if (p->path[0] && access(p->path, F_OK) != 0) {
		access_files_as(p->owner.uid, p->owner.gid);
		file_remove_tree(p->source);
		access_files_as(geteuid(), getegid());
	}
	p->path[0] = '\0';
	(void)snprintf(pattern, sizeof(pattern), "%s/p2pos-file.[1-9]*", p->state_dir);
	(void)glob(pattern, 0, NULL, &copies);
	for (size_t i = 0; i < copies.gl_pathc; i++) {
		const pid_t pid = (pid_t)number_first(strrchr(copies.gl_pathv[i], '.') + 1);

		if (pid == getpid() || kill(pid, 0) != 0)
			file_remove_tree(copies.gl_pathv[i]);
	}
	globfree(&copies);
}
