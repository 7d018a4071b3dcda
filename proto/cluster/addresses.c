/* SPDX-License-Identifier: Apache-2.0 */
/* addresses.c: addresses and signed peer records come in, and are passed on to members. */
#include "proto/cluster/addresses.h"

#include "proto/cluster/core_parts.h"
#include "proto/p2pos/peers.h"

#define RECORDS_BATCH_MS 1000 /* records within this time share one message */

/* Anybody on the segment may say anything: strangers are not looked for on such a word, and it costs
 * few dials. */
static bool is_worth_a_try(struct core *c, const struct peer *p, const struct maddr *a, mono_t now)
{
	if (!p || p->is_self || (!p->is_member && !p->is_announced && !address_book_is_configured(&p->book)))
		return false;
	return scheduler_allow_unauthenticated(&c->scheduler, &p->dialing, a, now);
}

void core_addrs(struct core *c, const struct peer_id *peer, const struct maddr *addrs, size_t count,
	enum core_addr_from from, wall_t wall, mono_t now)
{
	struct peer *p = NULL;

	if (peer && !peer_id_is_none(peer)) {
		if (peer_id_eq(peer, &c->self))
			return;
		p = from > CORE_ADDR_HINT ? peer_find(c, peer) : peer_get(c, peer);
		if (!p)
			return;
		p->is_bootstrap |= from == CORE_ADDR_CONFIG || from == CORE_ADDR_DNS;
	}
	for (size_t i = 0; i < count; i++) {
		struct maddr a = addrs[i];

		if (from > CORE_ADDR_HINT && !is_worth_a_try(c, p, &a, now))
			continue;
		if (from == CORE_ADDR_CONFIG)
			sources_note(&c->sources, &a, true, wall);
		if (p)
			address_book_learn(&p->book, &p->id, &a, from, MADDR_REACH_NONE, now);
		else
			scheduler_add_seed(&c->scheduler, &a, from, now);
	}
	if (p) {
		mesh_plan(c, p, now);
		peer_let_go(c, p);
	} else {
		mesh_seeds(c, now);
	}
	core_settle(c, wall, now);
}

void core_withdraw_addr(struct core *c, const struct peer_id *peer, const struct maddr *addr)
{
	struct peer *p = peer_id_is_none(peer) ? NULL : peer_find(c, peer);

	if (peer_id_is_none(peer))
		(void)scheduler_withdraw_address(&c->scheduler, NULL, addr);
	else if (p && scheduler_withdraw_address(&c->scheduler, &p->dialing, addr))
		peer_let_go(c, p);
}

void core_retry_dials(struct core *c, wall_t wall, mono_t now)
{
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		scheduler_wake(&p->dialing, now);
		mesh_plan(c, p, now);
	}
	addrs_wake(&c->scheduler.seeds, now);
	mesh_seeds(c, now);
	core_settle(c, wall, now);
}

void core_conn_moved(struct core *c, uint64_t conn, const struct maddr *remote)
{
	struct link *l = link_find(c, conn);

	if (!l)
		return;
	place_set(&l->remote, remote);
	address_book_note_seen(&l->peer->book, remote);
}

/* The newest record replaces what older ones said. */
static void take_record(struct core *c, struct peer *p, const struct peer_record *r,
	struct bytes sealed, enum maddr_reach teller, mono_t now)
{
	addrs_drop_from(&p->book.addrs, CORE_ADDR_RECORD);
	for (size_t i = 0; i < r->addr_count; i++) {
		address_book_learn(&p->book, &p->id, &r->addrs[i], CORE_ADDR_RECORD, teller, now);
		relays_note_address(c, &r->addrs[i]);
	}
	buf_reset(&p->record);
	(void)buf_put(&p->record, sealed); /* no maximum of its own, bounded by the parser */
	p->record_seq = r->seq;
	gaps_note_change(c, p, now); /* it may have other relays */
	mesh_plan(c, p, now);
}

/* Is it our own, the one that we have, or one that would be older? In a mesh everyone tells everyone the same ones, and to
 * verify them each time would cost more than anything else here. */
