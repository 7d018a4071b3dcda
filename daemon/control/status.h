/* SPDX-License-Identifier: Apache-2.0 */
/* status.h: the status of this node at one instant. The problems, the verdict, the metrics and the replies to
 * node.status and node.explain are derived from it. daemon/api/cluster/node_status.c collects it, and each feature adds
 * its part. */
#ifndef P2POS_CONTROL_STATUS_H
#define P2POS_CONTROL_STATUS_H

#include "proto/diagnose/node_facts.h"
#include "proto/diagnose/problem_scan.h"
#include "proto/diagnose/stall.h"

/* It borrows from the node, so it is valid only during the present turn of the loop. */
struct node_status {
	struct core_view core;
	struct node_facts facts;
	/* Its `json` is the array for view_keep(). Its members are only this node and the absent voters. */
	struct view_status view;
	struct view_services services;
	struct findings *findings;
	struct stalls *stalls; /* a feature reports here what it waits for */
	json_t *reply;         /* NULL unless node.status is being answered; a feature then sets its own fields */
	/* Arrays of texts. They are NULL unless node.explain is being answered, and jansson then drops what is
	 * appended. */
	json_t *notes, *remarks, *remedies;

	/* Derived from the above. */
	struct verdict_tolerance tolerance;
	struct problem_scan problems;
};

static inline struct view_alert *status_add_alert(
	struct node_status *s, const char *type, const char *subject, json_t *take_text)
{
	return view_add_alert(&s->view.alerts, type, subject, take_text);
}

/* Repeats the alerts from the index `first` on as notes. */
static inline void status_note_alerts(struct node_status *s, size_t first)
{
	for (size_t i = first; i < s->view.alerts.count; i++)
		json_array_append(s->notes, s->view.alerts.at[i].text);
}

/* Adds a note that repeats no alert. */
static inline void status_add_remark(struct node_status *s, json_t *take_text)
{
	json_array_append(s->notes, take_text);
	json_array_append_new(s->remarks, take_text);
}

#endif
