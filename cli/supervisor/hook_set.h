/* SPDX-License-Identifier: Apache-2.0 */
/* hook_set.h: the hooks of one service: when they run, and the logging of their failures. */
#ifndef P2POS_SUPERVISOR_HOOK_SET_H
#define P2POS_SUPERVISOR_HOOK_SET_H

#include "cli/supervisor/hooks.h"
#include "cli/supervisor/plan.h"

enum { HOOK_ON_CHANGE, HOOK_FOLLOW, HOOK_COUNT };

struct hook_set {
	struct hook all[HOOK_COUNT]; /* the caller polls their children */
	int64_t follow_at;           /* when to repeat the database's hook */

	/* Private. */
	const struct cli *c;
	const struct plan *plan;
	char errors[HOOK_COUNT][RESOURCE_TEXT_SIZE];
};

void hook_set_init(struct hook_set *s, const struct cli *c, const struct plan *p);
void hook_set_deinit(struct hook_set *s);

/* The plan was reloaded. A new command applies from the next change of the holder. */
void hook_set_note_reload(struct hook_set *s);
/* The role, the holder or the fencing token has changed. */
void hook_set_note_holder(struct hook_set *s);
void hook_set_step(struct hook_set *s, enum report_state state, bool is_ending);
bool hook_set_is_running(const struct hook_set *s);

#endif
