/* SPDX-License-Identifier: Apache-2.0 */
/* founding.c: decides whether voting members that all lack state may found a voter set (L-22).
 *
 * They may also be the successors of voters that still grant leases. The snapshot alone does not tell, because its chain
 * can be missing. But a change without force keeps the node that ordered it as a member, and that node knows the voters.
 * So the voters are ruled out once all members have answered, including the non-voting ones. */
#include "proto/lease/voters/voters_private.h"

static bool knows_no_link(const struct round *r, const struct round_peer *p)
{
	(void)r;
	return p->epoch == 0;
}

static struct quorum count_voting(const struct leases *l, reply_test *test)
{
	return round_count(&l->voters->round, l->members, l->member_count, test);
}

static size_t count_non_voting(const struct leases *l, reply_test *test)
{
	return round_count(&l->voters->round, l->non_voting, l->non_voting_count, test).votes;
}

void founding_note_own_list(struct leases *l, mono_t now)
{
	l->voters->has_own_list = !l->is_later_list;
	proposer_wake(l, now);
}

/* The first voter set can come about without a removed member, so its conclusion must not count when it returns. */
static bool must_doubt_unagreed(const struct leases *l)
{
	if (l->voters->standing != VOTER_KNOWN)
		return false;
	if (l->voters->config.epoch > 0)
		return false;
	if (l->voters->promised_ballot > 0) /* it may be one of the first voters */
		return false;
	return l->member_count > 0 && !lease_is_member(l, &l->self);
}

void founding_note_members(struct leases *l)
{
	struct voters *v = l->voters;

	v->is_stranded = v->are_unknown = v->has_own_list = v->has_seen_lost_link = v->are_all_lost = false;
	if (must_doubt_unagreed(l)) {
		v->standing = VOTER_NEW;
		v->is_unused_key = false;
		voters_mark_changed(l);
	}
	/* It has recovered under an older snapshot, so founding_note_recovery() has looked at the wrong members. */
	if (v->standing == VOTER_LOST && voters_are_members(l) && voters_must_import(l))
		v->is_recovered = false;
	if (v->is_founder && !lease_is_voting(l, &l->self)) {
		v->is_founder = false;
		voters_mark_changed(l);
	}
}

/* Links are not signed, so a removed server could name any voters. Only an operator can rule out that others still grant
 * leases. */
static bool has_no_informant(const struct leases *l)
{
	const size_t answers = count_voting(l, knows_no_link).votes + count_non_voting(l, knows_no_link);

	return answers == l->member_count + l->non_voting_count && founding_may_miss_voters(l);
}

void founding_note_poll(struct leases *l)
{
	struct voters *v = l->voters;
	const struct voter_set *link = &v->config.voters;

	v->is_quorum_lost = round_count(&v->round, link->ids, link->count, round_has_lost_state).is_reached;
	v->has_foreign_member = round_find_outcome(l, PEER_FOREIGN) != NULL;
	v->are_all_lost = count_voting(l, round_has_lost_state).votes == l->member_count;
	v->is_stranded = v->are_unknown = false;
	if (v->config.epoch > 0)
		return;
	if (!count_voting(l, knows_no_link).is_reached)
		return;
	v->is_stranded = !l->is_first_list; /* which had no other voters before */
	if (v->standing == VOTER_KNOWN || v->is_founder)
		return;
	if (l->is_first_list || v->has_own_list) {
		v->is_founder = true;
		voters_mark_changed(l);
	}
	v->are_unknown = has_no_informant(l);
}

bool founding_has_restored_link(const struct leases *l)
{
	if (l->voters->standing != VOTER_LOST)
		return false;
	return voters_are_agreed(l) && l->voters->are_all_lost;
}

/* If all voters have lost their promises, those are waited out. The previous voters may be long gone. */
void founding_note_recovery(struct leases *l)
{
	if (!founding_has_restored_link(l))
		return;
	if (!voters_are_members(l))
		return;
	if (!voters_must_import(l))
		return;
	l->voters->imported = l->voters->config.epoch;
	value_copy_forget(l);
}

bool founding_has_unchecked_link(const struct leases *l)
{
	const struct voters *v = l->voters;

	if (v->standing != VOTER_LOST || v->is_recovered)
		return false;
	return voter_set_has(&v->config.voters, &l->self);
}

bool founding_may_have_successor(const struct leases *l)
{
	if (!founding_has_unchecked_link(l))
		return false;
	return l->voters->is_quorum_lost && !voters_are_members(l);
}

static bool knows_no_later_link(const struct round *r, const struct round_peer *p)
{
	return p->epoch <= r->epoch;
}

bool founding_rules_out_successor(const struct leases *l)
{
	/* The voters of a later link refuse a removed node. */
	if (!lease_is_member(l, &l->self) && count_voting(l, knows_no_later_link).votes < l->member_count)
		return false;
	return count_non_voting(l, knows_no_later_link) == l->non_voting_count;
}

bool founding_is_pending(const struct leases *l)
{
	const struct voters *v = l->voters;

	if (voters_are_agreed(l))
		return false;
	if (v->standing == VOTER_KNOWN || mirror_is_unagreed(l))
		return true;
	if (l->is_first_list || v->is_founder)
		return true;
	return v->has_foreign_member && l->non_voting_count == 0; /* a migration from Go nodes */
}

bool founding_needs_non_voting(const struct leases *l)
{
	const struct voters *v = l->voters;

	if (v->standing == VOTER_KNOWN)
		return false;
	if (v->config.epoch > 0)
		return false;
	if (v->is_founder)
		return false;
	return !v->has_seen_lost_link;
}

bool founding_may_miss_voters(const struct leases *l)
{
	assert(!voters_are_agreed(l));
	if (l->is_first_list || l->voters->is_founder)
		return false;
	if (count_voting(l, round_has_state).votes > 0)
		return false;
	if (founding_needs_non_voting(l)) {
		if (count_non_voting(l, knows_no_link) < l->non_voting_count)
			return true;
		if (count_non_voting(l, round_has_state) > 0) /* it voted without an agreed set until it was demoted */
			return false;
	}
	if (!l->is_later_list)
		return false;
	if (l->voters->are_all_lost) /* they start anew */
		return false;
	/* A forced change may have removed all nodes that know the voters. A cluster of Go nodes has none. */
	return !l->voters->has_foreign_member;
}
