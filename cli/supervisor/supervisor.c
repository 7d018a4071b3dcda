/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "proto/base/clock.h"
#include "proto/base/err.h"

#define REST_NS (NS_PER_SEC / 2) /* for what the command left behind, between SIGTERM and SIGKILL */

int64_t keeper_now(void)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_BOOTTIME, &t); /* Linux has it since 2.6.39 */
	return t.tv_sec * NS_PER_SEC + t.tv_nsec;
}

/* ---- the command itself ---- */

/* A group that has the terminal hands it to another. */
static void hand_terminal(pid_t from, pid_t to)
{
	int tty = open("/dev/tty", O_RDWR | O_CLOEXEC);

	if (tty >= 0 && tcgetpgrp(tty) == from)
		(void)tcsetpgrp(tty, to); /* SIGTTOU is ignored here */
	if (tty >= 0)
		close(tty);
}

static _Noreturn void run_command(char *const *argv)
{
	static const int usual[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTTOU, SIGTTIN, SIGPIPE, SIGCHLD};

	sigset_t none;

	sigemptyset(&none);
	(void)setpgid(0, 0);
	hand_terminal(getpgid(getppid()), getpid());
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (size_t i = 0; i < sizeof(usual) / sizeof(usual[0]); i++)
		(void)signal(usual[i], SIG_DFL);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	execvp(argv[0], argv);
	fprintf(stderr, "p2posctl: %s: %s\n", argv[0], strerror(errno));
	_exit(errno == ENOENT ? 127 : 126);
}

/* ---- everything that it started ---- */

/* The parent of a process; 0 when there is none such. */
static pid_t parent_of(pid_t pid)
{
	char path[40], text[512], *after;
	ssize_t n;
	int fd;

	(void)snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return 0;
	n = read(fd, text, sizeof(text) - 1);
	close(fd);
	if (n <= 0)
		return 0;
	text[n] = '\0';
	after = strrchr(text, ')'); /* a name may have spaces and brackets */
	return after && strlen(after) > 4 ? (pid_t)strtol(after + 4, NULL, 10) : 0;
}

/* Signals each child of ours (the command, and what its dead parents left to us) but those of the group that
 * has been signalled already: many programs take a second SIGTERM for "at once". */
static void signal_children(int signum, pid_t but_group)
{
	char path[64], text[4096], *at = text, *end;
	ssize_t n;
	int fd;

	(void)snprintf(path, sizeof(path), "/proc/self/task/%d/children", (int)getpid());
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = fd >= 0 ? read(fd, text, sizeof(text) - 1) : -1;
	if (fd >= 0)
		close(fd);
	if (n <= 0)
		return;
	text[n] = '\0';
	for (long pid = strtol(at, &end, 10); end != at; at = end, pid = strtol(at, &end, 10))
		if (parent_of((pid_t)pid) == getpid() && getpgid((pid_t)pid) != but_group)
			(void)kill((pid_t)pid, signum);
}

struct kept {
	pid_t command;
	int status;
	bool is_over, is_told; /* the command has ended; all were asked to end */
	bool was_cut;          /* …while the command ran */
	struct keeper_times t;
};

static void end_all(const struct kept *k, int signum)
{
	(void)kill(-k->command, signum);
	signal_children(signum, k->command);
	if (signum == SIGTERM) /* whoever is stopped could not hear it */
		(void)kill(-k->command, SIGCONT);
}

/* Returns whether children are left. */
static bool reap(struct kept *k)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
		if (pid == k->command) {
			k->status = status;
			k->is_over = true;
			k->is_told = false;
			/* What it left behind ends, too. */
			k->t.term_at = 0;
			if (k->t.kill_at > keeper_now() + REST_NS)
				k->t.kill_at = keeper_now() + REST_NS;
		}
	return pid == 0;
}

static void mind(struct kept *k)
{
	int64_t now = keeper_now();

	if (now >= k->t.kill_at)
		end_all(k, SIGKILL);
	else if (now >= k->t.term_at && !k->is_told)
		end_all(k, SIGTERM);
	k->is_told = now >= k->t.term_at;
	k->was_cut |= k->is_told && !k->is_over;
}

