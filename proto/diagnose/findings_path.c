/* SPDX-License-Identifier: Apache-2.0 */
/* findings_path.c: what was seen on the way to others: how far dials come (failures.h), how conns ended, and
 * who else proves that they live. Each member has one cause, the strongest that remains (causes.h). */
#include "proto/diagnose/findings_parts.h"

#include "proto/cluster/relays.h"
#include <stdio.h>
#include <string.h>

#define ENDS_TOLD   3     /* once or twice is a restart, or a machine that was switched off */
#define LISTS_TOLD  2     /* lists in a row that got stuck */
#define AGAIN_TIMES 3     /* failures in a row of one address, */
#define AGAIN_MS    15000 /* …over longer than a restart takes */
#define LONG_MS     60000 /* until then the kernel may believe in a neighbour that is gone */
#define STEADY_MS   60000
#define SILENT_MS   2000  /* shorter silences are usual on a busy machine */
#define QUIC_DIAL_MS 10000 /* the longest that one dial over QUIC takes */
#define PONGS_ENOUGH 12   /* fewer prove nothing */
#define LATE_SHARE  4     /* one pong in so many late is a lossy path */

/* ---- signs ---- */

static bool is_in(const struct core_network *n, const struct maddr_ip *ip)
{
	unsigned whole = n->bits / 8, rest = n->bits % 8;

	if (n->ip.family != ip->family || memcmp(n->ip.ip, ip->ip, whole) != 0)
		return false;
	return rest == 0 || (n->ip.ip[whole] ^ ip->ip[whole]) >> (8 - rest) == 0;
}

static bool is_near(const struct core_surroundings *a, const struct maddr *m)
{
	struct maddr_ip ip;

	if (maddr_to_ip(m, &ip))
		return false;
	for (size_t i = 0; i < a->network_count; i++)
		if (is_in(&a->networks[i], &ip))
			return true;
	return false;
}

/* A series of failures is counted from `heard_at` at the earliest, because an inbound connection does not end it. */
static uint32_t signs_of_dials(const struct core_surroundings *a, enum dial_failure reach, const struct addr *addr,
	mono_t heard_at, mono_t now)
{
	static const uint32_t signs_of[] = {[DIAL_NO_REPLY] = SYMPTOM_NO_REPLY,
		[DIAL_NO_ROUTE] = SYMPTOM_NO_ROUTE,
		[DIAL_REFUSED] = SYMPTOM_REFUSED,
		[DIAL_STUCK] = SYMPTOM_STUCK};
	uint32_t signs = signs_of[reach];
	int64_t failing_ms;
	struct maddr m;

	if (!addr)
		return 0;
	addr_copy(addr, &m);
	if (is_near(a, &m))
		signs |= SYMPTOM_SAME_NETWORK;
	if (addr->from == CORE_ADDR_DNS)
		signs |= a->dns_host ? SYMPTOM_FROM_HOST : SYMPTOM_FROM_DNS;
	failing_ms = mono_since_ms(now, mono_max(addr->failed_at, heard_at));
	if (addr->recent_failures >= AGAIN_TIMES && failing_ms >= AGAIN_MS)
		signs |= SYMPTOM_REPEATED;
	if (addr->recent_failures >= AGAIN_TIMES && failing_ms >= LONG_MS)
		signs |= SYMPTOM_LONG;
	return signs;
}

static uint32_t signs_of_link(const struct core_peer *p)
{
	uint32_t signs = SYMPTOM_LINKED;

	if (p->conn.klass == CORE_REFUSED)
		return p->was_unresponsive ? SYMPTOM_SILENT : 0;
	if (p->conn.is_silent)
		return SYMPTOM_SILENT;
	if (p->conn.unanswered_ms >= SILENT_MS)
		signs |= SYMPTOM_SILENT;
	if (p->conn.age_ms >= STEADY_MS)
		signs |= SYMPTOM_STEADY;
	if (p->conn.has_snapshot)
		signs |= SYMPTOM_HAS_SNAPSHOT;
	return signs;
}

static uint32_t signs_of_ends(const struct failures *s, mono_t now)
{
	uint32_t signs = 0;

	if (failures_recent_crashes(s, now) >= ENDS_TOLD)
		signs |= SYMPTOM_CRASHES;
	if (s->lost_snapshots >= LISTS_TOLD)
		signs |= SYMPTOM_SNAPSHOTS_LOST;
	return signs;
}

/* A host in the same network needs no relay, so its own reply is the better evidence. */
static bool lacks_relay(const struct core *c, const struct core_peer *p, uint32_t signs)
{
	struct relay_outage outage;

	if ((signs & SYMPTOM_SAME_NETWORK) && (signs & (SYMPTOM_REFUSED | SYMPTOM_STUCK)))
		return false;
	return core_find_relay_outage(c, p->id, &outage);
}

