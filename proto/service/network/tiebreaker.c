/* SPDX-License-Identifier: Apache-2.0 */
/* Level-triggered like the policy: each call of tiebreaker_next() moves the phase as far as the facts allow, and then
 * returns the first thing that is not as the phase requires. */
#include "proto/service/network/tiebreaker.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/service/network/tiebreaker_private.h"

#define MARGIN_MS  10   /* between the stop and the fence */
#define ABSTAIN_MS 1000 /* added to two terms, for the serving node to get the lease */
#define YIELDS_MAX 2    /* in a row; this node then keeps the lease */

static int64_t abstain_ms(const struct tiebreaker *t)
{
	return 2 * t->term_ms + ABSTAIN_MS;
}

static void begin_listening(struct tiebreaker *t, mono_t now)
{
	t->awake_since = now;
	listen_for_a_round(t, now);
}

struct tiebreaker *tiebreaker_new(struct policy *policy, int64_t term_ms, int priority, mono_t now)
{
	struct tiebreaker *t = xcalloc(1, sizeof(*t));

	t->policy = policy;
	t->term_ms = t->rivals.term_ms = term_ms;
	begin_listening(t, now);
	t->self.note.priority = priority;
	t->silent_since = t->lease_since = MONO_NEVER;
	return t;
}

void tiebreaker_free(struct tiebreaker *t)
{
	free(t);
}

void tiebreaker_set_priority(struct tiebreaker *t, int priority)
{
	t->self.note.priority = priority;
}

/* ---- the other candidates ---- */

static struct claim make_claim(const struct peer *p, enum tiebreaker_role role)
{
	struct claim c = {.role = role, .priority = p->note.priority};

	memcpy(c.mac, p->mac, sizeof(c.mac));
	return c;
}

static bool comes_before(const struct peer *a, const struct peer *b)
{
	struct claim of_a = make_claim(a, a->note.role), of_b = make_claim(b, b->note.role);

	return claim_comes_before(&of_a, &of_b);
}

/* The first of the current peers whose role is at most `limit`; NULL if there is none. */
static const struct peer *find_first_peer(const struct tiebreaker *t, enum tiebreaker_role limit)
{
	const struct peer *first = NULL;

	for (const struct peer *p = t->peers; p < t->peers + TIEBREAKER_PEERS_MAX; p++)
		if (p->is_current && p->note.role <= limit && (!first || comes_before(p, first)))
			first = p;
	return first;
}

static bool is_outranked(const struct tiebreaker *t, enum tiebreaker_role role)
{
	const struct peer *first = find_first_peer(t, TIEBREAKER_LEASED);
	struct peer self = t->self;

	self.note.role = role;
	return first && comes_before(first, &self);
}

static bool is_outranked_in_cluster(const struct tiebreaker *t, enum tiebreaker_role role, enum rival_state state)
{
	const struct claim *first = rivals_find_first(&t->rivals, state, TIEBREAKER_LEASED);
	struct claim own = make_claim(&t->self, role);

	return first && claim_comes_before(first, &own);
}

static bool is_contested_in_cluster(const struct tiebreaker *t)
{
	return rivals_find_first(&t->rivals, RIVAL_SEEN, TIEBREAKER_SERVING) != NULL;
}

/* Does another node serve without a lease, or is it about to? */
static bool is_contested(const struct tiebreaker *t)
{
	const struct peer *first = find_first_peer(t, TIEBREAKER_SERVING);

	if (is_contested_in_cluster(t))
		return true;
	if (t->rivals.has_unclaimed_serving)
		return true;
	return first && first->note.role >= TIEBREAKER_CLAIMING;
}

/* The view may be old, so this node's voter must know of a lease too. */
static bool runs_elsewhere_with_lease(struct tiebreaker *t)
{
	if (t->has_lease)
		return false;
	if (!t->rivals.has_holder_serving)
		return false;
	return !is_due(t, t->held_until);
}

