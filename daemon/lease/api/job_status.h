/* SPDX-License-Identifier: Apache-2.0 */
/* job_status.h: the jobs that have failed or are overdue, for node.status. */
#ifndef P2POS_API_JOB_STATUS_H
#define P2POS_API_JOB_STATUS_H

#include <jansson.h>

#include "daemon/control/face.h"
#include "daemon/control/status.h"

#define JOB_STATUS_ALERTS_MAX 8 /* of each type; `failed_jobs` and `once --list` name the further jobs */

/* Adds the failed jobs, and the alerts of failed and overdue jobs. */
void job_status_add(const struct control_node *n, struct node_status *s);

#endif
