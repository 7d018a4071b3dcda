/* SPDX-License-Identifier: Apache-2.0 */
/* Level-triggered like the policy: each call of tiebreaker_next() moves the phase as far as the facts allow, and then
 * returns the first thing that is not as the phase requires. */
#include "proto/service/tiebreaker.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

#define NOTE_MAGIC   "p2TB"
#define NOTE_FAILING 0x01
#define STOP_MAX     ((UINT64_C(1) << 48) - 1)
#define MARGIN_MS    10   /* between the stop and the fence */
#define ABSTAIN_MS   1000 /* added to two terms, for the serving node to get the lease */
#define YIELDS_MAX   2    /* in a row; this node then keeps the lease */
#define ANNOUNCE_MS  2000 /* between two series of announcements that other owners cause */

enum { AT_ROLE = sizeof(NOTE_MAGIC) - 1, AT_FLAGS, AT_PRIORITY, AT_STOP = AT_PRIORITY + 2 };

enum phase { PHASE_WAITING, PHASE_CLAIMING, PHASE_EVICTING, PHASE_SERVING };

struct peer {
	uint8_t mac[TIEBREAKER_MAC_SIZE];
	struct tiebreaker_note note;
	mono_t heard_at, role_since;
	bool is_current; /* it was heard within the last term */
};

struct tiebreaker {
	struct policy *policy;
	int64_t term_ms;
	struct tiebreaker_status status;
	mono_t now, deadline;
	mono_t awake_since;   /* notes from before the start or a stall are missing */
	mono_t listens_until; /* and it uses no lease until it has caught up */
	enum phase phase;
	mono_t phase_since;

	struct peer self; /* its note is the one that was sent last */
	struct peer peers[TIEBREAKER_PEERS_MAX];
	mono_t round_at;        /* when the last round was sent */
	bool has_reply;         /* from the tiebreaker, to that round */
	mono_t reachable_until; /* the last reply counts until then */
	mono_t silent_since;    /* the first round after which no owner was heard; MONO_NEVER: none was sent yet */
	bool must_read_lease, must_announce;
	mono_t announce_after;

	/* An owner that sends no notes: a foreign host, or a candidate behind a switch that rewrites requests. */
	mono_t stranger_since, stranger_until;
	int64_t extra_silence_ms; /* random, so that two such candidates do not collide for ever */

	bool has_lease, must_release, is_excluded;
	struct policy_grant lease, granted; /* the second is what the policy has */
	mono_t held_until;                  /* another node's lease */
	mono_t abstain_until;
	unsigned yields;

	struct policy_view view; /* the daemon's */
	bool has_view, is_view_outdated;
};

void tiebreaker_encode_note(const struct tiebreaker_note *n, uint8_t ret[TIEBREAKER_NOTE_SIZE])
{
	uint64_t stop = n->stop < STOP_MAX ? n->stop : STOP_MAX;

	memcpy(ret, NOTE_MAGIC, sizeof(NOTE_MAGIC) - 1);
	ret[AT_ROLE] = (uint8_t)n->role;
	ret[AT_FLAGS] = n->is_failing ? NOTE_FAILING : 0;
	ret[AT_PRIORITY] = (uint8_t)(n->priority >> 8);
	ret[AT_PRIORITY + 1] = (uint8_t)n->priority;
	for (size_t i = TIEBREAKER_NOTE_SIZE; i-- > AT_STOP; stop >>= 8)
		ret[i] = (uint8_t)stop;
}

bool tiebreaker_decode_note(const uint8_t bytes[TIEBREAKER_NOTE_SIZE], struct tiebreaker_note *ret)
{
	int priority = bytes[AT_PRIORITY] << 8 | bytes[AT_PRIORITY + 1];

	if (memcmp(bytes, NOTE_MAGIC, AT_ROLE) != 0 || bytes[AT_ROLE] > TIEBREAKER_LEASED ||
		priority > REPORT_PRIORITY_MAX)
		return false;
	*ret = (struct tiebreaker_note){bytes[AT_ROLE], (bytes[AT_FLAGS] & NOTE_FAILING) != 0, priority, 0};
	for (size_t i = AT_STOP; i < TIEBREAKER_NOTE_SIZE; i++)
		ret->stop = ret->stop << 8 | bytes[i];
	return true;
}

