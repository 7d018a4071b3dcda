/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/shared_job.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/supervisor/netlink/name_lock.h"

bool turn_take(struct turn *t, const struct turn_job *job, mono_t now)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	char subject[2 * 16 + 1] = "";
	int fd = -1, length, error;

	assert(job->size <= 16);
	for (size_t i = 0; i < job->size; i++)
		(void)snprintf(subject + 2 * i, 3, "%02x", job->subject[i]);
	length = snprintf(at.sun_path + 1, sizeof(at.sun_path) - 1, "p2pos/turn_%.12s/%u/%s/%" PRId64 "/%" PRId64,
		job->name, job->index, subject, job->period_ms, now.ns / (job->period_ms * NS_PER_MS));
	error = name_lock_take(&at, (socklen_t)(sizeof(at.sun_family) + 1 + (size_t)length), &fd);
	if (error)
		return error != EBUSY;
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
