/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/kad_lookup.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/mem.h"

enum { NEW, ASKED, ANSWERED, FAILED };

void kad_lookup_init(struct kad_lookup *l, const struct peer_id *target, mono_t now)
{
	*l = (struct kad_lookup){.target = *target, .ends = mono_add_ms(now, KAD_LOOKUP_MS)};
	kad_id_of(target, &l->at);
	l->list = xcalloc(KAD_CANDIDATES_MAX, sizeof(*l->list));
	l->found = xcalloc(KAD_FOUND_MAX, sizeof(*l->found));
	l->parsed = xcalloc(KAD_PEERS_MAX, sizeof(*l->parsed));
}

void kad_lookup_deinit(struct kad_lookup *l)
{
	free(l->list);
	free(l->found);
	free(l->parsed);
	*l = (struct kad_lookup){.count = 0};
}

static struct kad_candidate *find(const struct kad_lookup *l, const struct peer_id *id)
{
	for (size_t i = 0; i < l->count; i++)
		if (peer_id_eq(&l->list[i].peer.id, id))
			return &l->list[i];
	return NULL;
}

/* Evicts the most distant candidate that has not been queried. Queried candidates stay, because their response is
 * pending or counts against their referrer. */
static bool evict_for(struct kad_lookup *l, const struct kad_id *for_one)
{
	size_t i = l->count;

	if (l->count < KAD_CANDIDATES_MAX)
		return true;
	while (i > 0 && l->list[i - 1].state != NEW)
		i--;
	if (i == 0 || kad_cmp(&l->at, &l->list[i - 1].at, for_one) < 0)
		return false;
	memmove(&l->list[i - 1], &l->list[i], (l->count - i) * sizeof(*l->list));
	l->count--;
	return true;
}

static bool has_addr(const struct kad_peer *p, const struct maddr *a)
{
	for (size_t i = 0; i < p->addr_count; i++)
		if (maddr_eq(&p->addrs[i], a))
			return true;
	return false;
}

/* Merges a repeated referral, because the earlier one may have had wrong addresses. */
static void merge_referral(struct kad_candidate *c, const struct kad_peer *p, const struct peer_id *referrer)
{
	for (size_t i = 0; i < p->addr_count; i++) {
		if (has_addr(&c->peer, &p->addrs[i]) || (c->state != NEW && c->state != FAILED))
			continue;
		if (c->state == FAILED) {
			c->peer = *p;
			c->referrer = *referrer;
			c->state = NEW;
			return;
		}
		if (c->peer.addr_count < KAD_ADDRS_MAX)
			c->peer.addrs[c->peer.addr_count++] = p->addrs[i];
	}
	if (!peer_id_eq(&c->referrer, referrer))
		c->second_referrer = *referrer;
}

static void add_candidate(struct kad_lookup *l, const struct kad_peer *p, const struct peer_id *referrer)
{
	struct kad_candidate c = {.peer = *p, .referrer = *referrer, .state = NEW}, *known = find(l, &p->id);
	size_t i;

	if (known) {
		merge_referral(known, p, referrer);
		return;
	}
	kad_id_of(&p->id, &c.at);
	if (!evict_for(l, &c.at))
		return;
	for (i = l->count; i > 0 && kad_cmp(&l->at, &c.at, &l->list[i - 1].at) < 0; i--)
		l->list[i] = l->list[i - 1];
	l->list[i] = c;
	l->count++;
	assert(l->count <= KAD_CANDIDATES_MAX);
}

void kad_lookup_add(struct kad_lookup *l, const struct kad_peer *p)
{
	if (!peer_id_eq(&p->id, &l->target))
		add_candidate(l, p, &PEER_ID_NONE);
}

static bool is_distrusted(const struct kad_lookup *l, const struct peer_id *id)
{
	const struct kad_candidate *c = find(l, id);

	return c && c->bad_referrals >= KAD_BAD_REFERRALS_MAX;
}

static bool is_trusted(const struct kad_lookup *l, struct kad_candidate *c)
{
	if (is_distrusted(l, &c->referrer) && !peer_id_is_none(&c->second_referrer))
		c->referrer = c->second_referrer;
	return !is_distrusted(l, &c->referrer);
}