/* Every comparison with the clock goes through here, so that the deadline is always the next time that matters. */
static bool is_due(struct tiebreaker *t, mono_t at)
{
	if (mono_reached(at, t->now))
		return true;
	t->deadline = mono_min(t->deadline, at);
	return false;
}

static int64_t tenth_ms(const struct tiebreaker *t)
{
	return t->term_ms / 10;
}

static int64_t round_ms(const struct tiebreaker *t)
{
	return t->term_ms / 4 < TIEBREAKER_ROUND_MS ? t->term_ms / 4 : TIEBREAKER_ROUND_MS;
}

static int64_t retry_ms(const struct tiebreaker *t)
{
	return tenth_ms(t) < round_ms(t) ? tenth_ms(t) : round_ms(t);
}

static int64_t abstain_ms(const struct tiebreaker *t)
{
	return 2 * t->term_ms + ABSTAIN_MS;
}

static void enter_phase(struct tiebreaker *t, enum phase phase)
{
	t->phase = phase;
	t->phase_since = t->now;
	t->is_view_outdated = true;
}

static void begin_listening(struct tiebreaker *t, mono_t now)
{
	t->awake_since = now;
	t->listens_until = mono_add_ms(now, round_ms(t) + retry_ms(t));
}

struct tiebreaker *tiebreaker_new(struct policy *policy, int64_t term_ms, int priority, mono_t now)
{
	struct tiebreaker *t = xcalloc(1, sizeof(*t));

