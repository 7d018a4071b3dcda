/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/turn.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

bool turn_take(struct turn *t, const struct turn_job *job, mono_t now)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	char subject[2 * 16 + 1] = "";
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), length;
	bool is_taken;

	assert(job->size <= 16);
	if (fd < 0)
		return true;
	for (size_t i = 0; i < job->size; i++)
		(void)snprintf(subject + 2 * i, 3, "%02x", job->subject[i]);
	length = snprintf(at.sun_path + 1, sizeof(at.sun_path) - 1, "p2pos/%.12s/%u/%s/%" PRId64 "/%" PRId64, job->name,
		job->index, subject, job->period_ms, now.ns / (job->period_ms * NS_PER_MS));
	if (bind(fd, (const struct sockaddr *)&at, (socklen_t)(sizeof(at.sun_family) + 1 + (size_t)length)) != 0) {
		is_taken = errno == EADDRINUSE;
		close(fd);
		return !is_taken;
	}
	turn_release(t);
	*t = (struct turn){true, fd};
	return true;
}

void turn_release(struct turn *t)
{
	if (t->is_held)
		close(t->fd);
	t->is_held = false;
}
