/* SPDX-License-Identifier: Apache-2.0 */
/* ocf.h: an OCF resource agent as a resource (OCF resource agent API 1.0).
 *
 * The resource is FAILED after the claim, because an earlier supervisor may have left it running. A `stop` that fails
 * is repeated, and the resource is STUCK meanwhile. Only the watchdog can enforce the lease's deadline. */
#ifndef P2POS_SUPERVISOR_OCF_OCF_H
#define P2POS_SUPERVISOR_OCF_OCF_H

#include "cli/supervisor/resource/resource.h"

#define OCF_PARAMETERS_MAX 64 /* more are refused */

/* `argument` is PROVIDER:AGENT[,KEY=VALUE...]. Runs the agent's `meta-data` and `validate-all`. Unless the resource
 * `is_first` in its service, it may need what earlier ones provide, so a failed validation is only a warning and is
 * repeated before each start. Returns NULL on an error. */
struct resource *ocf_new(
	const struct resource_context *context, const char *argument, bool is_first, struct resource_error *ret);

#endif
