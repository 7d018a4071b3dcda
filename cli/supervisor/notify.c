/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/notify.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define PINGS_PER_TIMEOUT 3
#define STATUS_SIZE       512

#define STORED_NAME "fence"
#define STORE       "FDSTORE=1\nFDPOLL=0\nFDNAME=" STORED_NAME
#define DISCARD     "FDSTOREREMOVE=1\nFDNAME=" STORED_NAME

static int take_inherited(void)
{
	const char *names = getenv("LISTEN_FDNAMES");

	if (!names || strcmp(names, STORED_NAME) != 0)
		return -1;
	return sd_listen_fds(1) == 1 ? SD_LISTEN_FDS_START : -1;
}

void notifier_init(struct notifier *n)
{
	const char *socket = getenv("NOTIFY_SOCKET");
	uint64_t timeout_us = 0;

	*n = (struct notifier){.wakeup = INT64_MAX, .socket = socket ? xstrdup(socket) : NULL};
	n->inherited = take_inherited();
	(void)unsetenv("NOTIFY_SOCKET");
	if (sd_watchdog_enabled(1, &timeout_us) > 0 && timeout_us < INT64_MAX / 2000) {
		n->interval_ns = (int64_t)timeout_us * 1000 / PINGS_PER_TIMEOUT;
		n->wakeup = 0;
	}
}

void notifier_deinit(struct notifier *n)
{
	if (n->has_stored)
		notifier_send(n, DISCARD);
	if (n->inherited >= 0) /* the start has failed early, so systemd keeps it for the next attempt */
		close(n->inherited);
	free(n->socket);
	n->socket = NULL;
}

void notifier_send(const struct notifier *n, const char *text)
{
	if (n->socket && setenv("NOTIFY_SOCKET", n->socket, 1) == 0)
		(void)sd_notify(1, text); /* the 1 removes the variable again */
}

void notifier_set_status(const struct notifier *n, const char *line)
{
	char text[STATUS_SIZE];

	/* A second line would be read as another assignment. */
	(void)snprintf(text, sizeof(text), "STATUS=%.*s", (int)strcspn(line, "\n"), line);
	notifier_send(n, text);
}

void notifier_store(struct notifier *n, int fd)
{
	if (n->inherited >= 0) {
		n->has_stored = fd >= 0;
		if (!n->has_stored)
			notifier_send(n, DISCARD);
		close(n->inherited);
		n->inherited = -1;
		return;
	}
	if (fd < 0 || !n->socket)
		return;
	if (setenv("NOTIFY_SOCKET", n->socket, 1) == 0)
		n->has_stored = sd_pid_notify_with_fds(0, 1, STORE, &fd, 1) > 0;
}

void notifier_step(struct notifier *n, int64_t now)
{
	if (now < n->wakeup)
		return;
	n->wakeup = now + n->interval_ns;
	notifier_send(n, "WATCHDOG=1");
}
