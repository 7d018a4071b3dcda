/* SPDX-License-Identifier: Apache-2.0 */
/* hooks.h: the environment of a service's commands, and the hook that runs when its holder changes.
 * The variables are set in this process, so that commands, checks and agents all inherit them. */
#ifndef P2POS_SUPERVISOR_HOOKS_H
#define P2POS_SUPERVISOR_HOOKS_H

#include "cli/supervisor/process/child.h"
#include "proto/view/service.h"

#define HOOK_REPEATS_MAX 5 /* in a row that are requested during a run; the next request is refused */

/* Runs of one hook never overlap. Changes during a run cause one more run, with the newest values. */
struct hook {
	struct child_opts opts; /* without `shell`, the service has no such hook */
	struct child child;
	bool is_due;
	unsigned repeats;
};

void hooks_init_environment(const char *service, const char *socket);
/* `holder` may be NULL. Returns whether the role, the holder or the token has changed. */
bool hooks_set_holder(const struct view_candidate *holder, bool is_self, uint64_t token);

void hook_init(struct hook *h);
/* Requests another run with the same values. Returns false if the hook itself seems to cause these requests. */
bool hook_repeat(struct hook *h);
/* Starts a run if one is due. Returns why a run failed, if one has just failed; otherwise NULL. */
const char *hook_step(struct hook *h);

#endif