/* A peer that has missed the start still names the stop before it. */
static bool hears_of_stop(const struct tiebreaker *t)
{
	for (const struct peer *p = t->peers; p < t->peers + TIEBREAKER_PEERS_MAX; p++)
		if (p->is_current && p->note.stop > t->view.order.number)
			return true;
	return false;
}

static void expire_peers(struct tiebreaker *t)
{
	for (struct peer *p = t->peers; p < t->peers + TIEBREAKER_PEERS_MAX; p++)
		if (p->is_current && is_due(t, mono_add_ms(p->heard_at, t->term_ms))) {
			p->is_current = false;
			t->is_view_outdated = true;
		}
}

static struct policy_peer describe_peer(const struct peer *p)
{
	struct policy_peer c = {.state = REPORT_NOT_READY, .ready_since = p->role_since};

	if (p->note.role == TIEBREAKER_READY || p->note.role == TIEBREAKER_CLAIMING)
		c.state = REPORT_STANDBY;
	if (p->note.role >= TIEBREAKER_SERVING) {
		c.state = p->note.is_failing ? REPORT_FAILING : REPORT_RUNNING;
		c.is_holder = true;
	}
	return c;
}

/* Without a lease, the policy learns from the notes whether a standby could do better. Those peers have no priority,
 * because a failback would leave the address unused for a term. */
static void update_view(struct tiebreaker *t)
{
	struct policy_view v = t->view;
	bool is_leased = t->has_lease;

	if (t->phase == PHASE_SERVING && !t->has_lease)
		v.count = 0;
	for (size_t i = 0; i < v.count; i++)
		is_leased |= v.peers[i].is_holder && v.peers[i].token != 0;
	for (const struct peer *p = t->peers; p < t->peers + TIEBREAKER_PEERS_MAX; p++)
		if (p->is_current && !is_leased && v.count < POLICY_PEERS_MAX)
			v.peers[v.count++] = describe_peer(p);
	policy_set_view(t->policy, &v, t->now);
	t->is_view_outdated = false;
}

/* ---- phases ---- */

static bool is_fit(struct tiebreaker *t)
{
	return !t->is_excluded && !is_due(t, t->reachable_until);
}

static enum tiebreaker_role choose_waiting_role(struct tiebreaker *t)
{
	const struct policy_status *s = policy_status(t->policy);

	if (!s->competes || !is_fit(t))
		return TIEBREAKER_UNFIT;
	if (s->is_last_resort) /* the policy has not run since the reply, and a role in between would cost a round */
		return TIEBREAKER_UNFIT;
	return s->state == REPORT_STANDBY ? TIEBREAKER_READY : TIEBREAKER_LAST_RESORT;
}

/* The last tenth of the term of silence is spent in PHASE_CLAIMING. */
static bool may_claim(struct tiebreaker *t)
{
	enum tiebreaker_role role = choose_waiting_role(t);

	if (role == TIEBREAKER_UNFIT)
		return false;
	if (t->has_lease)
		return false;
	if (hears_of_stop(t))
		return false;
	if (!is_due(t, mono_add_ms(t->silent_since, t->term_ms - tenth_ms(t) + t->extra_silence_ms)))
		return false;
	if (!is_due(t, t->held_until))
		return false;
	if (is_outranked(t, role))
		return false;
	if (t->rivals.has_unclaimed_serving)
		return false;
	/* The cluster carries no READY that could order two claimants after both gave up, so the first one goes on. */
	return !is_outranked_in_cluster(t, t->phase == PHASE_CLAIMING ? TIEBREAKER_CLAIMING : role, RIVAL_SEEN);
}

/* The serving node is given the chance to get the lease without a gap. If this node gets it again right after each
 * chance, that node has no quorum. */
