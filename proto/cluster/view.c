/* SPDX-License-Identifier: Apache-2.0 */
/* view.c: answers to questions; changes nothing. */
#include "proto/cluster/view.h"

#include "proto/cluster/core_parts.h"

const struct snapshot *core_snapshot(const struct core *c)
{
	return c->members.has_held ? &c->members.held : NULL;
}

bool core_is_storing_snapshot(const struct core *c)
{
	return c->members.storing || c->members.waiting;
}

bool core_is_member(const struct core *c, const struct peer_id *peer)
{
	const struct peer *p = peer_find(c, peer);

	return p && p->is_member;
}

static int64_t ms_until(mono_t at, mono_t now)
{
	return mono_is_never(at) ? -1 : mono_since_ms(at, now);
}

static void count_absent(const struct core *c, mono_t now, struct core_view *to)
{
	mono_t oldest = now;

	for (size_t i = 0; i < c->members.held.member_count; i++) {
		const struct peer *p = c->listed[i];

		if (!p || p->listed_at != i)
			continue;
		to->drained += !p->online && !wall_is_zero(peer_drained_at(p));
		if (detector_is_indirect(&p->liveness)) {
			to->relayed++;
			oldest = mono_min(oldest, p->liveness.seen_at);
		}
	}
	to->relayed_age_ms = mono_since_ms(now, oldest);
}

void core_view(const struct core *c, wall_t wall, mono_t now, struct core_view *ret)
{
	const struct members *m = &c->members;
	bool just_stalled = detector_has_just_resumed(&c->detector, now);
	const char *doubt = just_stalled ? "stalled" : detector_sees_mass_failure(&c->detector) ? "many_links_silent" : NULL;

	*ret = (struct core_view){
		.self = c->self,
		.state = c->status.state,
		.reason = c->status.reason,
		.was_removed = c->status.reason_is_removal,
		.state_since = c->status.since,
		.is_member = c->configured,
		.is_non_voting = c->me->is_non_voting,
		.floor = m->floor,
		.source = m->held_source,
		.applied_at = m->applied_at,
		.insecure = c->insecure && !core_system_key(c),
		.single_source = m->single_source,
		.outdated = c->status.outdated,
		.self_doubt = doubt != NULL,
		.self_doubt_why = doubt,
		.just_stalled = just_stalled,
		.has_skew = c->clocks.skew.is_known,
		.clocks_off = c->clocks.are_off,
		.duplicates = c->duplicates.count,
		.skew_ms = c->clocks.skew.own_ms,
		.need_open = mesh_needs(c),
		.conns_member = c->admission.count[CORE_MEMBER],
		.conns_guest = c->admission.count[CORE_GUEST],
		.conns_admin = c->admission.count[CORE_ADMIN],
		.conns_open = c->admission.count[CORE_OPEN],
		.conns_contact = c->admission.count[CORE_CONTACT],
		.pending = c->joins.count - join_requests_count_removed(&c->joins),
		.requests_invited = join_requests_count_invited(&c->joins),
		.pulls = spread_count_pulls(&c->spread),
		.dials = c->scheduler.dial_count,
		.strangers = c->stranger_count,
		.sources = c->sources.known_count,
	};
	ret->requests_uninvited = c->joins.count - ret->requests_invited;
	memcpy(ret->guests, c->admission.guest_count, sizeof(ret->guests));
	ret->conns = ret->conns_member + ret->conns_guest + ret->conns_admin + ret->conns_open + ret->conns_contact;
	if (!m->has_held)
		return;
	ret->snapshot = &m->held;
	ret->members = m->held.member_count;
	ret->online = c->online;
	count_absent(c, now, ret);
	ret->voters = snapshot_voter_count(&m->held);
	ret->voters_online = c->voters_online;
	ret->needed = snapshot_quorum(&m->held);
	ret->proof_now = snapshot_proof_now(&m->held, wall);
}

