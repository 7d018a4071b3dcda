/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/cluster/narrow.h"

#include "proto/cluster/core_parts.h"

#define RELATED_MS 60000 /* a connection that worked for this long has nothing to do with earlier stalls */

static bool is_relayed(const struct link *l)
{
	struct maddr remote = place_get(l->remote);

	return maddr_kind(&remote) == MADDR_CIRCUIT;
}

bool narrow_is_suspected(const struct peer *p)
{
	return p->stalls >= NARROW_STALLS;
}

void narrow_note_conn_up(struct peer *p, const struct maddr *remote)
{
	if (maddr_kind(remote) == MADDR_QUIC)
		p->stalls = 0; /* its handshake carried 1,200 bytes in both directions */
}

void narrow_note_conn_end(const struct core *c, const struct link *l, enum alive_loss loss, mono_t now)
{
	struct peer *p = l->peer;
	/* The side whose large packets are lost may still hear the other one, and sees only that it gives up. */
	bool was_given_up = loss == LOSS_REMOTE && p->down_reason == CLOSE_REMOTE_CLOSE &&
			    mono_since_ms(now, l->up) >= c->dead_ms * 3 / 4;
	bool is_stall = l->klass == CORE_MEMBER && (loss == LOSS_SILENCE || link_is_late(l) || was_given_up);

	if (narrow_is_suspected(p) || is_relayed(l))
		return;
	if (mono_since_ms(now, l->up) >= RELATED_MS)
		p->stalls = 0;
	if (p->down_reason == CLOSE_PATH_TOO_NARROW)
		p->stalls = NARROW_STALLS;
	else
		p->stalls = is_stall ? p->stalls + 1 : 0;
}

void narrow_note_failed_dial(struct peer *p)
{
	const struct addr *a;
	enum dial_failure reach = peer_dial_failure(p, DIALS_ALL, &a);

	/* Small packets are lost too. A refusal is different: the peer restarts, and the path stays the same. */
	if (reach == DIAL_NO_REPLY || reach == DIAL_NO_ROUTE)
		p->stalls = 0;
}

bool core_needs_small_segments(const struct core *c, const struct peer_id *peer)
{
	const struct peer *p = peer_find(c, peer);
	const struct addr *a;

	if (!p)
		return false;
	/* A silent connection is counted only when its replacement is up, which would be too late. */
	if (p->stalls + (p->link && link_is_broken(p->link)) >= NARROW_STALLS)
		return true;
	/* On a very narrow path, the security handshake already stalls. */
	return peer_dial_failure(p, DIALS_ALL, &a) == DIAL_STUCK;
}