static void accept_lease(struct tiebreaker *t)
{
	if (mono_since_ms(t->now, t->abstain_until) > t->term_ms + ABSTAIN_MS)
		t->yields = 0;
	if (is_contested(t) && t->yields < YIELDS_MAX) {
		t->yields++;
		t->abstain_until = mono_add_ms(t->now, abstain_ms(t));
		drop_lease(t);
		enter_phase(t, PHASE_WAITING);
	} else if (tiebreaker_can_send_note(t, TIEBREAKER_LEASED)) {
		enter_phase(t, PHASE_EVICTING);
		t->must_send_note = true;
	}
}

static void begin_serving(struct tiebreaker *t)
{
	assert(t->phase == PHASE_CLAIMING || t->phase == PHASE_EVICTING);
	/* Both callers have tested this against the facts of the same call, so no input can violate it. */
	assert(!is_outranked_in_cluster(t, TIEBREAKER_CLAIMING, RIVAL_SEEN) || t->has_lease);
	assert(!is_contested_in_cluster(t) || !t->has_lease);
	enter_phase(t, PHASE_SERVING);
	t->granted = (struct policy_grant){.stop_at = MONO_NEVER};
	t->abstain_until = MONO_ZERO;
	t->yields = 0;
}

static bool is_out_of_touch(const struct tiebreaker *t)
{
	if (t->has_lease)
		return false;
	if (t->has_missed_renewal) /* the daemon takes longer to find that it has no quorum */
		return true;
	if (t->lacks_quorum)
		return true;
	return t->view.is_catching_up;
}

/* The round is counted from the first call after the cluster has returned. */
static void follow_cluster(struct tiebreaker *t)
{
	if (t->was_out_of_touch)
		listen_for_a_round(t, t->now);
	if (t->has_lease)
		t->has_missed_renewal = is_due(t, t->lease.stop_at);
	t->lease_since = t->has_lease ? mono_min(t->lease_since, t->now) : MONO_NEVER;
	t->was_out_of_touch = is_out_of_touch(t);
	t->deadline = mono_min(t->deadline, rivals_expire(&t->rivals, t->now));
}

/* A holder that fails falls silent about a term before its lease ends, so that failover does not wait. */
static bool follows_unheard_holder(const struct tiebreaker *t)
{
	if (!t->rivals.has_unreleased_lease)
		return false;
	return mono_since_ms(t->lease_since, t->owner_heard_at) > t->term_ms * 3 / 2;
}

static bool has_listened(struct tiebreaker *t)
{
	if (follows_unheard_holder(t) && !is_due(t, mono_add_ms(t->lease_since, listen_ms(t))))
		return false;
	return is_due(t, mono_add_ms(t->listens_until, t->view.is_catching_up ? POLICY_ORDER_MS : 0));
}

static bool has_evicted(struct tiebreaker *t)
{
	if (is_contested_in_cluster(t))
		return false;
	if (!is_contested(t))
		return true;
	return is_due(t, mono_add_ms(t->phase_since, t->term_ms));
}

static void advance_with_unused_lease(struct tiebreaker *t)
{
	if (is_due(t, t->lease.stop_at))
		drop_lease(t);
	else if (has_listened(t))
		accept_lease(t);
}

static void advance_eviction(struct tiebreaker *t)
{
	if (!t->has_lease || is_due(t, t->lease.stop_at)) {
		drop_lease(t);
		enter_phase(t, PHASE_WAITING);
	} else if (has_evicted(t)) {
		begin_serving(t);
	}
}

static void advance_claim(struct tiebreaker *t)
{
	if (!may_claim(t)) {
		enter_phase(t, PHASE_WAITING);
		return;
	}
	if (!is_due(t, mono_add_ms(t->phase_since, tenth_ms(t))))
		return;
	if (tiebreaker_can_send_note(t, TIEBREAKER_SERVING))
		begin_serving(t);
}

static void begin_claim(struct tiebreaker *t)
{
	if (!tiebreaker_can_send_note(t, TIEBREAKER_CLAIMING))
		return;
	enter_phase(t, PHASE_CLAIMING);
	t->must_send_note = true;
}