static wall_t wall_at(mono_t at, wall_t wall, mono_t now)
{
	return wall_add_ns(wall, -mono_since_ns(now, at));
}

static void put_evidence(const struct core *c, const struct peer *p, wall_t wall, mono_t now,
	struct core_member *ret)
{
	const struct detector_member *a = &p->liveness;

	(void)c;
	ret->since = p->changed_at;
	ret->last_seen = a->evidence == ALIVE_NEVER ? p->seen_before : wall_at(a->seen_at, wall, now);
	ret->relayed = a->evidence == ALIVE_RELAYED || a->evidence == ALIVE_INDIRECT;
	if (ret->relayed && p->indirect && p->indirect->has_forwarder)
		ret->forwarder = p->indirect->forwarder;
	ret->loss = LOSS_NONE;
	if (p->is_self) {
		ret->why = "self";
		ret->last_seen = wall;
	} else if (detector_is_restarting(a)) {
		ret->why = "restarting";
		ret->is_restarting = true;
	} else if (!p->online && !wall_is_zero(ret->drained_at)) {
		ret->why = "drained";
	} else if (p->online) {
		ret->why = alive_kind_name(a->evidence);
	} else {
		ret->loss = a->evidence == ALIVE_NEVER ? LOSS_NEVER_SEEN : a->loss;
		ret->why = alive_loss_name(ret->loss);
	}
}

static void put_conn(const struct core *c, const struct peer *p, struct core_member *ret)
{
	const struct link *l = p->link;

	ret->addr = place_get(l ? l->remote : p->book.seen_at ? p->book.seen_at : p->book.reached_at);
	if (!l)
		return;
	ret->has_rtt = l->rtt.is_known;
	ret->rtt_ns = l->rtt.smoothed_ns;
	ret->last_pong = l->pong_at;
	ret->suspected = link_is_late(l);
	ret->witnesses = link_is_late(l) ? p->liveness.confirmations : 0;
	ret->speaks = l->speaks;
	if (link_is_broken(l))
		return;
	ret->conn = l->conn;
	ret->side = l->side;
	if (c->members.has_held && spread_status(&l->spread).has) {
		ret->has_snapshot = spread_has_current(&c->spread, &l->spread);
		ret->has_shown_snapshot = spread_has_shown_current(&c->spread, &l->spread);
		ret->has_other = !ret->has_snapshot;
	}
}

static void put_dials(const struct peer *p, mono_t now, struct core_member *ret)
{
	const struct addr *failed = addrs_last_failure(&p->book.addrs);

	ret->addr_count = p->book.addrs.count;
	ret->dialling = p->dialing.dial_count > 0;
	if (timer_is_armed(&p->dial_timer))
		ret->dial_in_ms = ms_until(p->dial_timer.at, now);
	if (!failed)
		return;
	ret->dial_failures = failed->failures;
	ret->dial_err = failed->err;
	ret->dial_stage = (enum core_stage)failed->stage;
	ret->dial_at = failed->tried;
	addr_copy(failed, &ret->dial_addr);
}

static void put_skew(const struct peer *p, wall_t wall, mono_t now, struct core_member *ret)
{
	ret->has_skew = p->clock.is_known;
	if (p->clock.is_known)
		ret->skew_ms = peer_clock_ahead_ms(&p->clock, wall, now);
}

/* While this node was down or cut off, the member may have been online. */
static int64_t measure_offline_ms(const struct core *c, const struct peer *p, mono_t now)
{
	int64_t offline_ms = mono_since_ms(now, p->unchanged_since), healthy_ms = mono_since_ms(now, c->status.entered_at);

	if (p->online || c->status.state != CORE_HEALTHY)
		return 0;
	return offline_ms < healthy_ms ? offline_ms : healthy_ms;
}

