/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/mtu_fallback.h"

#include <assert.h>

#define RELATED_MS 60000 /* a connection that worked for this long has nothing to do with earlier stalls */

bool mtu_fallback_is_active(const struct mtu_fallback *f)
{
	assert(f->stalls <= MTU_FALLBACK_STALLS);
	return f->stalls == MTU_FALLBACK_STALLS;
}

void mtu_fallback_note_connect(struct mtu_fallback *f, enum maddr_kind transport)
{
	if (transport == MADDR_QUIC)
		f->stalls = 0; /* its handshake carried 1,200 bytes in both directions */
}

void mtu_fallback_note_close(struct mtu_fallback *f, const struct mtu_fallback_close *end)
{
	if (mtu_fallback_is_active(f) || end->transport == MADDR_CIRCUIT)
		return;
	if (end->age_ms >= RELATED_MS)
		f->stalls = 0;
	if (end->reason == CLOSE_PATH_TOO_NARROW)
		f->stalls = MTU_FALLBACK_STALLS;
	else
		f->stalls = end->has_stalled ? f->stalls + 1 : 0;
}

void mtu_fallback_note_failed_dial(struct mtu_fallback *f, enum dial_failure outcome)
{
	/* Small packets are lost too. A refusal is different: the peer restarts, and the path stays the same. */
	if (outcome == DIAL_NO_REPLY || outcome == DIAL_NO_ROUTE)
		f->stalls = 0;
}

bool mtu_fallback_needs_small_segments(const struct mtu_fallback *f, bool is_stalled, enum dial_failure outcome)
{
	/* A stalled connection is closed only when its replacement is up, which would be too late to count it. On a
	 * very narrow path, the security handshake already stalls. */
	return f->stalls + is_stalled >= MTU_FALLBACK_STALLS || outcome == DIAL_STUCK;
}
