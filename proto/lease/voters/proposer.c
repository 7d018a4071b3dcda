/* SPDX-License-Identifier: Apache-2.0 */
/* proposer.c: decides which round of the voter set protocol to run, and acts on its replies. */
#include "proto/lease/voters/voters_private.h"

#define TURN_MS         100   /* between the turns of two proposers, so that they rarely compete */
#define RETRY_MS        50    /* after the first failed round; doubles up to one of the next three */
#define IMPORT_RETRY_MS 400   /* leases are unavailable meanwhile */
#define CHANGE_RETRY_MS 2000  /* for each eight members */
#define UNAGREED_RETRY_MS 30000 /* for each eight members; a new connection ends the pause anyway */
#define LOST_POLL_MS    50    /* for each member: between two polls of a voter that waits after losing its state */
#define LATE_REPLY_MS   200   /* a successful poll waits so long for the other replies, which may bring news */
#define RESET_AFTER_MS  3000  /* a forced change tries the ordinary way for so long */

static bool is_recovering(const struct voters *v)
{
	if (v->standing == VOTER_LOST)
		return !v->is_recovered;
	return v->standing == VOTER_NEW;
}

static bool must_fetch(const struct leases *l)
{
	if (l->voters->standing != VOTER_KNOWN)
		return false;
	return voters_must_import(l) && l->voters->config.previous.count > 0;
}

static bool must_propose(const struct leases *l)
{
	if (!lease_is_member(l, &l->self))
		return false;
	if (mirror_is_needed(l)) /* it polls only to find out whether it must reset the voters */
		return l->voters->is_forced;
	/* An accepted value is settled now. Otherwise it would be decided at the next change, however outdated. */
	if (voters_are_agreed(l))
		return !voters_are_members(l) || l->voters->accepted_ballot;
	return l->member_count <= LEASES_VOTERS_MAX;
}

static bool must_catch_up(const struct leases *l)
{
	return is_recovering(l->voters) || must_fetch(l) || value_copy_is_wanted(l);
}

static bool must_poll(const struct leases *l)
{
	return is_recovering(l->voters) || l->voters->may_be_behind || must_propose(l);
}

bool proposer_has_work(const struct leases *l)
{
	const struct voters *v = l->voters;

	if (!lease_is_member(l, &l->self) && !voter_set_has(&v->config.voters, &l->self))
		return v->may_be_behind; /* it may be a voter without knowing it */
	if (l->is_non_voting && !voters_are_agreed(l)) /* its mirror brings the first voter set */
		return false;
	return must_catch_up(l) || must_poll(l);
}

/* The present voters take their turns first, because they are connected to each other. */
static int64_t turn_ms(const struct leases *l)
{
	const struct voter_set *set = &l->voters->config.voters;
	bool is_voter = voter_set_has(set, &l->self);
	int64_t turn = 0;

	for (size_t i = 0; i < l->member_count && i < LEASES_VOTERS_MAX; i++) {
		bool other_is_voter = voter_set_has(set, &l->members[i]);

		turn += other_is_voter != is_voter ? other_is_voter : peer_id_cmp(&l->members[i], &l->self) < 0;
	}
	return turn * TURN_MS;
}

void proposer_wake(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;

	v->attempts = 0;
	if (!proposer_has_work(l))
		v->next_round = now;
	else if (must_catch_up(l))
		v->next_round = mono_min(mono_max(v->next_round, now), mono_add_ms(now, RETRY_MS / 5));
	else if (mono_reached(v->next_round, now) || mono_since_ms(v->next_round, now) > turn_ms(l))
		v->next_round = mono_add_ms(now, turn_ms(l));
}

static void retry_later(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;
	int64_t limit = voters_are_agreed(l) || is_recovering(v) ? CHANGE_RETRY_MS : UNAGREED_RETRY_MS;
	int64_t pause = (int64_t)RETRY_MS << (v->attempts < 16 ? v->attempts : 16);

	pause = min_ms(pause, must_fetch(l) ? IMPORT_RETRY_MS : limit * (int64_t)(1 + l->member_count / 8));
	v->attempts++;
	v->next_round = mono_add_ms(now, pause / 2 + (int64_t)rng_below(l->rng, (uint64_t)pause / 2));
	if (mono_before(now, voter_waits_until(l)))
		v->next_round = mono_min(v->next_round, voter_waits_until(l));
	round_stop(l);
}

