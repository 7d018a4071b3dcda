/* SPDX-License-Identifier: Apache-2.0 */
/* validate.h: checks that p2pos can control a group of units. Private to unit.c. Its calls to systemd block. */
#ifndef P2POS_SUPERVISOR_UNIT_VALIDATE_H
#define P2POS_SUPERVISOR_UNIT_VALIDATE_H

#include "cli/supervisor/resource/unit/group.h"

/* Connects to systemd, reads the group and marks its daemons. Checks that p2pos may start and stop it, that a boot does
 * not start it, and that a start has what it needs. The caller closes `ret_bus`, whatever the result. */
enum resource_validity unit_group_validate(struct unit_group *g, const struct resource_context *context,
	bool follows_work, sd_bus **ret_bus, struct resource_error *ret);
/* Looks for a program, a file or a user without which a start of a validated group would fail. */
bool unit_group_find_need(const struct unit_group *g, sd_bus *bus, char ret_reason[RESOURCE_TEXT_SIZE]);

/* Returns NULL on an error. The caller frees the reply, which is positioned at the value. */
sd_bus_message *unit_get_property(
	sd_bus *bus, const char *unit, const char *interface, const char *key, const char *type);
/* Returns a list of dependencies for unit_next_name(). Older versions of systemd lack some keys. */
sd_bus_message *unit_get_names(sd_bus *bus, const char *unit, const char *key);
const char *unit_next_name(sd_bus_message *list);
bool unit_has_flag(sd_bus *bus, const char *unit, const char *interface, const char *key);

/* Looks for work of a validated group that could outlast its stop or the lease. If it returns true, `ret_reason` says
 * which, and what to change. */
bool unit_group_find_escape(const struct unit_group *g, sd_bus *bus, const struct resource_context *context,
	char ret_reason[RESOURCE_TEXT_SIZE]);

/* The same for containers, from the last reading. It does not block. */
bool unit_group_find_container(
	const struct unit_group *g, const struct definition *d, char ret_reason[RESOURCE_TEXT_SIZE]);

/* Adds ".service" to a name without a type. Returns false if it is no name of a unit or of an instance. */
bool unit_parse_name(const char *argument, char ret[UNIT_NAME_SIZE]);

#endif
