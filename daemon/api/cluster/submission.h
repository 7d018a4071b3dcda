/* SPDX-License-Identifier: Apache-2.0 */
/* submission.h: has the voters order a snapshot that a non-member has pushed (authority_needs_reservation()). */
#ifndef P2POS_API_SUBMISSION_H
#define P2POS_API_SUBMISSION_H

#include "daemon/control/control.h"
#include "proto/cluster/core.h"

/* The core has verified `json`. The verdict, with `token`, is reported once: now, or at the latest in control_close(). */
void submission_start(struct control *c, struct bytes json, uint64_t token,
	void (*on_verdict)(void *arg, const struct core_verdict *v), void *arg);

#endif
