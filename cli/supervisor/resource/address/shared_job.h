/* SPDX-License-Identifier: Apache-2.0 */
/* shared_job.h: lets one of a server's supervisors do a periodic job for all of them.
 *
 * Each period of a job has a lock (name_lock.h), and the first supervisor to take it has the turn. There is no leader
 * to replace: one that freezes or dies has only the lock of a period that passes. */
#ifndef P2POS_SUPERVISOR_ADDRESS_SHARED_JOB_H
#define P2POS_SUPERVISOR_ADDRESS_SHARED_JOB_H

#include <stddef.h>

#include "proto/base/clock.h"

/* It begins zeroed. */
struct turn {
	bool is_held;
	int fd;
};

struct turn_job {
	const char *name;
	unsigned index;         /* of the interface */
	const uint8_t *subject; /* an address of at most 16 bytes */
	size_t size;
	int64_t period_ms;
};

/* Returns false if a supervisor, even this one, has taken the turn of this period. Otherwise it returns true, also
 * after an error, because a job that is done twice does no harm. */
bool turn_take(struct turn *t, const struct turn_job *job, mono_t now);
void turn_release(struct turn *t);

/* When the current period began. */
static inline mono_t turn_find_start(int64_t period_ms, mono_t now)
{
	return mono_add_ms(mono_next_period(now, period_ms), -period_ms);
}

#endif