	t->policy = policy;
	t->term_ms = term_ms;
	begin_listening(t, now);
	t->self.note.priority = priority;
	t->silent_since = MONO_NEVER;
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

static bool comes_before(const struct peer *a, const struct peer *b)
{
	if (a->note.role != b->note.role)
		return a->note.role > b->note.role;
	if (a->note.priority != b->note.priority)
		return a->note.priority > b->note.priority;
	return memcmp(a->mac, b->mac, sizeof(a->mac)) < 0;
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

/* Does another node serve without a lease, or is it about to? */
static bool is_contested(const struct tiebreaker *t)
{
	const struct peer *first = find_first_peer(t, TIEBREAKER_SERVING);

	return first && first->note.role >= TIEBREAKER_CLAIMING;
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
	return s->state == REPORT_STANDBY ? TIEBREAKER_READY : TIEBREAKER_LAST_RESORT;
}

/* The last tenth of the term of silence is spent in PHASE_CLAIMING. */
static bool may_claim(struct tiebreaker *t)
{
	enum tiebreaker_role role = choose_waiting_role(t);

	return role != TIEBREAKER_UNFIT && !t->has_lease && !hears_of_stop(t) &&
	       is_due(t, mono_add_ms(t->silent_since, t->term_ms - tenth_ms(t) + t->extra_silence_ms)) &&
	       is_due(t, t->held_until) && !is_outranked(t, role);
}

static void drop_lease(struct tiebreaker *t)
{
	t->has_lease = false;
	t->must_release = t->is_view_outdated = true;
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
	} else {
		enter_phase(t, PHASE_EVICTING);
	}
}

static void begin_serving(struct tiebreaker *t)
{
	enter_phase(t, PHASE_SERVING);
	t->granted = (struct policy_grant){.stop_at = MONO_NEVER};
	t->abstain_until = MONO_ZERO;
	t->yields = 0;
}

/* CLAIMING and EVICTING count from the note that announces them, which is the next decision. */
static void advance_phase(struct tiebreaker *t)
{
	if (t->has_lease && (t->phase == PHASE_WAITING || t->phase == PHASE_CLAIMING) && is_due(t, t->listens_until))
		accept_lease(t);
	switch (t->phase) {
	case PHASE_WAITING:
		if (may_claim(t))
			enter_phase(t, PHASE_CLAIMING);
		break;
	case PHASE_CLAIMING: break;
	case PHASE_EVICTING:
		if (!t->has_lease || is_due(t, t->lease.stop_at)) {
			drop_lease(t);
			enter_phase(t, PHASE_WAITING);
		} else if (!is_contested(t) || is_due(t, mono_add_ms(t->phase_since, t->term_ms))) {
			begin_serving(t);
		}
		break;
	case PHASE_SERVING: break;
	}
	if (t->phase == PHASE_CLAIMING && !may_claim(t))
		enter_phase(t, PHASE_WAITING);
	if (t->phase == PHASE_CLAIMING && is_due(t, mono_add_ms(t->phase_since, tenth_ms(t))))
		begin_serving(t);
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
	return t->phase == PHASE_SERVING && needs_extension(t) && !t->is_excluded && !is_due(t, t->granted.stop_at) &&
	       !is_due(t, mono_add_ms(t->reachable_until, -MARGIN_MS)) && is_due(t, t->stranger_until) &&
	       !is_outranked(t, TIEBREAKER_SERVING);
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

static struct tiebreaker_note choose_note(struct tiebreaker *t)
{
	struct tiebreaker_note n = {
		.is_failing = policy_status(t->policy)->state == REPORT_FAILING, .priority = t->self.note.priority,
		.stop = t->view.order.is_stopped ? t->view.order.number : 0};

	switch (t->phase) {
	case PHASE_WAITING: n.role = choose_waiting_role(t); break;
	case PHASE_CLAIMING: n.role = TIEBREAKER_CLAIMING; break;
	case PHASE_EVICTING: n.role = TIEBREAKER_LEASED; break;
	case PHASE_SERVING: n.role = t->has_lease && !is_extended(t) ? TIEBREAKER_LEASED : TIEBREAKER_SERVING; break;
	}
	return n;
}

/* Rounds are repeated sooner while one more lost packet could change a decision. */
static bool is_round_due(struct tiebreaker *t)
{
	bool counts_silence = t->phase != PHASE_SERVING && !mono_is_never(t->silent_since) &&
			      mono_since_ms(t->now, t->silent_since) < t->term_ms;
	bool is_urgent = mono_before(t->now, t->reachable_until) &&
			 (!t->has_reply || counts_silence || !mono_before(t->stranger_since, t->round_at));

	return is_due(t, mono_add_ms(t->round_at, is_urgent ? retry_ms(t) : round_ms(t)));
}

static bool step_round(struct tiebreaker *t)
{
	struct tiebreaker_note n = choose_note(t);

	if (n.role == t->self.note.role && n.is_failing == t->self.note.is_failing && !is_round_due(t))
		return false;
	t->must_read_lease = t->phase != PHASE_SERVING && !mono_is_never(t->silent_since);
	/* Silence counts only while the tiebreaker answers. Otherwise this node may be the one that is cut off. */
	t->silent_since = is_due(t, t->reachable_until) ? MONO_NEVER : mono_min(t->silent_since, t->now);
	t->self.note = n;
	t->round_at = t->now;
	t->has_reply = false;
	return true;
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

static bool take_flag(bool *flag)
{
	bool was_set = *flag;

	*flag = false;
	return was_set;
}

static bool decide(const struct tiebreaker *t, enum tiebreaker_decision_kind kind, struct tiebreaker_decision *ret)
{
	*ret = (struct tiebreaker_decision){kind, t->self.note, t->granted};
	return true;
}

bool tiebreaker_next(struct tiebreaker *t, mono_t now, struct tiebreaker_decision *ret)
{
	t->now = now;
	t->deadline = MONO_NEVER;
	if (mono_since_ms(now, t->round_at) > t->term_ms)
		begin_listening(t, now);
	expire_peers(t);
	advance_phase(t);
	if (t->has_lease && is_extended(t) && is_due(t, t->lease.stop_at))
		drop_lease(t);
	update_status(t);
	/* The note comes first: the others must know of a deadline before it applies. */
	if (step_round(t))
		return decide(t, TIEBREAKER_SEND_ROUND, ret);
	if (t->has_view && t->is_view_outdated) {
		update_view(t);
		return decide(t, TIEBREAKER_POLICY_CHANGED, ret);
	}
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

/* ---- facts ---- */

void tiebreaker_set_mac(struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE])
{
	memcpy(t->self.mac, mac, TIEBREAKER_MAC_SIZE);
}

/* Counted from the request, so that a slow reply can only shorten the deadline. */
void tiebreaker_hear_reply(struct tiebreaker *t)
{
	t->has_reply = true;
	t->reachable_until = mono_add_ms(t->round_at, t->term_ms - tenth_ms(t));
}

static struct peer *find_peer(struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE])
{
	for (struct peer *p = t->peers; p < t->peers + TIEBREAKER_PEERS_MAX; p++)
		if (p->is_current && memcmp(p->mac, mac, TIEBREAKER_MAC_SIZE) == 0)
			return p;
	return NULL;
}

static void note_other_owner(struct tiebreaker *t, mono_t now)
{
	t->silent_since = MONO_NEVER;
	if (t->phase == PHASE_SERVING && mono_reached(t->announce_after, now)) {
		t->must_announce = true;
		t->announce_after = mono_add_ms(now, ANNOUNCE_MS);
	}
}

static int64_t choose_extra_silence_ms(const struct tiebreaker *t, mono_t now)
{
	uint64_t seed = 0;

	memcpy(&seed, t->self.mac, sizeof(t->self.mac));
	seed = (seed ^ (uint64_t)now.ns) * UINT64_C(0x9e3779b97f4a7c15); /* Fibonacci hashing */
	return (int64_t)(seed >> 32) % t->term_ms;
}

/* A candidate's kernel may answer before its note arrives, so an owner without a note counts when it answers again. */
void tiebreaker_hear_owner(struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE], mono_t now)
{
	const struct peer *p = find_peer(t, mac);
	int64_t heard_ms = mono_since_ms(now, t->stranger_since);

	if (memcmp(mac, t->self.mac, TIEBREAKER_MAC_SIZE) == 0) /* some switches reflect broadcasts */
		return;
	note_other_owner(t, now);
	if (!p && mono_since_ms(now, t->awake_since) < t->term_ms) /* a frozen candidate, whose last note was missed */
		t->listens_until = mono_add_ms(now, round_ms(t) + retry_ms(t));
	if (t->phase != PHASE_SERVING || (p && p->note.role >= TIEBREAKER_SERVING))
		return;
	if (heard_ms > t->term_ms) {
		t->stranger_since = now;
	} else if (heard_ms >= retry_ms(t)) {
		t->stranger_until = mono_add_ms(now, t->term_ms);
		t->extra_silence_ms = choose_extra_silence_ms(t, now);
	}
}

void tiebreaker_hear_note(
	struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE], const struct tiebreaker_note *n, mono_t now)
{
	struct peer *p = find_peer(t, mac);

	if (memcmp(mac, t->self.mac, TIEBREAKER_MAC_SIZE) == 0)
		return;
	if (!p) {
		p = t->peers;
		for (struct peer *other = p; other < t->peers + TIEBREAKER_PEERS_MAX; other++)
			if (mono_before(other->heard_at, p->heard_at))
				p = other;
		*p = (struct peer){0};
		memcpy(p->mac, mac, TIEBREAKER_MAC_SIZE);
	}
	if (!p->is_current || p->note.role != n->role || p->note.is_failing != n->is_failing) {
		p->role_since = now;
		t->is_view_outdated = true;
	}
	p->note = *n;
	p->heard_at = now;
	p->is_current = true;
	t->extra_silence_ms = 0;
	if (n->role == TIEBREAKER_LEASED)
		t->yields = 0;
	if (n->role >= TIEBREAKER_SERVING)
		note_other_owner(t, now);
}

