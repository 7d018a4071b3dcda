/* SPDX-License-Identifier: Apache-2.0 */
/* stall.h: turns a wait without progress into an alert.
 *
 * It serves the waits that have no timeout of their own. The owner lists everything that waits at present, with
 * stalls_observe(), and then calls stalls_end_round(). A wait that a round omits has ended. So the code that waits
 * needs no timer, and cannot forget to cancel one. limits.md lists all waits. */
#ifndef P2POS_DIAGNOSE_STALL_H
#define P2POS_DIAGNOSE_STALL_H

#include <jansson.h>
#include <stdint.h>

#include "proto/base/clock.h"
#include "proto/view/alert.h"

#define STALL_ALERTS_MAX 8 /* of one kind; further ones appear as these end */

enum stall_kind {
	STALL_APPROVER, /* the subject is the invitation */
	STALL_MEMBER,   /* its name */
	STALL_COMMAND,  /* the topic */
	STALL_FILE,     /* the ID of the offer */
	STALL_VOTERS,   /* this and the following have no subject */
	STALL_LEAVE,
	STALL_CERTIFICATE,
	STALL_DRAIN,
	STALL_HOOK,
	STALL_KIND_COUNT
};

/* A zeroed one is empty. It holds only the waits of two rounds, so their sources limit its size. */
struct stalls {
	json_t *last[STALL_KIND_COUNT], *present[STALL_KIND_COUNT]; /* by subject: [progress, since in ns] */
};

/* Any change of `progress` starts the time again, at `since`. `subject` is UTF-8, or "" for none. */
void stalls_observe(struct stalls *s, enum stall_kind kind, const char *subject, int64_t progress, mono_t since);
/* Appends an alert of node.status for each wait that has reached its limit. */
void stalls_end_round(struct stalls *s, mono_t now, struct view_alerts *alerts);
void stalls_deinit(struct stalls *s);

#endif
