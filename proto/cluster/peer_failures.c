/* SPDX-License-Identifier: Apache-2.0 */
/* peer_failures.c: reports closed connections and failed dials to a peer's failure history (proto/mesh/failures.h) and
 * to its fallback for paths with a small MTU (proto/mesh/mtu_fallback.h). */
#include "proto/cluster/core_parts.h"

#include "proto/liveness/timeouts.h"

#define LARGE_SNAPSHOT_BYTES 1100 /* a smaller snapshot fits into a packet that passes every path */

/* Whether a ping is stuck. The peer's own pings can still arrive meanwhile, so the connection need not look silent. */
static bool is_stuck(const struct link *l, mono_t now)
{
	mono_t since = l->peer->liveness.pinged_since;

	return since.ns != MONO_ZERO.ns && mono_since_ms(now, since) >= TIMEOUT_RESPONSE_MS_MIN;
}

/* On a path that drops large packets, the connection comes up and then stalls on the snapshot. The side that receives
 * nothing detects silence; the other side sees the connection being closed. The dialer requests the snapshot first, so
 * the listener may only notice that the dialer never states which snapshot it has. That continues a series of losses,
 * but does not begin one. */
static bool lost_snapshot(const struct core *c, const struct link *l, enum alive_loss loss, mono_t now)
{
	bool ended_late = loss == LOSS_REMOTE && mono_since_ms(now, l->up) >= c->dead_ms * 3 / 4;
	struct spread_status transfers = spread_status(&l->spread);

	if (c->members.held.raw.len < LARGE_SNAPSHOT_BYTES)
		return false;
	if (transfers.was_interrupted || transfers.is_pushing || transfers.is_pulling)
		return loss == LOSS_SILENCE || ended_late || is_stuck(l, now);
	return (ended_late || is_stuck(l, now)) && l->side == CONN_LISTENER && !transfers.has &&
	       l->peer->failures.lost_snapshots > 0;
}

/* The side whose large packets are lost may still hear the other one, and sees only that it gives up. */
static bool has_stalled(const struct core *c, const struct link *l, enum alive_loss loss, mono_t now)
{
	bool was_given_up = loss == LOSS_REMOTE && l->peer->down_reason == CLOSE_REMOTE_CLOSE &&
			    mono_since_ms(now, l->up) >= c->dead_ms * 3 / 4;

	return l->admission.klass == CORE_MEMBER && (loss == LOSS_SILENCE || link_is_late(l) || was_given_up);
}

void peer_note_close(const struct core *c, struct peer *p, const struct link *l, enum alive_loss loss, mono_t now)
{
	const struct maddr remote = place_get(l->remote);
	const struct mtu_fallback_close end = {.transport = maddr_kind(&remote),
		.reason = p->down_reason,
		.age_ms = mono_since_ms(now, l->up),
		.has_stalled = has_stalled(c, l, loss, now)};
	bool has_lost_snapshot = lost_snapshot(c, l, loss, now);

	if (loss != LOSS_OURS || has_lost_snapshot) /* a stuck connection is often replaced before it times out */
		failures_note_close(
			&p->failures, p->down_reason, loss == LOSS_SILENCE || loss == LOSS_OURS, has_lost_snapshot, now);
	mtu_fallback_note_close(&p->mtu, &end);
}

void peer_note_failed_dial(struct peer *p, mono_t now)
{
	const struct addr *example;

	assert(!p->link);
	failures_note_dial(&p->failures, address_book_classify_dials(&p->book, DIALS_RECENT, &example), now);
	mtu_fallback_note_failed_dial(&p->mtu, address_book_classify_dials(&p->book, DIALS_ALL, &example));
}

bool core_needs_small_segments(const struct core *c, const struct peer_id *peer)
{
	const struct peer *p = peer_find(c, peer);
	const struct addr *example;

	return p && mtu_fallback_needs_small_segments(&p->mtu, p->link && link_is_broken(p->link),
			    address_book_classify_dials(&p->book, DIALS_ALL, &example));
}
