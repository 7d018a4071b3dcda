/* SPDX-License-Identifier: Apache-2.0 */
/* verdict.h: answers "are my services running, and can I lose another server?" for every operator view.
 *
 * The inputs are the documented results of node.status and service.list (proto/rpc/README.md). p2posctl can therefore
 * derive the same verdict for a daemon of an earlier release, which reports neither a verdict nor services. */
#ifndef P2POS_SERVICE_VERDICT_H
#define P2POS_SERVICE_VERDICT_H

#include <jansson.h>

/* Returns a new VERDICT object. Of `status`, it reads node.state, the counts in `cluster`, and lease_status.
 * `services` is an array of service views, or NULL. */
json_t *verdict_decide(const json_t *status, const json_t *services);

#endif
