/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/process/adopt.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cli/process/cgroup.h"
#include "proto/base/number.h"

#define ANSWER_SEC 10 /* a parent that is no helper does not answer */

static bool ask_helper(pid_t pid)
{
	pid_t helper = getppid();
	siginfo_t answer = {0};
	sigset_t set, before;
	bool ok;

	sigemptyset(&set);
	sigaddset(&set, ADOPT_SIGNAL);
	(void)sigprocmask(SIG_BLOCK, &set, &before);
	ok = sigqueue(helper, ADOPT_SIGNAL, (union sigval){.sival_int = pid}) == 0 &&
	     sigtimedwait(&set, &answer, &(struct timespec){.tv_sec = ANSWER_SEC}) == ADOPT_SIGNAL;
	(void)sigprocmask(SIG_SETMASK, &before, NULL);
	return ok && answer.si_pid == helper && answer.si_value.sival_int == pid;
}

bool adopt_server(const char *name, pid_t pid)
{
	return cgroup_adopt(name, pid) || ask_helper(pid);
}

/* Zeroed on an error. Cached attributes are enough, and another process's dead NFS mount must not block the kill. */
static struct adopted_file identify_link(pid_t pid, const char *link)
{
	struct statx st;
	char path[48];

	(void)snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, link);
	if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_INO, &st))
		return (struct adopted_file){0};
	return (struct adopted_file){makedev(st.stx_dev_major, st.stx_dev_minor), st.stx_ino};
}

bool adopted_identify(pid_t pid, struct adopted *ret)
{
	struct adopted a = {identify_link(pid, "exe"), identify_link(pid, "cwd")};

	if (pid <= 1 || !a.program.inode || !a.directory.inode || kill(pid, 0))
		return false;
	*ret = a;
	return true;
}

static bool links_to(pid_t pid, const char *link, struct adopted_file file)
{
	struct adopted_file found = identify_link(pid, link);

	return found.inode == file.inode && found.device == file.device;
}

bool adopted_signal(const struct adopted *a, int signum)
{
	bool has_any = false;
	DIR *dir;

	if (!a->program.inode)
		return false;
	dir = opendir("/proc");
	if (!dir)
		return true;
	for (const struct dirent *e; (e = readdir(dir));) {
		pid_t pid = (pid_t)number_first(e->d_name);

		if (pid > 1 && links_to(pid, "exe", a->program) && links_to(pid, "cwd", a->directory)) {
			(void)kill(pid, signum);
			has_any = true;
		}
	}
	(void)closedir(dir);
	return has_any;
}
