/* SPDX-License-Identifier: Apache-2.0 */
/* catch_up.c: asks the connected members for revocations and snapshots that this node lacks (core_begin_catch_up()).
 *
 * Only a request that was sent after a round began counts for it, so each step waits for a transfer in progress:
 *
 *   IDLE --> COMPARE_DUE --> COMPARING --> PULL_DUE --> PULLING --> IDLE
 *
 * The comparison is skipped for a Go node, and the pull if the comparison shows the same snapshot. */
#include "proto/cluster/catch_up.h"

#include "proto/cluster/core_parts.h"
#include "proto/p2pos/quorum.h"

/* ---- one connection ---- */

static void finish_round(struct catch_up_conn *u, bool is_answered)
{
	u->state = CATCH_UP_IDLE;
	if (is_answered)
		u->answered_round = u->round;
}

static void start_round(const struct core *c, struct link *l, mono_t now)
{
	if (l->catch_up.round == c->catch_up.newest.number)
		return;
	if (mono_since_ms(now, c->catch_up.newest.began) >= CORE_CATCH_UP_MS)
		return;
	if (!link_is_member(l))
		return;
	if (!(l->speaks & CORE_SPEAKS_PULL))
		return;
	l->catch_up.round = c->catch_up.newest.number;
	l->catch_up.state = l->speaks & CORE_SPEAKS_REVOCATIONS ? CATCH_UP_COMPARE_DUE : CATCH_UP_PULL_DUE;
}

static void start_comparison(struct core *c, struct link *l)
{
	revocation_sync_retry(&l->revocations);
	if (l->revocations.state != REVOCATION_SYNC_IDLE)
		return;
	revocations_request_page(c, l);
	l->catch_up.state = CATCH_UP_COMPARING;
}

static void review_comparison(const struct core *c, struct link *l)
{
	switch (l->revocations.state) {
	case REVOCATION_SYNC_COMPARING:
	case REVOCATION_SYNC_FETCHING: break;
	case REVOCATION_SYNC_FAILED: finish_round(&l->catch_up, false); break;
	case REVOCATION_SYNC_IDLE:
		if (l->revocations.snapshot_mark == heartbeat_list_mark(buf_bytes(&c->members.held.raw)))
			finish_round(&l->catch_up, true);
		else
			l->catch_up.state = CATCH_UP_PULL_DUE;
		break;
	}
}

static void start_pull(struct core *c, struct link *l)
{
	if (spread_status(&l->spread).is_pulling)
		return;
	if (snapshots_pull_from(c, l))
		l->catch_up.state = CATCH_UP_PULLING;
	else
		finish_round(&l->catch_up, false);
}

void catch_up_advance(struct core *c, struct link *l, mono_t now)
{
	enum catch_up_step before;

	do {
		before = l->catch_up.state;
		switch (before) {
		case CATCH_UP_IDLE: start_round(c, l, now); break;
		case CATCH_UP_COMPARE_DUE: start_comparison(c, l); break;
		case CATCH_UP_COMPARING: review_comparison(c, l); break;
		case CATCH_UP_PULL_DUE: start_pull(c, l); break;
		case CATCH_UP_PULLING: break;
		}
	} while (l->catch_up.state != before);
}

void catch_up_note_pull(struct core *c, struct link *l, bool is_answered, mono_t now)
{
	if (l->catch_up.state == CATCH_UP_PULLING)
		finish_round(&l->catch_up, is_answered);
	catch_up_advance(c, l, now);
}

void catch_up_note_close(struct core *c, const struct link *l, mono_t now)
{
	if (link_is_member(l))
		c->catch_up.closed_at = now;
}

/* ---- a round ---- */

struct core_round core_begin_catch_up(struct core *c, mono_t now)
{
	c->catch_up.newest = (struct core_round){c->catch_up.newest.number + 1, now};
	list_each (node, &c->member_links)
		catch_up_advance(c, list_entry(node, struct link, order), now);
	return c->catch_up.newest;
}

struct tally {
	size_t answered, differing, silent;
	size_t voters_answered; /* including this node */
	mono_t changed_at; /* when this node started, or last gained or lost a connection to a member */
};

/* Returns whether the member has responded with other revocations or another snapshot, which are being fetched. */
static bool is_differing(const struct link *l)
{
	if (!(l->speaks & CORE_SPEAKS_REVOCATIONS))
		return false;
	if (l->revocations.state == REVOCATION_SYNC_FETCHING)
		return true;
	return l->catch_up.state == CATCH_UP_PULL_DUE || l->catch_up.state == CATCH_UP_PULLING;
}

static void count_member(struct tally *n, const struct link *l, bool has_answered)
{
	n->answered += has_answered;
	n->voters_answered += has_answered && !l->peer->is_non_voting;
	n->silent += !has_answered;
}

static struct tally count_responses(const struct core *c, uint64_t round)
{
	struct tally n = {.voters_answered = !c->me->is_non_voting, .changed_at = mono_max(c->born, c->catch_up.closed_at)};

	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if (l->peer->link != l) /* a second connection must not count twice */
			continue;
		n.changed_at = mono_max(n.changed_at, l->up);
		if (l->catch_up.answered_round < round && is_differing(l))
			n.differing++;
		else
			count_member(&n, l, l->catch_up.answered_round >= round);
	}
	return n;
}

/* A confirmed change is on a quorum, so any other quorum knows of it. Beyond a full mesh, the neighbours must do. */
static bool has_quorum(const struct core *c, const struct tally *n)
{
	if (c->status.state != CORE_HEALTHY)
		return false;
	if (core_are_voters_meshed(c))
		return quorum_of(n->voters_answered, snapshot_voter_count(&c->members.held)).is_reached;
	return n->answered > n->silent;
}

bool core_is_caught_up(const struct core *c, struct core_round round, mono_t now)
{
	const struct tally n = count_responses(c, round.number);
	const int64_t waited_ms = mono_since_ms(now, round.began);

	assert(round.number > 0 && round.number <= c->catch_up.newest.number);
	if (gate_is_standalone(c))
		return true;
	if (revocations_are_partial(c))
		return false;
	if (waited_ms >= CORE_CATCH_UP_MS)
		return true;
	if (core_is_storing_snapshot(c))
		return false;
	if (n.differing > 0)
		return false;
	if (has_quorum(c, &n))
		return n.silent == 0 || waited_ms >= CORE_CATCH_UP_QUORUM_MS;
	if (n.silent > 0)
		return false;
	/* When a partition heals, the first member to connect may have been cut off too. */
	return mono_since_ms(now, n.changed_at) >= CORE_CATCH_UP_MS;
}

bool core_is_round_confirmed(const struct core *c, struct core_round round)
{
	const struct tally n = count_responses(c, round.number);

	if (gate_is_standalone(c))
		return true;
	if (core_is_storing_snapshot(c))
		return false;
	return has_quorum(c, &n);
}

bool core_is_in_step(const struct core *c)
{
	const struct snapshot_stamp mine = snapshot_stamp(&c->members.held);
	struct tally n = {.voters_answered = !c->me->is_non_voting};

	if (c->status.state != CORE_HEALTHY)
		return false;
	if (core_is_storing_snapshot(c))
		return false;
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);
		const struct snapshot_stamp *theirs = spread_status(&l->spread).has;

		if (l->peer->link != l || !(l->speaks & CORE_SPEAKS_REVOCATIONS)) /* a Go node need not say it */
			continue;
		count_member(&n, l, theirs && snapshot_stamp_cmp(theirs, &mine) <= 0);
	}
	return n.silent == 0 || has_quorum(c, &n);
}
