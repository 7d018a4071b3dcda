/* SPDX-License-Identifier: Apache-2.0 */
/* indirect.c: a member that cannot be reached directly is asked through others (docs/p2pos.md 3.7).
 *
 * From the moment at which a member gives cause for doubt, and for as long as no connection carries
 * anything to it, it is asked a fresh question about once a second, by way of one or two members. Its
 * answer proves that it lived after the question was made, so it counts for net.dead_after from there:
 * some four questions have their chance, and who is gone is missed as soon as over a connection of our
 * own. Who does not answer is asked less and less often, until there is news of it. (Beyond a full mesh few of our
 * neighbours could carry a question, and its heartbeats count instead: anti_entropy.c.)
 *
 * Who carries needs no memory: a question about another goes on to that one, an answer for another goes
 * on likewise, and neither goes on twice. What comes faster than the bounds below is dropped, and the
 * asker tries its luck with another carrier. */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#include "proto/p2pos/indirect_probe.h"

#define INTERVAL_MS       900 /* from question to question, while it answers */
#define INTERVAL_MS_MIN      250 /* two in a row are never closer, whatever news there is */
#define CONNECT_GRACE_MS       400 /* who just came may connect by itself, and need not be asked */
#define JOIN_GRACE_MS       5000 /* …and who was just added to the list even less */
#define FORWARDERS      2
#define PROBES_BURST    64 /* questions of ours, about all; further ones wait … */
#define PROBES_EACH_MS  16 /* … so long each */
#define OVERLOAD_BURST      4   /* the same of a node that is starved (probe.c): at once … */
#define OVERLOAD_EACH_MS   500 /* … then one each */
#define LINK_BURST    128 /* messages taken of one member at once, further ones … */
#define LINK_EACH_MS  8   /* … one each; beyond, they are dropped */
#define TOTAL_BURST   512 /* the same for all together */
#define TOTAL_EACH_MS 2

/* Were everybody to ask a slow member of a large cluster at once, it would only become slower: there it has longer
 * to answer by itself. But not from who is about to give it up, and would ask then. */
static bool has_grace(const struct core *c, const struct link *l, mono_t now)
{
	int64_t ms = c->dead_ms * 5 / 8;

	if (!local_health_is_congested(&c->health, now) && probe_witnesses(c, l->peer, now) >= probe_witnesses_needed(c))
		return false;
	return c->class_count[CORE_MEMBER] > CORE_FEW_MEMBERS && mono_since_ms(now, l->heard) < ms &&
	       (l->pinged.ns == MONO_ZERO.ns || mono_since_ms(now, l->pinged) < ms);
}

static bool is_out_of_reach(const struct core *c, const struct peer *p, mono_t now)
{
	const struct link *l = p->link;

	if (!c->configured || !p->is_member || p->is_self || !core_is_mesh(c))
		return false;
	if (!l || l->silent)
		return true;
	return !has_grace(c, l, now) && (l->suspected || probe_is_unanswered(c, l, now) || probe_is_late(l, now));
}

static void stop_probing(struct core *c, struct peer *p)
{
	assert(p->indirect);
	timer_stop(&c->timers, &p->indirect->timer);
	free(p->indirect);
	p->indirect = NULL;
}

void indirect_stop(struct core *c, struct peer *p)
{
	if (p->indirect)
		stop_probing(c, p);
}

static bool can_forward(const struct link *l, const struct peer *about)
{
	return link_is_member(l) && (l->speaks & CORE_SPEAKS_THROUGH) && !l->silent && l->peer != about;
}

/* Whoever carried the last answer, and others. */
static size_t pick_forwarders(struct core *c, const struct peer *about, struct link *ret[FORWARDERS])
{
	const struct peer *last = about->indirect->has_forwarder ? peer_find(c, &about->indirect->forwarder) : NULL;
	size_t n = links_pick(c, ret, FORWARDERS, CORE_SPEAKS_THROUGH, about);

	if (!last || !can_forward(last->link, about))
		return n;
	for (size_t i = 0; i < n; i++)
		if (ret[i] == last->link)
			return n;
	if (n < FORWARDERS)
		n++;
	ret[n - 1] = last->link;
	return n;
}

static void send_message(struct core *c, const struct link *to, const struct indirect_probe *what)
{
	/* No maximum, cannot fail. */
	(void)indirect_probe_encode(&news_link(c, CORE_SEND_ASK, to, NULL)->bytes, what);
}

static void send_probe(struct core *c, struct peer *p, mono_t now)
{
	struct indirect_probe probe = {.asker = c->self, .peer = p->id};
	struct indirect_probing *a = p->indirect;
	struct link *by[FORWARDERS];
	size_t n = pick_forwarders(c, p, by);

	assert(n <= FORWARDERS);
	a->asked_at = now;
	if (n == 0)
		return;
	challenges_add(&a->challenges, c->rng, now, probe.nonce);
	while (n > 0)
		send_message(c, by[--n], &probe);
}