/* ---- counting replies ---- */

static bool has_quorum(const struct round *r, const struct peer_id *ids, size_t count, reply_test *test)
{
	return round_count(r, ids, count, test).is_reached;
}

static bool will_be_ready(const struct round *r, const struct round_peer *p)
{
	if (p->is_copy_blocked)
		return false;
	return round_has_lost_state(r, p) ? p->is_recovered : true;
}

static bool agrees(const struct round *r, const struct round_peer *p)
{
	return r->kind == VOTERS_POLL ? p->is_ready : p->is_ok;
}

static bool agrees_with_same_list(const struct round *r, const struct round_peer *p)
{
	return agrees(r, p) && p->has_same_list;
}

/* ---- recovery (L-10) ---- */

static bool all_have_answered(const struct leases *l, mono_t now)
{
	const struct round *r = &l->voters->round;
	/* By then a peer that still refuses the protocol has had time to learn of this member. */
	bool foreign_counts = mono_since_ms(now, l->members_since) >= LEASE_TERM_MS;

	for (size_t i = 0; i < r->peer_count; i++) {
		if (!voters_trust(l, &r->peers[i].id))
			continue;
		switch (r->peers[i].outcome) {
		case PEER_PENDING:
		case PEER_FAILED: return false;
		case PEER_FOREIGN:
			if (!foreign_counts)
				return false;
			if (!lease_is_member(l, &l->self)) /* the voters of a later link refuse a removed node */
				return false;
			break;
		case PEER_REPLIED: break;
		}
	}
	return r->is_complete;
}

/* The first agreed set needs a promised ballot from every member, so one member without it rules that set out. */
static bool shows_no_agreed_set(const struct leases *l)
{
	const struct round *r = &l->voters->round;

	for (size_t i = 0; i < r->peer_count; i++) {
		const struct round_peer *p = &r->peers[i];

		if (lease_is_non_voting(l, &p->id))
			continue;
		if (p->outcome != PEER_REPLIED)
			continue;
		if (round_has_state(r, p) && p->ballot == 0)
			return true;
	}
	return false;
}

/* Has the poll seen everything that this node may have promised or accepted before it lost its state? */
static bool has_seen_enough(const struct leases *l, mono_t now)
{
	const struct voters *v = l->voters;
	const struct round *r = &v->round;
	struct electorate e = lease_electorate(l);

	if (!voters_are_agreed(l)) {
		if (l->is_non_voting)
			return false;
		if (shows_no_agreed_set(l))
			return true;
		if (founding_may_miss_voters(l))
			return false;
	}
	/* No other voter could tell it whether the link or the snapshot is outdated. */
	if (founding_may_have_successor(l) && !founding_rules_out_successor(l))
		return false;
	/* During the wait, a round or a candidate may still count on a forgotten answer. */
	if (mono_before(r->began, voter_waits_until(l)))
		return all_have_answered(l, now) && v->highest_ballot == 0;
	/* So many other voters include one of every quorum that this node was part of. */
	return all_have_answered(l, now) ||
	       round_count(r, e.ids, e.count, round_has_state).overlaps_all;
}

static void try_to_recover(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;
	const struct round *r = &v->round;
	bool is_agreed = voters_are_agreed(l);

	if (v->is_suspended)
		return;
	if (!has_seen_enough(l, now))
		return;
	v->promised_ballot = max_u64(v->promised_ballot, v->highest_ballot);
	if (r->accepted_ballot > v->accepted_ballot) {
		v->accepted_ballot = r->accepted_ballot;
		v->accepted = r->value;
	}
	founding_note_recovery(l);
	if (is_agreed)
		v->is_recovered = true;
	else
		voters_assume_unagreed(l, now);
}

/* ---- changing the voter set ---- */