static bool is_no_news(const struct core *c, struct bytes sealed)
{
	struct peer_record r;
	struct peer_id author;
	const struct peer *p;

	if (!peers_envelope_author(sealed, &author))
		return false;
	p = peer_find(c, &author);
	if (!p || (!p->is_self && p->record.len == 0))
		return false;
	return p->is_self || bytes_eq(buf_bytes(&p->record), sealed) ||
	       (peer_record_read(sealed, &r) == 0 && r.seq <= p->record_seq);
}

/* One that is genuine. */
static int learn(struct core *c, const struct peer_record *r, struct bytes sealed, bool store, enum maddr_reach teller,
	mono_t now)
{
	struct peer *p = peer_find(c, &r->peer);
	struct news *n;

	if (!p || !p->is_member || p->is_self)
		return P2P_ERR_REFUSED;
	if (p->record.len > 0 && r->seq <= p->record_seq)
		return P2P_ERR_STALE;
	take_record(c, p, r, sealed, teller, now);
	if (!store)
		return 0;
	if (core_is_hub(c) && p->is_non_voting) {
		p->is_record_unsent = true;
		core_arm_by(c, TIMER_RECORDS, mono_add_ms(now, RECORDS_BATCH_MS));
	}
	n = news_add(c, CORE_STORE_RECORD);
	n->d.peer = p->id;
	n->d.u.seq = r->seq;
	(void)buf_put(&n->bytes, sealed); /* no maximum */
	return 0;
}

int record_learn(
	struct core *c, struct bytes sealed, bool store, enum maddr_reach teller, mono_t now)
{
	struct peer_record r;
	int err = is_no_news(c, sealed) ? P2P_ERR_STALE : peer_record_open(sealed, &r);

	return err ? err : learn(c, &r, sealed, store, teller, now);
}

/* ---- in a star, the non-voting members learn each other's addresses only from the voters ---- */

static void forward_records(struct core *c, mono_t now)
{
	struct buf json = BUF_INIT;

	(void)peers_begin(&json); /* no maximum */
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		if (p->is_record_unsent && peers_add(&json, buf_bytes(&p->record)) == P2P_ERR_FULL) {
			core_arm(c, TIMER_RECORDS, mono_add_ms(now, RECORDS_BATCH_MS));
			break;
		}
		p->is_record_unsent = false;
	}
	(void)peers_end_unsolicited(&json, gossip_checksum(&c->gossip));
	metadata_forward_addresses(c, &json);
	buf_deinit(&json);
}

/* This node may have missed records while it was not connected. */
void records_note_conn(struct core *c, const struct link *l, mono_t now)
{
	if (core_is_spoke(c) && !l->peer->is_non_voting)
		core_arm_by(c, TIMER_RECORDS, mono_add_ms(now, rng_jitter(c->rng, 2 * RECORDS_BATCH_MS, 50)));
}

void records_timer(struct core *c, mono_t now)
{
	struct link *voter;

	if (core_is_hub(c))
		forward_records(c, now);
	else if (core_is_spoke(c) && detector_is_overloaded(&c->detector, now)) /* the response has all records */
		core_arm(c, TIMER_RECORDS, mono_add_ms(now, rng_jitter(c->rng, c->beat_ms, 50)));
	else if (core_is_spoke(c) && links_pick_voters(c, &voter, 1, CORE_SPEAKS_PEERS, NULL))
		link_want(c, voter, WANT_PEERS);
}

/* ---- queries and messages ---- */

/* A record that was signed for a peer on the member's own host may have been forwarded. The address book takes its
 * loopback addresses only from this host. */
static bool is_foreign_loopback(const struct peer *p, const struct core_member *m, const struct maddr *a)
{
	if (maddr_reach(a) != MADDR_REACH_LOOPBACK)
		return false;
	if (m->addr.len == 0)
		return !addrs_find(&p->book.addrs, a);
	return maddr_reach(&m->addr) != MADDR_REACH_LOOPBACK;
}

void core_get_record(const struct core *c, const struct peer_id *peer, struct peer_record *ret)
{
	const struct peer *p = peer_find(c, peer);

	if (!p || !p->record.len || peer_record_read(buf_bytes(&p->record), ret))
		ret->addr_count = 0;
}

