/* SPDX-License-Identifier: Apache-2.0 */
/* out_of_sight.c: makes a loss of the voters one event for the log and the history.
 *
 * A node that loses the voters also loses sight of the non-voting members. In a large cluster, it records only its own
 * change of state. After the quorum is back, it records those members that have not returned. */
#include "daemon/cluster/drive_private.h"

#define NON_VOTING_MIN 17    /* fewer are always recorded */
#define RETURN_MS      30000 /* for the members to return; several rosters arrive in this time */

static void record_missing(void *arg, mono_t now)
{
	struct drive *d = arg;
	struct core_member m;
	struct peer_id peer;
	const char *id;
	json_t *unused;

	json_object_foreach (d->out_of_sight.members, id, unused)
		if (peer_id_parse(bytes_str(id), &peer) == 0 &&
			core_member_get(d->o.core, &peer, drive_wall(d), now, &m))
			tell_presence(d, &(struct core_decision){.kind = CORE_MEMBER_DOWN, .peer = peer, .why = m.why});
	out_of_sight_deinit(d);
}

void out_of_sight_note_state(struct drive *d, enum core_state state)
{
	d->out_of_sight.is_degraded = state == CORE_DEGRADED;
	if (state != CORE_HEALTHY) {
		loop_timer_stop(d->o.loop, &d->out_of_sight.timer);
	} else if (d->out_of_sight.members && !timer_is_armed(&d->out_of_sight.timer)) {
		d->out_of_sight.timer = TIMER(record_missing, d);
		loop_timer_in_ms(d->o.loop, &d->out_of_sight.timer, RETURN_MS);
	}
}

bool out_of_sight_hides(struct drive *d, const struct core_decision *x)
{
	const struct snapshot *held = core_snapshot(d->o.core);
	char id[PEER_ID_TEXT_SIZE];

	if (x->kind == CORE_MEMBER_UP)
		return d->out_of_sight.members &&
		       json_object_del(d->out_of_sight.members, peer_id_text(&x->peer, id)) == 0;
	if (!d->out_of_sight.is_degraded || !held || held->non_voting_count < NON_VOTING_MIN)
		return false;
	if (!core_is_member(d->o.core, &x->peer) || snapshot_is_voter(held, &x->peer))
		return false;
	if (!d->out_of_sight.members)
		d->out_of_sight.members = json_object();
	json_object_set_new(d->out_of_sight.members, peer_id_text(&x->peer, id), json_null());
	return true;
}

void out_of_sight_deinit(struct drive *d)
{
	loop_timer_stop(d->o.loop, &d->out_of_sight.timer);
	json_decref(d->out_of_sight.members);
	d->out_of_sight.members = NULL;
}
