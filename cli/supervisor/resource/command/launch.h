/* SPDX-License-Identifier: Apache-2.0 */
/* launch.h: the user, the working directory and the environment of a service's command. */
#ifndef P2POS_SUPERVISOR_COMMAND_LAUNCH_H
#define P2POS_SUPERVISOR_COMMAND_LAUNCH_H

#include "cli/supervisor/resource/resource.h"

/* For process_opts.prepare, whose argument is then the definition. */
bool launch_prepare(const void *definition);

/* Could the command start after launch_prepare()? With `follows_work`, an earlier resource may supply the
 * directory. It blocks. */
enum resource_validity launch_validate(
	const struct definition *d, char *const *argv, bool follows_work, struct resource_error *ret);

#endif
