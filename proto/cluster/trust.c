/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/cluster/trust.h"

#include "proto/cluster/core_parts.h"
#include "proto/p2pos/quorum.h"
#include "proto/p2pos/versions.h"
#include "proto/release/version.h"

#define COMPARE_MS 5000 /* a new connection has this long to show its snapshot; then the voter counts without it */

struct key_policy core_key_policy(const struct core *c)
{
	return members_key_policy(&c->members);
}

const struct key_public *core_system_key(const struct core *c)
{
	return members_system_key(&c->members);
}

const struct key_public *core_select_system_key(const struct core *c, const struct snapshot *s)
{
	return members_select_system_key(&c->members, s);
}

struct system_keys core_system_keys_of(const struct core *c, const struct peer_id *member)
{
	struct metadata metadata;

	if (peer_id_eq(member, &c->self))
		return c->members.system;
	return system_keys_decode(core_metadata(c, member, &metadata) ? metadata.system_keys : BYTES_NONE);
}

bool core_has_refused_key(const struct core *c, const struct peer_id *member)
{
	const struct peer *p = peer_find(c, member);

	return p && p->link && spread_status(&p->link->spread).lacks_key;
}

bool core_has_old_revocations(const struct core *c)
{
	return key_policy_has_old_revocations(core_key_policy(c));
}

bool core_blocks_roles(const struct core *c, const struct peer_id *peer)
{
	struct metadata metadata;

	if (peer_id_eq(peer, &c->self))
		return false;
	if (!core_is_member(c, peer))
		return false;
	return !core_metadata(c, peer, &metadata);
}

bool core_is_too_old(const struct core *c, const struct peer_id *peer)
{
	struct metadata metadata;
	const int64_t rank = core_metadata(c, peer, &metadata) ? version_rank(metadata.version) : 0;

	return rank > 0 && rank < version_rank(BYTES_LIT(OLDEST_MEMBER_VERSION));
}

bool core_refuses_basis(const struct core *c, const struct snapshot *s)
{
	return members_refuses_basis(&c->members, s, &s->reset) || members_has_newer_basis(&c->members, s);
}

bool core_holds_revoked_snapshot(const struct core *c)
{
	if (c->members.late && members_refuses(&c->members, &c->members.late->s))
		return true;
	return c->members.has_held && members_refuses(&c->members, &c->members.held);
}

/* ---- a new list of keys ---- */

enum trust_verdict core_check_system_keys(const struct core *c, const struct system_keys *keys)
{
	const struct judged *storing = c->members.storing;

	return key_policy_check_system_keys(core_key_policy(c), keys, storing ? &storing->s : NULL);
}

void trust_configure(struct core *c, const struct system_keys *keys, mono_t now)
{
	if (bytes_eq(system_keys_encode(keys), system_keys_encode(&c->members.system)))
		return;
	assert(core_check_system_keys(c, keys) == TRUST_ALLOWED);
	accept_set_system_keys(&c->accept, keys);
	news_from_membership(c);
	if (!c->members.has_held)
		trust_note_new_key(c);
	core_arm(c, TIMER_SYNC, now); /* a snapshot that was rejected may be valid now */
}

void trust_note_new_key(struct core *c)
{
	for (struct link *l = c->links; l; l = l->hh.next) {
		admission_note_proof(&l->admission, WALL_ZERO);
		revocation_sync_restart(&l->revocations);
	}
}

/* ---- members whose snapshot this node cannot accept ---- */

static enum core_outdated compare_with(const struct core *c, const struct link *l)
{
	const struct snapshot_stamp *theirs = spread_status(&l->spread).has;
	const struct members *m = &c->members;
	struct snapshot_stamp late;

	if (!theirs)
		return CORE_UP_TO_DATE;
	if (m->lacks_key && reset_generation(theirs->reset) > reset_generation(m->held.reset.number))
		return CORE_OUTDATED_KEY;
	if (!m->late)
		return CORE_UP_TO_DATE;
	if (authority_needs_quorum(m, &m->late->s))
		return CORE_UP_TO_DATE;
	late = snapshot_stamp(&m->late->s);
	return snapshot_stamp_cmp(theirs, &late) == 0 ? CORE_OUTDATED_PROOF : CORE_UP_TO_DATE;
}