/* CLAIMING and EVICTING count from the note that announces them, which is the next decision. A phase waits
 * until the packet budget has room for its note, which takes a round at most. */
static void advance_phase(struct tiebreaker *t)
{
	if (t->phase == PHASE_CLAIMING)
		advance_claim(t);
	if (t->phase == PHASE_WAITING && t->has_lease)
		advance_with_unused_lease(t);
	if (t->phase == PHASE_EVICTING)
		advance_eviction(t);
	if (t->phase == PHASE_WAITING && may_claim(t))
		begin_claim(t);
}

/* ---- serving ---- */

/* A lease that is renewed on time never gets so low. Until then a frozen holder is silent when its lease ends. */
static bool needs_extension(struct tiebreaker *t)
{
	return !t->has_lease || is_due(t, mono_add_ms(t->lease.kill_at, -t->term_ms / 2)) ||
	       is_due(t, mono_add_ms(t->lease.stop_at, -tenth_ms(t)));
}

/* A grant that has run out is not revived, because another node may have served in between. */
static bool is_extended(struct tiebreaker *t)
{
	if (t->phase != PHASE_SERVING)
		return false;
	if (!needs_extension(t))
		return false;
	if (t->is_excluded)
		return false;
	if (is_due(t, t->granted.stop_at))
		return false;
	if (is_due(t, mono_add_ms(t->reachable_until, -MARGIN_MS)))
		return false;
	if (!is_due(t, t->stranger_until))
		return false;
	if (runs_elsewhere_with_lease(t))
		return false;
	if (is_outranked_in_cluster(t, TIEBREAKER_SERVING, RIVAL_CONFIRMED))
		return false;
	return !is_outranked(t, TIEBREAKER_SERVING);
}

static bool is_same_grant(const struct policy_grant *a, const struct policy_grant *b)
{
	return a->token == b->token && a->is_pinned == b->is_pinned && a->stop_at.ns == b->stop_at.ns &&
	       a->kill_at.ns == b->kill_at.ns;
}

static bool update_grant(struct tiebreaker *t)
{
	struct policy_grant g = t->has_lease ? t->lease : (struct policy_grant){0};

	if (t->phase != PHASE_SERVING || (is_due(t, t->granted.stop_at) && g.token != t->granted.token))
		return false;
	if (is_extended(t)) {
		g.stop_at = mono_max(g.stop_at, mono_add_ms(t->reachable_until, -MARGIN_MS));
		g.kill_at = mono_max(g.kill_at, t->reachable_until);
	}
	if (is_same_grant(&g, &t->granted))
		return false;
	g.is_seamless = true;
	t->granted = g;
	policy_hold_lease(t->policy, &g, t->now);
	return true;
}

/* ---- decisions ---- */

/* After a stall, the phase is still SERVING until the policy has stopped, but another node may serve by now. */
static enum tiebreaker_role choose_serving_role(struct tiebreaker *t)
{
	if (is_extended(t))
		return TIEBREAKER_SERVING;
	if (t->has_lease && !is_due(t, t->lease.kill_at))
		return TIEBREAKER_LEASED;
	if (!is_due(t, t->granted.kill_at))
		return TIEBREAKER_SERVING;
	return TIEBREAKER_UNFIT;
}

static struct tiebreaker_note choose_note(struct tiebreaker *t)
{
	struct tiebreaker_note n = {
		.is_failing = policy_status(t->policy)->state == REPORT_FAILING, .priority = t->self.note.priority,
		.stop = t->view.order.is_stopped ? t->view.order.number : 0,
		.misses_tiebreaker = t->status.is_unreachable};

	switch (t->phase) {
	case PHASE_WAITING: n.role = choose_waiting_role(t); break;
	case PHASE_CLAIMING: n.role = TIEBREAKER_CLAIMING; break;
	case PHASE_EVICTING: n.role = TIEBREAKER_LEASED; break;
	case PHASE_SERVING: n.role = choose_serving_role(t); break;
	}
	return n;
}

