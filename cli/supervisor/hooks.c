/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/hooks.h"

#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/text.h"

struct hook_node hooks_describe_node(const struct view_candidate *c)
{
	struct hook_node n = {0};

	if (!c)
		return n;
	(void)text_copy(n.id, sizeof(n.id), bytes_str(c->peer_id));
	(void)text_copy(n.name, sizeof(n.name), bytes_str(c->name ? c->name : ""));
	(void)text_copy(n.address, sizeof(n.address), bytes_str(c->ip ? c->ip : ""));
	n.token = c->token;
	return n;
}

void hooks_init_environment(const char *service, const char *socket)
{
	const struct passwd *user = getpwuid(geteuid());

	if (user) /* systemd sets none for a unit without User=, and clients find their passwords through it */
		(void)setenv("HOME", user->pw_dir, 0);
	(void)setenv("P2POS_SERVICE", service, 1);
	(void)setenv("P2POS_LEASE_NAME", service, 1);
	(void)setenv("P2POS_SOCKET", socket ? socket : "", 1);
}

void hooks_set_environment(const struct hook_values *v)
{
	char token[24] = "";

	if (v->holder.token)
		(void)snprintf(token, sizeof(token), "%" PRIu64, v->holder.token);
	(void)setenv("P2POS_ROLE", v->state == HOOK_MASTER ? "holder" : "standby", 1);
	(void)setenv("P2POS_HOLDER", v->holder.id, 1);
	(void)setenv("P2POS_HOLDER_NAME", v->holder.name, 1);
	(void)setenv("P2POS_HOLDER_ADDRESS", v->holder.address, 1);
	(void)setenv("P2POS_LEASE_TOKEN", token, 1);
}

static const char *name_change(const struct hook_run *run)
{
	if (run->is_repetition)
		return "none";
	return run->is_new_state ? "state" : "holder";
}

void hooks_start(struct child *child, const char *command, const struct hook_run *run, int64_t timeout_ms)
{
	char state[32], change[32], handover[] = "P2POS_HANDOVER=yes";
	char *env[] = {state, change, run->is_handover ? handover : NULL, NULL};

	(void)snprintf(state, sizeof(state), "P2POS_SERVICE_STATE=%s", hook_state_name(run->values.state));
	(void)snprintf(change, sizeof(change), "P2POS_CHANGE=%s", name_change(run));
	hooks_set_environment(&run->values);
	child_start(child,
		&(struct child_opts){.shell = command, .env = env, .timeout_ms = timeout_ms, .may_daemonize = true});
}
