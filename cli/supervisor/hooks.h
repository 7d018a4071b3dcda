/* SPDX-License-Identifier: Apache-2.0 */
/* hooks.h: the environment of a service's commands, and the hook that runs when its state or holder changes.
 * The variables are set in this process, so that commands, checks and agents all inherit them. */
#ifndef P2POS_SUPERVISOR_HOOKS_H
#define P2POS_SUPERVISOR_HOOKS_H

#include "cli/process/child.h"
#include "proto/service/candidate/hook.h"
#include "proto/view/service.h"

/* `c` may be NULL. */
struct hook_node hooks_describe_node(const struct view_candidate *c);
void hooks_init_environment(const char *service, const char *socket);
void hooks_set_environment(const struct hook_values *v);
void hooks_start(struct child *child, const char *command, const struct hook_run *run, int64_t timeout_ms);

#endif
