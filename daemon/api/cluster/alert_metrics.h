/* SPDX-License-Identifier: Apache-2.0 */
/* alert_metrics.h: exports the alerts, problems and verdict of node.status, so that a new one needs no metric. */
#ifndef P2POS_API_ALERT_METRICS_H
#define P2POS_API_ALERT_METRICS_H

struct control;

/* Adds one series for each type of alert or problem that is present. Call it after metrics_named_begin(). */
void alert_metrics_measure(struct control *c);

#endif
