/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/alive.h"

const char *alive_kind_name(enum alive_kind kind)
{
	switch (kind) {
	case ALIVE_NEVER: return "never";
	case ALIVE_HANDSHAKE: return "handshake";
	case ALIVE_BYTES: return "bytes";
	case ALIVE_PONG: return "pong";
	case ALIVE_HEARTBEAT: return "heartbeat";
	case ALIVE_RELAYED: return "relayed";
	case ALIVE_CARRIED: return "carried";
	}
	return "never";
}

const char *alive_loss_name(enum alive_loss loss)
{
	switch (loss) {
	case LOSS_NONE: return "none";
	case LOSS_REMOTE: return "remote_close";
	case LOSS_OURS: return "our_close";
	case LOSS_ERROR: return "conn_error";
	case LOSS_SILENCE:
	case LOSS_DEAF: return "silence";
	case LOSS_OUTSIDE: return "no_member_there";
	}
	return "none";
}

static void raise(mono_t *at, mono_t to)
{
	*at = mono_max(*at, to);
}

void alive_note(struct alive *a, enum alive_kind kind, mono_t at)
{
	switch (kind) {
	case ALIVE_NEVER: return;
	case ALIVE_HANDSHAKE:
		a->excused = MONO_ZERO; /* it is back: the next end is another matter */
		raise(&a->direct, at);
		break;
	case ALIVE_BYTES:
	case ALIVE_PONG: raise(&a->direct, at); break;
	case ALIVE_HEARTBEAT: raise(&a->direct, at); break;
	case ALIVE_CARRIED: raise(&a->carried, at); break;
	case ALIVE_RELAYED: break;
	}
	if (kind == ALIVE_HEARTBEAT || kind == ALIVE_CARRIED || kind == ALIVE_RELAYED) {
		raise(&a->signed_at, at);
		a->doubted = MONO_ZERO;
	}
	if (a->kind != ALIVE_NEVER && !mono_before(a->seen, at))
		return;
	a->seen = at;
	a->kind = kind;
}

void alive_lose(struct alive *a, enum alive_loss loss, mono_t at, mono_t now)
{
	raise(&a->ended, now);
	if (a->loss != LOSS_NONE && mono_before(at, a->lost))
		return;
	a->lost = at;
	a->loss = loss;
}

void alive_part(struct alive *a)
{
	a->direct = MONO_ZERO;
}

void alive_doubt(struct alive *a, mono_t until)
{
	a->doubted = until;
}

void alive_excuse(struct alive *a, mono_t until)
{
	a->excused = until;
	a->lost_way = false;
}

void alive_excuse_way(struct alive *a, mono_t until)
{
	if (!mono_before(a->excused, until))
		return; /* it restarts, and said so */
	a->excused = until;
	a->lost_way = true;
}

/* Is there evidence from `at`, and does it hold? */
static bool stands(const struct alive *a, mono_t at)
{
	return at.ns != MONO_ZERO.ns && (a->loss == LOSS_NONE || mono_before(a->lost, at));
}

static bool stands_directly(const struct alive *a)
{
	return stands(a, a->direct) && mono_before(a->ended, a->direct);
}

/* A conn that the other side, or a fault on the way, ended in time. */
static bool is_excusable(const struct alive *a)
{
	return (a->loss == LOSS_REMOTE || a->loss == LOSS_ERROR || a->loss == LOSS_DEAF) &&
	       mono_before(a->lost, a->excused) &&
	       a->direct.ns != MONO_ZERO.ns && !stands_directly(a);
}

bool alive_is_excused(const struct alive *a, mono_t now)
{
	return !a->lost_way && is_excusable(a) && !mono_before(a->excused, now);
}

static mono_t until_by_itself(const struct alive *a, const struct alive_terms *terms)
{
	if (stands_directly(a))
		return mono_add_ms(a->direct, terms->open_ms);
	if (is_excusable(a))
		return mono_min(a->excused, mono_add_ms(a->direct, terms->open_ms));
	return MONO_ZERO;
}

static mono_t signed_until(const struct alive *a, const struct alive_terms *terms)
{
	mono_t until = mono_add_ms(a->signed_at, terms->relayed_ms);

	return a->doubted.ns == MONO_ZERO.ns ? until : mono_min(until, a->doubted);
}

mono_t alive_until(const struct alive *a, const struct alive_terms *terms)
{
	mono_t until = until_by_itself(a, terms);

	if (stands(a, a->carried))
		raise(&until, mono_add_ms(a->carried, terms->carried_ms));
	if (terms->relayed_ms > 0 && stands(a, a->signed_at) && !mono_before(a->signed_at, terms->relayed_from))
		raise(&until, signed_until(a, terms));
	return until;
}

const char *alive_end_name(const struct alive *a)
{
	if (stands(a, a->carried) || (a->loss == LOSS_NONE && a->direct.ns == MONO_ZERO.ns))
		return "out_of_reach";
	return a->loss != LOSS_NONE && !stands_directly(a) ? alive_loss_name(a->loss)
							      : "heartbeat_expired";
}

static bool covers(mono_t until, mono_t now)
{
	return until.ns != MONO_ZERO.ns && !mono_before(until, now);
}

bool alive_is_online(const struct alive *a, const struct alive_terms *terms, mono_t now)
{
	return covers(alive_until(a, terms), now);
}

bool alive_is_by_others(const struct alive *a, const struct alive_terms *terms, mono_t now)
{
	return alive_is_online(a, terms, now) && !covers(until_by_itself(a, terms), now);
}