void indirect_timer(struct core *c, struct peer *p, mono_t now)
{
	bool is_starved = probe_is_overloaded(c, now);
	unsigned burst = is_starved ? OVERLOAD_BURST : PROBES_BURST;
	int64_t each_ms = is_starved ? OVERLOAD_EACH_MS : PROBES_EACH_MS;
	struct indirect_probing *a = p->indirect;

	if (!is_out_of_reach(c, p, now)) {
		stop_probing(c, p);
		return;
	}
	if (!bucket_take(&c->ask_rate, burst, each_ms, now)) {
		timer_arm(&c->timers, &a->timer, bucket_ready(&c->ask_rate, burst, each_ms));
		return;
	}
	send_probe(c, p, now);
	timer_arm(&c->timers, &a->timer, mono_add_ms(now, rng_jitter(c->rng, a->wait_ms, 10)));
	if (a->wait_ms < c->beat_ms)
		a->wait_ms *= 2;
}

static void schedule_probe(struct core *c, struct peer *p, mono_t at)
{
	struct indirect_probing *a = p->indirect;

	if (!a) {
		a = p->indirect = xcalloc(1, sizeof(*a));
		a->timer = (struct timer){.kind = TIMER_INDIRECT, .of = p};
	}
	a->wait_ms = INTERVAL_MS;
	if (a->asked_at.ns != MONO_ZERO.ns)
		at = mono_max(at, mono_add_ms(a->asked_at, INTERVAL_MS_MIN));
	if (!timer_is_armed(&a->timer) || mono_before(at, a->timer.at))
		timer_arm(&c->timers, &a->timer, at);
}

void indirect_start(struct core *c, struct peer *p, mono_t now)
{
	if (is_out_of_reach(c, p, now))
		schedule_probe(c, p, now);
}

void indirect_continue(struct core *c, struct peer *p, mono_t now)
{
	if (is_out_of_reach(c, p, now))
		schedule_probe(c, p, p->indirect ? mono_max(now, mono_add_ms(p->indirect->asked_at, INTERVAL_MS)) : now);
}

/* Who was just added to the list connects to everybody by itself. */
static mono_t expected_until(const struct core *c, const struct peer *p)
{
	bool is_known = p->alive.kind != ALIVE_NEVER || !wall_is_zero(p->seen_before);

	return is_known || c->grown.ns == MONO_ZERO.ns ? MONO_ZERO : mono_add_ms(c->grown, JOIN_GRACE_MS);
}

void indirect_note_conn(struct core *c, const struct link *l, mono_t now)
{
	if (!(l->speaks & CORE_SPEAKS_THROUGH) || c->online == c->members.held.member_count)
		return;
	for (struct peer *p = c->peers; p; p = p->hh.next)
		if (!p->online && p != l->peer && is_out_of_reach(c, p, now))
			schedule_probe(c, p, mono_max(mono_add_ms(now, CONNECT_GRACE_MS), expected_until(c, p)));
}

/* ---- what others ask and answer ---- */

/* Who does not reach it either says nothing: the asker counts answers alone. */
static int forward_message(struct core *c, const struct peer_id *to, const struct indirect_probe *what)
{
	const struct peer *p = peer_find(c, to);

	if (p && can_forward(p->link, NULL))
		send_message(c, p->link, what);
	return 0;
}

static int answer_probe(struct core *c, const struct link *to, struct indirect_probe *probe)
{
	if (!core_is_member(c, &probe->asker))
		return P2P_ERR_DENIED;
	indirect_probe_sign(probe, c->cluster_id, c->identity);
	send_message(c, to, probe);
	return 0;
}

static int accept_response(
	struct core *c, const struct link *from, const struct indirect_probe *response, wall_t wall, mono_t now)
{
	struct peer *p = peer_find(c, &response->peer);
	struct indirect_probing *a = p ? p->indirect : NULL;
	struct challenge *challenge = a ? challenges_find(&a->challenges, response->nonce) : NULL;
	int err;

	if (!challenge)
		return 0; /* it came by another way already, or too late */
	err = indirect_probe_verify(response, c->cluster_id);
	if (err)
		return err;
	a->has_forwarder = true;
	a->forwarder = from->peer->id;
	alive_note(&p->alive, ALIVE_CARRIED, challenge_complete(challenge, now));
	core_recount(c, p, wall, now);
	schedule_probe(c, p, mono_max(now, mono_add_ms(a->asked_at, rng_jitter(c->rng, INTERVAL_MS, 10))));
	return 0;
}

int core_through_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct indirect_probe a;
	int err;

	if (!link_is_member(l) || !c->configured)
		return P2P_ERR_DENIED;
	if (!bucket_take(&l->indirect_rate, LINK_BURST, LINK_EACH_MS, now) ||
		!bucket_take(&c->indirect_rate, TOTAL_BURST, TOTAL_EACH_MS, now))
		return P2P_ERR_FULL;
	err = indirect_probe_parse(json, &a);
	if (err)
		return err;
	if (a.sig.form == SIGNATURE_NONE) {
		if (peer_id_eq(&a.peer, &c->self))
			err = answer_probe(c, l, &a);
		else
			err = peer_id_eq(&a.asker, &l->peer->id) ? forward_message(c, &a.peer, &a) : P2P_ERR_REFUSED;
	} else if (peer_id_eq(&a.asker, &c->self)) {
		err = accept_response(c, l, &a, wall, now);
	} else {
		err = peer_id_eq(&a.peer, &l->peer->id) ? forward_message(c, &a.asker, &a) : P2P_ERR_REFUSED;
	}
	core_settle(c, wall, now);
	return err;
}
