/* SPDX-License-Identifier: Apache-2.0 */
/* status_log.h: logs the state of a supervisor, each fact when it changes. */
#ifndef P2POS_SUPERVISOR_STATUS_LOG_H
#define P2POS_SUPERVISOR_STATUS_LOG_H

#include "cli/supervisor/notify.h"
#include "cli/supervisor/plan.h"

/* Private: the facts as they were last logged. */
struct status_log {
	const struct cli *c;
	bool definitions_differ, is_paused, lacks_quorum, misses_tiebreaker, has_hook_failed;
	enum report_state state;
	uint64_t token;
	char reason[POLICY_TEXT_SIZE];
};

#define STATUS_LOG_INIT(cli) {.c = (cli), .state = REPORT_STOPPED}

/* Also sets the status of the unit. Returns whether the state, the token or the reason has changed. */
bool status_log_state(struct status_log *l, const struct policy_status *s, const struct notifier *notifier);
void status_log_view(struct status_log *l, const struct view_service *s);
void status_log_quorum(struct status_log *l, bool lacks_quorum, const char *reason);
/* `silence` is NULL while the tiebreaker answers. */
void status_log_tiebreaker(struct status_log *l, const char *silence);
/* After each run of the hook. `error` is NULL if it succeeded. */
void status_log_hook(struct status_log *l, const char *error);
/* After each change of the finding. */
void status_log_finding(struct status_log *l, const struct plan_finding *f);

#endif
