/* SPDX-License-Identifier: Apache-2.0 */
/* first_checks.h: tells the user who defines a service how its checks fare. A failure is a warning, because the
 * application may be installed later.
 *
 * The --check of a unit or a command runs only where that work runs. Elsewhere it would fail for no fault, and a script
 * that restarts a missing server would start it without the lease. */
#ifndef P2POS_SUPERVISOR_FIRST_CHECKS_H
#define P2POS_SUPERVISOR_FIRST_CHECKS_H

#include "cli/supervisor/plan.h"

/* Before the change: runs each check once that can pass on this server now. Returns whether a --check was left out. */
bool first_checks_run(struct cli *c, const struct plan *p, const struct view_service *view);
/* After the start of the supervisor, if one was left out: waits briefly for the service to run on this server. */
void first_checks_follow_start(struct cli *c, const struct plan *p);
/* After a restart of the supervisor that ran the service `before`: fails unless the service runs again on any server.
 */
int first_checks_follow_handover(struct cli *c, const struct plan *p, const struct view_service *before);

/* Sets the variables that the supervisor would give to a check. */
void first_checks_set_environment(struct cli *c, const struct plan *p, const struct view_service *view);

#endif
