/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/suspend.h"

#include "proto/lease/voters/voters_private.h"

bool voters_are_suspended(const struct leases *l)
{
	return l->voters->is_suspended;
}

bool leases_suspend(struct leases *l, bool is_suspended, wall_t wall, mono_t now)
{
	struct voters *v = l->voters;

	if (v->is_suspended == is_suspended)
		return false;
	v->is_suspended = is_suspended;
	if (is_suspended) { /* an earlier recovery has asked the wrong voters */
		v->standing = VOTER_LOST;
		v->is_recovered = v->is_importing = v->is_forced = false;
		value_copy_forget(l);
		voter_start_wait(l, now);
		voters_mark_changed(l);
	}
	round_stop(l);
	proposer_wake(l, now);
	leases_tick(l, wall, now);
	return true;
}
