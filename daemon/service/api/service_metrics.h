/* SPDX-License-Identifier: Apache-2.0 */
/* service_metrics.h: the metrics that carry the name of a service. */
#ifndef P2POS_API_SERVICE_METRICS_H
#define P2POS_API_SERVICE_METRICS_H

#include "daemon/control/face.h"

/* Adds their series for the next print, after metrics_named_begin(). */
void service_metrics_measure(const struct control_node *n);

#endif
