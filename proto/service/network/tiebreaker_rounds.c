/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when packets are sent on the clients' network.
 *
 * One note per round is always sent, and the budget keeps room for it. Every other packet is sent only if it fits:
 * the request for the tiebreaker in every second round, its repetitions, and a note that is early because it has
 * changed. A node that may have to say SERVING at once keeps room for that too. */
#include <string.h>

#include "proto/service/network/tiebreaker_private.h"

#define WINDOW_MS 1000 /* of the budget; a shorter term shortens it */

/* ---- the budget ---- */

static void count_packet(struct tiebreaker *t)
{
	memmove(t->sent_at + 1, t->sent_at, sizeof(t->sent_at) - sizeof(t->sent_at[0]));
	t->sent_at[0] = t->now;
	if (t->sent_count < TIEBREAKER_PACKETS_MAX)
		t->sent_count++;
}

/* Would `count` more packets fit into every window, together with the rounds that follow a note at `note_at`? */
static bool fits_budget(struct tiebreaker *t, int64_t count, mono_t note_at)
{
	int64_t window_ms = t->term_ms < WINDOW_MS ? t->term_ms : WINDOW_MS;

	for (int64_t i = 0; i < t->sent_count; i++) {
		mono_t end = mono_add_ms(t->sent_at[i], window_ms);
		int64_t rounds = (mono_since_ns(end, note_at) - 1) / (round_ms(t) * NS_PER_MS);

		if (i + 1 + count + rounds <= TIEBREAKER_PACKETS_MAX)
			continue;
		if (!is_due(t, end))
			return false;
	}
	return true;
}

static int64_t count_reserve(enum tiebreaker_role role)
{
	return role == TIEBREAKER_SERVING ? 0 : 1;
}

bool tiebreaker_can_send_note(struct tiebreaker *t, enum tiebreaker_role role)
{
	/* A holder must be able to extend its lease by a note at any time. */
	return fits_budget(t, role == TIEBREAKER_LEASED ? 2 : 1, t->now);
}

/* ---- rounds ---- */

static void count_note(struct tiebreaker *t, bool is_idle)
{
	count_packet(t);
	t->round_at = t->now;
	t->was_idle = is_idle;
}

static void count_request(struct tiebreaker *t)
{
	count_packet(t);
	t->asked_at = t->now;
	t->asked_round_at = t->round_at;
	t->has_reply = false;
}

static bool is_request_due(const struct tiebreaker *t)
{
	if (t->sent_count <= 1) /* the first note */
		return true;
	return mono_since_ms(t->now, t->asked_round_at) >= round_ms(t) * 3 / 2;
}

/* A request that was lost, or for which its round had no room. */
static bool is_repetition_due(struct tiebreaker *t)
{
	if (t->has_reply)
		return mono_since_ms(t->round_at, t->asked_round_at) >= round_ms(t) * 3 / 2;
	if (t->status.is_unreachable)
		return false;
	return is_due(t, mono_add_ms(t->asked_at, retry_ms(t)));
}

static bool is_even_round(const struct tiebreaker *t)
{
	return t->now.ns / (round_ms(t) * NS_PER_MS) % 2 == 0;
}

/* Idle rounds have fixed times. The wait for the first one begins at a request, so that its reply lasts until then. */
static bool can_be_idle(const struct tiebreaker *t)
{
	if (!t->was_idle && t->asked_round_at.ns != t->round_at.ns)
		return false;
	return mono_since_ms(t->now, t->asked_round_at) < 3 * round_ms(t) + retry_ms(t) / 2;
}

static mono_t find_idle_round(const struct tiebreaker *t)
{
	mono_t after = t->was_idle ? t->round_at : mono_add_ms(t->round_at, round_ms(t));

	/* The kernel of a holder also answers the standbys, and a switch counts those packets too. */
	return mono_next_period(after, t->phase == PHASE_SERVING ? 2 * round_ms(t) : round_ms(t));
}

static bool is_note_due(struct tiebreaker *t, enum round_need need, enum tiebreaker_role role)
{
	if (need == ROUND_REQUIRED)
		return true;
	if (is_due(t, mono_add_ms(t->round_at, round_ms(t))))
		return true;
	return need == ROUND_CHANGED && fits_budget(t, 1 + count_reserve(role), t->now);
}

static bool plan_request(struct tiebreaker *t, bool is_wanted, enum tiebreaker_role role)
{
	if (!is_wanted)
		return false;
	if (!fits_budget(t, 1 + count_reserve(role), t->round_at))
		return false;
	count_request(t);
	return true;
}

static bool fits_idle_round(struct tiebreaker *t, enum tiebreaker_role role)
{
	int64_t count = is_even_round(t) ? 2 : 1;

	return fits_budget(t, role == TIEBREAKER_LEASED ? count + 1 : count, t->now);
}

static struct round plan_idle_round(struct tiebreaker *t)
{
	struct round r = {.has_note = true, .has_request = is_even_round(t), .is_idle = true};

	count_note(t, true);
	if (r.has_request)
		count_request(t);
	return r;
}

struct round tiebreaker_plan_round(struct tiebreaker *t, enum round_need need, enum tiebreaker_role role)
{
	struct round r = {0};

	if (need == ROUND_IDLE && can_be_idle(t)) {
		if (!is_due(t, find_idle_round(t))) {
			r.has_request = plan_request(t, is_repetition_due(t), role);
			r.is_idle = true;
			return r;
		}
		if (fits_idle_round(t, role))
			return plan_idle_round(t);
	}
	r.has_note = is_note_due(t, need, role);
	if (r.has_note)
		count_note(t, false);
	r.has_request = plan_request(t, r.has_note ? is_request_due(t) : is_repetition_due(t), role);
	return r;
}

int64_t tiebreaker_round_ms(const struct tiebreaker *t)
{
	return round_ms(t);
}
