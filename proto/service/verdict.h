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

/* Appends one piece of advice to `advice` for each candidate that keeps the service from being fully available.
 * Each names its server. Offline candidates are left out, because the diagnosis of the member covers them. */
void verdict_advise(const json_t *service, json_t *advice);

#define VERDICT_ADVICE_MAX 4 /* pieces for one service; further candidates are not mentioned */

#endif
