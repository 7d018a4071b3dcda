/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/alert.h"

#include <stdlib.h>

#include "proto/base/mem.h"

struct view_alert *view_add_alert(struct view_alerts *list, const char *type, const char *subject, json_t *take_text)
{
	list->at = xrealloc(list->at, (list->count + 1) * sizeof(*list->at));
	list->at[list->count] = (struct view_alert){.type = xstrdup(type),
		.subject = subject ? xstrdup(subject) : NULL,
		.text = take_text,
		.since = WALL_ZERO};
	return &list->at[list->count++];
}

void view_alerts_deinit(struct view_alerts *list)
{
	for (size_t i = 0; i < list->count; i++) {
		free(list->at[i].type);
		free(list->at[i].subject);
		json_decref(list->at[i].text);
	}
	free(list->at);
	*list = (struct view_alerts){0};
}
