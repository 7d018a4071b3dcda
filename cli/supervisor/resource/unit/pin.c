/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/pin.h"

#include <inttypes.h>
#include <string.h>

static void name_pin(const struct unit_member *m, char ret[UNIT_NAME_SIZE])
{
	resource_format(ret, "p2pos-pin-%08" PRIx32 "-%08" PRIx32 ".service", resource_hash(m->group->guard.name),
		resource_hash(m->name));
}

int unit_pin_read(struct unit_member *m, sd_bus_message *reply)
{
	int err = sd_bus_message_enter_container(reply, 'v', "as");
	char pin[UNIT_NAME_SIZE];
	const char *name;

	if (err < 0 || (err = sd_bus_message_enter_container(reply, 'a', "s")) < 0)
		return err;
	name_pin(m, pin);
	m->is_pinned = false;
	while ((err = sd_bus_message_read(reply, "s", &name)) > 0)
		m->is_pinned |= strcmp(name, pin) == 0;
	if (err < 0 || (err = sd_bus_message_exit_container(reply)) < 0)
		return err;
	return sd_bus_message_exit_container(reply);
}

static void add_pin(const struct unit_member *m, sd_bus *bus)
{
	char pin[UNIT_NAME_SIZE], description[RESOURCE_TEXT_SIZE];

	name_pin(m, pin);
	resource_format(description, "Reference that keeps the result of %s for p2pos", m->name);
	/* systemd refuses a service without any command. */
	/* clang-format off */
	(void)sd_bus_call_method_async(bus, NULL, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER, "StartTransientUnit",
		NULL, NULL, "ssa(sv)a(sa(sv))", pin, "fail", 8,
		"Description", "s", description,
		"After", "as", 1, m->name,
		"DefaultDependencies", "b", 0,
		"IgnoreOnIsolate", "b", 1,
		"CollectMode", "s", "inactive-or-failed",
		"Type", "s", "oneshot",
		"RemainAfterExit", "b", 1,
		"ExecStop", "a(sasb)", 1, "/bin/true", 1, "true", 1,
		0);
	/* clang-format on */
}

static void remove_pin(const struct unit_member *m, sd_bus *bus)
{
	char pin[UNIT_NAME_SIZE];

	name_pin(m, pin);
	(void)sd_bus_call_method_async(
		bus, NULL, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER, "StopUnit", NULL, NULL, "ss", pin, "replace");
}

static bool needs_pin(const struct unit_member *m)
{
	if (m->proof.fault)
		return true;
	/* Instances of a template come and go, and pinned ones would fill the group. */
	if (strchr(m->name, '@') && unit_member_is_down(m) && !m->has_job)
		return false;
	return m->proof.stop.are_required || m->proof.cleanup.are_required || unit_proof_has_loose_container(m);
}

void unit_pin_members(struct unit_group *g, sd_bus *bus)
{
	for (const struct unit_member *m = g->members; bus && m < g->members + g->count; m++) {
		if (needs_pin(m) == m->is_pinned)
			continue;
		if (m->is_pinned)
			remove_pin(m, bus);
		else
			add_pin(m, bus);
	}
}

bool unit_unpin_members(struct unit_group *g, sd_bus *bus)
{
	bool has_pins = false;

	for (const struct unit_member *m = g->members; m < g->members + g->count; m++)
		if (m->is_pinned) {
			remove_pin(m, bus);
			has_pins = true;
		}
	return has_pins;
}
