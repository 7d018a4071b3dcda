/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/monitor_link.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/supervisor/process/child.h"
#include "cli/ui/out.h"

#define RESTART_NS (5 * NS_PER_SEC)
#define LINE_SIZE  1024 /* a longer line is cut */

void monitor_link_init(struct monitor_link *l, char **argv)
{
	*l = (struct monitor_link){.fd = -1, .wakeup = argv ? 0 : INT64_MAX, .argv = argv};
}

void monitor_link_deinit(struct monitor_link *l)
{
	if (l->fd >= 0)
		child_stop_worker(l->pid, l->fd);
	l->fd = -1;
}

static void exec_monitor(void *arg, int fd)
{
	const struct monitor_link *l = arg;
	sigset_t none;

	sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (dup2(fd, STDOUT_FILENO) >= 0 && dup2(fd, STDERR_FILENO) >= 0)
		execvp(l->argv[0], l->argv);
}

bool monitor_link_step(struct monitor_link *l, const struct cli *c)
{
	char line[LINE_SIZE] = "";
	ssize_t len;

	if (l->fd < 0) {
		if (process_now() >= l->wakeup) {
			l->pid = child_start_worker(exec_monitor, l, &l->fd);
			l->wakeup = l->pid < 0 ? process_now() + RESTART_NS : INT64_MAX;
		}
		return false;
	}
	len = recv(l->fd, line, sizeof(line) - 1, MSG_DONTWAIT);
	if (len < 0 && (errno == EAGAIN || errno == EINTR))
		return false;
	line[strcspn(line, "\n")] = '\0';
	if (pg_status_decode(line, &l->status))
		return true;
	if (len > 0) {
		out_note(c, "%s", line);
		return false;
	}
	monitor_link_deinit(l);
	l->wakeup = process_now() + RESTART_NS;
	l->status = (struct pg_status){.role = PG_STATUS_UNAVAILABLE};
	return true;
}
