/* SPDX-License-Identifier: Apache-2.0 */
/* alive.h: what proves that a member lives *now*, and until when (docs/p2pos.md: evidence, online).
 *
 * Evidence is a handshake that took no longer than a second, bytes or a ping answer on an open
 * connection; or, where none stands, the member's signed answer to a fresh question of ours that another member carried
 * (indirect.c). A heartbeat that others hand on tells when it was seen last, no more; only in clusters
 * that are too large for everybody to know everybody it counts for a while. Evidence that is not newer
 * than the last loss of the connection is void, and so is all that came on a connection that is over.
 * Nothing here moves back, or forward without an
 * authenticated byte or a signature of that member (docs/reliability.md, invariant 7). */
#ifndef P2POS_LIVENESS_ALIVE_H
#define P2POS_LIVENESS_ALIVE_H

#include "proto/base/clock.h"

enum alive_kind {
	ALIVE_NEVER, /* nothing yet */
	ALIVE_HANDSHAKE,
	ALIVE_BYTES,
	ALIVE_PONG,
	ALIVE_HEARTBEAT,
	ALIVE_RELAYED, /* a heartbeat that came through another member */
	ALIVE_CARRIED, /* its answer to a question of ours, through another member */
};

enum alive_loss {
	LOSS_NONE,
	LOSS_REMOTE,  /* the connection was closed from there */
	LOSS_OURS,    /* …by us, for another reason than silence */
	LOSS_ERROR,   /* …by a fault of transport or protocol */
	LOSS_SILENCE, /* probes went unanswered */
	LOSS_DEAF,    /* it is heard, and does not hear us */
	LOSS_OUTSIDE, /* it stands, but the member takes us for none: it holds another list */
};

/* For how long what counts. */
struct alive_terms {
	int64_t open_ms;    /* on an open connection; probes end it far sooner (probe.c) */
	int64_t carried_ms; /* since the question */
	int64_t relayed_ms; /* since the signature; 0: not at all */
	mono_t relayed_from; /* …and none from before */
};

struct alive {
	mono_t seen;      /* when it was last known to live, by whatever, when kind is not ALIVE_NEVER */
	mono_t direct;    /* newest evidence on a connection of its own; MONO_ZERO = none, as below */
	mono_t carried;   /* the newest question that it answered through another */
	mono_t signed_at; /* the newest signature of its own, by whatever way */
	mono_t lost;      /* newest loss, when loss is not LOSS_NONE */
	mono_t ended;     /* when it was known: nothing that came on a conn until then counts */
	mono_t doubted;   /* what others bring of it counts until then, unless it signs anew; MONO_ZERO = as ever */
	mono_t excused;   /* a conn that is closed before this instant is no loss until then; MONO_ZERO =
			   * nothing was announced. Over with the next handshake */
	bool lost_way;    /* …because that was the fault of the way to it, not a restart */
	enum alive_kind kind : 8;
	enum alive_loss loss : 8;
};

const char *alive_kind_name(enum alive_kind kind); /* "never", "handshake", … */
const char *alive_loss_name(enum alive_loss loss); /* "none", "remote_close", … */

/* Notes that it lived at the instant `at` (never later than now). */
void alive_note(struct alive *a, enum alive_kind kind, mono_t at);

/* Notes at `now` that the last connection was lost at `at`: when the first question that it left open
 * was asked. */
void alive_lose(struct alive *a, enum alive_loss loss, mono_t at, mono_t now);

/* What came on connections so far counts no longer, though none was lost. */
void alive_part(struct alive *a);

/* Others miss it: signatures that stand by now count until `until` alone (flood.c). */
void alive_doubt(struct alive *a, mono_t until);

/* Its restart was announced: it is back by `until` (restart.c). Silence is not excused. */
void alive_excuse(struct alive *a, mono_t until);
/* The same until then, because its conn ended and the member need not have: its relay did, or a process that lives said
 * goodbye. */
void alive_excuse_way(struct alive *a, mono_t until);
/* Is its conn gone, and that excused at `now` by a restart? */
bool alive_is_excused(const struct alive *a, mono_t now);

bool alive_is_online(const struct alive *a, const struct alive_terms *terms, mono_t now);

/* The last instant at which it is online unless more evidence comes; MONO_ZERO when nothing that it
 * has to show counts. */
mono_t alive_until(const struct alive *a, const struct alive_terms *terms);

/* Why one that was there is not online: the name of a loss, "out_of_reach" when it answers no question
 * any more, "heartbeat_expired" when nothing came on an open connection. */
const char *alive_end_name(const struct alive *a);

/* Is it online at `now` only by what others carried or passed on? */
bool alive_is_by_others(const struct alive *a, const struct alive_terms *terms, mono_t now);

#endif