/* Counts the pending requests that are not yet slow. Only these count towards KAD_AT_ONCE. */
static size_t count_active(const struct kad_lookup *l, mono_t now)
{
	size_t count = 0;

	for (size_t i = 0; i < l->count; i++)
		count += l->list[i].state == ASKED && mono_since_ms(now, l->list[i].asked) < KAD_SLOW_MS;
	return count;
}

/* Counts the pending requests to candidates that one peer referred us to. */
static size_t count_pending_referrals(const struct kad_lookup *l, const struct peer_id *referrer)
{
	size_t count = 0;

	for (size_t i = 0; i < l->count; i++)
		count += l->list[i].state == ASKED && peer_id_eq(&l->list[i].referrer, referrer);
	return count;
}

static struct kad_candidate *find_best(const struct kad_lookup *l)
{
	for (size_t i = 0; i < l->count; i++) {
		struct kad_candidate *c = &l->list[i];

		if (c->state == NEW && is_trusted(l, c) &&
			(peer_id_is_none(&c->referrer) ||
				count_pending_referrals(l, &c->referrer) < KAD_BAD_REFERRALS_MAX))
			return c;
	}
	return NULL;
}

const struct kad_peer *kad_lookup_next(struct kad_lookup *l, mono_t now)
{
	struct kad_candidate *c;

	if (mono_reached(l->ends, now) || l->asked == KAD_ASKED_MAX || l->open == KAD_OPEN_MAX ||
		count_active(l, now) >= KAD_AT_ONCE)
		return NULL;
	c = find_best(l);
	if (!c)
		return NULL;
	c->state = ASKED;
	c->asked = now;
	l->asked++;
	l->open++;
	return &c->peer;
}

static bool is_reported(const struct kad_lookup *l, const struct maddr *a)
{
	for (size_t i = 0; i < l->found_count; i++)
		if (has_addr(&l->found[i], a))
			return true;
	return false;
}

/* Records only new addresses, because many peers report the same stale address of a target that has moved. */
static void record_found(struct kad_lookup *l, const struct kad_peer *p)
{
	struct kad_peer fresh = {.id = p->id};

	for (size_t i = 0; i < p->addr_count; i++)
		if (!is_reported(l, &p->addrs[i]))
			fresh.addrs[fresh.addr_count++] = p->addrs[i];
	if (fresh.addr_count && l->found_count < KAD_FOUND_MAX)
		l->found[l->found_count++] = fresh;
}

void kad_lookup_answer(struct kad_lookup *l, const struct peer_id *from, struct bytes message,
	bool (*may_ask)(void *arg, const struct peer_id *peer), void *arg)
{
	struct kad_candidate *c = find(l, from);
	size_t count;

	if (!c || c->state != ASKED)
		return;
	if (kad_parse_answer(message, l->parsed, &count)) {
		kad_lookup_failed(l, from);
		return;
	}
	c->state = ANSWERED;
	l->open--;
	for (size_t i = 0; i < count; i++)
		if (peer_id_eq(&l->parsed[i].id, &l->target))
			record_found(l, &l->parsed[i]);
		else if (!may_ask || may_ask(arg, &l->parsed[i].id))
			add_candidate(l, &l->parsed[i], from);
}

void kad_lookup_failed(struct kad_lookup *l, const struct peer_id *from)
{
	struct kad_candidate *c = find(l, from), *referrer;

	if (!c || c->state != ASKED)
		return;
	c->state = FAILED;
	l->open--;
	referrer = find(l, &c->referrer);
	if (referrer && referrer->bad_referrals < KAD_BAD_REFERRALS_MAX)
		referrer->bad_referrals++;
}

const struct kad_peer *kad_lookup_found(struct kad_lookup *l)
{
	return l->found_returned < l->found_count ? &l->found[l->found_returned++] : NULL;
}

bool kad_lookup_is_over(const struct kad_lookup *l, mono_t now)
{
	if (mono_reached(l->ends, now))
		return true;
	return l->open == 0 && l->found_returned == l->found_count && (l->asked == KAD_ASKED_MAX || !find_best(l));
}

mono_t kad_lookup_deadline(const struct kad_lookup *l, mono_t now)
{
	mono_t at = l->ends;

	for (size_t i = 0; i < l->count; i++) {
		mono_t slow = mono_add_ms(l->list[i].asked, KAD_SLOW_MS);

		if (l->list[i].state == ASKED && !mono_reached(slow, now))
			at = mono_min(at, slow);
	}
	return at;
}
