/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/scripts.h"

#include "daemon/control/client.h"
#include "daemon/control/face.h"
#include "daemon/control/server.h"
#include "proto/base/text.h"

static bool is_about(const struct script *s, struct script_state state)
{
	return s->pid && strcmp(s->state, state.name) == 0 && strcmp(s->subject, state.subject) == 0;
}

static bool has_same_request(const struct script *s, const struct call *c, struct script_state state)
{
	return is_about(s, state) && strcmp(s->author, call_author(c)) == 0;
}

static struct script *get_scripts(const struct call *c)
{
	return call_client(c)->control->node->scripts;
}

static struct script *find_script(const struct call *c, struct script_state state)
{
	for (struct script *s = get_scripts(c); s < get_scripts(c) + SCRIPTS_MAX; s++)
		if (client_is_script(call_client(c), s->pid) && has_same_request(s, c, state))
			return s;
	return NULL;
}

void scripts_forget(const struct call *c, struct script_state state)
{
	for (struct script *s = get_scripts(c); s < get_scripts(c) + SCRIPTS_MAX; s++)
		if (is_about(s, state))
			s->pid = 0;
}

/* A script that has exited and still relies on its state gives way last. Returns NULL if all scripts run. */
static struct script *find_slot(const struct call *c)
{
	struct script *found = NULL;

	for (struct script *s = get_scripts(c); s < get_scripts(c) + SCRIPTS_MAX; s++) {
		if (client_script_runs(s->pid))
			continue;
		if (!s->pid || !s->relies)
			return s;
		found = s;
	}
	return found;
}

pid_t scripts_join(const struct call *c, struct script_state state)
{
	struct script *own = find_script(c, state);

	if (!own && call_client(c)->script && (own = find_slot(c))) {
		*own = (struct script){.pid = call_client(c)->script, .state = state.name};
		(void)text_copy(own->subject, sizeof(own->subject), bytes_str(state.subject));
		(void)text_copy(own->author, sizeof(own->author), bytes_str(call_author(c)));
	}
	if (!own || own->relies)
		return 0;
	own->relies = true;
	return own->pid;
}

void scripts_withdraw(struct control_node *n, pid_t script, struct script_state state)
{
	for (struct script *s = n->scripts; s < n->scripts + SCRIPTS_MAX; s++)
		if (s->pid == script && is_about(s, state))
			s->relies = false;
}

struct answer *scripts_leave(struct call *c, struct script_state state)
{
	struct script *own = call_flag(c, "force") ? NULL : find_script(c, state);

	for (struct script *s = get_scripts(c); s < get_scripts(c) + SCRIPTS_MAX && !own; s++)
		if (has_same_request(s, c, state)) /* the call ends it for all of them */
			s->pid = 0;
	if (!own)
		return NULL;
	own->relies = false;
	for (const struct script *s = get_scripts(c); s < get_scripts(c) + SCRIPTS_MAX; s++)
		if (s->relies && has_same_request(s, c, state))
			return call_fail_with(c, RPC_ERR_BUSY, NULL, "to override every user: --force",
				"your part has ended, but process %d has %s %s too", (int)s->pid, state.name,
				state.subject);
	return NULL;
}