/* While the lease decides alone, the cluster carries no claim. */
static bool needs_claim(const struct tiebreaker *t, enum tiebreaker_role role)
{
	if (role == TIEBREAKER_LEASED)
		return is_contested_in_cluster(t);
	return role >= TIEBREAKER_CLAIMING;
}

static void update_claim(struct tiebreaker *t, enum tiebreaker_role role)
{
	struct claim own = make_claim(&t->self, role);

	t->claim_role = role;
	if (t->view.count > 0) /* the daemon stores each new report, and a lone survivor has no reader */
		t->serial++;
	if (needs_claim(t, own.role))
		claim_encode(&own, t->serial, t->claim);
	else
		t->claim[0] = '\0';
}

/* The packet budget may delay a note, but not a claim: a holder must object to another claim in time. */
static bool step_claim(struct tiebreaker *t)
{
	enum tiebreaker_role role = choose_note(t).role;
	bool has_claim = t->claim[0] != '\0';

	if (!needs_claim(t, role) && !has_claim)
		return false;
	if (needs_claim(t, role) && has_claim && role == t->claim_role)
		return false;
	update_claim(t, role);
	return true;
}

/* Other nodes then need no notes, and the packets of one service can stand for those of all. */
static bool decides_by_lease_alone(struct tiebreaker *t, const struct tiebreaker_note *n)
{
	if (is_contested(t))
		return false;
	if (t->has_new_peer)
		return false;
	if (n->is_failing && n->misses_tiebreaker) /* a standby relieves the holder only while it hears that */
		return false;
	if (t->phase == PHASE_SERVING)
		return n->role == TIEBREAKER_LEASED && !needs_extension(t);
	if (t->phase != PHASE_WAITING)
		return false;
	if (is_out_of_touch(t))
		return false;
	if (!t->rivals.has_holder_serving)
		return false;
	/* One lost packet must not make all services of an interface send. */
	return mono_before(t->now, mono_add_ms(t->silent_since, round_ms(t) * 3 / 2));
}

static enum round_need find_round_need(struct tiebreaker *t, const struct tiebreaker_note *n)
{
	if (t->must_send_note)
		return ROUND_REQUIRED;
	if (n->role != t->self.note.role)
		return n->role == TIEBREAKER_SERVING ? ROUND_REQUIRED : ROUND_CHANGED;
	if (n->is_failing != t->self.note.is_failing)
		return ROUND_CHANGED;
	if (n->stop != t->self.note.stop)
		return ROUND_REGULAR;
	return decides_by_lease_alone(t, n) ? ROUND_IDLE : ROUND_REGULAR;
}

/* `held_until` is only as new as the last reading. */
static bool depends_on_other_lease(const struct tiebreaker *t)
{
	if (t->phase != PHASE_SERVING)
		return !mono_is_never(t->silent_since);
	return !t->has_lease && t->rivals.has_holder_serving;
}

static struct round step_round(struct tiebreaker *t)
{
	struct tiebreaker_note n = choose_note(t);
	struct round r = tiebreaker_plan_round(t, find_round_need(t, &n), n.role);

	if (!r.has_note)
		return r;
	t->must_read_lease = depends_on_other_lease(t);
	/* Silence counts only while the tiebreaker answers. Otherwise this node may be the one that is cut off. */
	t->silent_since = is_due(t, t->reachable_until) ? MONO_NEVER : mono_min(t->silent_since, t->now);
	t->self.note = n;
	t->must_send_note = t->has_new_peer = false;
	update_claim(t, n.role);
	return r;
}

static void update_status(struct tiebreaker *t)
{
	const struct peer *first = find_first_peer(t, TIEBREAKER_LEASED);
	struct tiebreaker_status *s = &t->status;

	s->abstains = t->phase == PHASE_WAITING && is_contested(t) && !is_due(t, t->abstain_until);
	s->is_unreachable = is_due(t, mono_max(t->reachable_until, mono_add_ms(t->awake_since, t->term_ms)));
	s->hears_owner = first && first->note.role >= TIEBREAKER_SERVING;
	s->has_rival = t->phase == PHASE_WAITING && first && first->note.role == TIEBREAKER_SERVING;
	if (s->has_rival)
		memcpy(s->rival, first->mac, sizeof(s->rival));
}

