/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/cgroup_files.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define EVENTS_SIZE 128

static bool is_cgroup_file(int fd, int access_mode)
{
	struct statfs fs;

	return fstatfs(fd, &fs) == 0 && fs.f_type == CGROUP2_SUPER_MAGIC &&
	       (fcntl(fd, F_GETFL) & O_ACCMODE) == access_mode;
}

bool cgroup_files_are_valid(const struct cgroup_files *g)
{
	char events[EVENTS_SIZE] = "";
	struct stat st;

	/* cgroup.kill is write-only, unlike cgroup.procs and the files that set limits. */
	return is_cgroup_file(g->kill_fd, O_WRONLY) && fstat(g->kill_fd, &st) == 0 && !(st.st_mode & S_IRUSR) &&
	       is_cgroup_file(g->events_fd, O_RDONLY) && pread(g->events_fd, events, sizeof(events) - 1, 0) > 0 &&
	       strstr(events, "populated ");
}

bool cgroup_files_kill(const struct cgroup_files *g)
{
	char events[EVENTS_SIZE] = "";

	if (g->kill_fd < 0)
		return false;
	if (pread(g->events_fd, events, sizeof(events) - 1, 0) < 0 && errno == ENODEV)
		return false; /* removed, which only an empty cgroup can be */
	if (strstr(events, "populated 0"))
		return false;
	(void)!write(g->kill_fd, "1", 1); /* the next call shows whether it worked */
	return true;
}

void cgroup_files_close(struct cgroup_files *g)
{
	if (g->kill_fd >= 0)
		close(g->kill_fd);
	if (g->events_fd >= 0)
		close(g->events_fd);
	*g = CGROUP_FILES_NONE;
}