void tiebreaker_set_view(struct tiebreaker *t, const struct policy_view *v)
{
	t->view = *v;
	t->has_view = t->is_view_outdated = true;
}

void tiebreaker_hold_lease(struct tiebreaker *t, const struct policy_grant *g)
{
	t->is_view_outdated |= !t->has_lease;
	t->has_lease = true;
	t->is_excluded = false;
	t->lease = *g;
}

void tiebreaker_lose_lease(struct tiebreaker *t, mono_t kill_at, mono_t now)
{
	t->lease.stop_at = mono_min(t->lease.stop_at, now);
	t->lease.kill_at = mono_min(t->lease.kill_at, kill_at);
}

void tiebreaker_yield_lease(struct tiebreaker *t, enum report_cause cause, bool has_successor)
{
	if (t->phase == PHASE_SERVING)
		policy_yield_lease(t->policy, cause, has_successor);
	else if (t->has_lease)
		drop_lease(t);
}

void tiebreaker_await_lease(struct tiebreaker *t, mono_t held_until, bool is_excluded)
{
	t->held_until = held_until;
	t->is_excluded = is_excluded;
}

void tiebreaker_finish_release(struct tiebreaker *t, mono_t now)
{
	t->now = now;
	t->has_lease = false;
	t->silent_since = MONO_NEVER;
	enter_phase(t, PHASE_WAITING);
}
