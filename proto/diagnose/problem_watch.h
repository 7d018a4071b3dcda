/* SPDX-License-Identifier: Apache-2.0 */
/* problem_watch.h: decides when a problem has lasted long enough for a notification, and when it has ended.
 *
 *   (unknown) -- listed, and notifies --> PENDING -- after the wait of its row --> REPORTED -- not listed --> ENDING
 *
 * A PENDING problem is forgotten as soon as it no longer notifies. An ENDING one is REPORTED again if it returns within
 * PROBLEM_WATCH_END_MS, so a flapping problem is one incident.
 *
 * The owner calls problem_watch_update() once a minute and at problem_watch_deadline(), and then pulls
 * problem_watch_next() until that returns false. It stores the reported problems, so that a restart neither repeats a
 * beginning nor loses an end. */
#ifndef P2POS_DIAGNOSE_PROBLEM_WATCH_H
#define P2POS_DIAGNOSE_PROBLEM_WATCH_H

#include <jansson.h>

#include "proto/base/clock.h"
#include "proto/diagnose/problem_scan.h"
#include "proto/p2pos/history_problem.h"

#define PROBLEM_WATCH_MAX        256 /* a further problem is not watched until another has ended */
#define PROBLEM_WATCH_END_MS     30000
#define PROBLEM_WATCH_RECHECK_MS 10000 /* in the last minute before a change, so that two short faults are not one */

/* All zero is a valid initial state. */
struct problem_watch {
	struct watched_problem *at;
	size_t count;
	mono_t updated_at;
};

struct problem_change {
	bool has_ended;
	struct history_problem problem; /* an end has the text of the beginning */
};

/* Takes a problem that an earlier run has reported. */
void problem_watch_restore(struct problem_watch *w, const struct history_problem *problem);
void problem_watch_update(struct problem_watch *w, const struct problem_scan *scan, mono_t now);
bool problem_watch_next(struct problem_watch *w, struct problem_change *ret);
/* MONO_NEVER while no change is near. */
mono_t problem_watch_deadline(const struct problem_watch *w);
void problem_watch_deinit(struct problem_watch *w);

#endif