static void copy_members(const struct leases *l, struct voter_set *ret)
{
	assert(l->member_count <= LEASES_VOTERS_MAX);
	ret->count = l->member_count;
	memcpy(ret->ids, l->members, l->member_count * sizeof(*l->members));
}

/* A chain that starts anew outranks every older chain, of which some node may still have a link. */
static uint64_t starting_epoch(const struct leases *l, wall_t wall)
{
	uint64_t by_clock = wall_to_unsigned_ms(wall) * 1000;

	return max_u64(l->voters->config.epoch + 1, by_clock < (uint64_t)LEASE_NUMBER_MAX / 2 ? by_clock : 0);
}

/* Can the change go on to its next phase? */
static bool has_both_quorums(const struct leases *l)
{
	const struct voter_set *voters = &l->voters->config.voters;
	const struct round *r = &l->voters->round;

	if (!voters_are_agreed(l)) /* the first agreed set needs every member */
		return round_count(r, l->members, l->member_count, agrees_with_same_list).votes == l->member_count;
	if (!has_quorum(r, voters->ids, voters->count, agrees))
		return false;
	if (r->drops_agreement)
		return true;
	return has_quorum(r, l->members, l->member_count, agrees_with_same_list);
}

static void announce(struct leases *l, mono_t now)
{
	voters_adopt(l, &l->voters->round.value, now);
	round_start(l, VOTERS_FETCH, true, now);
}

/* L-11. Returns whether the voter set was reset. */
static bool try_to_reset(struct leases *l, wall_t wall, mono_t now)
{
	struct voters *v = l->voters;
	struct round *r = &v->round;

	if (!v->is_forced)
		return false;
	if (!lease_is_member(l, &l->self))
		return false;
	if (l->is_non_voting && !v->is_blocked) /* its own recovery is no reason */
		return false;
	if (mono_since_ms(r->began, v->forced_at) < RESET_AFTER_MS)
		return false;
	r->value = (struct voter_config){.epoch = starting_epoch(l, wall)};
	if (!r->drops_agreement)
		copy_members(l, &r->value.voters);
	v->is_forced = false;
	v->is_recovered = v->standing == VOTER_LOST;
	announce(l, now);
	return true;
}

static bool is_change_blocked(const struct leases *l)
{
	const struct voter_set *voters = &l->voters->config.voters;

	if (!voters_are_agreed(l))
		return false;
	if (voters_are_members(l))
		return false;
	return !has_quorum(&l->voters->round, voters->ids, voters->count, will_be_ready);
}

void proposer_permit_reset(struct leases *l, mono_t now)
{
	l->voters->is_forced = true;
	l->voters->forced_at = now;
	voters_mark_changed(l);
	proposer_wake(l, now);
}

/* The permission must not linger until some later outage. */
static void end_permission_to_reset(struct leases *l)
{
	if (!l->voters->is_forced)
		return;
	l->voters->is_forced = false;
	voters_mark_changed(l);
}

static bool may_prepare(const struct leases *l)
{
	if (!l->voters->round.is_complete)
		return false;
	if (!must_propose(l))
		return false;
	if (mirror_is_needed(l))
		return false;
	return has_both_quorums(l);
}

static bool has_settled_before(const struct round *r, const struct round_peer *p)
{
	if (p->epoch == r->epoch)
		return false;
	return p->is_settled && agrees_with_same_list(r, p);
}

/* L-20. One of that quorum would have accepted any successor of its link, so this node's link stems from a reset. The
 * voters do not take it over from a non-voting member. */
static bool is_on_rejected_chain(const struct leases *l)
{
	return l->is_non_voting && has_quorum(&l->voters->round, l->members, l->member_count, has_settled_before);
}

