/* SPDX-License-Identifier: Apache-2.0 */
/* bounds.h: the table of bounds (reliability.md 2.4): how much there may be, and what happens beyond. */
#ifndef P2POS_API_BOUNDS_H
#define P2POS_API_BOUNDS_H

#include <jansson.h>

struct control;

/* Of the whole node, with what is in use now: [{"rule","name","used","max","past"}]. */
json_t *bounds_list_global(const struct control *c);

/* Of one connection, question, file or time: [{"rule","name","max","past"}]. */
json_t *bounds_list_per_item(void);

#endif
