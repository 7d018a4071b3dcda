/* SPDX-License-Identifier: Apache-2.0 */
/* indirect.c: probes a member through other members when it cannot be reached directly (docs/internals/p2pos.md 3.7).
 *
 * This is the indirect probe of SWIM, except that the response is signed. The failure detector decides when to send one.
 * Each has a new challenge, and goes through two forwarders.
 *
 * A forwarder keeps no state. It passes a challenge to its target and a response to its requester, and neither is
 * forwarded twice. Messages beyond the rate limits are dropped, and the requester tries another forwarder. */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#include "proto/p2pos/indirect_probe.h"

#define CONNECT_GRACE_MS 400  /* after a new connection, other members may still connect by themselves */
#define JOIN_GRACE_MS    5000 /* the same for a member that has just been added */
#define FORWARDERS       2
#define PROBES_BURST     64   /* rate limit for all probes of this node; further ones are retried */
#define PROBES_EACH_MS   16
#define RETRY_MS         600
#define OVERLOAD_COST    16   /* while this node is overloaded, a probe counts as this many */
#define LINK_BURST       128  /* rate limit for messages from one member; further ones are dropped */
#define LINK_EACH_MS     8
#define TOTAL_BURST      512  /* the same for all voters together, and for all other members */
#define TOTAL_EACH_MS    2

void indirect_forget(struct peer *p)
{
	free(p->indirect);
	p->indirect = NULL;
}

static bool can_forward(const struct link *l, const struct peer *about)
{
	return link_is_member(l) && (l->speaks & CORE_SPEAKS_INDIRECT) && !link_is_broken(l) && l->peer != about;
}

/* Picks random forwarders, and includes the one that delivered the last response. Only voters forward, as for lease
 * requests, so that a node is not healthy by a route that its leases cannot use. */
static size_t pick_forwarders(struct core *c, const struct peer *about, struct link *ret[FORWARDERS])
{
	const struct peer *last = about->indirect->has_forwarder ? peer_find(c, &about->indirect->forwarder) : NULL;
	size_t n = links_pick_voters(c, ret, FORWARDERS, CORE_SPEAKS_INDIRECT, about);

	if (!last || last->is_non_voting || !can_forward(last->link, about))
		return n;
	for (size_t i = 0; i < n; i++)
		if (ret[i] == last->link)
			return n;
	if (n < FORWARDERS)
		n++;
	ret[n - 1] = last->link;
	return n;
}

void indirect_send_message(struct core *c, const struct link *to, const struct indirect_probe *what)
{
	/* No maximum, cannot fail. */
	(void)indirect_probe_encode(&news_link(c, CORE_SEND_INDIRECT, to, NULL)->bytes, what);
}

/* The jitter keeps the same members from being last every time. */
static void retry_later(struct core *c, struct peer *p, mono_t now)
{
	detector_request_probe(&c->detector, &p->liveness, mono_add_ms(now, rng_jitter(c->rng, RETRY_MS, 50)), now);
}

void indirect_probe_member(struct core *c, struct peer *p, mono_t now)
{
	struct indirect_probe probe = {.asker = c->self, .peer = p->id};
	unsigned cost = detector_is_overloaded(&c->detector, now) ? OVERLOAD_COST : 1;
	struct link *by[FORWARDERS];
	size_t n;

	if ((p->link || !p->online) && core_is_meeting_voters(c, now)) {
		retry_later(c, p, now);
		return;
	}
	if (!p->indirect)
		p->indirect = xcalloc(1, sizeof(*p->indirect));
	n = pick_forwarders(c, p, by);
	assert(n <= FORWARDERS);
	if (n == 0)
		return;
	if (!bucket_take_many(&c->indirect.probe_rate, cost, PROBES_BURST, PROBES_EACH_MS, now)) {
		retry_later(c, p, now);
		return;
	}
	challenges_add(&p->indirect->challenges, c->rng, now, probe.nonce);
	while (n > 0)
		indirect_send_message(c, by[--n], &probe);
}

