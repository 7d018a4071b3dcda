/* SPDX-License-Identifier: Apache-2.0 */
/* watch.h: follows the parts of a started unit from one reading to the next. Private to unit.c. */
#ifndef P2POS_SUPERVISOR_UNIT_WATCH_H
#define P2POS_SUPERVISOR_UNIT_WATCH_H

#include "cli/supervisor/resource/unit/group.h"

/* Returns false if the part has failed. An interruption is only a notice of `r`, until it outlasts the start timeout.
 */
bool unit_watch_part(struct unit_member *m, const struct resource_context *context, struct resource *r,
	char ret_failure[RESOURCE_TEXT_SIZE]);

#endif
