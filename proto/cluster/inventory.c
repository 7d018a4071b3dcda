/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/cluster/inventory.h"

#include "proto/cluster/core_parts.h"

#define RETRY_MS 1000 /* also the rate limit for refreshes; beyond it, the caller waits */
#define BURST    4    /* half of what a voter accepts (anti_entropy.c) */
#define JOIN_MS  4000 /* by then, the voters have the records of a new member, if it has any */

bool core_has_indirect_inventory(const struct core *c)
{
	return c->configured && core_is_spoke(c);
}

int core_peers_response(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	int err = core_peers_in(c, conn, json, wall, now);
	struct link *l = link_find(c, conn);

	if (!err && l)
		l->inventory.records_at = now;
	return err;
}

/* The voters forward each new address, so one full response on a connection that is still open is enough. */
static bool has_all_records(const struct core *c)
{
	mono_t fetched_at = MONO_ZERO;

	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if (!l->peer->is_non_voting)
			fetched_at = mono_max(fetched_at, l->inventory.records_at);
	}
	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->online || p->is_self || p->link)
			continue;
		if (p->record.len && gossip_find(&c->gossip, &p->id))
			continue;
		if (mono_since_ms(fetched_at, p->unchanged_since) < JOIN_MS)
			return false;
	}
	return fetched_at.ns != MONO_ZERO.ns;
}

static bool is_current(const struct link *l, mono_t since)
{
	return mono_reached(mono_max(since, l->up), mono_min(l->inventory.states_at, l->inventory.metadata_at));
}

static bool take_refresh(struct link *l, mono_t since, mono_t now)
{
	struct inventory_conn *i = &l->inventory;

	if (!(l->speaks & CORE_SPEAKS_BEAT_SYNC))
		return false;
	if (mono_reached(since, i->requested_at) && mono_since_ms(now, i->requested_at) < RETRY_MS)
		return false;
	if (!bucket_take(&i->rate, BURST, RETRY_MS, now))
		return false;
	i->requested_at = now;
	return true;
}

/* One voter is not enough, because it may have just started. To wait for all would fail whenever one is cut off. */
bool core_refresh_inventory(struct core *c, mono_t since, wall_t wall, mono_t now)
{
	const bool has_records = has_all_records(c);
	size_t voters = 0, current = 0;

	list_each (node, &c->member_links) {
		struct link *l = list_entry(node, struct link, order);

		if (l->peer->is_non_voting || l->peer->link != l)
			continue;
		voters++;
		if (has_records && is_current(l, since)) {
			current++;
		} else if (take_refresh(l, since, now)) {
			anti_entropy_request(c, l, wall, now);
			metadata_compare(c, l);
			if (!has_records)
				link_want(c, l, WANT_PEERS);
		}
	}
	return 2 * current > voters;
}
