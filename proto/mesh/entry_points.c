/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/entry_points.h"

#include <stdlib.h>
#include <strings.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/proxy/settings.h"

#define OTHER_MEMBERS_MAX 4   /* in a join string, besides this node; further ones are omitted */
#define OWN_ADDRS_MIN     2   /* one for QUIC and one for TCP */
#define HTTPS_PORT        443 /* the only port that many proxies allow */
#define HTTPS_ADDRS_MAX   8   /* members whose port 443 is listed; further ones are omitted */

#define EACH_ADDR(a, list) for (const struct entry_addr *a = (list)->at; a && a < (list)->at + (list)->count; a++)

void entry_list_add(struct entry_list *l, const struct maddr *addr, enum entry_source source)
{
	l->at = xrealloc(l->at, (l->count + 1) * sizeof(*l->at));
	l->at[l->count++] = (struct entry_addr){*addr, source};
}

void entry_list_deinit(struct entry_list *l)
{
	free(l->at);
	*l = (struct entry_list){0};
}

void entry_points_add_name(struct entry_points *e, struct bytes name)
{
	if (name.len && name.at[name.len - 1] == '.')
		name.len--;
	if (e->name_count == JOIN_BOOTSTRAP_MAX || !text_copy(e->names[e->name_count], DNSADDR_NAME_SIZE, name))
		return;
	for (size_t i = 0; i < e->name_count; i++)
		if (strcasecmp(e->names[i], e->names[e->name_count]) == 0)
			return;
	e->name_count++;
}

struct entry_list *entry_points_add_member(struct entry_points *e, const struct entry_member *m)
{
	e->members = xrealloc(e->members, (e->member_count + 1) * sizeof(*m));
	e->members[e->member_count] = *m;
	return &e->members[e->member_count++].addrs;
}

void entry_points_deinit(struct entry_points *e)
{
	for (size_t i = 0; i < e->member_count; i++)
		entry_list_deinit(&e->members[i].addrs);
	free(e->members);
}

static bool has_addr(const struct entry_list *l, const struct maddr *addr)
{
	EACH_ADDR (a, l)
		if (maddr_eq(&a->addr, addr))
			return true;
	return false;
}

/* Appends the address with the member's peer ID, unless it is there. `a` may be NULL. */
static void add_with_peer(struct entry_list *to, const struct entry_member *m, const struct entry_addr *a)
{
	struct maddr full = a ? a->addr : MADDR_NONE;

	if (a && maddr_append_peer(&full, &m->peer) == 0 && !has_addr(to, &full))
		entry_list_add(to, &full, a->source);
}

static unsigned count_at_host(const struct entry_list *l, enum entry_source source, const struct maddr *addr)
{
	unsigned count = 0;

	EACH_ADDR (a, l)
		count += a->source == source && maddr_is_same_host(&a->addr, addr);
	return count;
}

/* The kind that the address has after its host name is resolved. */
static enum maddr_kind get_transport(const struct maddr *addr)
{
	const struct maddr masked = proxy_mask_name(addr);

	return maddr_kind(&masked);
}

static bool is_for_browsers(const struct maddr *addr)
{
	return get_transport(addr) == MADDR_WSS || get_transport(addr) == MADDR_WS;
}

/* ---- join strings ---- */

static unsigned rank_own(const struct entry_list *own, const struct entry_addr *a)
{
	if (a->source == ENTRY_LAN)
		return 0;
	return 1 + 2 * count_at_host(own, ENTRY_SEEN, &a->addr) + (maddr_reach(&a->addr) == MADDR_REACH_PUBLIC);
}

void entry_points_rank_own(const struct entry_list *own, struct entry_list *to)
{
	EACH_ADDR (a, own) {
		size_t at = to->count;

		if (a->source != ENTRY_ADVERTISED && a->source != ENTRY_MAPPED && a->source != ENTRY_LAN)
			continue;
		if (maddr_kind(&a->addr) == MADDR_WSS || has_addr(to, &a->addr))
			continue;
		entry_list_add(to, &a->addr, a->source);
		for (; at > 0 && rank_own(own, &to->at[at - 1]) < rank_own(own, a); at--)
			to->at[at] = to->at[at - 1];
		to->at[at] = *a;
	}
}

static const struct entry_addr *find_known(const struct entry_member *m, enum maddr_kind kind)
{
	EACH_ADDR (a, &m->addrs)
		if (a->source == ENTRY_KNOWN && maddr_kind(&a->addr) == kind)
			return a;
	return NULL;
}

static bool is_public(const struct entry_addr *a)
{
	return a && maddr_reach(&a->addr) == MADDR_REACH_PUBLIC;
}

