/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/conn_choice.h"

#include <assert.h>

#define YOUNG_MS       5000 /* two connections that come up within this time result from a simultaneous dial */
#define DIALER_WAIT_MS 3000 /* the dialling end waits so long for the decision of the accepting end */

static const struct choice no_change = {.action = CHOICE_NONE};

static struct choice close_old(enum close_reason reason)
{
	return (struct choice){.action = CHOICE_CLOSE_OLD, .reason = reason};
}

static struct choice close_new(enum close_reason reason)
{
	return (struct choice){.action = CHOICE_CLOSE_NEW, .reason = reason};
}

static bool is_relayed(const struct maddr *remote)
{
	return maddr_kind(remote) == MADDR_CIRCUIT;
}

bool choice_is_upgrade(const struct maddr *from, const struct maddr *to)
{
	if (is_relayed(from) != is_relayed(to))
		return is_relayed(from);
	return maddr_kind(from) != MADDR_QUIC && maddr_kind(to) == MADDR_QUIC && maddr_is_same_host(from, to);
}

/* Both ends prefer the connection that the smaller ID has dialled. */
static enum conn_side preferred_side(bool has_smaller_id)
{
	return has_smaller_id ? CONN_DIALER : CONN_LISTENER;
}

static bool is_old_preferred(const struct choice_pair *pair)
{
	return pair->old.side == preferred_side(pair->has_smaller_id);
}

/* Closes the loser as soon as the peer is known to have the winner. */
static struct choice declare_winner(const struct choice_pair *pair, bool is_old)
{
	const struct choice_conn *winner = is_old ? &pair->old : &pair->fresh;

	if (winner->side == CONN_LISTENER || mono_before(winner->up, winner->heard))
		return is_old ? close_new(CLOSE_DUPLICATE) : close_old(CLOSE_DUPLICATE);
	winner->state->wins = true;
	return (struct choice){.action = CHOICE_WAIT, .wait_ms = DIALER_WAIT_MS};
}

static struct choice decide_backup(const struct choice_pair *pair)
{
	struct choice choice;

	if (!pair->is_old_late)
		return close_new(CLOSE_DUPLICATE);
	choice = declare_winner(pair, false);
	choice.complain_first = true; /* otherwise the peer would first test the old connection itself */
	return choice;
}

struct choice choice_begin(const struct choice_pair *pair, mono_t now)
{
	const struct choice_conn *old = &pair->old, *fresh = &pair->fresh;
	bool is_young = mono_since_ms(now, old->up) < YOUNG_MS;

	assert(old->state != fresh->state && (pair->is_old_late || !pair->is_old_broken));
	old->state->has_answered = false;
	if (fresh->state->is_backup && !is_young) /* a young one is the peer's own backup */
		return decide_backup(pair);
	if (is_young && is_relayed(&old->remote) != is_relayed(&fresh->remote) && !pair->is_old_broken)
		return declare_winner(pair, is_relayed(&fresh->remote));
	if (is_young && is_relayed(&old->remote) == is_relayed(&fresh->remote) && old->side != fresh->side)
		return declare_winner(pair, is_old_preferred(pair));
	if (fresh->side == CONN_DIALER)
		return (struct choice){.action = CHOICE_PING_OLD, .wait_ms = DIALER_WAIT_MS};
	/* The accepting end decides, because the dialling end certainly has the new connection by then. */
	if (choice_is_upgrade(&old->remote, &fresh->remote))
		return close_old(CLOSE_REPLACED);
	return (struct choice){.action = CHOICE_PING_OLD, .wait_ms = CHOICE_WAIT_MS};
}

static struct choice note_pong_as_listener(const struct choice_pair *pair, const struct choice_conn *on)
{
	struct choice choice = choice_note_instance(pair);

	if (on->state->has_answered)
		return no_change;
	on->state->has_answered = true;
	if (on == &pair->fresh)
		return choice;
	if (!pair->is_old_identified) /* there is nothing to compare the new one with */
		return close_new(CLOSE_SUPPLANTED);
	choice.action = CHOICE_PING_NEW;
	choice.wait_ms = CHOICE_WAIT_MS;
	return choice;
}

/* The peer has had its time to decide, so the connection that answers is the one it kept, even if the close of the
 * other has not arrived. After a simultaneous dial it may not have decided, and both ends apply the same rule. */
static struct choice note_pong_as_dialer(const struct choice_pair *pair, const struct choice_conn *on)
{
	bool was_simultaneous = pair->old.side != pair->fresh.side &&
				mono_since_ms(pair->fresh.up, pair->old.up) < 2 * (int64_t)YOUNG_MS;
	bool keeps_old = was_simultaneous ? is_old_preferred(pair) : on == &pair->old;

	return keeps_old ? close_new(CLOSE_DUPLICATE) : close_old(CLOSE_REPLACED);
}

struct choice choice_note_pong(const struct choice_pair *pair, const struct choice_conn *on, mono_t sent_at)
{
	assert(on == &pair->old || on == &pair->fresh);
	if (mono_before(sent_at, pair->fresh.up))
		return no_change;
	if (pair->fresh.side == CONN_LISTENER)
		return note_pong_as_listener(pair, on);
	return mono_since_ms(sent_at, pair->fresh.up) >= DIALER_WAIT_MS ? note_pong_as_dialer(pair, on) : no_change;
}

struct choice choice_note_instance(const struct choice_pair *pair)
{
	return (struct choice){.compare_next = pair->fresh.side == CONN_LISTENER && !pair->fresh.state->is_clone};
}

struct choice choice_note_identity(const struct choice_pair *pair, enum identity_verdict verdict)
{
	assert(pair->fresh.side == CONN_LISTENER);
	switch (verdict) {
	case IDENTITY_UNDECIDED: break;
	case IDENTITY_SAME_PROCESS: return close_new(CLOSE_DUPLICATE); /* this reason does not make the peer back off */
	case IDENTITY_OTHER_HOST: return close_new(CLOSE_SUPPLANTED);
	case IDENTITY_DUPLICATE: pair->fresh.state->is_clone = true; break;
	}
	return no_change;
}

struct choice choice_note_complaint(const struct choice_pair *pair)
{
	return pair->fresh.side == CONN_LISTENER ? close_old(CLOSE_REPLACED) : no_change;
}

struct choice choice_note_timeout(const struct choice_pair *pair)
{
	if (pair->fresh.side == CONN_LISTENER)
		return pair->old.state->has_answered ? close_new(CLOSE_SUPPLANTED) : close_old(CLOSE_REPLACED);
	/* The failure detector probes only the primary connection, so a broken one must not keep that role. */
	if (pair->is_old_broken)
		return close_old(CLOSE_REPLACED);
	return (struct choice){.action = CHOICE_PING_BOTH, .wait_ms = DIALER_WAIT_MS};
}

bool choice_note_data(struct choice_state *state)
{
	bool wins = state->wins;

	state->wins = false;
	return wins;
}

enum third_action choice_decide_third(enum conn_side second, enum conn_side third, bool has_smaller_id)
{
	if (second == third)
		return THIRD_REFUSE;
	return second == preferred_side(has_smaller_id) ? THIRD_CLOSE : THIRD_REPLACE_SECOND;
}
