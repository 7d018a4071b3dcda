/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/authority.h"

#include "proto/membership/spread.h"
#include "proto/p2pos/quorum.h"

#define SOURCES_WANTED      2 /* independent sources of one snapshot */
#define JOIN_ANSWERS_ENOUGH 3 /* with this many snapshots, a joining node does not wait for further responses */

/* ---- what a signature cannot settle ---- */

/* A limited key must not outbid a full admin's change of the voters with a later date. */
bool authority_prefers(const struct members *m, const struct snapshot *s, const struct snapshot *other)
{
	if (authority_distrusts_date(m, s)) /* it must not keep others out */
		return false;
	if (authority_distrusts_date(m, other))
		return true;
	if (s->reset.number != other->reset.number)
		return s->reset.number > other->reset.number;
	if (snapshot_has_older_basis(s, other))
		return false;
	return snapshot_has_older_basis(other, s) || snapshot_cmp(s, other) > 0;
}

bool authority_needs_reservation(const struct members *m, const struct snapshot *s, const struct membership_conn *from,
	bool has_ordered_prefix)
{
	if (!m->has_held)
		return false;
	if (snapshot_has_member(&m->held, from->peer)) /* it passes on what it has accepted */
		return false;
	if (snapshot_is_voter(s, from->peer)) /* likewise, but it joined while this node was away */
		return false;
	if (has_ordered_prefix)
		return true;
	/* A full admin's plain push is an override, as in the Go implementation. A limited key has none. */
	return s->basis && !key_policy_is_standing(s);
}

bool authority_is_revoked(const struct members *m, const struct snapshot *s)
{
	return members_refuses(m, s) || members_refuses_basis(m, s, &s->reset);
}

bool authority_may_predate_revocation(const struct members *m, const struct snapshot *s)
{
	if (!m->has_held)
		return false;
	if (key_policy_is_standing(s))
		return true;
	return !key_policy_reset_rejects(&s->reset, snapshot_basis(s));
}

bool authority_is_superseded(const struct members *m, const struct snapshot *s)
{
	if (!m->has_held || s->reset.number > m->held.reset.number) /* the system key has decided */
		return false;
	/* Otherwise the nodes that have taken either of two such snapshots would stay apart. */
	if (premature_contains(&m->premature, m->held.hash))
		return false;
	return premature_covers(&m->premature, s, &m->held) && snapshot_is_unaware(s, &m->held);
}

bool authority_distrusts_date(const struct members *m, const struct snapshot *s)
{
	return authority_is_revoked(m, s) || authority_is_superseded(m, s);
}

bool authority_needs_quorum(const struct members *m, const struct snapshot *s)
{
	return members_has_newer_basis(m, s) || authority_distrusts_date(m, s);
}

bool authority_doubts_basis(const struct members *m, const struct snapshot *s, wall_t wall)
{
	if (members_has_newer_basis(m, s))
		return true;
	if (!s->basis || !m->has_held)
		return false;
	if (snapshot_has_same_voters(s, &m->held))
		return false;
	if (key_policy_is_standing(s))
		return false;
	return !key_policy_has_live_proof(s->basis, wall);
}

bool authority_needs_voters(const struct members *m, const struct snapshot *s, wall_t wall)
{
	if (authority_distrusts_date(m, s))
		return true;
	if (m->has_held && memcmp(s->hash, m->held.hash, sizeof(s->hash)) == 0) /* only its reset is new */
		return false;
	if (m->storing && memcmp(s->hash, m->storing->s.hash, sizeof(s->hash)) == 0)
		return false;
	if (authority_doubts_basis(m, s, wall))
		return true;
	return m->system.count > 0 && !key_policy_has_live_proof(s, wall);
}

bool authority_survives_reset(const struct members *m, const struct snapshot *ours, const struct snapshot *s, wall_t wall)
{
	const struct reset *r = &s->reset;

	if (r->number <= ours->reset.number)
		return false;
	if (snapshot_is_later_generation(s, ours)) /* a reset is valid only with a proof from the same key */
		return false;
	if (key_policy_refuses_under(members_key_policy(m), ours, r))
		return false;
	if (wall_cmp(ours->issued_at, r->until) <= 0)
		return false;
	if (wall_cmp(ours->issued_at, s->issued_at) <= 0)
		return false;
	return wall_cmp(ours->issued_at, wall_add_sec(wall, SNAPSHOT_FUTURE_SEC)) <= 0;
}

/* ---- claims ---- */

bool authority_is_later(struct snapshot_stamp a, struct snapshot_stamp b)
{
	memcpy(a.hash, b.hash, sizeof(a.hash));
	return snapshot_stamp_cmp(&a, &b) > 0;
}

struct snapshot_stamp authority_weigh_claim(
	const struct members *m, const char *cluster_id, const struct snapshot *s, enum authority_sender sender)
{
	const struct snapshot_rules rules = {.cluster_id = cluster_id, .source = SNAPSHOT_STORED};
	struct snapshot_stamp stamp = {0};
	enum snapshot_reason reason;

	(void)key_policy_check_snapshot(members_key_policy(m), s, rules, &reason);
	/* The old system key does not sign its successor, so any non-member could make this claim. */
	if (reason == SNAPSHOT_PROOF_SIGNATURE && snapshot_is_later_generation(s, &m->held)) {
		if (sender != AUTHORITY_NON_MEMBER)
			stamp.reset = (reset_generation(m->held.reset.number) + 1) * RESET_GENERATION_SIZE;
		return stamp;
	}
	if (reason != SNAPSHOT_OK) /* this includes an admin whom the snapshot's own reset revokes */
		return stamp;
	if (authority_is_revoked(m, s) && sender != AUTHORITY_MEMBER) /* its thief could stop this node from outside */
		return stamp;
	return members_has_newer_basis(m, s) ? stamp : snapshot_stamp(s);
}

