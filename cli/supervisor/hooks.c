/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/hooks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Returns whether the value is new. */
static bool set_variable(const char *name, const char *value)
{
	const char *old = getenv(name);

	if (!value)
		value = "";
	if (old && strcmp(old, value) == 0)
		return false;
	(void)setenv(name, value, 1);
	return true;
}

void hooks_init_environment(const char *service, const char *socket)
{
	(void)set_variable("P2POS_SERVICE", service);
	(void)set_variable("P2POS_LEASE_NAME", service);
	(void)set_variable("P2POS_SOCKET", socket);
	(void)hooks_set_holder(NULL, false, 0);
}

bool hooks_set_holder(const struct view_candidate *holder, bool is_self, uint64_t token)
{
	char number[24] = "";
	bool is_new;

	if (token)
		(void)snprintf(number, sizeof(number), "%" PRIu64, token);
	is_new = set_variable("P2POS_ROLE", is_self ? "holder" : "standby");
	is_new |= set_variable("P2POS_HOLDER", holder ? holder->peer_id : NULL);
	is_new |= set_variable("P2POS_LEASE_TOKEN", number);
	(void)set_variable("P2POS_HOLDER_NAME", holder ? holder->name : NULL);
	(void)set_variable("P2POS_HOLDER_ADDRESS", holder ? holder->address : NULL);
	return is_new;
}

void hook_init(struct hook *h)
{
	*h = (struct hook){.opts.may_daemonize = true, .child = CHILD_INIT, .is_due = true};
}

bool hook_repeat(struct hook *h)
{
	if (!h->child.is_running)
		h->repeats = 0;
	else if (!h->is_due && h->repeats++ >= HOOK_REPEATS_MAX)
		return false;
	h->is_due = true;
	return true;
}

const char *hook_step(struct hook *h)
{
	if (child_step(&h->child) && h->child.result.code != 0)
		return h->child.result.reason;
	if (h->is_due && !h->child.is_running) {
		h->is_due = false;
		if (h->opts.shell)
			child_start(&h->child, &h->opts);
	}
	return NULL;
}
