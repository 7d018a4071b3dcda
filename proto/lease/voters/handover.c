/* SPDX-License-Identifier: Apache-2.0 */
/* handover.c: finds out when a removed node may be shut down. The new voters copy the promises from a quorum of the old
 * ones (L-09), which may have to include this node. Nothing here affects a vote. */
#include "proto/lease/voters/voters_private.h"

void handover_note_reply(struct leases *l, const struct round_peer *p)
{
	const struct voter_config *c = &l->voters->config;

	if (voter_set_has(&c->voters, &l->self) || !voter_set_has(&c->voters, &p->id))
		return;
	/* The other voters can copy from one that is ready. */
	if (p->outcome == PEER_REPLIED && p->epoch == c->epoch && p->is_ready)
		l->voters->is_replaced = true;
}

void handover_note_refusal(struct leases *l, const struct round_peer *p)
{
	/* An old voter refuses the protocol to this node only after a second change of the voters. */
	if (!lease_is_member(l, &l->self) && leases_is_voter(l, &p->id) && lease_is_member(l, &p->id))
		l->voters->is_replaced = true;
}

bool leases_need_removed_voters(const struct leases *l)
{
	if (!voters_are_agreed(l))
		return false;
	if (!voters_are_members(l))
		return true;
	if (voters_must_import(l))
		return true;
	return value_copy_is_missing(l);
}

void leases_note_leaving(struct leases *l, size_t offline)
{
	l->voters->offline_at_leave = offline;
}

static bool is_still_voting(const void *l, const struct peer_id *voter)
{
	return lease_is_voting(l, voter);
}

static bool remaining_voters_are_quorum(const struct leases *l)
{
	const struct voter_config *c = &l->voters->config;
	const struct voter_set *own = voter_set_has(&c->voters, &l->self) ? &c->voters : &c->previous;
	size_t remaining = quorum_count(own->ids, own->count, is_still_voting, l).votes;

	if (remaining < l->voters->offline_at_leave)
		return false;
	return quorum_of(remaining - l->voters->offline_at_leave, own->count).is_reached;
}

/* A removed node still receives later snapshots, but perhaps no later voter set. Only its own removal counts. */
void handover_note_members(struct leases *l)
{
	struct voters *v = l->voters;

	if (lease_is_voting(l, &l->self))
		v->is_replaced = v->is_dispensable = false;
	else if (remaining_voters_are_quorum(l))
		v->is_dispensable = true;
}

enum leases_handover leases_check_handover(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;

	if (v->is_replaced || !leases_is_voter(l, &l->self))
		return LEASES_HANDOVER_DONE;
	v->may_be_behind = true;
	v->next_round = mono_min(v->next_round, now);
	if (v->is_dispensable || remaining_voters_are_quorum(l))
		return LEASES_HANDOVER_OPTIONAL;
	return LEASES_HANDOVER_REQUIRED;
}