/* ---- asking the other members ---- */

struct tally {
	size_t with_snapshot; /* connections that have answered a pull and hold any snapshot */
	size_t agreeing;      /* connections that hold this one */
	size_t open;          /* dials and connections from which a response is still expected */
};

static struct tally count_sources(const struct snapshot_sources *from, const struct judged *j, mono_t now)
{
	struct snapshot_stamp s = snapshot_stamp(&j->s);
	struct tally n = {.open = from->dials};

	for (size_t i = 0; i < from->count; i++) {
		const struct membership_conn *l = &from->conns[i];
		struct spread_status t = spread_status(l->spread);
		bool agrees = t.has && snapshot_stamp_cmp(t.has, &s) == 0;

		n.open += t.is_pulling || t.is_pull_queued ||
			  (!l->is_identified && mono_since_ms(now, l->up) < MEMBERS_JOIN_MS);
		n.with_snapshot += t.has_answered_pull && t.has;
		n.agreeing += agrees;
	}
	return n;
}

static struct judged *take_from(struct judged **slot)
{
	struct judged *j = *slot;

	*slot = NULL;
	return j;
}

static bool may_join_with_late(const struct members *m, const struct snapshot_sources *from, mono_t now)
{
	struct tally n = count_sources(from, m->late, now);

	return n.agreeing == n.with_snapshot && n.agreeing >= (from->known < SOURCES_WANTED ? 1 : SOURCES_WANTED) &&
	       (!m->join || snapshot_cmp(&m->late->s, &m->join->s) > 0);
}

static struct judged *take_first(struct members *m, const struct snapshot_sources *from, bool time_is_up, mono_t now)
{
	struct judged **best = m->late && time_is_up && may_join_with_late(m, from, now) ? &m->late : &m->join;
	struct tally n;

	if (!*best)
		return NULL;
	n = count_sources(from, *best, now);
	if (!time_is_up && n.open > 0 && n.with_snapshot < JOIN_ANSWERS_ENOUGH)
		return NULL;
	m->single_source = n.agreeing < SOURCES_WANTED;
	return take_from(best);
}

struct holders {
	const struct snapshot_sources *from;
	struct snapshot_stamp stamp;
};

static bool is_holder(const void *arg, const struct peer_id *voter)
{
	const struct holders *h = arg;

	for (size_t i = 0; i < h->from->count; i++) {
		const struct membership_conn *l = &h->from->conns[i];
		const struct snapshot_stamp *has = spread_status(l->spread).has;

		if (peer_id_eq(l->peer, voter) && has && snapshot_stamp_cmp(has, &h->stamp) == 0)
			return true;
	}
	return false;
}

/* This node cannot tell whether its own snapshot was dated in the future too. Such a snapshot may name voters that
 * never took over, and waiting for those would keep this node apart for good. */
static bool have_agreed_voters_chosen(const struct members *m, const struct snapshot_sources *from)
{
	const struct snapshot *s = &m->late->s;
	const struct holders holders = {from, snapshot_stamp(s)};

	if (!authority_is_superseded(m, s))
		return false;
	/* A removed voter must not overrule a revocation or a newer basis. */
	if (authority_is_revoked(m, s))
		return false;
	if (members_has_newer_basis(m, s))
		return false;
	return quorum_count(m->agreed, m->agreed_count, is_holder, &holders).is_reached;
}

static bool is_first_conn(const struct snapshot_sources *from, size_t index)
{
	for (size_t i = 0; i < index; i++)
		if (peer_id_eq(from->conns[i].peer, from->conns[index].peer))
			return false;
	return true;
}

/* Only voters count, because a limited key can add any number of other members. The snapshot names them and not the
 * role of the connection, so that a removed node can follow too. */
static struct judged *take_late(struct members *m, const struct snapshot_sources *from)
{
	const size_t voters = snapshot_voter_count(&m->held), least = voters <= 2 ? 1 : SOURCES_WANTED;
	struct holders holders = {.from = from};
	size_t connected = 0, agreeing = 0;

	if (!m->late)
		return NULL;
	if (have_agreed_voters_chosen(m, from))
		return take_from(&m->late);
	holders.stamp = snapshot_stamp(&m->late->s);
	for (size_t i = 0; i < from->count; i++) {
		if (!snapshot_is_voter(&m->held, from->conns[i].peer) || !is_first_conn(from, i))
			continue;
		connected++;
		agreeing += is_holder(&holders, from->conns[i].peer);
	}
	if (authority_needs_quorum(m, &m->late->s) && !quorum_of(agreeing, voters).is_reached)
		return NULL;
	if (2 * agreeing <= connected || agreeing < least)
		return NULL;
	return take_from(&m->late);
}

struct judged *authority_take(struct members *m, const struct snapshot_sources *from, bool time_is_up, mono_t now)
{
	return m->has_held ? take_late(m, from) : take_first(m, from, time_is_up, now);
}