void core_list_ips(const struct core *c, const struct peer_id *peer, struct ip_facts *facts)
{
	const struct peer *p = peer_find(c, peer);
	struct peer_record r;

	_Static_assert(SEEN_IPS_MAX < IP_LIST_MAX, "the active path needs room too");
	core_get_record(c, peer, &r);
	for (size_t i = 0; i < r.addr_count; i++)
		ip_list_add(&facts->advertised, &r.addrs[i]);
	facts->seen.count = p ? p->book.seen_ip_count : 0;
	for (size_t i = 0; i < facts->seen.count; i++)
		facts->seen.at[i] = p->book.seen_ips[i];
}

bool core_find_ip(const struct core *c, const struct core_member *m, struct maddr_ip *ret)
{
	const struct peer *p = peer_find(c, &m->peer);
	struct peer_record r;

	core_get_record(c, &m->peer, &r);
	for (size_t i = 0; i < r.addr_count; i++)
		if (maddr_is_same_host(&r.addrs[i], &m->addr) && maddr_to_ip(&r.addrs[i], ret) == 0)
			return true;
	for (size_t i = 0; i < r.addr_count; i++) {
		if (is_foreign_loopback(p, m, &r.addrs[i]))
			continue;
		if (maddr_to_ip(&r.addrs[i], ret) == 0)
			return true;
	}
	return maddr_to_ip(&m->addr, ret) == 0;
}

int core_record(struct core *c, struct bytes sealed, wall_t wall, mono_t now)
{
	struct peer_record r;
	int err = is_no_news(c, sealed) ? P2P_ERR_STALE : peer_record_read(sealed, &r);

	if (!err)
		err = learn(c, &r, sealed, true, MADDR_REACH_NONE, now);
	core_settle(c, wall, now);
	return err;
}

/* The record of one that is not to be dialled; lookup_prefetch() asks for it later. */
static bool can_wait(const struct core *c, struct bytes sealed, mono_t now)
{
	struct peer_id author;
	const struct peer *p =
		core_is_forming(c, now) && peers_envelope_author(sealed, &author) ? peer_find(c, &author) : NULL;

	return p && !p->target.is_wanted && !p->link;
}

int core_peers_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct peers records = {0};
	enum maddr_reach teller;
	struct maddr remote;
	int err;

	if (!link_is_member(l))
		return P2P_ERR_DENIED;
	remote = place_get(l->remote);
	teller = maddr_reach(&remote);
	err = peers_parse(json, &records);
	if (err)
		return err;
	for (size_t i = 0; i < records.count; i++)
		if (!can_wait(c, peers_at(&records, i), now))
			(void)record_learn(c, peers_at(&records, i), true, teller, now); /* each alone */
	gossip_receive(&c->gossip, &l->gossip, &records, wall, now);
	/* A response that is cut short has only the sender's record. */
	l->inventory.has_all_metadata = records.held == gossip_checksum(&c->gossip) || records.metadata_count > 1;
	survey_note_member(c, l->peer, now);
	news_from_membership(c);
	peers_deinit(&records);
	core_settle(c, wall, now);
	return 0;
}

int core_peers_print(const struct core *c, struct bytes own, struct buf *out)
{
	const struct peer *first = core_is_mesh(c) ? c->peers : peer_any(c);
	int err = peers_begin(out);

	if (!err && own.len)
		err = peers_add(out, own);
	for (const struct peer *p = first; p && !err; p = peer_after(c, p, first))
		if (p->is_member && p->record.len)
			err = peers_add(out, buf_bytes(&p->record));
	/* Who knows more than fits sends what fits. */
	return err && err != P2P_ERR_FULL ? err : peers_end(out);
}

bool core_is_known_source(const struct core *c, const struct maddr_ip *ip, wall_t wall)
{
	return sources_is_known(&c->sources, ip, wall);
}

bool core_addr_at(const struct core *c, const struct peer_id *peer, size_t i, struct core_addr *ret)
{
	const struct peer *p = peer_find(c, peer);
	const struct addr *a = p ? addrs_best(&p->book.addrs, i) : NULL;

	if (!a)
		return false;
	*ret = (struct core_addr){
		.from = a->from, .failures = a->failures, .err = a->err, .tried = a->tried,
		.worked = a->worked ? (wall_t){a->worked, 0} : WALL_ZERO};
	addr_copy(a, &ret->addr);
	return true;
}
