/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/failures.h"

#include <assert.h>
#include <string.h>

#include "proto/base/err.h"

#define SERIES_GAP_SEC 600 /* crashes that are further apart are unrelated */

/* ---- dials ---- */

static enum dial_failure classify_address(const struct addr *a)
{
	struct maddr m;

	/* A failure at an address that others only guessed says nothing about the peer. */
	if (!a->err || a->from >= CORE_ADDR_HINT)
		return DIAL_UNKNOWN;
	addr_copy(a, &m);
	/* Neither does a dial that did not get past the relay. */
	if (maddr_kind(&m) == MADDR_CIRCUIT && a->stage == CORE_AT_CONNECT)
		return DIAL_UNKNOWN;
	if (a->err == P2P_ERR_REFUSED)
		return DIAL_REFUSED;
	if (a->err == P2P_ERR_UNREACHABLE)
		return DIAL_NO_ROUTE;
	if (a->err != P2P_ERR_TIMEOUT)
		return DIAL_UNKNOWN;
	/* Over QUIC, a silent host and a silent process look the same. */
	return a->stage == CORE_AT_CONNECT || maddr_kind(&m) == MADDR_QUIC ? DIAL_NO_REPLY : DIAL_STUCK;
}

static bool is_on_seen_host(const struct addr *a, const struct maddr *seen, size_t seen_count)
{
	struct maddr_ip ip, host;
	struct maddr m;

	addr_copy(a, &m);
	if (maddr_to_ip(&m, &ip))
		return false;
	for (size_t i = 0; i < seen_count; i++)
		if (!maddr_to_ip(&seen[i], &host) && host.family == ip.family &&
			memcmp(host.ip, ip.ip, sizeof(ip.ip)) == 0)
			return true;
	return false;
}

/* A private address that is silent may belong to another LAN, so its failure says the least. */
static unsigned rank_evidence(const struct addr *a, enum dial_failure outcome, bool is_seen)
{
	struct maddr m;

	if (is_seen)
		return 2;
	addr_copy(a, &m);
	return maddr_reach(&m) != MADDR_REACH_PRIVATE || outcome == DIAL_REFUSED || outcome == DIAL_STUCK;
}

enum dial_failure failures_classify_dials(const struct addrs *as, enum dial_scope scope, const struct maddr *seen,
	size_t seen_count, const struct addr **ret_example)
{
	enum dial_failure best = DIAL_UNKNOWN;
	unsigned best_rank = 0;

	*ret_example = NULL;
	for (size_t i = 0; i < as->count; i++) {
		const struct addr *a = as->list[i];
		enum dial_failure outcome = classify_address(a);
		unsigned rank;

		if (outcome == DIAL_UNKNOWN || (scope == DIALS_RECENT && a->recent_failures == 0))
			continue;
		rank = rank_evidence(a, outcome, is_on_seen_host(a, seen, seen_count));
		if (rank < best_rank || (rank == best_rank && outcome <= best))
			continue;
		best = outcome;
		best_rank = rank;
		*ret_example = a;
	}
	assert((best == DIAL_UNKNOWN) == !*ret_example);
	return best;
}

/* ---- history ---- */

static void note_crash(struct failures *f, mono_t now)
{
	if (f->crashes == 0 || mono_sec(now) - f->last_crash > SERIES_GAP_SEC) {
		f->crashes = 0;
		f->first_crash = mono_sec(now);
	}
	if (f->crashes < UINT16_MAX)
		f->crashes++;
	f->last_crash = mono_sec(now);
	f->may_have_crashed = false;
	f->lost_snapshots = 0; /* a crash explains the loss better than the packet size does */
}

void failures_note_close(struct failures *f, enum close_reason reason, bool was_silent, bool lost_snapshot, mono_t now)
{
	bool is_shutdown = reason == CLOSE_REMOTE_SHUTDOWN;

	f->may_have_crashed = !was_silent && !is_shutdown;
	if (reason == CLOSE_REMOTE_UNREACHABLE)
		note_crash(f, now);
	else if (lost_snapshot && !is_shutdown)
		f->lost_snapshots += f->lost_snapshots < UINT8_MAX;
	else
		f->lost_snapshots = 0;
}

void failures_note_dial(struct failures *f, enum dial_failure outcome, mono_t now)
{
	if (outcome == DIAL_REFUSED && f->may_have_crashed)
		note_crash(f, now);
	if (outcome != DIAL_UNKNOWN)
		f->lost_snapshots = 0; /* small packets fail too, so the packet size is not the cause */
}

unsigned failures_recent_crashes(const struct failures *f, mono_t now)
{
	return mono_sec(now) - f->last_crash < SERIES_GAP_SEC ? f->crashes : 0;
}
