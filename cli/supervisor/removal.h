/* SPDX-License-Identifier: Apache-2.0 */
/* removal.h: keeps a unit that a service no longer has here from starting while another server may still run it.
 *
 * The drop-ins of unit/guard.h stay until no other candidate has a resource that this one lacks. If the unit was taken
 * out of the service, the supervisor waits for that. If the whole service was removed, a marker (service_file.h) takes
 * the place of the service file. With that marker, p2pos-service@ supervises nothing. It waits, releases the units and
 * disables itself. */
#ifndef P2POS_SUPERVISOR_REMOVAL_H
#define P2POS_SUPERVISOR_REMOVAL_H

#include "cli/cli.h"
#include "cli/process/child.h"
#include "cli/supervisor/notify.h"
#include "cli/supervisor/plan.h"

/* Starts as {.child = CHILD_INIT}. The caller polls, steps and cancels `child`, which releases the units. */
struct removal {
	struct child child;
	bool is_pending;
};

/* Call it before the resources are claimed. It blocks if it can release the units at once. */
void removal_begin(struct removal *r, const struct plan *p, const struct view_service *view);
void removal_note_view(struct removal *r, const struct plan *p, const struct view_service *view);

/* Releases the units of the command's service, or starts `unit` to do that later. The service file has been deleted.
 * Returns 0, or the exit code of an error that has been printed. */
int removal_finish(struct cli *c, const char *unit, bool *ret_is_guarded);
/* Runs in p2pos-service@. Returns when the units are released, or when the service has a file again. */
void removal_wait(struct cli *c, const struct notifier *n);
/* Does nothing if there is no marker. */
void removal_delete_marker(const char *service);

#endif