static void finish_poll(struct leases *l, wall_t wall, mono_t now)
{
	struct voters *v = l->voters;
	struct round *r = &v->round;

	v->may_be_behind = false;
	if (is_on_rejected_chain(l)) {
		voters_forget_chain(l, now);
		return;
	}
	founding_note_poll(l);
	r->drops_agreement = l->member_count > LEASES_VOTERS_MAX;
	if (is_recovering(v)) {
		try_to_recover(l, now);
		if (!is_recovering(v)) {
			round_stop(l);
			return;
		}
	}
	if (r->is_complete) {
		v->is_blocked = is_change_blocked(l);
		if (!v->is_blocked && !is_recovering(v))
			end_permission_to_reset(l);
		if (try_to_reset(l, wall, now))
			return;
	}
	if (!may_prepare(l)) {
		retry_later(l, now);
		return;
	}
	r->ballot = max_u64(v->highest_ballot, v->promised_ballot) + 1;
	round_start(l, VOTERS_PREPARE, true, now);
}

static void check_poll(struct leases *l, wall_t wall, mono_t now)
{
	struct round *r = &l->voters->round;

	if (round_is_over(r, now))
		finish_poll(l, wall, now);
	else if (!is_recovering(l->voters) && may_prepare(l))
		r->ends = mono_min(r->ends, mono_add_ms(now, LATE_REPLY_MS));
}

static void check_prepare(struct leases *l, wall_t wall, mono_t now)
{
	const struct voter_config *current = &l->voters->config;
	struct round *r = &l->voters->round;

	if (mono_reached(r->ends, now) || !has_both_quorums(l)) {
		if (round_is_over(r, now))
			retry_later(l, now);
		return;
	}
	/* A value that an acceptor has may already be decided, so it takes the place of our own. */
	if (r->accepted_ballot == 0) {
		r->value = (struct voter_config){.epoch = current->epoch + 1, .previous = current->voters};
		if (!r->drops_agreement)
			copy_members(l, &r->value.voters);
		if (voters_are_agreed(l)) {
			r->value.previous_epoch = current->epoch;
		} else {
			r->value.epoch = starting_epoch(l, wall);
			r->value.previous = r->value.voters;
		}
	}
	assert(r->value.epoch > current->epoch); /* L-08 */
	if (voters_are_agreed(l))
		assert(has_quorum(r, current->voters.ids, current->voters.count, agrees)); /* L-08 */
	round_start(l, VOTERS_ACCEPT, true, now);
}

static void check_accept(struct leases *l, mono_t now)
{
	const struct round *r = &l->voters->round;

	if (has_quorum(r, r->value.previous.ids, r->value.previous.count, agrees))
		announce(l, now);
	else if (round_is_over(r, now))
		retry_later(l, now);
}

/* ---- import (L-09) ---- */

enum fetch_state {
	FETCH_NEEDS_PROMISES,
	FETCH_NEEDS_VALUES,
	FETCH_STORING,
	FETCH_DONE, /* or the round only announces the new set */
};

static enum fetch_state classify_fetch(const struct leases *l)
{
	if (must_fetch(l) && !l->voters->is_importing)
		return FETCH_NEEDS_PROMISES;
	if (value_copy_is_wanted(l))
		return value_copy_is_storing(l) ? FETCH_STORING : FETCH_NEEDS_VALUES;
	return must_fetch(l) ? FETCH_STORING : FETCH_DONE;
}

static void fail_import(struct leases *l, wall_t wall, mono_t now)
{
	struct voters *v = l->voters;
	const struct voter_set *previous = &v->config.previous;

	/* A quorum that has answered without completing the import lacks the earlier promises. */
	if (v->round.is_complete)
		v->is_blocked = !has_quorum(&v->round, previous->ids, previous->count, will_be_ready) ||
				has_quorum(&v->round, previous->ids, previous->count, agrees);
	v->round.drops_agreement = l->member_count > LEASES_VOTERS_MAX;
	if (v->is_blocked && try_to_reset(l, wall, now))
		return;
	retry_later(l, now);
}

static bool must_wait_for_contest(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;
	const struct voter_set *previous = &v->config.previous;

	if (round_count(&v->round, previous->ids, previous->count, agrees).votes == previous->count)
		return false;
	if (!import_is_contested(l, now))
		return false;
	if (!v->contest_ends.ns)
		v->contest_ends = mono_add_ms(now, import_contest_ms(l));
	return mono_before(now, v->contest_ends);
}

