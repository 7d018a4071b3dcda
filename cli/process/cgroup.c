/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/process/cgroup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cli/process/child.h"
#include "cli/process/tree.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"

#define PREFIX       "p2pos-lease-"
#define SCOPE_MS     10000 /* for systemd to create a scope */
#define ADOPT_PASSES 8 /* a tree that still forks outside the cgroup after so many is not adopted */

static bool join_path(char ret[PATH_MAX], const char *dir, const char *name)
{
	return snprintf(ret, PATH_MAX, "%s/%s", dir, name) < PATH_MAX;
}

static int open_file(const char *dir, const char *name, int flags)
{
	char path[PATH_MAX];

	return join_path(path, dir, name) ? open(path, flags | O_CLOEXEC) : -1;
}

static bool contains_process(const char *dir, pid_t pid)
{
	char path[PATH_MAX], line[32];
	FILE *f = join_path(path, dir, "cgroup.procs") ? fopen(path, "re") : NULL;
	bool found = false;

	if (!f)
		return false;
	while (!found && fgets(line, sizeof(line), f))
		found = number_first(line) == pid;
	(void)fclose(f);
	return found;
}

/* In a container, the mount and /proc/self/cgroup can have different roots. The path then names a foreign cgroup. */
static bool find_own_cgroup(char ret[PATH_MAX])
{
	static const char *const mounts[] = {"/sys/fs/cgroup", "/sys/fs/cgroup/unified"};
	FILE *f = fopen("/proc/self/cgroup", "re");
	char line[PATH_MAX];
	bool found = false;
	struct statfs fs;

	if (!f)
		return false;
	while (!found && fgets(line, sizeof(line), f))
		found = strncmp(line, "0::/", 4) == 0;
	(void)fclose(f);
	if (!found)
		return false;
	line[strcspn(line, "\n")] = '\0';
	for (size_t i = 0; i < sizeof(mounts) / sizeof(mounts[0]); i++)
		if (statfs(mounts[i], &fs) == 0 && fs.f_type == CGROUP2_SUPER_MAGIC)
			return join_path(ret, mounts[i], line + 4) && contains_process(ret, getpid());
	return false;
}

static bool has_in_own_path(const char *text)
{
	FILE *f = fopen("/proc/self/cgroup", "re");
	char line[PATH_MAX];
	bool found = false;

	if (!f)
		return false;
	while (!found && fgets(line, sizeof(line), f))
		found = strstr(line, text) != NULL;
	(void)fclose(f);
	return found;
}

bool cgroup_is_service_unit(void)
{
	return has_in_own_path("/p2pos-service@");
}

bool cgroup_is_handler_unit(void)
{
	return has_in_own_path("/p2pos-handler@") || has_in_own_path("/p2pos-shell.service");
}

static int remove_directory(const char *path, const struct stat *st, int type, struct FTW *where)
{
	(void)st;
	(void)where;
	return type == FTW_DP ? rmdir(path) : 0;
}

/* The command may have created cgroups of its own. The kernel refuses to remove one that has processes. */
static void remove_tree(const char *path)
{
	if (rmdir(path) != 0)
		(void)nftw(path, remove_directory, 4, FTW_DEPTH | FTW_PHYS);
}

/* An owner in another PID namespace looks dead, so the lock on cgroup.kill decides. */
static void remove_if_unlocked(const char *path)
{
	int fd = open_file(path, "cgroup.kill", O_WRONLY);

	if (fd < 0)
		return;
	if (flock(fd, LOCK_EX | LOCK_NB) == 0)
		remove_tree(path);
	close(fd);
}

static void remove_stale_cgroups(const char *parent)
{
	DIR *dir = opendir(parent);
	const struct dirent *e;
	char path[PATH_MAX];

	if (!dir)
		return;
	while ((e = readdir(dir))) {
		long owner;

		if (strncmp(e->d_name, PREFIX, strlen(PREFIX)) != 0)
			continue;
		owner = number_first(e->d_name + strlen(PREFIX));
		if (owner > 0 && kill((pid_t)owner, 0) != 0 && errno == ESRCH && join_path(path, parent, e->d_name))
			remove_if_unlocked(path);
	}
	(void)closedir(dir);
}

/* Below a threaded cgroup, a new one cannot take processes. */
static bool is_domain(const char *dir)
{
	char type[16] = "";
	int fd = open_file(dir, "cgroup.type", O_RDONLY);

	if (fd < 0)
		return false;
	(void)!read(fd, type, sizeof(type) - 1);
	close(fd);
	return strcmp(type, "domain\n") == 0;
}

struct cgroup cgroup_create(const char *name)
{
	char parent[PATH_MAX], path[PATH_MAX];
	struct cgroup g = CGROUP_NONE;