/* The two hear each other and neither hears the tiebreaker, so the tiebreaker is at fault. */
static bool can_relieve_failing_holder(const struct tiebreaker *t)
{
	const struct peer *holder = find_first_peer(t, TIEBREAKER_LEASED);

	if (!holder)
		return false;
	if (!holder->note.is_failing)
		return false;
	return holder->note.misses_tiebreaker;
}

static const char *find_last_resort_reason(struct tiebreaker *t)
{
	if (!is_due(t, t->reachable_until))
		return NULL;
	if (!t->status.is_unreachable)
		return "the tiebreaker has not answered yet";
	return can_relieve_failing_holder(t) ? NULL : "the tiebreaker does not answer";
}

static bool update_readiness(struct tiebreaker *t)
{
	const char *reason = find_last_resort_reason(t);

	if (reason == t->last_resort_reason)
		return false;
	t->last_resort_reason = reason;
	policy_set_last_resort(t->policy, reason);
	return true;
}

static bool take_flag(bool *flag)
{
	bool was_set = *flag;

	*flag = false;
	return was_set;
}

static bool decide(const struct tiebreaker *t, enum tiebreaker_decision_kind kind, struct tiebreaker_decision *ret)
{
	*ret = (struct tiebreaker_decision){.kind = kind, .note = t->self.note, .grant = t->granted, .claim = t->claim};
	return true;
}

static bool decide_round(struct tiebreaker *t, struct tiebreaker_decision *ret)
{
	struct round r = step_round(t);

	if (!r.has_note && !r.has_request)
		return false;
	(void)decide(t, r.has_note ? TIEBREAKER_SEND_ROUND : TIEBREAKER_ASK_AGAIN, ret);
	ret->asks_tiebreaker = r.has_request;
	ret->is_idle = r.is_idle;
	return true;
}

bool tiebreaker_next(struct tiebreaker *t, mono_t now, struct tiebreaker_decision *ret)
{
	t->now = now;
	t->deadline = MONO_NEVER;
	if (mono_since_ms(now, t->round_at) > t->term_ms)
		begin_listening(t, now);
	expire_peers(t);
	follow_cluster(t);
	advance_phase(t);
	if (t->has_lease && is_extended(t) && is_due(t, t->lease.stop_at))
		drop_lease(t);
	update_status(t);
	/* The note comes first: the others must know of a deadline before it applies. */
	if (decide_round(t, ret))
		return true;
	if (step_claim(t))
		return decide(t, TIEBREAKER_REPORT_CLAIM, ret);
	if (t->has_view && t->is_view_outdated) {
		update_view(t);
		return decide(t, TIEBREAKER_POLICY_CHANGED, ret);
	}
	if (update_readiness(t))
		return decide(t, TIEBREAKER_POLICY_CHANGED, ret);
	if (update_grant(t))
		return decide(t, TIEBREAKER_SET_DEADLINES, ret);
	if (take_flag(&t->must_release))
		return decide(t, TIEBREAKER_RELEASE_LEASE, ret);
	if (take_flag(&t->must_read_lease))
		return decide(t, TIEBREAKER_READ_LEASE, ret);
	if (take_flag(&t->must_announce) && t->phase == PHASE_SERVING && !is_due(t, t->granted.stop_at))
		return decide(t, TIEBREAKER_ANNOUNCE, ret);
	return false;
}

const struct tiebreaker_status *tiebreaker_status(const struct tiebreaker *t)
{
	return &t->status;
}

mono_t tiebreaker_deadline(const struct tiebreaker *t)
{
	return t->deadline;
}
