/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/resource/address/address.h"
#include "cli/supervisor/plan_private.h"
#include "proto/service/definition/probe_targets.h"
#include "proto/base/mem.h"

static void add_check(struct plan *p, struct check *take_check, enum policy_check_kind kind, const char *label)
{
	size_t k = p->policy.check_count++;

	p->checks[k] = take_check;
	p->check_labels[k] = xstrdup(label);
	p->policy.checks[k].kind = kind;
	p->policy.checks[k].label = p->check_labels[k];
}

const struct resource *plan_find_target(const struct plan *p, const struct check *check)
{
	for (size_t i = 0; i < p->policy.resource_count; i++)
		if (p->policy.resources[i].kind == POLICY_ADDRESS &&
			check_targets_address(check, address_text(p->resources[i])))
			return p->resources[i];
	return NULL;
}

static bool add_checks(
	struct plan *p, const struct definition_texts *list, enum policy_check_kind kind, struct resource_error *ret)
{
	bool is_precondition = kind == POLICY_READY || kind == POLICY_REQUIRED;
	const char *option = "--check", *noun = "check";

	if (is_precondition) {
		option = kind == POLICY_READY ? "--ready" : "--require";
		noun = kind == POLICY_READY ? "ready check" : "required check";
	}
	for (size_t i = 0; i < list->count; i++) {
		struct check *check = check_new(option, list->at[i], p->context.check_timeout_ms, ret);
		char label[RESOURCE_TEXT_SIZE];
		const char *text;
		int shown;

		if (!check)
			return false;
		/* Every member can read the label, and a command's arguments may contain a password. */
		text = check_text(check);
		shown = (int)strcspn(text, " \t\n?=");
		(void)snprintf(label, sizeof(label), "%s %.*s%s", noun, shown, text, text[shown] ? " ..." : "");
		add_check(p, check, kind, label);
		if (is_precondition && check_is_network(check) && plan_find_target(p, check)) {
			resource_refuse(ret, CLI_USAGE,
				"%s %.100s names the virtual IP, so no standby would be ready after the holder has "
				"failed; use 127.0.0.1",
				option, text);
			return false;
		}
	}
	return true;
}

bool plan_add_checks(struct plan *p, struct resource_error *ret)
{
	const struct definition *d = &p->definition;

	return add_checks(p, &d->ready, POLICY_READY, ret) && add_checks(p, &d->required, POLICY_REQUIRED, ret) &&
	       add_checks(p, &d->checks, definition_has_only_addresses(d) ? POLICY_EVERYWHERE : POLICY_SERVICE, ret);
}

struct probe_targets plan_list_probe_ports(const struct plan *p)
{
	const bool has_only_addresses = definition_has_only_addresses(&p->definition);
	struct probe_targets ports = {0};

	if (p->definition.probe)
		(void)probe_parse_ports(&p->definition, &ports); /* the definition has been validated */
	for (size_t k = 0; k < p->policy.check_count; k++) {
		const struct check *check = p->checks[k];
		const struct resource *address = plan_find_target(p, check);

		if (!check_is_network(check) || (!address && !check_targets_loopback(check)))
			continue;
		/* A check that passes before the application starts tests what that needs, not what its clients use. */
		if (has_only_addresses || p->policy.checks[k].kind == POLICY_SERVICE)
			probe_add_port(&ports, &p->definition, address ? address_text(address) : NULL,
				check_port(check), has_only_addresses);
	}
	return ports;
}

bool plan_has_shell_checks(const struct plan *p)
{
	for (size_t k = 0; k < p->policy.check_count; k++)
		if (!check_is_network(p->checks[k]))
			return true;
	return p->definition.rank != NULL;
}

void plan_free_checks(struct plan *p)
{
	for (size_t k = 0; k < p->policy.check_count; k++) {
		check_free(p->checks[k]);
		free(p->check_labels[k]);
	}
}

size_t plan_find_same_check(const struct plan *p, const struct plan *next, size_t index)
{
	for (size_t k = 0; k < p->policy.check_count; k++)
		if (p->policy.checks[k].kind == next->policy.checks[index].kind &&
			strcmp(check_text(p->checks[k]), check_text(next->checks[index])) == 0)
			return k;
	return POLICY_NEW_CHECK;
}
