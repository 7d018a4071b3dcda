/* SPDX-License-Identifier: Apache-2.0 */
/* beat.c: our heartbeat to others, and theirs to us (p2pos.md 3.6, 3.7; R-15; features.md P-080 to
 * P-090). What they tell about clocks is in clocks.c. */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#include "proto/p2pos/digest.h"

#define BEAT_PERCENT      10
#define BEAT_REUSE_MS     1000 /* one this young need not be signed anew for a conn that comes up */
#define REFUTE_MS         250  /* flooded suspicions of this node are refuted at most so often … */
#define REFUTE_STARVED_MS 4000 /* …and so often while it is overloaded */
#define RECIPIENTS        12   /* of a regular heartbeat in a full mesh, on average; see is_its_turn() */
#define MARK_MS           60000
#define BACKLOG_MS                                                                                 \
	1000 /* what is read after a stall was sent long before: no clock is told by it */

/* ---- ours ---- */

static void store_mark(struct core *c, struct peer *p, wall_t wall, mono_t now)
{
	struct news *n;

	if (p->marked_at.ns != MONO_ZERO.ns && mono_since_ms(now, p->marked_at) < MARK_MS)
		return;
	p->marked_at = now;
	n = news_add(c, CORE_STORE_MARK);
	n->d.peer = p->id;
	n->d.u.mark = (struct core_stored_mark){
		.peer = p->id, .heartbeat_ts = p->beat_ts, .last_seen = wall};
	n->d.u.mark.addr = place_get(p->book.reached_at);
}

static void renew(struct core *c, wall_t wall, mono_t now)
{
	struct heartbeat h;

	heartbeat_sign(&h, c->cluster_id, clocks_next_ts(c, wall, now), c->identity);
	if (wall_cmp(c->me->beat_ts, c->beat.broadcast_ts) < 0) /* the clock was corrected */
		c->beat.broadcast_ts = c->me->beat_ts;
	h.list = spread_say(&c->spread);
	h.instance = c->instance;
	h.is_restored = core_is_unconfirmed(c);
	buf_reset(&c->beat.json);
	(void)heartbeat_print(&c->beat.json, &h); /* no maximum, cannot fail */
	c->beat.signed_at = now;
	store_mark(c, c->me, wall, now);
}

static bool wants_beats(const struct core *c, const struct link *l)
{
	return c->configured && link_is_member(l) && (l->speaks & CORE_SPEAKS_HEARTBEAT);
}

/* In a full mesh, heartbeats would be most of the idle traffic. A peer with indirect probes does not need them as
 * evidence, only to compare clocks and snapshots, so such peers take turns. */
static bool is_its_turn(const struct core *c, const struct link *l)
{
	size_t period = (c->admission.count[CORE_MEMBER] + RECIPIENTS - 1) / RECIPIENTS;

	return !core_is_mesh(c) || !(l->speaks & CORE_SPEAKS_INDIRECT) ||
	       (c->beat.round + l->peer->listed_at) % period == 0;
}

static void send_round(struct core *c, bool is_regular, wall_t wall, mono_t now)
{
	core_arm(c, TIMER_BEAT, mono_add_ms(now, rng_jitter(c->rng, c->beat_ms, BEAT_PERCENT)));
	if (!c->configured || list_is_empty(&c->member_links))
		return;
	renew(c, wall, now);
	c->beat.broadcast_ts = c->me->beat_ts;
	list_each (node, &c->member_links) {
		struct link *l = list_entry(node, struct link, order);

		if (wants_beats(c, l) && (!is_regular || is_its_turn(c, l)))
			link_want(c, l, WANT_BEAT);
	}
}

void beat_timer(struct core *c, wall_t wall, mono_t now)
{
	c->beat.round++;
	send_round(c, true, wall, now);
}

void beat_to_all(struct core *c, wall_t wall, mono_t now)
{
	send_round(c, false, wall, now);
}

/* Whether a new connection to `p` may begin with a heartbeat that was signed up to an interval ago. */
static bool reuses_old_beats(const struct core *c, const struct peer *p)
{
	return !peer_is_meshed(c, p) && !core_is_star(c);
}

void beat_to(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	/* Beyond a full mesh everybody would verify it: there the last one does, unless who lost us doubts it. */
	int64_t reuse_ms = BEAT_REUSE_MS;

	if (!wants_beats(c, l))
		return;
	if (reuses_old_beats(c, l->peer) && !mono_before(c->beat.signed_at, c->neighbours.lost_at))
		reuse_ms = c->beat_ms;
	if (c->beat.json.len == 0 || mono_since_ms(now, c->beat.signed_at) > reuse_ms)
		renew(c, wall, now);
	link_want(c, l, WANT_BEAT);
}

