/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/relay_selector.h"

static struct relay_slot *seat_at(struct relay_selector *k, uint64_t conn)
{
	for (size_t i = 0; conn && i < RELAY_SLOTS; i++)
		if (k->seats[i].at.conn == conn)
			return &k->seats[i];
	return NULL;
}

static bool sits_at(const struct relay_selector *k, const struct peer_id *peer)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++)
		if (k->seats[i].at.conn && peer_id_eq(&k->seats[i].at.peer, peer))
			return true;
	return false;
}

static bool rests(const struct relay_selector *k, const struct relay_offer *at, mono_t now)
{
	for (size_t i = 0; i < RELAY_REFUSED_MAX; i++)
		if (k->refused[i].times && peer_id_eq(&k->refused[i].peer, &at->peer))
			return k->refused[i].conn == at->conn && !mono_reached(k->refused[i].until, now);
	return false;
}

static uint64_t ask(struct relay_slot *seat, const struct relay_offer *at)
{
	seat->at = *at;
	seat->is_asked = true;
	return at->conn;
}

static const struct relay_offer *choose(const struct relay_selector *k, const struct relay_offer *offers, size_t count,
	struct rng *rng, mono_t now)
{
	const struct relay_offer *chosen = NULL;
	uint64_t seen = 0;

	for (size_t i = 0; i < count; i++)
		if (!sits_at(k, &offers[i].peer) && !rests(k, &offers[i], now) && rng_below(rng, ++seen) == 0)
			chosen = &offers[i];
	return chosen;
}

uint64_t relay_selector_next(struct relay_selector *k, const struct relay_offer *offers, size_t count, struct rng *rng,
	mono_t now)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++) {
		struct relay_slot *seat = &k->seats[i];
		const struct relay_offer *offer;

		if (seat->is_asked)
			continue;
		if (seat->is_held && mono_reached(seat->renew_at, now))
			return ask(seat, &seat->at);
		offer = seat->is_held ? NULL : choose(k, offers, count, rng, now);
		if (offer)
			return ask(seat, offer);
	}
	return 0;
}

static void forgive(struct relay_selector *k, const struct peer_id *peer)
{
	for (size_t i = 0; i < RELAY_REFUSED_MAX; i++)
		if (peer_id_eq(&k->refused[i].peer, peer))
			k->refused[i].times = 0;
}

bool relay_selector_on_granted(struct relay_selector *k, uint64_t conn, int64_t ms, mono_t now)
{
	struct relay_slot *seat = seat_at(k, conn);

	if (!seat || !seat->is_asked)
		return false;
	seat->is_asked = false;
	seat->is_held = true;
	/* Renew early enough to leave time for two retries. */
	seat->renew_at = mono_add_ms(now, ms / 4 * 3);
	forgive(k, &seat->at.peer);
	return true;
}

static void note_refusal(struct relay_selector *k, const struct peer_id *peer, uint64_t conn, mono_t now)
{
	size_t at = 0;
	int64_t rest = RELAY_BACKOFF_MS;

	for (size_t i = 0; i < RELAY_REFUSED_MAX; i++) {
		if (k->refused[i].times && peer_id_eq(&k->refused[i].peer, peer)) {
			at = i;
			break;
		}
		if (!k->refused[i].times || (k->refused[at].times && mono_before(k->refused[i].until, k->refused[at].until)))
			at = i;
	}
	if (!peer_id_eq(&k->refused[at].peer, peer) || k->refused[at].conn != conn)
		k->refused[at].times = 0;
	k->refused[at].peer = *peer;
	k->refused[at].conn = conn;
	for (unsigned i = 0; i < k->refused[at].times && rest < RELAY_BACKOFF_MS_MAX; i++)
		rest *= 2;
	if (k->refused[at].times < RELAY_REFUSED_MAX)
		k->refused[at].times++;
	k->refused[at].until = mono_add_ms(now, rest < RELAY_BACKOFF_MS_MAX ? rest : RELAY_BACKOFF_MS_MAX);
}

void relay_selector_on_refused(struct relay_selector *k, uint64_t conn, mono_t now)
{
	struct relay_slot *seat = seat_at(k, conn);

	if (!seat)
		return;
	note_refusal(k, &seat->at.peer, conn, now);
	*seat = (struct relay_slot){.is_held = false};
}

bool relay_selector_on_closed(struct relay_selector *k, uint64_t conn)
{
	struct relay_slot *seat = seat_at(k, conn);
	bool was_held = seat && seat->is_held;

	if (seat)
		*seat = (struct relay_slot){.is_held = false};
	return was_held;
}

mono_t relay_selector_deadline(const struct relay_selector *k)
{
	mono_t at = MONO_NEVER;
	bool has_free = false;

	for (size_t i = 0; i < RELAY_SLOTS; i++) {
		has_free |= !k->seats[i].at.conn;
		if (k->seats[i].is_held && !k->seats[i].is_asked)
			at = mono_min(at, k->seats[i].renew_at);
	}
	for (size_t i = 0; has_free && i < RELAY_REFUSED_MAX; i++)
		if (k->refused[i].times)
			at = mono_min(at, k->refused[i].until);
	return at;
}
