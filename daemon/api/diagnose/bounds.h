/* SPDX-License-Identifier: Apache-2.0 */
/* bounds.h: the resource limits that debug.memory shows, and what happens beyond each (reliability.md 2.4). */
#ifndef P2POS_API_BOUNDS_H
#define P2POS_API_BOUNDS_H

#include <jansson.h>

struct control;

/* Lists the limits of the whole node with their current use, as [{"rule","name","used","max","past"}]. */
json_t *bounds_list_global(const struct control *c);

/* Lists the limits for one connection, request, file or interval, as [{"rule","name","max","past"}]. */
json_t *bounds_list_per_item(void);

#endif