/* This node may reach a member through a LAN, which the joining node is not in. */
static const struct entry_addr *find_extra_public(const struct entry_member *m)
{
	if (is_public(find_known(m, MADDR_QUIC)) || is_public(find_known(m, MADDR_TCP)))
		return NULL;
	EACH_ADDR (a, &m->addrs)
		if (a->source == ENTRY_ADVERTISED && get_transport(&a->addr) == MADDR_TCP && is_public(a))
			return a;
	return NULL;
}

/* The string may be used for years, and the voters that have stayed longest are the likeliest to remain. */
static bool is_preferred(const struct entry_member *a, const struct entry_member *b)
{
	if (a->is_voting != b->is_voting)
		return a->is_voting;
	if (a->is_online != b->is_online)
		return a->is_online;
	if (wall_cmp(a->invited_at, b->invited_at) != 0)
		return wall_cmp(a->invited_at, b->invited_at) < 0;
	return wall_cmp(a->since, b->since) < 0;
}

static void add_other_members(const struct entry_points *e, struct entry_list *to)
{
	const struct entry_member *best[OTHER_MEMBERS_MAX + 1];
	size_t count = 0;

	for (size_t i = 0; i < e->member_count; i++) {
		const struct entry_member *m = &e->members[i];
		size_t at = count;

		if (m->is_self || m->is_leaving)
			continue;
		if (!find_known(m, MADDR_QUIC) && !find_known(m, MADDR_TCP) && !find_extra_public(m))
			continue;
		for (; at > 0 && is_preferred(m, best[at - 1]); at--)
			best[at] = best[at - 1];
		best[at] = m;
		count += count < OTHER_MEMBERS_MAX;
	}
	for (size_t i = 0; i < count; i++) {
		add_with_peer(to, best[i], find_known(best[i], MADDR_QUIC));
		add_with_peer(to, best[i], find_known(best[i], MADDR_TCP));
		add_with_peer(to, best[i], find_extra_public(best[i]));
	}
}

/* Finds the address with TCP port 443 that has the widest reach. That includes secure WebSocket. */
static const struct entry_addr *find_https(const struct entry_member *m)
{
	const struct entry_addr *best = NULL;
	struct proxy_target target;

	EACH_ADDR (a, &m->addrs) {
		enum maddr_kind kind = get_transport(&a->addr);

		if (a->source != ENTRY_ADVERTISED && a->source != ENTRY_KNOWN)
			continue;
		if (kind != MADDR_TCP && kind != MADDR_WS && kind != MADDR_WSS)
			continue;
		if (proxy_target_from_maddr(&a->addr, &target) || target.ip.port != HTTPS_PORT)
			continue;
		if (!best || maddr_reach(&a->addr) > maddr_reach(&best->addr))
			best = a;
	}
	return best;
}

static void add_own(
	const struct entry_member *self, const struct entry_list *reserved, struct join_token *t, json_t *left_out)
{
	char text[MADDR_TEXT_MAX + 1];
	struct entry_list own = {0};

	entry_points_rank_own(&self->addrs, &own);
	if (own.count == 0 && self->addrs.count && self->addrs.at[0].source == ENTRY_ADVERTISED)
		entry_list_add(&own, &self->addrs.at[0].addr, ENTRY_ADVERTISED); /* it announces only WSS */
	for (size_t i = 0; i < own.count; i++) {
		bool is_full = i >= OWN_ADDRS_MIN && t->bootstrap_count + reserved->count >= JOIN_BOOTSTRAP_MAX;
		struct maddr *addr = &own.at[i].addr;

		if (maddr_append_peer(addr, &self->peer) || has_addr(reserved, addr))
			continue;
		if (is_full || join_token_add_bootstrap(t, bytes_str(maddr_text(addr, text))))
			json_array_append_new(left_out, json_string(maddr_text(addr, text)));
	}
	entry_list_deinit(&own);
}

void entry_points_fill_token(const struct entry_points *e, struct join_token *t, json_t *left_out)
{
	struct entry_list reserved = {0}; /* these take precedence over this node's further addresses */
	char text[MADDR_TEXT_MAX + 1];

	for (size_t i = 0; i < e->name_count; i++)
		(void)join_token_add_bootstrap(t, bytes_str(e->names[i]));
	for (int pass = 0; pass < 2; pass++) /* the voters first */
		for (size_t i = 0; i < e->member_count && reserved.count < HTTPS_ADDRS_MAX; i++)
			if (e->members[i].is_voting == (pass == 0))
				add_with_peer(&reserved, &e->members[i], find_https(&e->members[i]));
	add_other_members(e, &reserved);
	for (size_t i = 0; i < e->member_count; i++)
		if (e->members[i].is_self)
			add_own(&e->members[i], &reserved, t, left_out);
	EACH_ADDR (a, &reserved)
		(void)join_token_add_bootstrap(t, bytes_str(maddr_text(&a->addr, text))); /* names may have filled it */
	entry_list_deinit(&reserved);
}

