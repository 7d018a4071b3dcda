/* SPDX-License-Identifier: Apache-2.0 */
/* indirect.c: probes a member through other members when it cannot be reached directly (docs/p2pos.md 3.7).
 *
 * This is the indirect probe of SWIM, except that the response is signed. From the first suspicion until a connection
 * works again, the member is sent a new challenge about once per second, through one or two forwarders. A response
 * counts for net.dead_after from the time of the challenge. About four challenges therefore get a chance, and a dead
 * member is detected as quickly as over a direct connection. A member that does not respond is probed with exponential
 * backoff, until there is a new reason to expect a response. Beyond a full mesh, few neighbours could forward a
 * challenge, so heartbeats count instead (anti_entropy.c).
 *
 * A forwarder keeps no state. It passes a challenge to its target and a response to its requester, and neither is
 * forwarded twice. Messages beyond the rate limits are dropped, and the requester tries another forwarder. */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#include "proto/p2pos/indirect_probe.h"

#define INTERVAL_MS      900  /* between two probes, while the member responds */
#define INTERVAL_MS_MIN  250  /* the minimum, whatever triggers the probe */
#define CONNECT_GRACE_MS 400  /* after a new connection, other members may still connect by themselves */
#define JOIN_GRACE_MS    5000 /* the same for a member that has just been added */
#define FORWARDERS       2
#define PROBES_BURST     64   /* rate limit for all probes of this node; further ones wait */
#define PROBES_EACH_MS   16
#define OVERLOAD_BURST   4    /* the same while this node is overloaded */
#define OVERLOAD_EACH_MS 500
#define LINK_BURST       128  /* rate limit for messages from one member; further ones are dropped */
#define LINK_EACH_MS     8
#define TOTAL_BURST      512  /* the same for all members together */
#define TOTAL_EACH_MS    2

/* In a large cluster, indirect probes from all nodes would make a slow member slower, so it gets more time to respond
 * directly. That does not apply if this node is about to declare it dead. */
static bool has_grace(const struct core *c, const struct link *l, mono_t now)
{
	int64_t ms = c->dead_ms * 5 / 8;

	if (!local_health_is_congested(&c->health, now) &&
		probe_witnesses(c, l->peer, now) >= probe_witnesses_needed(c))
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

/* Picks random forwarders, and includes the one that delivered the last response. */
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
		schedule_probe(
			c, p, p->indirect ? mono_max(now, mono_add_ms(p->indirect->asked_at, INTERVAL_MS)) : now);
}

/* A member that has just been added connects to all others by itself. */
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

/* ---- received messages ---- */

/* A forwarder that cannot reach the target sends no error, because only responses count. */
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
		return 0; /* it has already arrived through another forwarder, or is too late */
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