/* A member that has just been added connects to all others by itself. */
static mono_t expected_until(const struct core *c, const struct peer *p)
{
	bool is_known = p->liveness.evidence != ALIVE_NEVER || !wall_is_zero(p->seen_before);

	return is_known || c->grown.ns == MONO_ZERO.ns ? MONO_ZERO : mono_add_ms(c->grown, JOIN_GRACE_MS);
}

void indirect_probe_missing(struct core *c, mono_t now)
{
	if (!core_are_voters_meshed(c) || c->voters_online == snapshot_voter_count(&c->members.held))
		return;
	for (struct peer *p = c->peers; p; p = p->hh.next)
		if (!p->is_non_voting && !p->online && !p->link)
			detector_request_probe(&c->detector, &p->liveness,
				mono_max(mono_add_ms(now, CONNECT_GRACE_MS), expected_until(c, p)), now);
}

/* ---- received messages ---- */

/* A forwarder that cannot reach the target sends no error, because only responses count. */
static int forward_message(struct core *c, const struct peer_id *to, const struct indirect_probe *what)
{
	const struct peer *p = peer_find(c, to);

	if (p && can_forward(p->link, NULL))
		indirect_send_message(c, p->link, what);
	return 0;
}

static int answer_probe(struct core *c, const struct link *to, struct indirect_probe *probe, mono_t now)
{
	struct peer *asker = peer_find(c, &probe->asker);

	if (!asker || !asker->is_member)
		return P2P_ERR_DENIED;
	indirect_probe_sign(probe, c->cluster_id, c->identity);
	indirect_send_message(c, to, probe);
	if (asker->link) /* the connection has failed for the requester, so it may have failed for this node too */
		detector_request_probe(&c->detector, &asker->liveness, now, now);
	return 0;
}

static int accept_response(struct core *c, const struct link *from, const struct indirect_probe *response, mono_t now)
{
	struct peer *p = peer_find(c, &response->peer);
	struct indirect_probing *a = p ? p->indirect : NULL;
	struct challenge *challenge = a ? challenges_find(&a->challenges, response->nonce) : NULL;
	int err;

	if (!challenge) /* it may also have arrived through another forwarder already, or be too late */
		return survey_accept_response(c, from, response, now);
	err = indirect_probe_verify(response, c->cluster_id);
	if (err)
		return err;
	a->has_forwarder = true;
	a->forwarder = from->peer->id;
	detector_note_proof(&c->detector, &p->liveness, ALIVE_INDIRECT, challenge_complete(challenge, now), now);
	return 0;
}

/* The probes of many non-voting members must not use up the rates that the voters need among themselves. */
static bool take_rate(struct core *c, struct link *from, const struct indirect_probe *what, mono_t now)
{
	const struct peer *asker = peer_find(c, &what->asker);

	if (from->peer->is_non_voting || (asker && asker->is_non_voting))
		return bucket_take(&c->indirect.non_voting_rate, TOTAL_BURST, TOTAL_EACH_MS, now);
	return bucket_take(&from->indirect_rate, LINK_BURST, LINK_EACH_MS, now) &&
	       bucket_take(&c->indirect.forward_rate, TOTAL_BURST, TOTAL_EACH_MS, now);
}

int core_indirect_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct indirect_probe a;
	int err;

	if (!link_is_member(l) || !c->configured)
		return P2P_ERR_DENIED;
	if (l->peer->is_non_voting && !bucket_take(&l->indirect_rate, LINK_BURST, LINK_EACH_MS, now))
		return P2P_ERR_FULL;
	err = indirect_probe_parse(json, &a);
	if (err)
		return err;
	if (!take_rate(c, l, &a, now))
		return P2P_ERR_FULL;
	if (a.sig.form == SIGNATURE_NONE) {
		if (peer_id_eq(&a.peer, &c->self))
			err = answer_probe(c, l, &a, now);
		else
			err = peer_id_eq(&a.asker, &l->peer->id) ? forward_message(c, &a.peer, &a) : P2P_ERR_REFUSED;
	} else if (peer_id_eq(&a.asker, &c->self)) {
		err = accept_response(c, l, &a, now);
	} else {
		err = peer_id_eq(&a.peer, &l->peer->id) ? forward_message(c, &a.asker, &a) : P2P_ERR_REFUSED;
	}
	core_settle(c, wall, now);
	return err;
}
