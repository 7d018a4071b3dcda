/* SPDX-License-Identifier: Apache-2.0 */
/* peer_failures.c: records closed connections and failed dials in a peer's failure history (proto/mesh/failures.h). */
#include "proto/cluster/core_parts.h"

#define LARGE_SNAPSHOT_BYTES 1100 /* a smaller snapshot fits into a packet that passes every path */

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
		return loss == LOSS_SILENCE || ended_late;
	return ended_late && l->side == CONN_LISTENER && !transfers.has && l->peer->failures.lost_snapshots > 0;
}

void peer_note_close(const struct core *c, struct peer *p, const struct link *l, enum alive_loss loss, mono_t now)
{
	if (loss != LOSS_OURS)
		failures_note_close(&p->failures, p->down_reason, loss == LOSS_SILENCE, lost_snapshot(c, l, loss, now),
			now);
}

void peer_note_failed_dial(struct peer *p, mono_t now)
{
	const struct addr *example;

	if (!p->link) /* otherwise the dial only looked for a better path */
		failures_note_dial(&p->failures, peer_dial_failure(p, DIALS_RECENT, &example), now);
}

enum dial_failure peer_dial_failure(const struct peer *p, enum dial_scope scope, const struct addr **ret_example)
{
	const struct maddr seen[] = {place_get(p->seen_at), place_get(p->reached_at)};

	return failures_classify_dials(&p->addrs, scope, seen, sizeof(seen) / sizeof(seen[0]), ret_example);
}
