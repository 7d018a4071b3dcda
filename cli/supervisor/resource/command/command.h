/* SPDX-License-Identifier: Apache-2.0 */
/* command.h: a foreground command as a resource of a service. It fails when it exits, whatever its exit code.
 * It runs under cli/supervisor, so a process can have only one. */
#ifndef P2POS_SUPERVISOR_COMMAND_COMMAND_H
#define P2POS_SUPERVISOR_COMMAND_COMMAND_H

#include "cli/supervisor/resource/resource.h"

/* `o` has either a `function`, or launch_prepare(). `o->argv` is borrowed. Returns NULL and fills `ret` if the program
 * cannot be launched. */
struct resource *command_new(const struct process_opts *o, bool follows_work, struct resource_error *ret);

/* Shortens the stop that has begun to at most `ns` from now. */
void command_limit_stop(struct resource *r, int64_t ns);

/* It has a path only after `claim`, and only if one could be created. */
const struct cgroup *command_cgroup(const struct resource *r);

#endif