void beat_refute(struct core *c, wall_t wall, mono_t now)
{
	int64_t each_ms = detector_is_overloaded(&c->detector, now) ? REFUTE_STARVED_MS : REFUTE_MS;

	if (bucket_take(&c->beat.refute_rate, 1, each_ms, now))
		beat_to_all(c, wall, now);
	else
		core_arm_by(c, TIMER_REFUTE, bucket_ready(&c->beat.refute_rate, 1, each_ms));
}

/* ---- theirs ---- */

/* A broken connection may deliver data that was sent long ago, so a heartbeat on it counts like a forwarded one: from
 * when it was signed. Returns the time from which it counts. */
static mono_t note_heartbeat(
	struct core *c, struct peer *p, const struct heartbeat *h, const struct link *from, wall_t wall, mono_t now)
{
	bool is_direct = from && from->peer == p && !link_is_broken(from);
	mono_t at = is_direct ? now : peer_clock_to_mono(&p->clock, h->ts, wall, now);

	if (is_direct)
		liveness_note_data(c, from, ALIVE_HEARTBEAT, now);
	detector_note_heartbeat(&c->detector, &p->liveness, is_direct ? ALIVE_HEARTBEAT : ALIVE_RELAYED, at, now);
	return at;
}

/* What an earlier run has seen counts for what comes from the member itself. A heartbeat that others pass on proves life at
 * its own time, however often it comes. */
static bool is_newer(const struct peer *p, const struct heartbeat *h, const struct link *from)
{
	wall_t last = from && from->peer == p ? p->beat_ts : p->beat ? p->beat->ts : WALL_ZERO;

	return wall_cmp(h->ts, last) > 0;
}

static void accept(struct core *c, struct peer *p, const struct heartbeat *h, struct link *from,
	wall_t wall, mono_t now)
{
	bool relayed = !from || from->peer != p;

	/* What was accepted of a member is only ever followed by something newer. */
	assert(p->is_member && !p->is_self && is_newer(p, h, from));
	if (wall_cmp(h->ts, p->beat_ts) > 0)
		p->beat_ts = h->ts;
	if (!relayed)
		p->direct_ts = h->ts;
	if (!p->beat)
		p->beat = xcalloc(1, sizeof(*p->beat));
	*p->beat = *h;
	p->beat->list = 0; /* which was for us alone */
	p->beat->instance = 0;
	p->beat->is_restored = false;
	if (!peer_is_meshed(c, p) && !p->link)
		peer_clock_forget(&p->clock); /* nothing would tell us that its clock was set */
	p->beat_signed_at = note_heartbeat(c, p, h, from, wall, now);
	if (!detector_is_online(&p->liveness)) /* others reach it: so may we, through them */
		detector_request_probe(&c->detector, &p->liveness, now, now);
	store_mark(c, p, wall, now);
	if (p->beat_suspected)
		flood_note_refutation(c, p, now);
	else
		heartbeat_push_enqueue(c, p, now);
}

/* Its first arrival from the peer itself, of a heartbeat that went round faster than straight: no
 * replay, and nobody's fault. There is nothing newer in it to pass on, but that the peer lives is
 * as true as of any other that comes from it. */
static void accept_overtaken(struct core *c, struct peer *p, const struct heartbeat *h,
	const struct link *from, mono_t now)
{
	assert(wall_cmp(h->ts, p->direct_ts) > 0 && wall_cmp(h->ts, p->beat_ts) <= 0);
	p->direct_ts = h->ts;
	liveness_note_data(c, from, ALIVE_HEARTBEAT, now);
}

/* Not one that may have waited: here, or beyond a full mesh at its signer, for a conn to come up (beat_to()). */
static bool tells_time(const struct core *c, struct link *l, const struct heartbeat *h, wall_t wall, mono_t now)
{
	bool may_be_old = (!l->has_beaten && reuses_old_beats(c, l->peer)) || detector_is_overloaded(&c->detector, now);
	int64_t age_ms = wall_diff_ms(wall, h->ts);
	mono_t resumed_at = detector_resumed_at(&c->detector);

	l->has_beaten = true;
	if (may_be_old && age_ms > 0 && age_ms < 2 * c->beat_ms)
		return false;
	return resumed_at.ns == MONO_ZERO.ns || mono_since_ms(now, resumed_at) > BACKLOG_MS;
}