	/* Moving a process needs write access to cgroup.procs of the common ancestor. */
	if (!find_own_cgroup(parent) || !join_path(path, parent, "cgroup.procs") || access(path, W_OK) != 0)
		return g;
	remove_stale_cgroups(parent);
	if (snprintf(path, sizeof(path), "%s/" PREFIX "%d-%s", parent, (int)getpid(), name) >= (int)sizeof(path) ||
		mkdir(path, 0755) != 0)
		return g;
	(void)chmod(path, 0755); /* despite our umask: runtimes read their limits from their own cgroup */
	g.path = xstrdup(path);
	g.kill_fd = open_file(path, "cgroup.kill", O_WRONLY);
	g.events_fd = open_file(path, "cgroup.events", O_RDONLY);
	if (g.kill_fd < 0 || g.events_fd < 0 || flock(g.kill_fd, LOCK_EX | LOCK_NB) != 0 || !is_domain(path))
		cgroup_remove(&g);
	return g;
}

int cgroup_add(const struct cgroup *g, pid_t pid)
{
	int fd, err;

	if (!g->path)
		return 0;
	fd = open_file(g->path, "cgroup.procs", O_WRONLY);
	if (fd < 0)
		return errno;
	err = dprintf(fd, "%d", (int)pid) < 0 ? errno : 0;
	close(fd);
	return err;
}

static bool has_name(const char *path, const char *name)
{
	const char *base = strrchr(path, '/') + 1;
	const char *dash = strncmp(base, PREFIX, strlen(PREFIX)) == 0 ? strchr(base + strlen(PREFIX), '-') : NULL;

	return dash && strcmp(dash + 1, name) == 0;
}

/* A new process starts in the cgroup of its parent. So the tree is complete after a pass that had nothing to move. */
static bool add_tree(char *path, pid_t pid)
{
	struct cgroup own = {path, -1, -1};
	bool is_complete = false;

	if (cgroup_add(&own, pid))
		return false;
	for (int pass = 0; pass < ADOPT_PASSES && !is_complete; pass++) {
		struct tree t = tree_scan_below(pid);

		is_complete = true;
		for (size_t i = 0; i < t.count; i++)
			if (!contains_process(path, t.at[i].pid) && cgroup_add(&own, t.at[i].pid) != ESRCH)
				is_complete = false;
		tree_deinit(&t);
	}
	return is_complete;
}

bool cgroup_adopt(const char *name, pid_t pid)
{
	char path[PATH_MAX];

	return find_own_cgroup(path) && has_name(path, name) && add_tree(path, pid);
}

/* systemd-run can only put a new process into a scope. That process moves us in, and the scope lasts until it is empty.
 */
bool cgroup_move_to_scope(void)
{
	static const char script[] = "own=$(sed -n 's/^0:://p' /proc/self/cgroup); "
				     "for top in /sys/fs/cgroup/unified /sys/fs/cgroup; do "
				     "[ ! -f \"$top$own/cgroup.procs\" ] || exec echo $0 >\"$top$own/cgroup.procs\"; "
				     "done; exit 1";
	char path[PATH_MAX], pid[16];
	const char *const argv[] = {"systemd-run", "--scope", "--quiet", "--collect", "--property=Delegate=yes",
		"--description=Processes started by a P2POS command", "/bin/sh", "-c", script, pid, NULL};

	(void)snprintf(pid, sizeof(pid), "%d", (int)getpid());
	return child_run((char *const *)argv, SCOPE_MS).code == 0 && find_own_cgroup(path) && add_tree(path, getpid());
}

void cgroup_kill(const struct cgroup *g)
{
	if (g->path)
		(void)!write(g->kill_fd, "1", 1); /* cgroup_is_populated() shows whether it worked */
}

void cgroup_evict_killed(const struct cgroup *g)
{
	char path[PATH_MAX], line[32];
	FILE *f = g->path && join_path(path, g->path, "cgroup.procs") ? fopen(path, "re") : NULL;

	if (!f)
		return;
	/* The kill follows each read, so that no process leaves without it. */
	if (join_path(path, g->path, ".."))
		while (fgets(line, sizeof(line), f) && write(g->kill_fd, "1", 1) == 1)
			(void)cgroup_add(&(struct cgroup){path, -1, -1}, (pid_t)number_first(line));
	(void)fclose(f);
}

bool cgroup_is_populated(const struct cgroup *g)
{
	char text[128] = "";

	if (!g->path)
		return false;
	if (pread(g->events_fd, text, sizeof(text) - 1, 0) < 0)
		return errno != ENODEV; /* removed, which only an empty cgroup can be */
	return !strstr(text, "populated 0");
}

void cgroup_remove(struct cgroup *g)
{
	if (g->kill_fd >= 0)
		close(g->kill_fd);
	if (g->events_fd >= 0)
		close(g->events_fd);
	if (g->path)
		remove_tree(g->path);
	free(g->path);
	*g = CGROUP_NONE;
}
