/* SPDX-License-Identifier: Apache-2.0 */
/* validator.h: repeats the validation of a service while nothing starts or stops.
 *
 * A validation may block, so it runs in a child process. Poll `child.fd` for POLLIN until validator_wakeup(), then call
 * validator_step(). Times are on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_VALIDATOR_H
#define P2POS_SUPERVISOR_VALIDATOR_H

#include "cli/supervisor/routing.h"

struct validator {
	struct plan_finding finding; /* the last one that counts */
	bool has_result;             /* until then, the daemon keeps that of the last supervisor */
	int64_t served;              /* the last request that `finding` answers */
	struct routing routing;
	struct child child;

	/* Private. */
	const struct plan *plan;
	const struct cli *c;
	const struct view_service *view;
	int64_t due_at;
	int64_t begun; /* the last request when the child began */
	bool is_suspended, has_failed, is_confirming, has_finding;
	bool is_running; /* the service, when the child began */
};

void validator_init(struct validator *v, const struct plan *plan, const struct cli *c, const struct view_service *view);
void validator_deinit(struct validator *v);

/* A new `request` asks for a validation that begins after it. Returns true if `finding` has changed. */
bool validator_step(struct validator *v, enum report_state state, int64_t request);
int64_t validator_wakeup(const struct validator *v);

#endif