static void try_to_import(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;

	if (!import_has_all_promises(l))
		return;
	v->is_blocked = false;
	v->round.is_contested = must_wait_for_contest(l, now);
	if (v->round.is_contested)
		return;
	import_merge(l, now);
	v->is_importing = true;
	import_store(l);
}

static void ask_missing_voters(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;

	if (!v->round.is_complete) {
		round_start(l, VOTERS_FETCH, true, now);
	} else if (round_is_over(&v->round, now)) {
		retry_later(l, now);
		v->next_round = mono_min(v->next_round, v->contest_ends);
	}
}

static void check_fetch(struct leases *l, wall_t wall, mono_t now)
{
	struct voters *v = l->voters;

	if (classify_fetch(l) == FETCH_NEEDS_PROMISES)
		try_to_import(l, now);
	value_copy_check_round(l, wall, now); /* second, so that the promises reach the disk first */
	switch (classify_fetch(l)) {
	case FETCH_DONE: round_stop(l); break;
	case FETCH_STORING: retry_later(l, now); break; /* which repeats a write that fails */
	case FETCH_NEEDS_VALUES:
		if (round_is_over(&v->round, now))
			retry_later(l, now);
		break;
	case FETCH_NEEDS_PROMISES:
		if (v->round.is_contested)
			ask_missing_voters(l, now);
		else if (round_is_over(&v->round, now))
			fail_import(l, wall, now);
		break;
	}
}

/* A voter without state polls every member, and each new connection prompts another poll. When a generated cluster
 * starts, that would be a cubic number of requests. Spacing them costs no time, because the voter cannot vote yet. */
static mono_t earliest_round(const struct leases *l)
{
	const struct voters *v = l->voters;

	if (v->standing != VOTER_LOST)
		return MONO_ZERO;
	return mono_min(mono_add_ms(v->round.began, LOST_POLL_MS * (int64_t)l->member_count), voter_waits_until(l));
}

static bool is_fetch_due(const struct leases *l, mono_t now)
{
	if (must_fetch(l))
		return true;
	if (!value_copy_is_due(l, now))
		return false;
	if (value_copy_is_storing(l))
		return false;
	/* A copy of the values that cannot complete takes turns with polls, so that it does not hold up a change. */
	return !must_poll(l) || l->voters->attempts % 2 == 0;
}

static void start_due_round(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;
	bool fetches = is_fetch_due(l, now);

	v->round.drops_agreement = false;
	if (value_copy_is_storing(l))
		values_store(l);
	if (v->is_importing) {
		import_store(l);
		retry_later(l, now);
	} else if (fetches) {
		round_start(l, VOTERS_FETCH, value_copy_has_amnesia(l), now);
	} else if (!must_poll(l)) {
		retry_later(l, now);
	} else if (v->standing == VOTER_KNOWN) {
		round_start(l, VOTERS_POLL, must_propose(l) || l->is_non_voting, now);
	} else {
		round_start(l, VOTERS_POLL, v->standing == VOTER_LOST, now);
	}
}

static bool is_change_complete(const struct leases *l)
{
	if (is_recovering(l->voters))
		return false;
	if (voters_must_import(l))
		return false;
	return voters_are_members(l) || !voters_are_agreed(l);
}

void proposer_tick(struct leases *l, wall_t wall, mono_t now)
{
	struct voters *v = l->voters;

	switch (v->round.kind) {
	case VOTERS_STATE:
		v->next_round = mono_max(v->next_round, earliest_round(l));
		if (mono_reached(v->next_round, now) && proposer_has_work(l))
			start_due_round(l, now);
		break;
	case VOTERS_POLL: check_poll(l, wall, now); break;
	case VOTERS_PREPARE: check_prepare(l, wall, now); break;
	case VOTERS_ACCEPT: check_accept(l, now); break;
	case VOTERS_FETCH: check_fetch(l, wall, now); break;
	case VOTERS_WATCH:
	case VOTERS_CHANGED: break;
	}
	if (v->is_forced && is_change_complete(l))
		end_permission_to_reset(l);
}
