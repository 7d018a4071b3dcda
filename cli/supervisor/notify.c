/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/notify.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "config/file.h"
#include "proto/base/mem.h"

#define PINGS_PER_TIMEOUT 3
#define STATUS_SIZE       512

#define STORED_NAME "fence"
#define STORE       "FDSTORE=1\nFDPOLL=0\nFDNAME=" STORED_NAME
#define DISCARD     "FDSTOREREMOVE=1\nFDNAME=" STORED_NAME

#define DROP_IN_DIR "/etc/systemd/system/p2pos-service@.service.d"
#define DROP_IN     DROP_IN_DIR "/50-fd-store.conf"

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

/* systemd 255 and 256 can abort as PID 1 if a unit with a stored descriptor loses FileDescriptorStoreMax=, as in a
 * downgrade (https://github.com/systemd/systemd/issues/35288). The sandbox has no bus on which to read the version. */
static bool has_store_bug(void)
{
	glob_t found = {0};
	int result = glob("/usr/{lib,lib64,lib/*-linux-*}/systemd/libsystemd-core-25[56]*", GLOB_BRACE, NULL, &found);

	globfree(&found);
	return result != GLOB_NOMATCH;
}

static bool is_store_unsafe(void)
{
	return has_store_bug() && access(DROP_IN, F_OK) != 0;
}

bool notifier_write_drop_in(void)
{
	static const char text[] = "# Written by p2pos. Without it, a downgrade can crash systemd 255 and 256.\n"
				   "[Service]\nFileDescriptorStoreMax=1\n";

	if (!is_store_unsafe())
		return false;
	if (mkdir(DROP_IN_DIR, 0755) == 0)
		(void)chmod(DROP_IN_DIR, 0755); /* despite the umask */
	return file_replace(DROP_IN, bytes_str(text), 0644) == 0;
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
	(void)notifier_write_drop_in(); /* for a sandboxed unit, sandbox_update() has done it */
	if (is_store_unsafe())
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
