/* SPDX-License-Identifier: Apache-2.0 */
/* pin.h: keeps a unit loaded until its stop is proven. Private to cli/supervisor/unit.
 *
 * systemd unloads an inactive unit that nothing refers to, and forgets its result, so a failure would look like a clean
 * stop. That includes a failed unit with CollectMode=inactive-or-failed, and one that was stopped while it waited for
 * Restart=. A pin is a transient service without a process that refers to one unit. Unlike a reference of a D-Bus
 * client, it outlasts the supervisor. Readings set `is_pinned`, so a call that fails is repeated after the next one. */
#ifndef P2POS_SUPERVISOR_UNIT_PIN_H
#define P2POS_SUPERVISOR_UNIT_PIN_H

#include "cli/supervisor/resource/unit/group.h"

/* Consumes the value of the member's property Before. Returns a negative errno value on an error. */
int unit_pin_read(struct unit_member *m, sd_bus_message *reply);

/* Pins the members whose stop needs proof. */
void unit_pin_members(struct unit_group *g, sd_bus *bus);
/* Returns whether there were any pins. */
bool unit_unpin_members(struct unit_group *g, sd_bus *bus);

#endif