/* Returns whether it is still open if this node can follow the peer's snapshot. */
static bool is_comparing(const struct core *c, const struct link *l, mono_t now)
{
	const struct spread_status theirs = spread_status(&l->spread);
	const struct snapshot_stamp ours = snapshot_stamp(&c->members.held);

	if (theirs.has && snapshot_stamp_cmp(theirs.has, &ours) <= 0)
		return false;
	if (compare_with(c, l) != CORE_UP_TO_DATE)
		return false;
	return theirs.is_pulling || theirs.is_pull_queued || mono_since_ms(now, l->up) < COMPARE_MS;
}

/* Counts the online voters with which this node has not compared snapshots yet. */
static size_t count_unknown(const struct core *c, mono_t now)
{
	size_t count = 0;

	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		if (p->is_self || p->is_non_voting || !p->online)
			continue;
		if (p->link)
			count += !spread_status(&p->link->spread).has || is_comparing(c, p->link, now);
		else
			count += peer_is_meshed(c, p); /* the others may never connect */
	}
	return count;
}

static bool may_become_healthy(const struct core *c)
{
	if (!c->configured || c->status.state == CORE_HEALTHY)
		return false;
	return quorum_of(c->voters_online, snapshot_voter_count(&c->members.held)).is_reached;
}

size_t trust_count_ahead(const struct core *c, mono_t now, enum core_outdated *ret_why)
{
	const bool may_be_outdated = c->members.late || c->members.lacks_key;
	bool knows_any_snapshot = false, awaits_voter = false;
	size_t count = 0, unknown;

	*ret_why = CORE_UP_TO_DATE;
	if (!may_be_outdated && !may_become_healthy(c)) /* this runs after every event */
		return 0;
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);
		enum core_outdated why = compare_with(c, l);

		if (l->peer->link != l) /* a second connection must not count twice */
			continue;
		if (spread_status(&l->spread).has)
			knows_any_snapshot = true;
		if (l->peer->online && !l->peer->is_non_voting && is_comparing(c, l, now))
			awaits_voter = true;
		if (why == CORE_UP_TO_DATE)
			continue;
		*ret_why = why;
		count += l->peer->online && !l->peer->is_non_voting;
	}
	if (c->status.state == CORE_HEALTHY) /* one member's claim must not end the quorum */
		return count;

	if (!may_be_outdated && !awaits_voter)
		return 0;

	/* A handshake alone must not make an outdated node healthy, even if it replaces the only connection. */
	unknown = count_unknown(c, now);
	if (may_be_outdated && unknown > 0 && !knows_any_snapshot)
		*ret_why = c->status.outdated;
	if (*ret_why == CORE_UP_TO_DATE && !awaits_voter)
		return 0;
	return count + unknown;
}

static bool is_future(wall_t date, wall_t wall)
{
	return wall_cmp(date, wall_add_sec(wall, SNAPSHOT_FUTURE_SEC)) > 0;
}

/* Either clock may be the wrong one. While a quorum agrees with this node, it is taken to be that of the others. The
 * future-dated snapshot may also be this node's, which the others then reject. */
bool trust_needs_voters_from_future(const struct core *c, wall_t wall)
{
	const struct snapshot_stamp ours = snapshot_stamp(&c->members.held);
	const bool is_ours_future = is_future(ours.issued_at, wall);
	size_t count = 0;

	/* This runs after every event. */
	if (!is_ours_future && !is_future(accept_last_rejection(&c->accept)->issued_at, wall))
		return false;
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);
		const struct snapshot_stamp *theirs = spread_status(&l->spread).has;

		if (l->peer->link != l || !l->peer->online || l->peer->is_non_voting || !theirs)
			continue;
		if (snapshot_stamp_cmp(theirs, &ours) > 0)
			count += is_future(theirs->issued_at, wall);
		else if (!spread_has_current(&c->spread, &l->spread))
			count += is_ours_future;
	}
	if (count == 0)
		return false;
	return !quorum_of(c->voters_online - count, snapshot_voter_count(&c->members.held)).is_reached;
}

bool core_is_comparing_snapshots(const struct core *c)
{
	return c->status.ahead > 0 && c->status.outdated == CORE_UP_TO_DATE;
}
