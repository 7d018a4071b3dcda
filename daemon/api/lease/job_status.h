/* SPDX-License-Identifier: Apache-2.0 */
/* job_status.h: the jobs whose last run failed, for node.status. */
#ifndef P2POS_API_JOB_STATUS_H
#define P2POS_API_JOB_STATUS_H

#include <jansson.h>

#include "daemon/control/face.h"
#include "daemon/control/status.h"

#define JOB_STATUS_ALERTS_MAX 8 /* further jobs are only named in `failed_jobs` */

/* Adds the failed jobs, and their alerts. */
void job_status_add(const struct control_node *n, struct node_status *s);

#endif
