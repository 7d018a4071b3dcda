/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/cluster/invite_gate.h"

#include "daemon/sys/log.h"

_Static_assert(JOIN_INVITED_MAX >= INVITES_PENDING_MAX, "every pending request is listed");

static void list_request(
	const struct invite_opts *o, const struct invite *i, const struct peer_id *peer, wall_t seen_at)
{
	char id[INVITE_ID_SIZE];

	if (!core_join_request_invite(o->core, peer, seen_at))
		return;
	log_info("MEMBERSHIP", "join_pending", kv_peer("peer_id", peer), kv_text("invitation", invite_id(&i->key, id)),
		kv_text("tags", i->tags));
	if (o->on_newcomer)
		o->on_newcomer(o->arg, peer);
}

void invite_gate_check_former(const struct invite_opts *o, const struct invites *table, const struct peer_id *peer)
{
	if (!core_is_member(o->core, peer) && invites_find_admission(table, peer, NULL))
		core_note_former_member(o->core, peer, loop_wall(o->loop));
}

void invite_gate_update_requests(const struct invite_opts *o, const struct invites *table, bool is_live)
{
	wall_t now = loop_wall(o->loop);
	const struct invite *i;
	struct join_request r;

	if (invites_is_syncing(table))
		return;
	/* Backwards, because a request that loses its invitation may be dropped. */
	for (size_t n = JOIN_REQUESTS_MAX + JOIN_INVITED_MAX; n-- > 0;) {
		if (!core_pending_at(o->core, n, &r))
			continue;
		if (!r.was_member)
			invite_gate_check_former(o, table, &r.peer);
		if (r.is_invited && !invites_of(table, &r.peer, NULL))
			core_join_request_uninvite(o->core, &r.peer);
	}
	for (size_t n = 0; (i = invites_at(table, n)); n++)
		for (size_t k = 0; k < i->request_count; k++)
			if (invites_is_pending(table, i, k))
				list_request(o, i, &i->requests[k].peer, is_live ? now : i->requests[k].at);
}

void invite_gate_update_admission(const struct invite_opts *o, const struct invites *table)
{
	wall_t until = WALL_ZERO;
	const struct invite *i;

	for (size_t n = 0; (i = invites_at(table, n)); n++)
		if (invites_state(i, loop_wall(o->loop)) == INVITES_OPEN && wall_cmp(i->until, until) > 0)
			until = i->until;
	core_expect_invited(o->core, until);
}