/* ---- checks ---- */

/* Behind NAT, a private address says nothing about the public one. */
static bool is_comparable(const struct maddr *a, const struct maddr *b)
{
	struct maddr_ip x, y;

	return !maddr_to_ip(a, &x) && !maddr_to_ip(b, &y) && x.family == y.family && maddr_reach(a) == maddr_reach(b);
}

static bool is_same_port(const struct maddr *a, const struct maddr *b)
{
	struct maddr_ip x, y;

	return !maddr_to_ip(a, &x) && !maddr_to_ip(b, &y) && x.port == y.port;
}

/* The address book is no evidence, because it holds the published addresses too. */
static bool lacks_address(const struct entry_list *l, const struct maddr *addr)
{
	bool knows_port = count_at_host(l, ENTRY_ADVERTISED, addr) && !is_for_browsers(addr), has_other = false;

	EACH_ADDR (a, l) {
		if (a->source == ENTRY_KNOWN)
			continue;
		if (maddr_is_same_host(&a->addr, addr) && (!knows_port || is_same_port(&a->addr, addr)))
			return false;
		has_other |= is_comparable(&a->addr, addr);
	}
	return has_other;
}

const char *entry_points_check_record(const struct entry_points *e, struct maddr addr)
{
	struct peer_id peer;

	if (e->member_count == 0 || !maddr_split_peer(&addr, &peer))
		return NULL;
	for (size_t i = 0; i < e->member_count; i++)
		if (peer_id_eq(&e->members[i].peer, &peer))
			return lacks_address(&e->members[i].addrs, &addr) ? "stale_address" : NULL;
	return "not_member";
}

bool entry_points_is_seen_elsewhere(const struct entry_list *own, const struct maddr *addr)
{
	bool has_other = false;

	EACH_ADDR (a, own)
		has_other |= a->source == ENTRY_SEEN && is_comparable(&a->addr, addr);
	return has_other && count_at_host(own, ENTRY_SEEN, addr) == 0;
}

/* ---- DNS records ---- */

enum scope {
	SCOPE_NONE,
	SCOPE_HOST,
	SCOPE_SOME, /* private, or IPv6, which many networks lack */
	SCOPE_ALL,
};

struct candidate {
	const struct entry_member *member;
	const struct entry_addr *a;
	enum maddr_kind transport; /* MADDR_QUIC, MADDR_TCP or MADDR_WSS */
	enum scope scope;
	bool is_unused; /* the members connect through another IP address of this member */
	bool is_tried;
};

struct selection {
	const char *domain;
	struct candidate *candidates;                           /* owned */
	const struct candidate *chosen[DNSADDR_UDP_BYTES / 64]; /* a record with a peer ID is longer than 64 bytes */
	size_t candidate_count, chosen_count, answer_bytes;
	json_t *lines;
};

static bool is_ipv6(const struct maddr *addr)
{
	struct maddr_ip ip;

	return maddr_to_ip(addr, &ip) == 0 && ip.family == 6;
}

static bool has_source(const struct entry_list *l, enum entry_source source)
{
	EACH_ADDR (a, l)
		if (a->source == source)
			return true;
	return false;
}

/* The address book may hold former addresses, so it counts only until the member's signed record arrives. */
static enum scope get_scope(const struct entry_member *m, const struct entry_addr *a)
{
	enum maddr_kind transport = get_transport(&a->addr);
	enum maddr_reach reach = maddr_reach(&a->addr);

	if (m->is_leaving || a->source != (has_source(&m->addrs, ENTRY_ADVERTISED) ? ENTRY_ADVERTISED : ENTRY_KNOWN))
		return SCOPE_NONE;
	if (transport != MADDR_QUIC && transport != MADDR_TCP && transport != MADDR_WSS && transport != MADDR_WS)
		return SCOPE_NONE;
	if (reach == MADDR_REACH_LINK || maddr_fault(&a->addr))
		return SCOPE_NONE;
	if (reach == MADDR_REACH_LOOPBACK)
		return SCOPE_HOST;
	return reach == MADDR_REACH_PUBLIC && !is_ipv6(&a->addr) ? SCOPE_ALL : SCOPE_SOME;
}

static enum scope find_widest_scope(const struct entry_member *m)
{
	enum scope widest = SCOPE_NONE;

	EACH_ADDR (a, &m->addrs)
		if (!is_for_browsers(&a->addr) && get_scope(m, a) > widest)
			widest = get_scope(m, a);
	return widest;
}

/* A member with a narrower scope than another, such as a home next to a cloud VM, is listed only where it is known to
 * be reached. */
