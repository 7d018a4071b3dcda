/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/owner.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/resource/unit/validate.h"
#include "config/file.h"

#define LOCK_PATH    "/run/p2pos-units.lock"
#define LOCK_WAIT_MS 60000 /* for the claims of the other services; then this one fails */

static bool is_foreign(const struct unit_guard *g, const char *unit, const char *related, struct resource_error *ret)
{
	char service[RESOURCE_TEXT_SIZE];

	if (!unit_guard_find_drop_in(g, related, false, service))
		return false;
	resource_refuse(ret, CLI_CONFIG,
		"--unit %s: %s%s belongs to service '%s'; first remove it from that service on every server", unit,
		related == unit ? "it" : related, related == unit ? " already" : " stops together with it, and",
		service);
	return true;
}

enum resource_validity unit_owner_check(
	const struct unit_guard *g, const struct unit_group *group, sd_bus *bus, struct resource_error *ret)
{
	const char *unit = group->members[0].name;
	/* A part has no drop-in if systemd had not loaded it when its service started. */
	sd_bus_message *wholes = bus ? unit_get_names(bus, unit, "PartOf") : NULL;
	char service[RESOURCE_TEXT_SIZE];
	bool is_shared = false;

	for (size_t i = 0; i < group->count && !is_shared; i++)
		is_shared = is_foreign(g, unit, group->members[i].name, ret);
	for (const char *whole; !is_shared && (whole = unit_next_name(wholes));)
		is_shared = is_foreign(g, unit, whole, ret);
	sd_bus_message_unref(wholes);
	if (!is_shared)
		return RESOURCE_VALID;
	return unit_guard_find_drop_in(g, unit, true, service) ? RESOURCE_HARMLESS : RESOURCE_REFUSED;
}

static bool bind_members(const struct unit_guard *g, const struct unit_group *group, bool is_permanent,
	bool *ret_needs_reload, struct resource_error *ret)
{
	struct resource_error error;
	bool needs_reload = false;

	if (unit_owner_check(g, group, NULL, &error) == RESOURCE_REFUSED) {
		*ret = error;
		return false;
	}
	for (const struct unit_member *m = group->members; m < group->members + group->count; m++) {
		int result = unit_guard_bind(g, m->name, is_permanent, group->has_sessions);

		if (result < 0) {
			resource_refuse(ret, CLI_CANTCREAT, "--unit %s: cannot write a drop-in for %s: %s",
				group->members[0].name, m->name, strerror(-result));
			return false;
		}
		needs_reload |= result > 0 || m->needs_reload;
	}
	*ret_needs_reload = needs_reload;
	return true;
}

bool unit_owner_claim(const struct unit_guard *g, const struct unit_group *group, bool is_permanent,
	bool *ret_needs_reload, struct resource_error *ret)
{
	bool is_bound = false;
	int lock = -1;

	(void)file_create(LOCK_PATH, BYTES_NONE, 0600); /* it usually exists */
	if (file_lock(LOCK_PATH, LOCK_WAIT_MS, &lock) != 0)
		resource_refuse(ret, CLI_TEMPFAIL, "another process has locked " LOCK_PATH " for too long");
	else if (lock < 0)
		resource_refuse(ret, CLI_CANTCREAT, "cannot lock " LOCK_PATH ": %s", strerror(errno));
	else
		is_bound = bind_members(g, group, is_permanent, ret_needs_reload, ret);
	if (lock >= 0)
		close(lock);
	return is_bound;
}
