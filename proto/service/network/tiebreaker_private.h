/* SPDX-License-Identifier: Apache-2.0 */
/* tiebreaker_private.h: the state that tiebreaker_facts.c records, and from which tiebreaker.c decides. */
#ifndef P2POS_SERVICE_NETWORK_TIEBREAKER_PRIVATE_H
#define P2POS_SERVICE_NETWORK_TIEBREAKER_PRIVATE_H

#include "proto/service/network/tiebreaker_claims.h"

enum phase { PHASE_WAITING, PHASE_CLAIMING, PHASE_EVICTING, PHASE_SERVING };

struct peer {
	uint8_t mac[TIEBREAKER_MAC_SIZE];
	struct tiebreaker_note note;
	mono_t heard_at, role_since;
	bool is_current; /* it was heard within the last term */
};

struct tiebreaker {
	struct policy *policy;
	int64_t term_ms;
	struct tiebreaker_status status;
	mono_t now, deadline;
	mono_t awake_since;   /* notes from before the start or a stall are missing */
	mono_t listens_until; /* and it uses no lease until it has caught up */
	enum phase phase;
	mono_t phase_since;

	struct peer self; /* its note is the one that was sent last */
	struct peer peers[TIEBREAKER_PEERS_MAX];
	mono_t round_at;        /* when the last note was sent */
	mono_t asked_at;        /* and the last request for the tiebreaker */
	mono_t asked_round_at;  /* the last note before that request */
	bool has_reply;         /* to that request */
	mono_t reachable_until; /* the last reply counts until then */
	mono_t silent_since;    /* the first round after which no owner was heard; MONO_NEVER: none was sent yet */
	mono_t owner_heard_at;
	const char *last_resort_reason; /* as the policy has it */
	bool must_read_lease, must_announce;
	mono_t announce_after;
	bool must_send_note;                    /* it announces a phase */
	bool was_idle;                          /* the last round */
	bool has_new_peer;                      /* since then; it may not have heard this node's note */
	mono_t sent_at[TIEBREAKER_PACKETS_MAX]; /* of the last packets, newest first */
	int64_t sent_count;

	/* An owner that sends no notes: a foreign host, or a candidate behind a switch that rewrites requests. */
	mono_t stranger_since, stranger_until;
	int64_t extra_silence_ms; /* random, so that two such candidates do not collide for ever */

	bool has_lease, must_release, is_excluded;
	struct policy_grant lease, granted; /* the second is what the policy has */
	mono_t held_until;                  /* another node's lease */
	mono_t lease_since;                 /* MONO_NEVER without one */
	mono_t abstain_until;
	unsigned yields;

	struct policy_view view; /* the daemon's */
	bool has_view, is_view_outdated;
	bool lacks_quorum, was_out_of_touch;
	bool has_missed_renewal;           /* its lease ran out, and it has not seen a holder since */
	struct rivals rivals;              /* of the others */
	char claim[TIEBREAKER_CLAIM_SIZE]; /* its own, as sent last; may be empty */
	enum tiebreaker_role claim_role;
	uint16_t serial;
};

/* Every comparison with the clock goes through here, so that the deadline is always the next time that matters. */
static inline bool is_due(struct tiebreaker *t, mono_t at)
{
	if (mono_reached(at, t->now))
		return true;
	t->deadline = mono_min(t->deadline, at);
	return false;
}

static inline int64_t tenth_ms(const struct tiebreaker *t)
{
	return t->term_ms / 10;
}

static inline int64_t round_ms(const struct tiebreaker *t)
{
	return t->term_ms / 4 < TIEBREAKER_ROUND_MS ? t->term_ms / 4 : TIEBREAKER_ROUND_MS;
}

static inline int64_t retry_ms(const struct tiebreaker *t)
{
	return tenth_ms(t) < round_ms(t) ? tenth_ms(t) : round_ms(t);
}

static inline int64_t listen_ms(const struct tiebreaker *t)
{
	return round_ms(t) + retry_ms(t);
}

static inline void listen_for_a_round(struct tiebreaker *t, mono_t now)
{
	t->listens_until = mono_add_ms(now, listen_ms(t));
}

static inline void enter_phase(struct tiebreaker *t, enum phase phase)
{
	t->phase = phase;
	t->phase_since = t->now;
	t->is_view_outdated = true;
}

static inline void drop_lease(struct tiebreaker *t)
{
	t->has_lease = false;
	t->must_release = t->is_view_outdated = true;
}

/* ---- tiebreaker_rounds.c ---- */

enum round_need {
	ROUND_IDLE,     /* the lease decides alone */
	ROUND_REGULAR,  /* one note per round */
	ROUND_CHANGED,  /* a note at once, if the budget has room */
	ROUND_REQUIRED, /* a note at once, because safety depends on it */
};

struct round {
	bool has_note, has_request, is_idle;
};

/* Returns the packets that are due, and counts them as sent. `role` is that of the next note. */
struct round tiebreaker_plan_round(struct tiebreaker *t, enum round_need need, enum tiebreaker_role role);
/* Has the budget room for a ROUND_REQUIRED with this role now? */
bool tiebreaker_can_send_note(struct tiebreaker *t, enum tiebreaker_role role);

#endif
