/* SPDX-License-Identifier: Apache-2.0 */
/* waiters.c: the voter's queue of candidates. It affects who gets a lease, never whether it is free. */
#include "proto/lease/grant/voter_private.h"

static bool comes_before(const struct waiter *a, const struct waiter *b)
{
	if (a->prefer != b->prefer)
		return a->prefer;
	if (a->priority != b->priority)
		return a->priority > b->priority;
	if (a->since.ns != b->since.ns)
		return a->since.ns < b->since.ns;
	return peer_id_cmp(&a->peer, &b->peer) < 0;
}

void waiters_drop(struct lease_name *n, const struct peer_id *peer, uint64_t client)
{
	for (size_t i = 0; i < n->waiter_count; i++) {
		if (!peer_id_eq(&n->waiters[i].peer, peer))
			continue;
		if (client == ANY_CLIENT || n->waiters[i].client == client)
			n->waiters[i] = n->waiters[--n->waiter_count];
		return;
	}
}

unsigned waiters_add(struct lease_name *n, const struct peer_id *peer, const struct lease_ask *a, mono_t now)
{
	const struct waiter w = {.peer = *peer,
		.client = a->client,
		.since = mono_add_ms(now, -a->waited_ms),
		.until = mono_add_ms(now, max_ms(a->term_ms, LEASE_TERM_MS_SHORT)),
		.prefer = a->prefer,
		.priority = a->priority,
		.why = a->why};
	unsigned ahead = 0;

	waiters_drop(n, peer, ANY_CLIENT);
	table_drop_stale_waiters(n, now);
	for (size_t i = 0; i < n->waiter_count; i++)
		ahead += comes_before(&n->waiters[i], &w);
	if (n->waiter_count < LEASES_WAITERS_MAX)
		n->waiters[n->waiter_count++] = w;
	return ahead;
}

const struct waiter *voter_first_waiter(const struct lease_name *n, const struct peer_id *except, mono_t now)
{
	const struct waiter *best = NULL;

	if (!n)
		return NULL;
	for (size_t i = 0; i < n->waiter_count; i++) {
		const struct waiter *w = &n->waiters[i];

		if (except && peer_id_eq(&w->peer, except))
			continue;
		if (mono_reached(w->until, now))
			continue;
		if (!best || comes_before(w, best))
			best = w;
	}
	return best;
}