enum heartbeat_reason core_heartbeat_in(
	struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	enum heartbeat_reason reason;
	struct heartbeat_rules rules;
	struct heartbeat h;
	struct peer *p;
	bool overtaken = false;

	if (!l)
		return HEARTBEAT_NOT_MEMBER;
	if (heartbeat_parse(json, &h, &reason))
		return reason;
	p = l->peer;
	/* Before the checks of its time: the connection proves the sender, and a clone's clock may be behind. */
	if (link_is_member(l) && peer_id_eq(&h.peer, &p->id)) {
		l->is_restored = h.is_restored;
		second_conn_note_instance(c, l, h.instance, wall, now);
		core_settle(c, wall, now);
		if (l->closing)
			return HEARTBEAT_REPLAY; /* it was a duplicate conn, and the same one comes on the other */
	}
	if (peer_id_eq(&h.peer, &p->id) && !wall_is_zero(h.ts)) {
		if (wall_cmp(h.ts, p->direct_ts) == 0 && link_is_member(l)) { /* it is reused for a new connection */
			snapshots_note_included(c, l, now);
			core_settle(c, wall, now);
		}
		/* After a crash, new heartbeats look replayed. A roster needs one, so it counts as forwarded. */
		if (wall_cmp(h.ts, p->direct_ts) <= 0 && core_is_hub(c) && link_is_member(l)) {
			(void)beat_receive_forwarded(c, p, &h, NULL, wall, now);
			core_settle(c, wall, now);
		}
		if (wall_cmp(h.ts, p->direct_ts) <= 0) /* also after its clock was set back, which is worth a log line */
			return heartbeat_is_in_window(h.ts, wall) ? HEARTBEAT_REPLAY : HEARTBEAT_TIMESTAMP;
		overtaken = wall_cmp(h.ts, p->beat_ts) <= 0;
		/* Also when it is out of the window: that is what there is to tell. The channel
		 * proves who says it. One that was overtaken was slow, and tells little. */
		if (!overtaken && tells_time(c, l, &h, wall, now))
			peer_clock_update(&p->clock, h.ts, now);
	}
	rules = (struct heartbeat_rules){.cluster_id = c->cluster_id,
		.sender = &p->id,
		.is_member = c->configured && link_is_member(l),
		.now = wall};
	if (heartbeat_check(&h, &rules, &reason)) {
		/* Whatever its clock says, it sends one to those alone whom it takes for members. */
		if (reason == HEARTBEAT_TIMESTAMP && link_is_member(l)) {
			snapshots_note_mark(c, l, h.list); /* an outdated mark would prevent the next pull */
			snapshots_note_included(c, l, now);
			core_settle(c, wall, now);
		}
		return reason;
	}
	snapshots_note_mark(c, l, h.list);
	snapshots_note_included(c, l, now);
	if (overtaken)
		accept_overtaken(c, p, &h, l, now);
	else
		accept(c, p, &h, l, wall, now);
	core_settle(c, wall, now);
	return overtaken ? HEARTBEAT_OVERTAKEN : HEARTBEAT_OK;
}

int beat_receive_forwarded(struct core *c, struct peer *p, const struct heartbeat *h, struct link *from, wall_t wall,
	mono_t now)
{
	struct heartbeat_rules rules = {.cluster_id = c->cluster_id, .is_member = true, .now = wall};
	enum heartbeat_reason reason;
	int err;

	if (p->is_self || !is_newer(p, h, from))
		return 0;
	if (!core_is_mesh(c) && skew_is_in_future(&c->clocks.skew, h->ts, wall, now))
		return 0;
	err = heartbeat_check(h, &rules, &reason);
	if (!err)
		accept(c, p, h, from, wall, now);
	/* An honest node passes on what verified; one with another clock may have taken what is out of our window. */
	return reason == HEARTBEAT_TIMESTAMP ? 0 : err;
}

int core_digest_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct digest d = {0};
	struct buf answer = BUF_INIT;
	int err;

	if (!link_is_member(l) || !c->configured)
		return P2P_ERR_DENIED;
	err = digest_parse(json, c->members.held.member_count, &d);
	if (err)
		return err;
	l->digest_marks = 0;
	for (size_t i = 0; i < d.count && !err; i++) {
		struct peer *p = peer_find(c, &d.beats[i].peer);

		l->digest_marks += flood_checksum(&d.beats[i], d.is_suspicion);
		if (!p || !p->is_member)
			continue;
		err = beat_receive_forwarded(c, p, &d.beats[i], l, wall, now);
		if (d.is_suspicion && !err)
			flood_receive(c, p, d.beats[i].ts, l, &answer, wall, now);
		flood_note_source(c, p, l);
	}
	flood_send_reply(c, l, &answer);
	digest_deinit(&d);
	core_settle(c, wall, now);
	return err;
}