static void add_candidates(struct selection *s, const struct entry_member *m, enum scope cluster_scope)
{
	enum scope widest = find_widest_scope(m);
	bool has_used = false;

	EACH_ADDR (a, &m->addrs)
		has_used |= get_scope(m, a) > SCOPE_HOST && count_at_host(&m->addrs, ENTRY_SEEN, &a->addr);
	EACH_ADDR (a, &m->addrs) {
		enum scope scope = get_scope(m, a);
		bool is_used = count_at_host(&m->addrs, ENTRY_SEEN, &a->addr) > 0;

		if (scope == SCOPE_NONE || (scope == SCOPE_HOST && cluster_scope > SCOPE_HOST))
			continue;
		if (a->source == ENTRY_KNOWN && lacks_address(&m->addrs, &a->addr))
			continue;
		if (widest < cluster_scope && !is_used && !is_for_browsers(&a->addr))
			continue;
		s->candidates = xrealloc(s->candidates, (s->candidate_count + 1) * sizeof(*s->candidates));
		s->candidates[s->candidate_count++] = (struct candidate){.member = m,
			.a = a,
			.transport = is_for_browsers(&a->addr) ? MADDR_WSS : get_transport(&a->addr),
			.scope = scope,
			.is_unused = has_used && !is_used && maddr_kind(&a->addr) != MADDR_DNS};
	}
}

/* Returns a number whose hexadecimal digits are the criteria, the most important first. The lowest cost wins. */
static unsigned get_cost(const struct selection *s, const struct candidate *c)
{
	unsigned of_member = 0, of_transport = 0, of_both = 0, cost = c->is_unused;

	for (size_t i = 0; i < s->chosen_count; i++) {
		of_member += s->chosen[i]->member == c->member && s->chosen[i]->transport != MADDR_WSS;
		of_transport += s->chosen[i]->transport == c->transport;
		of_both += s->chosen[i]->member == c->member && s->chosen[i]->transport == c->transport;
	}
	cost = cost << 4 | (of_both > 0 ? 2U : !c->member->is_online);
	cost = cost << 4 | (SCOPE_ALL - c->scope);
	cost = cost << 4 | (of_transport > 0);
	cost = cost << 4 | (of_member + (c->member->is_voting ? 0 : 2)); /* non-voting members come and go */
	cost = cost << 4 | of_transport;
	cost = cost << 4 | is_ipv6(&c->a->addr);
	return cost << 4 | (c->transport != MADDR_QUIC);
}

static struct candidate *find_cheapest(const struct selection *s, bool for_browsers)
{
	struct candidate *best = NULL;

	for (size_t i = 0; i < s->candidate_count; i++) {
		struct candidate *c = &s->candidates[i];

		if (!c->is_tried && (c->transport == MADDR_WSS) == for_browsers &&
			(!best || get_cost(s, c) < get_cost(s, best)))
			best = c;
	}
	return best;
}

/* Adds up to `count` records, and skips those that no longer fit. */
static void choose_records(struct selection *s, bool for_browsers, size_t count)
{
	char text[MADDR_TEXT_MAX + 1];
	struct candidate *c;

	while (count > 0 && (c = find_cheapest(s, for_browsers)) != NULL) {
		struct maddr full = c->a->addr;
		struct buf line = BUF_INIT;
		size_t bytes;

		c->is_tried = true;
		if (maddr_append_peer(&full, &c->member->peer))
			continue;
		bytes = dnsaddr_record_bytes(strlen("dnsaddr=") + strlen(maddr_text(&full, text)));
		if (s->answer_bytes + bytes > DNSADDR_UDP_BYTES)
			continue;
		s->answer_bytes += bytes;
		s->chosen[s->chosen_count++] = c;
		dnsaddr_put_record(&line, s->domain, text);
		json_array_append_new(s->lines, json_string(buf_cstr(&line)));
		buf_deinit(&line);
		count--;
	}
}

json_t *entry_points_list_records(const struct entry_points *e, const char *domain)
{
	struct selection s = {
		.domain = domain, .answer_bytes = dnsaddr_empty_answer_bytes(domain), .lines = json_array()};
	enum scope cluster_scope = SCOPE_NONE;

	for (size_t i = 0; i < e->member_count; i++)
		if (find_widest_scope(&e->members[i]) > cluster_scope)
			cluster_scope = find_widest_scope(&e->members[i]);
	for (size_t i = 0; i < e->member_count; i++)
		add_candidates(&s, &e->members[i], cluster_scope);
	choose_records(&s, false, 2);
	choose_records(&s, true, 1);
	choose_records(&s, false, SIZE_MAX);
	choose_records(&s, true, SIZE_MAX);
	free(s.candidates);
	return s.lines;
}
