/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/process/tree.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "proto/base/number.h"

#define FIELDS_TO_THREADS 15 /* in /proc/PID/stat, from the field after pgrp to num_threads */

static bool read_process(pid_t pid, struct tree_entry *ret)
{
	char path[40], text[512];
	const char *at;
	long threads = 0;
	ssize_t n;
	int fd;

	(void)snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	n = read(fd, text, sizeof(text) - 1);
	close(fd);
	text[n > 0 ? n : 0] = '\0';
	at = strrchr(text, ')'); /* the name may contain spaces and parentheses */
	if (!at || strlen(at) < 4)
		return false;
	ret->pid = pid;
	ret->is_sudo = strstr(text, " (sudo) ") || strstr(text, " (doas) ");
	ret->state = at[2];
	at += 3;
	ret->parent = (pid_t)number_next(&at);
	ret->group = (pid_t)number_next(&at);
	for (int i = 0; i < FIELDS_TO_THREADS; i++)
		threads = number_next(&at);
	/* A process whose main thread has exited shows as a zombie while its other threads run. */
	if (ret->state == 'Z' && threads > 1)
		ret->state = 'S';
	return true;
}

static bool is_own_proc(void)
{
	char link[16] = "";

	return readlink("/proc/self", link, sizeof(link) - 1) > 0 && number_first(link) == getpid();
}

static struct tree read_all_processes(void)
{
	DIR *dir = is_own_proc() ? opendir("/proc") : NULL;
	const struct dirent *e;
	struct tree all = {0};
	size_t size = 0;

	if (!dir)
		return all;
	while ((e = readdir(dir))) {
		pid_t pid = (pid_t)number_first(e->d_name);

		if (all.count == size) {
			size = size ? 2 * size : 256;
			all.at = xrealloc(all.at, size * sizeof(*all.at));
		}
		if (pid > 0 && read_process(pid, &all.at[all.count]))
			all.count++;
	}
	(void)closedir(dir);
	return all;
}

static bool contains(const struct tree *t, pid_t pid)
{
	for (size_t i = 0; t && i < t->count; i++)
		if (t->at[i].pid == pid)
			return true;
	return false;
}

static struct tree scan(pid_t root, const struct tree *except, bool (*is_excepted)(pid_t pid))
{
	struct tree t = read_all_processes();
	size_t found = 0, live = 0;

	/* Breadth-first search in place: descendants move to the front of the array. */
	for (size_t visited = 0; visited <= found; visited++) {
		pid_t parent = visited == 0 ? root : t.at[visited - 1].pid;

		for (size_t i = found; i < t.count; i++) {
			struct tree_entry p = t.at[i];

			if (p.parent == parent && !contains(except, p.pid) && !(is_excepted && is_excepted(p.pid))) {
				t.at[i] = t.at[found];
				t.at[found++] = p;
			}
		}
	}
	for (size_t i = 0; i < found; i++)
		if (t.at[i].state != 'Z')
			t.at[live++] = t.at[i];
	t.count = live;
	return t;
}

struct tree tree_scan(const struct tree *except)
{
	return tree_scan_except(except, NULL);
}

struct tree tree_scan_except(const struct tree *except, bool (*is_excepted)(pid_t pid))
{
	return scan(getpid(), except, is_excepted);
}

struct tree tree_scan_below(pid_t root)
{
	return scan(root, NULL, NULL);
}

void tree_signal(const struct tree *t, pid_t group, int signum)
{
	/* Errors are ignored: callers wait until the processes are gone, and report those that stay. */
	if (group)
		(void)kill(-group, signum);
	for (size_t i = 0; i < t->count; i++)
		if (!group || t->at[i].group != group)
			(void)kill(t->at[i].pid, signum);
}

bool tree_is_own_job(void)
{
	struct tree_entry top = {.pid = getpid(), .parent = getppid(), .group = getpgrp()}, parent;
	const char *text = getenv("P2POS_INSTALLER_PID");
	const long installer = number_first(text);

	while (read_process(top.parent, &parent) && (parent.is_sudo || parent.pid == installer))
		top = parent;
	if (getsid(top.pid) == top.pid) /* the terminal was made for this command, as by ssh -t or Ansible */
		return false;
	return top.group == top.pid && tcgetpgrp(STDIN_FILENO) == getpgrp();
}

void tree_deinit(struct tree *t)
{
	free(t->at);
	*t = (struct tree){0};
}
