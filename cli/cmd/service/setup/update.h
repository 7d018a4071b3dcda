/* SPDX-License-Identifier: Apache-2.0 */
/* update.h: how `service add` and `service set` bring a new definition to the supervisor that is running. */
#ifndef P2POS_SUPERVISOR_UPDATE_H
#define P2POS_SUPERVISOR_UPDATE_H

#include "cli/supervisor/plan.h"

enum update_kind {
	UPDATE_START,   /* the daemon knows of no running supervisor */
	UPDATE_NOTHING, /* it has these settings */
	UPDATE_RELOAD,  /* the service is not interrupted */
	UPDATE_DEFER,   /* likewise, because the holder keeps its term and stop timings until the next move */
	UPDATE_RESTART, /* a holder hands over */
};

/* Does this node hold the service? */
bool update_is_holder(const struct view_service *view);
/* `is_changed`: the plan differs from the service file. With `may_interrupt`, nothing is deferred. */
enum update_kind update_choose(
	const struct plan *p, const struct view_service *view, bool is_changed, bool may_interrupt);

/* The next two return 0, or the exit code of an error that has been printed. */

/* Refuses a change that would take the service from this node. Runs the checks once. */
int update_protect_holder(struct cli *c, const struct plan *p, const struct view_service *view, enum update_kind kind);
/* The file has been written. Waits until the supervisor reports its settings. */
int update_reload(struct cli *c, const struct plan *p);

#endif
