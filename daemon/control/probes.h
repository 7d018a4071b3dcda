/* SPDX-License-Identifier: Apache-2.0 */
/* probes.h: the health check endpoints for load balancers (docs/guides/load-balancers.md).
 *
 * Each answer is computed from the lease as it is at that moment, so a 200 never outlasts the lease. */
#ifndef P2POS_CONTROL_PROBES_H
#define P2POS_CONTROL_PROBES_H

#include "daemon/control/face.h"
#include "proto/http/probe.h"

bool probe_passes(const struct control_node *n, const struct probe *p);

#endif
