/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/relay_selector.h"

static struct relay_slot *find_slot(struct relay_selector *k, uint64_t conn)
{
	for (size_t i = 0; conn && i < RELAY_SLOTS; i++)
		if (k->slots[i].at.conn == conn)
			return &k->slots[i];
	return NULL;
}

static bool has_slot_at(const struct relay_selector *k, const struct peer_id *peer)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++)
		if (k->slots[i].at.conn && peer_id_eq(&k->slots[i].at.peer, peer))
			return true;
	return false;
}

static bool is_in_backoff(const struct relay_selector *k, const struct relay_offer *at, mono_t now)
{
	for (size_t i = 0; i < RELAY_REFUSED_MAX; i++)
		if (k->refused[i].times && peer_id_eq(&k->refused[i].peer, &at->peer))
			return k->refused[i].conn == at->conn && !mono_reached(k->refused[i].until, now);
	return false;
}

static uint64_t begin_request(struct relay_slot *slot, const struct relay_offer *at)
{
	slot->at = *at;
	slot->is_asked = true;
	return at->conn;
}

static const struct relay_offer *choose_offer(
	const struct relay_selector *k, const struct relay_offer *offers, size_t count, struct rng *rng, mono_t now)
{
	const struct relay_offer *chosen = NULL;
	uint64_t seen = 0;

	for (size_t i = 0; i < count; i++)
		if (!has_slot_at(k, &offers[i].peer) && !is_in_backoff(k, &offers[i], now) &&
			rng_below(rng, ++seen) == 0)
			chosen = &offers[i];
	return chosen;
}

uint64_t relay_selector_next(struct relay_selector *k, const struct relay_offer *offers, size_t count, struct rng *rng,
	mono_t now)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++) {
		struct relay_slot *slot = &k->slots[i];
		const struct relay_offer *offer;

		if (slot->is_asked)
			continue;
		if (slot->is_held && mono_reached(slot->renew_at, now))
			return begin_request(slot, &slot->at);
		offer = slot->is_held ? NULL : choose_offer(k, offers, count, rng, now);
		if (offer)
			return begin_request(slot, offer);
	}
	return 0;
}

static void clear_backoff(struct relay_selector *k, const struct peer_id *peer)
{
	for (size_t i = 0; i < RELAY_REFUSED_MAX; i++)
		if (peer_id_eq(&k->refused[i].peer, peer))
			k->refused[i].times = 0;
}

bool relay_selector_on_granted(struct relay_selector *k, uint64_t conn, int64_t ms, mono_t now)
{
	struct relay_slot *slot = find_slot(k, conn);

	if (!slot || !slot->is_asked)
		return false;
	slot->is_asked = false;
	slot->is_held = true;
	/* Renew early enough to leave time for two retries. */
	slot->renew_at = mono_add_ms(now, ms / 4 * 3);
	clear_backoff(k, &slot->at.peer);
	return true;
}

static void note_refusal(struct relay_selector *k, const struct peer_id *peer, uint64_t conn, mono_t now)
{
	size_t at = 0;
	int64_t backoff_ms = RELAY_BACKOFF_MS;

	for (size_t i = 0; i < RELAY_REFUSED_MAX; i++) {
		if (k->refused[i].times && peer_id_eq(&k->refused[i].peer, peer)) {
			at = i;
			break;
		}
		if (!k->refused[i].times ||
			(k->refused[at].times && mono_before(k->refused[i].until, k->refused[at].until)))
			at = i;
	}
	if (!peer_id_eq(&k->refused[at].peer, peer) || k->refused[at].conn != conn)
		k->refused[at].times = 0;
	k->refused[at].peer = *peer;
	k->refused[at].conn = conn;
	for (unsigned i = 0; i < k->refused[at].times && backoff_ms < RELAY_BACKOFF_MS_MAX; i++)
		backoff_ms *= 2;
	if (k->refused[at].times < RELAY_REFUSED_MAX)
		k->refused[at].times++;
	k->refused[at].until = mono_add_ms(now, backoff_ms < RELAY_BACKOFF_MS_MAX ? backoff_ms : RELAY_BACKOFF_MS_MAX);
}

void relay_selector_on_refused(struct relay_selector *k, uint64_t conn, mono_t now)
{
	struct relay_slot *slot = find_slot(k, conn);

	if (!slot)
		return;
	note_refusal(k, &slot->at.peer, conn, now);
	*slot = (struct relay_slot){.is_held = false};
}

bool relay_selector_on_closed(struct relay_selector *k, uint64_t conn)
{
	struct relay_slot *slot = find_slot(k, conn);
	bool was_held = slot && slot->is_held;

	if (slot)
		*slot = (struct relay_slot){.is_held = false};
	return was_held;
}

mono_t relay_selector_deadline(const struct relay_selector *k)
{
	mono_t at = MONO_NEVER;
	bool has_free = false;

	for (size_t i = 0; i < RELAY_SLOTS; i++) {
		has_free |= !k->slots[i].at.conn;
		if (k->slots[i].is_held && !k->slots[i].is_asked)
			at = mono_min(at, k->slots[i].renew_at);
	}
	for (size_t i = 0; has_free && i < RELAY_REFUSED_MAX; i++)
		if (k->refused[i].times)
			at = mono_min(at, k->refused[i].until);
	return at;
}
