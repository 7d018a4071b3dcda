/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/drain_scripts.h"

#include "daemon/control/client.h"
#include "daemon/control/face.h"
#include "daemon/control/server.h"
#include "proto/base/text.h"

static struct drain_script *find_script(const struct call *c)
{
	struct drain_script *all = call_client(c)->control->node->drain_scripts;

	for (struct drain_script *s = all; s < all + DRAIN_SCRIPTS_MAX; s++)
		if (client_is_script(call_client(c), s->pid) && strcmp(s->author, call_author(c)) == 0)
			return s;
	return NULL;
}

pid_t drain_scripts_join(const struct call *c)
{
	struct drain_script *all = call_client(c)->control->node->drain_scripts, *s = find_script(c);

	for (size_t i = 0; i < DRAIN_SCRIPTS_MAX && !s; i++)
		if (!client_script_runs(all[i].pid)) {
			s = &all[i];
			*s = (struct drain_script){.pid = call_client(c)->script};
			(void)text_copy(s->author, sizeof(s->author), bytes_str(call_author(c)));
		}
	if (!s || s->relies)
		return 0;
	s->relies = true;
	return s->pid;
}

void drain_scripts_withdraw(struct control_node *n, pid_t script)
{
	for (size_t i = 0; i < DRAIN_SCRIPTS_MAX; i++)
		if (n->drain_scripts[i].pid == script)
			n->drain_scripts[i].relies = false;
}

pid_t drain_scripts_leave(const struct call *c)
{
	const struct drain_script *all = call_node(c)->drain_scripts;
	struct drain_script *own = find_script(c);

	if (!own)
		return 0;
	own->relies = false;
	for (const struct drain_script *s = all; s < all + DRAIN_SCRIPTS_MAX; s++)
		if (s->relies && strcmp(s->author, own->author) == 0 && client_script_runs(s->pid))
			return s->pid;
	return 0;
}