static uint32_t signs_of_peer(const struct core *c, const struct core_surroundings *a,
	const struct core_peer *p, mono_t now, const struct addr **ret_addr)
{
	uint32_t signs = signs_of_link(p) | signs_of_ends(p->failures, now);

	*ret_addr = NULL;
	if (!(signs & SYMPTOM_LINKED)) {
		enum dial_failure reach = core_peer_dial_failure(c, p->id, ret_addr);

		signs |= signs_of_dials(a, reach, *ret_addr, p->heard_at, now);
		if (lacks_relay(c, p, signs))
			signs |= SYMPTOM_NO_RELAY;
	}
	if (p->is_online && !(signs & SYMPTOM_LINKED))
		signs |= SYMPTOM_LIVES;
	if (p->is_restarting)
		signs |= SYMPTOM_RESTARTS;
	return signs;
}

/* ---- members ---- */

struct tally {
	size_t count;
	const struct peer_id *first; /* an example */
	const struct failures *failures;
	const struct addr *addr;
};

/* Such members may come and go, so their absence is no finding. */
static bool is_absent_non_voter(const struct core_peer *p)
{
	return p->is_non_voting && !p->is_online;
}

/* Of one other member that cannot be reached, nobody knows on whose side that is. */
static bool reaches_nobody(
	const struct core *c, const struct core_surroundings *a, mono_t now, size_t *ret_others)
{
	const struct addr *addr;
	struct core_peer p;
	bool nobody = true;

	*ret_others = 0;
	for (bool more = core_peer_first(c, now, &p); more; more = core_peer_next(c, now, &p))
		if (p.is_member && !p.is_self && !is_absent_non_voter(&p)) {
			++*ret_others;
			nobody = nobody && (signs_of_peer(c, a, &p, now, &addr) &
						   (SYMPTOM_NO_REPLY | SYMPTOM_NO_ROUTE));
		}
	return nobody && *ret_others >= 2;
}

static const char *span(uint32_t sec, char *to, size_t size)
{
	(void)snprintf(to, size, "%u %s", sec < 120 ? sec : sec / 60, sec < 120 ? "s" : "min");
	return to;
}

/* `w` has the words about the affected members. */
static void name_relay_outage(const struct core *c, enum cause_id id, const struct relay_outage *outage,
	struct cause_args w, struct findings *f)
{
	char relay[PEER_ID_TEXT_SIZE], text[FINDING_TEXT_SIZE];

	w.q = core_display_name(c, &outage->relay, relay);
	cause_format(text, sizeof(text),
		outage->is_one_of_several ? "all relays are unreachable, including %q"
					  : "the only relay, %q, is unreachable", &w);
	w.s = text;
	finding_name(f, id, 0, &w);
}

static void name_tally(const struct core *c, enum cause_id id, const struct tally *t, size_t others, mono_t now, struct findings *f)
{
	char peer[PEER_ID_TEXT_SIZE], addr[MADDR_TEXT_MAX + 1], within[32];
	const struct failures *s = t->failures;
	struct maddr m = MADDR_NONE;
	struct relay_outage outage;

	if (id == CAUSE_RELAY_DOWN && core_find_relay_outage(c, t->first, &outage)) {
		name_relay_outage(c, id, &outage,
			(struct cause_args){.p = core_display_name(c, t->first, peer), .m = t->count - 1}, f);
		return;
	}
	if (t->addr)
		addr_copy(t->addr, &m);
	finding_name(f, id, 0,
		&(struct cause_args){.p = core_display_name(c, t->first, peer),
			.m = t->count - 1,
			.a = maddr_text(&m, addr),
			.n = s->crashes,
			.o = others,
			.s = span(mono_sec(now) - s->first_crash, within, sizeof(within))});
}

void way_members(const struct core *c, const struct core_surroundings *a, uint32_t signs, mono_t now,
	struct findings *f)
{
	struct tally tallies[CAUSE_COUNT] = {{0}};
	struct relay_outage outage;
	struct core_peer p;
	size_t others;

	if (!(signs & SYMPTOM_CONFIGURED))
		return;
	if (reaches_nobody(c, a, now, &others))
		signs |= SYMPTOM_ISOLATED;
	for (bool more = core_peer_first(c, now, &p); more; more = core_peer_next(c, now, &p)) {
		const struct addr *addr;
		struct tally *t;
		enum cause_id id;

		if (!p.is_member || p.is_self || p.is_drained)
			continue; /* who was drained is not missed */
		if (is_absent_non_voter(&p))
			continue;
		id = cause_select(CAUSE_MEMBER_FIRST, CAUSE_MEMBER_LAST,
			signs | signs_of_peer(c, a, &p, now, &addr));
		if (id == CAUSE_NONE)
			continue;
		t = &tallies[id];
		if (!t->count++)
			*t = (struct tally){.count = 1, .first = p.id, .failures = p.failures, .addr = addr};
	}
	for (enum cause_id id = CAUSE_MEMBER_FIRST; id <= CAUSE_MEMBER_LAST; id++)
		if (tallies[id].count)
			name_tally(c, id, &tallies[id], others, now, f);
	if (!tallies[CAUSE_RELAY_DOWN].count && !(signs & SYMPTOM_STARTING) && core_find_own_relay_outage(c, &outage))
		name_relay_outage(c, CAUSE_OWN_RELAY_DOWN, &outage, (struct cause_args){0}, f);
}

