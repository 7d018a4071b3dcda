/* SPDX-License-Identifier: Apache-2.0 */
/* unit.h: a systemd unit as a resource, controlled over the system bus.
 *
 * The resource includes every unit that systemd stops together with this one, and what they trigger (group.h). It has
 * stopped when none of them is active or has a process, and their stop commands have succeeded (stop_check.h). systemd
 * itself keeps them from starting without the lease, and stops them if the supervisor dies or freezes (guard.h). */
#ifndef P2POS_SUPERVISOR_UNIT_UNIT_H
#define P2POS_SUPERVISOR_UNIT_UNIT_H

#include "cli/supervisor/resource/resource.h"

struct definition;

/* `argument` is the name of the unit; ".service" is the default suffix. Returns NULL on an error. */
struct resource *unit_new(
	const struct resource_context *context, const char *argument, bool follows_work, struct resource_error *ret);

/* Does the service keep any unit from starting without the lease? */
bool unit_is_bound(const char *service);
/* Lets units start without the lease again. It affects the units that the service had and that `keep` (may be NULL)
 * does not name. Call it only while they are stopped. Blocks. */
void unit_unbind(const char *service, const struct definition *keep);

#endif
