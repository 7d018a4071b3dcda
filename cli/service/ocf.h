/* SPDX-License-Identifier: Apache-2.0 */
/* ocf.h: an OCF resource agent as a resource (OCF resource agent API 1.0).
 *
 * The resource is FAILED after the claim, because an earlier supervisor may have left it running. A `stop` that fails
 * is repeated, and the resource is STUCK meanwhile. Only the watchdog can enforce the lease's deadline. */
#ifndef P2POS_SERVICE_OCF_H
#define P2POS_SERVICE_OCF_H

#include "cli/service/resource.h"

#define OCF_PARAMETERS_MAX 64 /* more are refused */

/* `argument` is PROVIDER:AGENT[,KEY=VALUE...]. Runs the agent's `meta-data` and `validate-all`. Returns NULL on an
 * error. */
struct resource *ocf_new(const struct resource_context *context, const char *argument, struct resource_error *ret);

#endif
