/* SPDX-License-Identifier: Apache-2.0 */
/* health.h: schedules one check, and turns its results into a verdict.
 *
 * As in HAProxy, `fall` failures in a row change the verdict to failing, and `rise` successes in a row change it back.
 * The first result after a reset decides at once, unless the check awaits a start: then only a success decides, and
 * the check is repeated sooner than the interval, so that a quick start is noticed quickly. */
#ifndef P2POS_SERVICE_HEALTH_H
#define P2POS_SERVICE_HEALTH_H

#include "proto/base/clock.h"

#define HEALTH_FIRST_RETRY_MS 20 /* while a start is awaited; doubles up to the interval */

enum health_verdict { HEALTH_UNKNOWN, HEALTH_PASSING, HEALTH_FAILING };

struct health_opts {
	int64_t interval_ms; /* from the start of one run to the start of the next */
	unsigned fall, rise;
};

/* Zeroed is reset, and due. */
struct health {
	enum health_verdict verdict;
	bool is_running;
	mono_t due; /* of the next run */
	mono_t failed_at; /* the start of the first run that has failed since the last success; MONO_ZERO if none has */

	/* Private. */
	unsigned streak; /* results in a row that contradict the verdict */
	int64_t retry_ms;
	mono_t started_at;
};

void health_begin(struct health *h, mono_t now);
void health_finish(struct health *h, const struct health_opts *o, bool passed, bool awaits_start);

#endif
