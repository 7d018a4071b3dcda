/* SPDX-License-Identifier: Apache-2.0 */
/* owner.h: gives each unit of a server to one service. Private to unit.c.
 *
 * The drop-in of guard.h records the owner. It exists for every member of the group, under the name that systemd has
 * for it, so aliases and dependent units are covered. It also outlasts the supervisor of an installed service. */
#ifndef P2POS_SUPERVISOR_UNIT_OWNER_H
#define P2POS_SUPERVISOR_UNIT_OWNER_H

#include "cli/supervisor/resource/unit/guard.h"

/* Refuses a unit whose group has a member of another service. If this service has the unit already, that is only
 * RESOURCE_HARMLESS: an earlier release accepted it, or a dependency was added later, and the next start of the
 * supervisor must not fail for that. Fills `ret` unless the result is RESOURCE_VALID. It blocks, unless `bus`
 * is NULL. */
enum resource_validity unit_owner_check(
	const struct unit_guard *g, const struct unit_group *group, sd_bus *bus, struct resource_error *ret);

/* Repeats the check and writes the drop-ins, under a lock of the server. Returns false and fills `ret` on failure. */
bool unit_owner_claim(const struct unit_guard *g, const struct unit_group *group, bool is_permanent,
	bool *ret_needs_reload, struct resource_error *ret);

#endif
