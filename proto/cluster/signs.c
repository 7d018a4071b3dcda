/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/cluster/core_parts.h"

#define LARGE_BYTES 1100 /* a list below that fits into packets that go everywhere */

/* ---- how a conn ended ---- */

static void note_end(struct signs *s, mono_t now)
{
	if (s->ends == 0 || mono_sec(now) - s->last_end > SIGNS_FORGET_SEC) {
		s->ends = 0;
		s->first_end = mono_sec(now);
	}
	if (s->ends < UINT16_MAX)
		s->ends++;
	s->last_end = mono_sec(now);
	s->may_have_ended = false;
	s->lists_lost = 0; /* whoever is gone receives nothing, large or small */
}

/* A path that swallows large packets lets conns come up, and then a list gets stuck. The side that hears
 * nothing notices the silence; the other sees the end of it. Whoever dials asks for the list first: here
 * that is seen only by what it never says, which continues a row and begins none. */
static bool lost_a_list(const struct core *c, const struct link *l, enum alive_loss loss, mono_t now)
{
	bool ended_late = loss == LOSS_REMOTE && mono_since_ms(now, l->up) >= c->dead_ms * 3 / 4;

	if (c->members.held.raw.len < LARGE_BYTES)
		return false;
	if (l->list_cut || l->pushing || l->pulling)
		return loss == LOSS_SILENCE || ended_late;
	return ended_late && l->side == CONN_LISTENER && !l->has_stamp && l->peer->signs.lists_lost > 0;
}

void signs_conn_over(const struct core *c, struct peer *p, const struct link *l, enum alive_loss loss,
	mono_t now)
{
	struct signs *s = &p->signs;
	bool said_goodbye = p->down_reason == CLOSE_REMOTE_SHUTDOWN;

	if (loss == LOSS_OURS)
		return;
	s->may_have_ended = loss != LOSS_SILENCE && !said_goodbye;
	if (p->down_reason == CLOSE_REMOTE_UNREACHABLE)
		note_end(s, now);
	else if (lost_a_list(c, l, loss, now) && !said_goodbye)
		s->lists_lost += s->lists_lost < UINT8_MAX;
	else
		s->lists_lost = 0;
}

void signs_dial_over(struct peer *p, mono_t now)
{
	const struct addr *a;

	if (p->link)
		return; /* a better one was sought beside it */
	switch (signs_reach(&p->addrs, p, &a)) {
	case REACH_REFUSED:
		if (p->signs.may_have_ended)
			note_end(&p->signs, now);
		p->signs.lists_lost = 0;
		break;
	case REACH_NO_REPLY:
	case REACH_NO_ROUTE:
	case REACH_STUCK: p->signs.lists_lost = 0; break; /* small packets are lost too */
	case REACH_UNKNOWN: break;
	}
}

/* ---- how far a dial comes ---- */

static enum reach reach_of(const struct addr *a)
{
	struct maddr m;

	addr_copy(a, &m);
	/* A dial that did not get past the relay says nothing about the peer behind it. */
	if (maddr_kind(&m) == MADDR_CIRCUIT && a->stage == CORE_AT_CONNECT)
		return REACH_UNKNOWN;
	if (a->err == P2P_ERR_REFUSED)
		return REACH_REFUSED;
	if (a->err == P2P_ERR_UNREACHABLE)
		return REACH_NO_ROUTE;
	if (a->err != P2P_ERR_TIMEOUT)
		return REACH_UNKNOWN;
	/* Over QUIC a silent machine and a silent process look the same. */
	return a->stage == CORE_AT_CONNECT || maddr_kind(&m) == MADDR_QUIC ? REACH_NO_REPLY
									   : REACH_STUCK;
}

static bool is_host(const struct place *where, const struct maddr_ip *ip)
{
	struct maddr m = place_get(where);
	struct maddr_ip seen;

	return !maddr_to_ip(&m, &seen) && seen.family == ip->family &&
	       memcmp(seen.ip, ip->ip, sizeof(ip->ip)) == 0;
}

/* Other addresses of a peer may lead elsewhere: that of a bridge for containers to this very machine. */
static bool was_seen_at(const struct peer *p, const struct addr *a)
{
	struct maddr_ip ip;
	struct maddr m;

	addr_copy(a, &m);
	return p && !maddr_to_ip(&m, &ip) && (is_host(p->seen_at, &ip) || is_host(p->reached_at, &ip));
}

enum reach signs_reach(const struct addrs *as, const struct peer *p, const struct addr **ret)
{
	enum reach best = REACH_UNKNOWN;
	bool is_known = false;

	*ret = NULL;
	for (size_t i = 0; i < as->count; i++) {
		const struct addr *a = as->list[i];
		/* Where somebody thinks that it may listen, a refusal says nothing about it. */
		enum reach r = a->err && a->from < CORE_ADDR_HINT ? reach_of(a) : REACH_UNKNOWN;
		bool known = was_seen_at(p, a);

		if (r == REACH_UNKNOWN || known < is_known || (known == is_known && r <= best))
			continue;
		best = r;
		is_known = known;
		*ret = a;
	}
	return best;
}