static void fill(const struct core *c, const struct peer *p, wall_t wall, mono_t now,
	struct core_member *ret)
{
	ret->peer = p->id;
	ret->self = p->is_self;
	ret->online = p->online;
	ret->offline_ms = measure_offline_ms(c, p, now);
	ret->is_non_voting = p->is_non_voting;
	ret->drained_at = peer_drained_at(p);
	put_evidence(c, p, wall, now, ret);
	put_conn(c, p, ret);
	put_dials(p, now, ret);
	put_skew(p, wall, now, ret);
}

static void blank(struct core_member *ret)
{
	*ret = (struct core_member){.why = alive_loss_name(LOSS_NEVER_SEEN),
		.loss = LOSS_NEVER_SEEN,
		.since = WALL_ZERO,
		.drained_at = WALL_ZERO,
		.last_seen = WALL_ZERO,
		.last_pong = WALL_ZERO,
		.dial_in_ms = -1,
		.dial_at = WALL_ZERO};
}

bool core_member_at(
	const struct core *c, size_t i, wall_t wall, mono_t now, struct core_member *ret)
{
	const struct snapshot_member *m;
	const struct peer *p;

	if (!c->members.has_held || i >= c->members.held.member_count)
		return false;
	m = &c->members.held.members[i];
	blank(ret);
	ret->text = m->text;
	p = c->listed[i];
	if (p)
		fill(c, p, wall, now, ret);
	return true;
}

static bool is_picked(const struct peer *p, unsigned pick)
{
	if (!p)
		return pick & CORE_PICK_VOTERS;
	if (p->is_self)
		return true;
	if ((pick & CORE_PICK_VOTERS) && !p->is_non_voting)
		return true;
	if ((pick & CORE_PICK_CONNECTED) && p->link)
		return true;
	if ((pick & CORE_PICK_DESCRIBED) && *p->metadata)
		return true;
	return (pick & CORE_PICK_ADDRESSED) && p->book.addrs.count > 0;
}

bool core_next_member(const struct core *c, size_t *i, unsigned pick, wall_t wall, mono_t now, struct core_member *ret)
{
	while (c->members.has_held && *i < c->members.held.member_count && !is_picked(c->listed[*i], pick))
		++*i;
	return core_member_at(c, (*i)++, wall, now, ret);
}

bool core_member_get(const struct core *c, const struct peer_id *peer, wall_t wall, mono_t now,
	struct core_member *ret)
{
	const struct peer *p = peer_find(c, peer);
	const struct snapshot *s = &c->members.held;

	if (!p || !p->is_member)
		return false;
	assert(p->listed_at < s->member_count);
	blank(ret);
	ret->text = s->members[p->listed_at].text;
	fill(c, p, wall, now, ret);
	return true;
}

bool core_pending_at(const struct core *c, size_t i, struct join_request *ret)
{
	const struct join_request *request = join_requests_at(&c->joins, i);

	if (!request)
		return false;
	*ret = *request;
	return true;
}

static bool is_known_node(const struct peer *p)
{
	if (p->is_self)
		return false;
	if (p->link && p->link->speaks & CORE_SPEAKS_NODE)
		return true;
	/* Where it was reached before counts for as much as where it should be. */
	for (size_t i = 0; i < p->book.addrs.count; i++)
		if (p->book.addrs.list[i]->from <= CORE_ADDR_CONFIG || p->book.addrs.list[i]->from == CORE_ADDR_DNS)
			return true;
	return false;
}

bool core_is_guest_of_cluster(const struct core *c)
{
	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->link || !(p->link->speaks & CORE_SPEAKS_PUSH))
			continue;
		if (!(p->link->speaks & CORE_SPEAKS_PULL)) /* it has refused a pull */
			return true;
	}
	return false;
}

size_t core_nodes_known(const struct core *c, struct peer_id *ret, size_t max)
{
	size_t n = 0;

	for (const struct peer *p = c->peers; p && n < max; p = p->hh.next)
		if (is_known_node(p))
			ret[n++] = p->id;
	return n;
}
