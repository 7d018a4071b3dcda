/* SPDX-License-Identifier: Apache-2.0 */
/* Records what the owner reports from the clients' network and from the cluster. */
#include <string.h>

#include "proto/service/network/tiebreaker_private.h"

#define ANNOUNCE_MS 2000 /* between two series of announcements that other owners cause */

void tiebreaker_set_mac(struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE])
{
	memcpy(t->self.mac, mac, TIEBREAKER_MAC_SIZE);
}

/* Counted from the note before the request, so that a slow reply can only shorten the deadline. */
void tiebreaker_hear_reply(struct tiebreaker *t)
{
	t->has_reply = true;
	t->reachable_until = mono_add_ms(t->asked_round_at, t->term_ms - tenth_ms(t));
}

static struct peer *find_peer(struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE])
{
	for (struct peer *p = t->peers; p < t->peers + TIEBREAKER_PEERS_MAX; p++)
		if (p->is_current && memcmp(p->mac, mac, TIEBREAKER_MAC_SIZE) == 0)
			return p;
	return NULL;
}

static void request_announcement(struct tiebreaker *t, mono_t now)
{
	if (t->phase == PHASE_SERVING && mono_reached(t->announce_after, now)) {
		t->must_announce = true;
		t->announce_after = mono_add_ms(now, ANNOUNCE_MS);
	}
}

static void note_other_owner(struct tiebreaker *t, mono_t now)
{
	t->silent_since = MONO_NEVER;
	t->owner_heard_at = now;
	request_announcement(t, now);
}

static int64_t choose_extra_silence_ms(const struct tiebreaker *t, mono_t now)
{
	uint64_t seed = 0;

	memcpy(&seed, t->self.mac, sizeof(t->self.mac));
	seed = (seed ^ (uint64_t)now.ns) * UINT64_C(0x9e3779b97f4a7c15); /* Fibonacci hashing */
	return (int64_t)(seed >> 32) % t->term_ms;
}

static bool hears_serving_peer(const struct tiebreaker *t)
{
	for (const struct peer *p = t->peers; p < t->peers + TIEBREAKER_PEERS_MAX; p++)
		if (p->is_current && p->note.role >= TIEBREAKER_SERVING)
			return true;
	return false;
}

/* A candidate's kernel may answer before its note arrives, so an owner without a note counts when it answers again. */
void tiebreaker_hear_owner(struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE], mono_t now)
{
	const struct peer *p = find_peer(t, mac);
	int64_t heard_ms = mono_since_ms(now, t->stranger_since);

	if (memcmp(mac, t->self.mac, TIEBREAKER_MAC_SIZE) == 0) /* some switches reflect broadcasts */
		return;
	note_other_owner(t, now);
	if (!p && mono_since_ms(now, t->awake_since) < t->term_ms) /* a frozen candidate, whose last note was missed */
		listen_for_a_round(t, now);
	if (t->phase != PHASE_SERVING)
		return;
	if (hears_serving_peer(t)) /* the notes decide; its other ports on the switch answer too, and send none */
		return;
	if (heard_ms > t->term_ms) {
		t->stranger_since = now;
	} else if (heard_ms >= retry_ms(t)) {
		t->stranger_until = mono_add_ms(now, t->term_ms);
		t->extra_silence_ms = choose_extra_silence_ms(t, now);
	}
}

void tiebreaker_hear_note(
	struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE], const struct tiebreaker_note *n, mono_t now)
{
	struct peer *p = find_peer(t, mac);

	if (memcmp(mac, t->self.mac, TIEBREAKER_MAC_SIZE) == 0)
		return;
	if (!p) {
		p = t->peers;
		for (struct peer *other = p; other < t->peers + TIEBREAKER_PEERS_MAX; other++)
			if (mono_before(other->heard_at, p->heard_at))
				p = other;
		*p = (struct peer){0};
		t->has_new_peer = true;
		memcpy(p->mac, mac, TIEBREAKER_MAC_SIZE);
	}
	if (!p->is_current || p->note.role != n->role || p->note.is_failing != n->is_failing) {
		p->role_since = now;
		t->is_view_outdated = true;
	}
	p->note = *n;
	p->heard_at = now;
	p->is_current = true;
	t->extra_silence_ms = 0;
	if (n->role == TIEBREAKER_LEASED)
		t->yields = 0;
	if (n->role >= TIEBREAKER_SERVING)
		note_other_owner(t, now);
}

void tiebreaker_set_view(struct tiebreaker *t, const struct policy_view *v, const char *const *claims, mono_t now)
{
	rivals_set_view(&t->rivals, v, claims, now);
	if (t->rivals.has_holder_serving) {
		t->yields = 0;
		t->has_missed_renewal = false;
	}
	/* Clients on another interface than the tiebreaker's may have learned the other node. */
	if (rivals_find_first(&t->rivals, RIVAL_CONFIRMED, TIEBREAKER_LEASED))
		request_announcement(t, now);
	t->view = *v;
	t->has_view = t->is_view_outdated = true;
}

void tiebreaker_hold_lease(struct tiebreaker *t, const struct policy_grant *g)
{
	t->is_view_outdated |= !t->has_lease;
	t->has_lease = true;
	t->is_excluded = t->lacks_quorum = false;
	t->lease = *g;
}

void tiebreaker_lose_lease(struct tiebreaker *t, mono_t kill_at, mono_t now)
{
	t->lease.stop_at = mono_min(t->lease.stop_at, now);
	t->lease.kill_at = mono_min(t->lease.kill_at, kill_at);
}

void tiebreaker_yield_lease(struct tiebreaker *t, enum report_cause cause, bool has_successor)
{
	if (t->phase == PHASE_SERVING)
		policy_yield_lease(t->policy, cause, has_successor);
	else if (t->has_lease)
		drop_lease(t);
}

void tiebreaker_await_lease(struct tiebreaker *t, mono_t held_until, bool is_excluded, bool lacks_quorum)
{
	t->held_until = held_until;
	t->is_excluded = is_excluded;
	t->lacks_quorum = lacks_quorum;
}

void tiebreaker_finish_release(struct tiebreaker *t, mono_t now)
{
	t->now = now;
	t->has_lease = false;
	t->silent_since = MONO_NEVER;
	enter_phase(t, PHASE_WAITING);
}
