/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/route/guard.h"

#include <errno.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "cli/process/child.h"
#include "cli/process/subreaper.h"
#include "cli/supervisor/resource/route/fib.h"
#include "config/protection.h"

#define REPEAT_MS 50

/* The timer is never read, so the removal is repeated until the supervisor sets it again. That covers a supervisor
 * that was paused between its test of the deadline and an addition. */
static _Noreturn void run_guard(int fd, int timer, const struct route_spec *spec)
{
	struct pollfd events[] = {{.fd = fd, .events = POLLIN}, {.fd = timer, .events = POLLIN}};
	struct mnl_socket *requests = fib_open();

	if (!requests)
		_exit(1);
	(void)setsid(); /* a signal to the supervisor's process group must not stop it */
	(void)prctl(PR_SET_NAME, "p2pos-route");
	protection_lock_memory();
	while (!events[0].revents) {
		if (poll(events, 2, -1) <= 0)
			continue;
		(void)fib_remove(requests, spec, &(struct fib_hop){.gateway = spec->gateway});
		(void)poll(NULL, 0, events[0].revents ? 0 : REPEAT_MS);
	}
	_exit(0);
}

static int start_guard(struct route_guard *g, const struct route_spec *spec)
{
	pid_t pid;

	if (g->fd >= 0)
		close(g->fd);
	g->fd = -1;
	pid = helper_fork(true, &g->fd);
	if (pid < 0)
		return errno;
	if (pid == 0)
		run_guard(g->fd, g->timer, spec);
	child_adopt_helper(pid);
	return 0;
}

int route_guard_arm(struct route_guard *g, const struct route_spec *spec, int64_t remove_at)
{
	const int64_t at = remove_at > 0 ? remove_at : 1; /* zero would disarm the timer */
	const struct itimerspec time = {.it_value = {.tv_sec = at / NS_PER_SEC, .tv_nsec = at % NS_PER_SEC}};

	if (g->timer < 0)
		g->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
	if (g->timer < 0)
		return errno;
	if (timerfd_settime(
		    g->timer, TFD_TIMER_ABSTIME, remove_at == INT64_MAX ? &(struct itimerspec){0} : &time, NULL))
		return errno;
	if (g->fd < 0)
		return start_guard(g, spec);
	if (recv(g->fd, &(char){0}, 1, MSG_DONTWAIT) == 0) /* it was killed */
		return start_guard(g, spec);
	return 0;
}

void route_guard_deinit(struct route_guard *g)
{
	if (g->fd >= 0)
		close(g->fd);
	if (g->timer >= 0)
		close(g->timer);
	*g = ROUTE_GUARD_INIT;
}