void way_losses(const struct core *c, uint32_t signs, struct findings *f)
{
	size_t links = 0, lossy = 0;
	unsigned late = 0, pongs = 0;
	char share[48];
	struct core_conn l;

	for (bool more = core_member_conn_first(c, &l); more; more = core_member_conn_next(c, &l)) {
		links++;
		if (l.rtt->responses < PONGS_ENOUGH || LATE_SHARE * l.rtt->late < l.rtt->responses)
			continue;
		lossy++;
		late += l.rtt->late;
		pongs += l.rtt->responses;
	}
	if (!lossy)
		return;
	(void)snprintf(share, sizeof(share), "%u of the last %u", late, pongs);
	finding_name(f, CAUSE_PACKET_LOSS, signs, &(struct cause_args){.n = lossy, .o = links, .s = share});
}

/* That a peer is connected by TCP says nothing of UDP: it was dialled so, or it came so. Only a dial over
 * QUIC does that got no answer while the peer was there, from beginning to end. One that was refused got
 * an answer. */
static bool is_deaf_to_udp(const struct core_conn *l)
{
	wall_t since = wall_add_ns(l->up_since, QUIC_DIAL_MS * NS_PER_MS);

	for (size_t i = 0; i < l->peer_addrs->count; i++) {
		const struct addr *a = l->peer_addrs->list[i];
		struct maddr m;

		addr_copy(a, &m);
		if (maddr_kind(&m) == MADDR_QUIC && a->err == P2P_ERR_TIMEOUT && wall_cmp(a->tried, since) >= 0)
			return true;
	}
	return false;
}

void way_udp(const struct core *c, uint32_t signs, struct findings *f)
{
	size_t members = 0, deaf = 0, narrow = 0;
	const struct peer_id *example = NULL;
	char peer[PEER_ID_TEXT_SIZE];
	struct core_conn l;

	for (bool more = core_member_conn_first(c, &l); more; more = core_member_conn_next(c, &l)) {
		members++;
		if (l.transport == MADDR_QUIC || !is_deaf_to_udp(&l))
			continue;
		if (l.is_path_narrow && l.transport != MADDR_CIRCUIT) {
			narrow++;
			example = l.peer;
		} else {
			deaf++;
		}
	}
	if (example)
		finding_name(f, CAUSE_NARROW_PATH, signs,
			&(struct cause_args){.p = core_display_name(c, example, peer), .m = narrow - 1});
	if (deaf)
		finding_name(f, CAUSE_UDP_BLOCKED, signs, &(struct cause_args){.n = deaf, .o = members});
}

/* ---- addresses where a newcomer looks for the cluster ---- */

struct entry {
	enum cause_id id;
	const struct addr *addr;
	enum dial_failure reach;
};

static void weigh_entry(enum dial_failure reach, const struct addr *addr, mono_t heard_at,
	const struct core_surroundings *a, uint32_t signs, mono_t now, struct entry *best)
{
	enum cause_id id = cause_select(
		CAUSE_ENTRY_FIRST, CAUSE_ENTRY_LAST, signs | signs_of_dials(a, reach, addr, heard_at, now));

	if (id < best->id)
		*best = (struct entry){id, addr, reach};
}

void way_seeds(const struct core *c, const struct addrs *seeds, const struct core_surroundings *a, uint32_t signs,
	mono_t now, struct findings *f)
{
	struct entry best = {.id = CAUSE_NONE};
	char addr[MADDR_TEXT_MAX + 1];
	size_t known = seeds->count;
	const struct addr *failed;
	enum dial_failure reach = failures_classify_dials(seeds, DIALS_ALL, NULL, 0, &failed);
	struct core_peer p;
	struct maddr m;

	weigh_entry(reach, failed, MONO_ZERO, a, signs, now, &best);
	for (bool more = core_peer_first(c, now, &p); more; more = core_peer_next(c, now, &p)) {
		if (p.is_self)
			continue;
		known += p.addrs->count;
		reach = core_peer_dial_failure(c, p.id, &failed);
		weigh_entry(reach, failed, p.heard_at, a, signs, now, &best);
	}
	if (known == 0 && a->bootstrap_entries == 0)
		finding_name(f, CAUSE_NO_BOOTSTRAP, signs, &(struct cause_args){0});
	if (best.id == CAUSE_NONE)
		return;
	addr_copy(best.addr, &m);
	finding_name(f, best.id, signs,
		&(struct cause_args){.a = maddr_text(&m, addr),
			.q = a->dns_host,
			.s = best.reach == DIAL_REFUSED ? "connection refused"
			     : best.reach == DIAL_STUCK ? "no response from p2posd"
			     : best.reach == DIAL_NO_ROUTE ? "host unreachable"
							    : "no reply"});
	if (best.reach != DIAL_STUCK && maddr_reach(&m) == MADDR_REACH_PUBLIC && !is_near(a, &m))
		finding_name(f, CAUSE_NO_HAIRPIN, signs, &(struct cause_args){.a = addr});
}
