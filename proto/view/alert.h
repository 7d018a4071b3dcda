/* SPDX-License-Identifier: Apache-2.0 */
/* alert.h: the alerts of node.status. */
#ifndef P2POS_VIEW_ALERT_H
#define P2POS_VIEW_ALERT_H

#include "proto/base/clock.h"
#include "proto/view/reader.h"

struct view_alert {
	char *type, *subject; /* owned; the subject may be NULL */
	json_t *text;         /* owned; a string, or else the type has to say it all */
	wall_t since;         /* WALL_ZERO: unknown */
	bool is_informational;
	bool states_need; /* the reply has the field `informational` even if it is false */
};

/* Starts zeroed. */
struct view_alerts {
	struct view_alert *at;
	size_t count;
};

/* The result is valid until the next alert is added. */
struct view_alert *view_add_alert(struct view_alerts *list, const char *type, const char *subject, json_t *take_text);
void view_alerts_deinit(struct view_alerts *list);

#endif