static int wait_ms(const struct kept *k)
{
	int64_t at = k->is_told ? k->t.kill_at : k->t.term_at, left = at - keeper_now();

	if (left <= 0)
		return 10; /* killed, and not reaped yet */
	return left > 3600 * NS_PER_SEC ? 3600 * 1000 : (int)(left / NS_PER_MS) + 1;
}

static _Noreturn void keep(int fd, char *const *argv, struct keeper_times t)
{
	struct kept k = {.t = t};
	struct pollfd p[2] = {{.fd = fd, .events = POLLIN}};
	struct signalfd_siginfo told;
	sigset_t child, all;
	bool left = true;

	/* Whatever a terminal or a service manager sends to all of us is for our parent to judge. */
	for (int s = 1; s < 32; s++)
		if (s != SIGCHLD)
			(void)signal(s, SIG_IGN);
	(void)signal(SIGCHLD, SIG_DFL);
	sigemptyset(&child);
	sigaddset(&child, SIGCHLD);
	(void)sigprocmask(SIG_SETMASK, &child, NULL);
	p[1] = (struct pollfd){.fd = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK), .events = POLLIN};
	(void)prctl(PR_SET_CHILD_SUBREAPER, 1);
	sigfillset(&all);
	(void)sigprocmask(SIG_SETMASK, &all, NULL); /* what it is told before it listens waits for it */
	k.command = fork();
	if (k.command == 0)
		run_command(argv);
	(void)sigprocmask(SIG_SETMASK, &child, NULL);
	if (k.command < 0)
		_exit(126);
	(void)setpgid(k.command, k.command);
	while (left) {
		struct keeper_times fresh;
		ssize_t n;

		mind(&k);
		(void)poll(p, 2, wait_ms(&k));
		n = p[0].revents ? read(fd, &fresh, sizeof(fresh)) : -1;
		if (n == sizeof(fresh) && !k.is_over) {
			k.t = fresh;
		} else if (n == 0) { /* our parent is gone: nobody knows any more what may run */
			k.t = (struct keeper_times){0, 0};
			p[0].fd = -1;
		}
		while (read(p[1].fd, &told, sizeof(told)) > 0)
			;
		left = reap(&k);
	}
	hand_terminal(k.command, getpgrp());
	if (k.was_cut)
		(void)!write(fd, "", 1); /* whoever started us may be gone */
	_exit(WIFEXITED(k.status) ? WEXITSTATUS(k.status) : 128 + WTERMSIG(k.status));
}

/* ---- the parent ---- */

int keeper_start(struct keeper *k, char *const *argv, struct keeper_times t)
{
	sigset_t all, before;
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return P2P_ERR_IO;
	(void)fflush(NULL);
	sigfillset(&all);
	(void)sigprocmask(SIG_SETMASK, &all, &before); /* a signal must not find it half made */
	k->pid = fork();
	if (k->pid == 0) {
		close(pair[0]);
		keep(pair[1], argv, t);
	}
	(void)sigprocmask(SIG_SETMASK, &before, NULL);
	close(pair[1]);
	if (k->pid < 0) {
		close(pair[0]);
		return P2P_ERR_IO;
	}
	k->fd = pair[0];
	return 0;
}

void keeper_set(struct keeper *k, struct keeper_times t)
{
	/* It fails when the command has just ended, which keeper_wait() finds out. */
	(void)send(k->fd, &t, sizeof(t), MSG_NOSIGNAL | MSG_DONTWAIT);
}

int keeper_wait(struct keeper *k)
{
	int status = 0;
	ssize_t n;
	char cut;

	while (waitpid(k->pid, &status, 0) < 0 && errno == EINTR)
		;
	do /* that it left new times unread is said first */
		n = read(k->fd, &cut, sizeof(cut));
	while (n < 0 && (errno == ECONNRESET || errno == EINTR));
	k->was_cut = n == sizeof(cut);
	close(k->fd);
	k->fd = -1;
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
