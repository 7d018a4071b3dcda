/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/dialable.h"

const char *reach_state_name(enum reach_state state)
{
	static const char *const names[] = {
		[REACH_UNKNOWN] = "unknown", [REACH_PUBLIC] = "public", [REACH_PRIVATE] = "private"};

	return names[state];
}

static struct dialable_addr *find(struct dialable *d, const struct maddr *addr)
{
	for (size_t i = 0; i < d->count; i++)
		if (maddr_eq(&d->at[i].addr, addr))
			return &d->at[i];
	return NULL;
}

void dialable_set(struct dialable *d, const struct maddr *addrs, size_t count, mono_t now)
{
	struct dialable fresh = {.count = 0};

	for (size_t i = 0; i < count && fresh.count < DIALABLE_ADDRS_MAX; i++) {
		const struct dialable_addr *old = find(d, &addrs[i]);

		if (find(&fresh, &addrs[i]))
			continue;
		fresh.at[fresh.count++] =
			old ? *old
			    : (struct dialable_addr){.addr = addrs[i], .next = mono_add_ms(now, DIALABLE_FIRST_MS)};
	}
	*d = fresh;
}

void dialable_recheck(struct dialable *d, const struct maddr *addr, mono_t now)
{
	struct dialable_addr *a = find(d, addr);

	if (a)
		a->next = now;
}

/* Counts the newest consecutive attempts with the result `found`. Inconclusive attempts do not interrupt a series. */
static unsigned count_consecutive(const struct dialable_addr *a, enum autonat_result found)
{
	unsigned n = 0;

	for (unsigned i = 0; i < a->try_count; i++) {
		if (a->tries[i].found == found)
			n++;
		else if (found == AUTONAT_INCONCLUSIVE || a->tries[i].found != AUTONAT_INCONCLUSIVE)
			break;
	}
	return n;
}

static void update_state(struct dialable_addr *a, mono_t now)
{
	if (count_consecutive(a, AUTONAT_REACHED))
		a->state = REACH_PUBLIC;
	else if (count_consecutive(a, AUTONAT_NOT_REACHED) >= DIALABLE_FAILURES)
		a->state = REACH_PRIVATE;
	else {
		a->next = mono_add_ms(now, count_consecutive(a, AUTONAT_INCONCLUSIVE) >= DIALABLE_REFUSALS
						   ? DIALABLE_BACKOFF_MS
						   : DIALABLE_RETRY_MS);
		return;
	}
	a->next = mono_add_ms(now, a->state == REACH_PUBLIC ? DIALABLE_PUBLIC_MS : DIALABLE_PRIVATE_MS);
}

bool dialable_record_result(struct dialable *d, const struct maddr *addr, const struct peer_id *by,
	enum autonat_result found, wall_t wall, mono_t now)
{
	struct dialable_addr *a = find(d, addr);

	if (!a)
		return false;
	for (unsigned i = DIALABLE_TRIES - 1; i > 0; i--)
		a->tries[i] = a->tries[i - 1];
	a->tries[0] = (struct dialable_try){found, *by, now, wall};
	a->try_count += a->try_count < DIALABLE_TRIES;
	if (peer_id_eq(&a->asked, by))
		a->asked = PEER_ID_NONE;
	update_state(a, now);
	return true;
}

/* Returns the earliest time at which `peer` may be asked about this address. */
static mono_t get_earliest_time(const struct dialable *d, const struct dialable_addr *about, const struct peer_id *peer)
{
	mono_t free = MONO_ZERO;

	for (size_t i = 0; i < d->count; i++) {
		const struct dialable_addr *a = &d->at[i];

		if (peer_id_eq(&a->asked, peer))
			free = mono_max(free, mono_add_ms(a->asked_at, DIALABLE_PEER_GAP_MS));
		for (unsigned k = 0; k < a->try_count; k++)
			if (peer_id_eq(&a->tries[k].by, peer))
				free = mono_max(free, mono_add_ms(a->tries[k].at,
							      a == about ? DIALABLE_SAME_MS : DIALABLE_PEER_GAP_MS));
	}
	return free;
}

/* Returns when `peer` last tried this address, or MONO_ZERO if it never did. The least recent peer is preferred, so
 * that consecutive results come from different members. */
static mono_t get_last_try(const struct dialable_addr *a, const struct peer_id *peer)
{
	for (unsigned k = 0; k < a->try_count; k++)
		if (peer_id_eq(&a->tries[k].by, peer))
			return a->tries[k].at;
	return MONO_ZERO;
}

static unsigned count_pending(const struct dialable *d)
{
	unsigned n = 0;

	for (size_t i = 0; i < d->count; i++)
		n += !peer_id_is_none(&d->at[i].asked);
	return n;
}

/* Returns the index of the best peer for this address, and when it may be asked. Returns `count` if there is no peer,
 * if a request for the address is pending, or if too many requests are pending. */
static size_t select_peer(const struct dialable *d, const struct dialable_addr *a, const struct peer_id *peers,
	size_t count, mono_t *ret_when)
{
	size_t best = count;

	if (!peer_id_is_none(&a->asked) || count_pending(d) == DIALABLE_AT_ONCE)
		return count;
	for (size_t i = 0; i < count && i < DIALABLE_PEERS_MAX; i++) {
		mono_t when = mono_max(a->next, get_earliest_time(d, a, &peers[i]));
		int sooner = best == count ? -1 : mono_cmp(get_last_try(a, &peers[i]), get_last_try(a, &peers[best]));

		if (sooner < 0 || (sooner == 0 && mono_before(when, *ret_when))) {
			best = i;
			*ret_when = when;
		}
	}
	return best;
}

bool dialable_next(const struct dialable *d, const struct peer_id *peers, size_t peer_count, mono_t now,
	size_t *ret_addr, size_t *ret_peer)
{
	for (size_t i = 0; i < d->count; i++) {
		mono_t when = MONO_NEVER;
		size_t peer = select_peer(d, &d->at[i], peers, peer_count, &when);

		if (peer < peer_count && mono_reached(when, now)) {
			*ret_addr = i;
			*ret_peer = peer;
			return true;
		}
	}
	return false;
}

void dialable_mark_pending(struct dialable *d, size_t addr, const struct peer_id *peer, mono_t now)
{
	d->at[addr].asked = *peer;
	d->at[addr].asked_at = now;
}

mono_t dialable_deadline(const struct dialable *d, const struct peer_id *peers, size_t peer_count, mono_t now)
{
	mono_t soonest = MONO_NEVER;

	for (size_t i = 0; i < d->count; i++) {
		mono_t when = MONO_NEVER;

		if (select_peer(d, &d->at[i], peers, peer_count, &when) < peer_count)
			soonest = mono_min(soonest, mono_max(when, now));
	}
	return soonest;
}

enum reach_state dialable_get_state(const struct dialable *d)
{
	size_t private = 0;

	for (size_t i = 0; i < d->count; i++) {
		if (d->at[i].state == REACH_PUBLIC)
			return REACH_PUBLIC;
		private += d->at[i].state == REACH_PRIVATE;
	}
	return d->count && private == d->count ? REACH_PRIVATE : REACH_UNKNOWN;
}

const struct dialable_try *dialable_newest(const struct dialable_addr *a)
{
	for (unsigned i = 0; i < a->try_count; i++)
		if (a->tries[i].found != AUTONAT_INCONCLUSIVE)
			return &a->tries[i];
	return NULL;
}
