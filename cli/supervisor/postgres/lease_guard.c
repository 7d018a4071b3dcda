/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/lease_guard.h"

#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/process/adopt.h"
#include "cli/process/descriptors.h"

#define SOCKET_FD 3

struct custodian {
	const struct custodian_opts *opts;
	struct pg_server server;
	pid_t pid;     /* 0: none */
	int tether[2]; /* open while the server is an adopted one */
	bool has_had_server, must_stop;
};

static void close_tether(int tether[2])
{
	for (int i = 0; i < 2; i++) {
		if (tether[i] >= 0)
			close(tether[i]);
		tether[i] = -1;
	}
}

/* PR_SET_PDEATHSIG for a process that is not our child: when one end of a pipe is closed, the kernel signals the owner
 * of the other. This stops the server even if the supervisor, its helper and p2posd are killed together. */
static bool open_tether(int tether[2], pid_t pid)
{
	bool ok = pipe2(tether, O_CLOEXEC) == 0;

	for (int i = 0; i < 2 && ok; i++)
		ok = fcntl(tether[i], F_SETOWN, pid) == 0 && fcntl(tether[i], F_SETSIG, SIGQUIT) == 0 &&
		     fcntl(tether[i], F_SETFL, O_ASYNC) == 0;
	if (!ok)
		close_tether(tether);
	return ok;
}

static void signal_server(struct custodian *c, int signum)
{
	bool is_adopted = c->tether[0] >= 0;

	if (!c->pid)
		return;
	if (is_adopted ? pg_has_process(&c->server, c->pid) : waitpid(c->pid, NULL, WNOHANG) == 0) {
		(void)kill(c->pid, signum);
		return;
	}
	c->pid = 0;
	close_tether(c->tether);
}

static pid_t adopt_standby(struct custodian *c, pid_t pid)
{
	bool ok = pg_has_process(&c->server, pid);

	pg_act_as_owner(&c->server, false);
	ok = ok && adopt_server(c->opts->service, pid);
	pg_act_as_owner(&c->server, true);
	return ok && open_tether(c->tether, pid) ? pid : 0;
}

static pid_t spawn_server(struct pg_server *s, const struct custodian_request *r)
{
	enum { WORDS = 7 };
	char config[PATH_MAX + 16];
	const char *argv[WORDS + PG_MINIMUMS + 1] = {"postgres", "-D", s->datadir, "-c", config, "-c", r->setting};
	pid_t pid;

	(void)snprintf(config, sizeof(config), "config_file=%s", s->config.text);
	for (size_t i = 0; i < r->minimums.count; i++)
		argv[WORDS + i] = r->minimums.options[i];
	pid = pg_spawn(s, &(struct pg_program){argv, .variables = pg_read_environment(s)});
	return pid > 0 ? pid : 0;
}

static void take_server(struct custodian *c, const struct custodian_request *r)
{
	assert(!c->must_stop);
	assert(!c->pid);
	assert(c->tether[0] < 0);
	pg_server_close(&c->server);
	if (!pg_server_open(&c->server, c->opts->datadir))
		return;
	c->pid = r->kind == CUSTODIAN_ADOPT ? adopt_standby(c, r->pid) : spawn_server(&c->server, r);
	if (r->kind == CUSTODIAN_ADOPT && c->pid)
		assert(c->tether[0] >= 0); /* nothing else stops that server if this process dies */
	c->has_had_server = true;
}

/* Returns false once the driver has closed its socket. */
static bool answer_request(struct custodian *c)
{
	struct custodian_request request;
	struct custodian_reply reply = {.must_stop = c->must_stop};

	if (recv(SOCKET_FD, &request, sizeof(request), 0) != sizeof(request))
		return false;
	signal_server(c, request.signum);
	if (request.kind != CUSTODIAN_SIGNAL && !c->pid && !c->must_stop)
		take_server(c, &request);
	reply.pid = c->pid;
	memcpy(reply.error, c->server.error, sizeof(reply.error));
	return send(SOCKET_FD, &reply, sizeof(reply), MSG_NOSIGNAL) == sizeof(reply);
}

static void read_signals(struct custodian *c, int fd)
{
	static const struct itimerval grace = {.it_value.tv_usec = CUSTODIAN_GRACE_MS * 1000L};
	struct signalfd_siginfo info;

	while (read(fd, &info, sizeof(info)) == sizeof(info)) {
		if (info.ssi_signo == SIGCHLD) {
			signal_server(c, 0);
		} else if (info.ssi_signo == SIGALRM) {
			signal_server(c, SIGINT);
		} else if (!c->must_stop) {
			c->must_stop = true;
			(void)setitimer(ITIMER_REAL, &grace, NULL);
		}
	}
}

static int watch_signals(void)
{
	static const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGALRM};
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		sigaddset(&set, signals[i]);
	(void)sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

int custodian_run(const void *opts)
{
	struct custodian c = {.opts = opts, .tether = {-1, -1}};
	struct pollfd fds[] = {{SOCKET_FD, POLLIN, 0}, {-1, POLLIN, 0}};

	(void)prctl(PR_SET_NAME, "p2pos-custodian");
	if (dup2(c.opts->fd, SOCKET_FD) < 0 || fcntl(SOCKET_FD, F_SETFD, FD_CLOEXEC))
		return 1;
	descriptors_close_from(SOCKET_FD + 1);
	fds[1].fd = watch_signals();
	if (fds[1].fd < 0)
		return 1;
	/* After a stop, the lease is kept until the driver has stored the final position of the server. */
	while (!c.must_stop || c.has_had_server) {
		if (poll(fds, 2, -1) < 0)
			continue;
		read_signals(&c, fds[1].fd);
		if (fds[0].revents && !answer_request(&c))
			break;
	}
	return 0;
}
