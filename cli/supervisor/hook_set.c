/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/hook_set.h"

#include <string.h>

#include "cli/supervisor/log.h"
#include "proto/base/text.h"

void hook_set_init(struct hook_set *s, const struct cli *c, const struct plan *p)
{
	*s = (struct hook_set){.c = c, .plan = p, .follow_at = INT64_MAX};
	hook_init(&s->all[HOOK_ON_CHANGE],
		&(struct child_opts){.shell = p->definition.on_change, .timeout_ms = p->definition.start_timeout_ms});
	hook_init(&s->all[HOOK_FOLLOW], &(struct child_opts){.argv = p->postgres ? p->postgres->follow : NULL,
						  .timeout_ms = POSTGRES_FOLLOW_TIMEOUT_MS});
}

void hook_set_deinit(struct hook_set *s)
{
	for (size_t i = 0; i < HOOK_COUNT; i++)
		child_cancel(&s->all[i].child);
}

void hook_set_note_reload(struct hook_set *s)
{
	s->all[HOOK_ON_CHANGE].opts.shell = s->plan->definition.on_change;
	s->all[HOOK_ON_CHANGE].opts.timeout_ms = s->plan->definition.start_timeout_ms;
}

void hook_set_note_holder(struct hook_set *s)
{
	s->all[HOOK_ON_CHANGE].is_due = s->all[HOOK_FOLLOW].is_due = true;
}

bool hook_set_is_running(const struct hook_set *s)
{
	return s->all[HOOK_ON_CHANGE].child.is_running || s->all[HOOK_FOLLOW].child.is_running;
}

/* The database's hook is repeated for as long as this node is not ready. */
static void schedule_follow(struct hook_set *s, bool is_needed)
{
	const struct hook *follow = &s->all[HOOK_FOLLOW];

	if (!s->plan->postgres || !is_needed || follow->child.is_running)
		s->follow_at = INT64_MAX;
	else if (s->follow_at == INT64_MAX)
		s->follow_at = process_now() + POSTGRES_FOLLOW_RETRY_MS * NS_PER_MS;
}

/* What the hook has set up, such as a route, may have gone with an address. */
static void note_restorations(struct hook_set *s)
{
	bool was_restored = false;

	for (size_t i = 0; i < s->plan->policy.resource_count; i++) {
		was_restored |= s->plan->resources[i]->was_restored;
		s->plan->resources[i]->was_restored = false;
	}
	if (was_restored && !hook_repeat(&s->all[HOOK_ON_CHANGE]))
		service_log(s->c, "warning: the --on-change command is not repeated, because an address is lost in each run");
}

void hook_set_step(struct hook_set *s, enum report_state state, bool is_ending)
{
	static const char *const names[HOOK_COUNT] = {"the --on-change command", "attaching the PostgreSQL standby"};
	struct hook *follow = &s->all[HOOK_FOLLOW];

	note_restorations(s);
	follow->is_due = (follow->is_due || s->follow_at <= process_now()) && !is_ending;
	for (size_t i = 0; i < HOOK_COUNT; i++) {
		const char *error = hook_step(&s->all[i]);

		if (!error)
			continue;
		if (i == HOOK_ON_CHANGE || strcmp(error, s->errors[i]) != 0)
			service_log(s->c, "warning: %s failed: %s", names[i], error);
		(void)text_copy(s->errors[i], RESOURCE_TEXT_SIZE, bytes_str(error));
		(void)hook_step(&s->all[i]);
	}
	schedule_follow(s, state == REPORT_NOT_READY && !is_ending);
}
