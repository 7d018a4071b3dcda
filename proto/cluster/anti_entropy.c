/* SPDX-License-Identifier: Apache-2.0 */
/* anti_entropy.c: distributes heartbeats to nodes that are not connected to their signer, in clusters without a
 * full mesh (features.md N-04).
 *
 * Every one or two seconds, a node sends the age of each member's heartbeat to one neighbour, in round-robin order, and
 * receives the heartbeats that are newer there. Each heartbeat therefore reaches each node once. One that was lost, or
 * missed while the node was down, arrives with the next response. The number of nodes that have a heartbeat doubles in
 * each round: 200 members take 7 rounds and 16,384 take 13, well before the previous heartbeat expires.
 *
 * In a star, every voter has all heartbeats. The nodes therefore ask only voters, and the non-voting ones get a
 * roster instead of the heartbeats (roster.h).
 *
 * Neighbours whose release lacks this exchange are sent heartbeats without a request (heartbeat_push.c). */
#include "proto/cluster/core_parts.h"

#include "proto/cluster/roster.h"

#define ROUNDS         15  /* per heartbeat interval; doubled if paths through the cluster are long */
#define SPOKE_ROUNDS   6   /* the same for a non-voting member in a star */
#define CALM_ROUNDS    3   /* the same in a star, while this node depends on no forwarded heartbeat */
#define MANY_MEMBERS   512 /* paths are long above this number of members */
#define FEW_NEIGHBOURS 8   /* or below this number of neighbours */
#define STEPS          8   /* the resolution of heartbeat_sync_stamp(), per heartbeat interval */
#define AGAIN_MS       100 /* the delay after a full response, and while there has been no response */
#define REQUEST_BURST  8   /* requests of one neighbour; beyond it, four per round, and the rest is refused */

static bool is_working(const struct core *c, mono_t now)
{
	return c->synced_at.ns != MONO_ZERO.ns && mono_since_ms(now, c->synced_at) < c->beat_ms / 3;
}

static struct peer *peer_at(const struct core *c, size_t index)
{
	const struct snapshot *s = &c->members.held;

	return index < s->member_count ? peer_find(c, &s->members[index].peer) : NULL;
}

static bool has_same_snapshot(const struct core *c, const struct heartbeat_sync *r)
{
	return memcmp(r->list, c->members.held.hash, sizeof(r->list)) == 0;
}

/* ---- requests ---- */

static struct link *pick_neighbour(const struct core *c)
{
	bool only_voters = core_is_hub(c) || (core_is_star(c) && c->voters_online > 0);
	struct link *best = NULL;

	list_each (node, &c->member_links) {
		struct link *l = list_entry(node, struct link, order);

		if (only_voters && l->peer->is_non_voting)
			continue;
		if ((l->speaks & CORE_SPEAKS_BEAT_SYNC) && l->peer->link == l && !link_is_late(l) &&
			(!best || mono_before(l->synced_at, best->synced_at)))
			best = l;
	}
	return best;
}

/* After a member's clock has been ahead, its timestamps barely advance for a while (skew.c). Its next heartbeat would
 * fall into the same step, and would not be recognized as newer. */
static bool has_stalled_timestamps(const struct core *c, const struct peer *p, wall_t wall, mono_t now)
{
	return mono_since_ms(now, p->beat_signed_at) > c->beat_ms &&
	       wall_diff_ms(wall, p->beat->ts) < c->beat_ms * 3 / 4;
}

static void add_stamps(const struct core *c, struct heartbeat_sync *r, wall_t wall, mono_t now)
{
	uint8_t *have = buf_grow(&r->bytes, c->members.held.member_count); /* no maximum */

	memset(have, HEARTBEAT_SYNC_NONE, r->bytes.len);
	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		/* Rosters keep a member online until the stamp of its last heartbeat has wrapped around. */
		if (mono_since_ms(now, p->beat_signed_at) > 2 * c->beat_ms)
			continue;
		if (peer_has_trusted_beat(p) && !has_stalled_timestamps(c, p, wall, now))
			have[p->listed_at] = heartbeat_sync_stamp(p->beat->ts, r->step_ms);
	}
}

void anti_entropy_request(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	struct heartbeat_sync r = {.step_ms = (c->beat_ms + STEPS - 1) / STEPS};

	memcpy(r.list, c->members.held.hash, sizeof(r.list));
	if (roster_is_source(c, l))
		roster_fill_request(c, &r, now);
	if (!r.has_roster || !l->sends_rosters) /* an older voter ignores the request for a roster */
		add_stamps(c, &r, wall, now);
	(void)heartbeat_sync_encode(&news_link(c, CORE_SYNC_BEATS, l, NULL)->bytes, &r);
	heartbeat_sync_deinit(&r);
	l->synced_at = now;
	if (!core_is_star(c))
		detector_request_probe(&c->detector, &l->peer->liveness, now, now); /* the probe shares the packet */
}

/* Whether every member is online without a forwarded heartbeat, which would have to be replaced before it expires. */
static bool is_calm(const struct core *c)
{
	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->is_member || p->is_self || p->liveness.path == PATH_OK)
			continue;
		if (!p->is_non_voting || core_is_hub(c))
			return false;
		if (p->beat && !mono_before(p->beat_signed_at, p->liveness.seen_at))
			return false;
	}
	return true;
}

static int64_t choose_star_interval_ms(const struct core *c, mono_t now)
{
	int64_t usual_ms = 1 + c->beat_ms / (core_is_spoke(c) && c->voters_online > 0 ? SPOKE_ROUNDS : ROUNDS);
	/* After a start or an addition, the missing members are about to connect. */
	int64_t early_ms = AGAIN_MS + mono_since_ms(now, mono_max(c->born, c->grown)) / 2;

	if (c->online == c->members.held.member_count)
		return is_calm(c) ? 1 + c->beat_ms / CALM_ROUNDS : usual_ms;
	if (core_is_hub(c) && detector_is_overloaded(&c->detector, now))
		return usual_ms;
	return early_ms < usual_ms ? early_ms : usual_ms;
}

static int64_t choose_interval_ms(const struct core *c, mono_t now)
{
	bool is_far = c->members.held.member_count > MANY_MEMBERS || c->admission.count[CORE_MEMBER] < FEW_NEIGHBOURS;

	return core_is_star(c) ? choose_star_interval_ms(c, now) : 1 + c->beat_ms / (is_far ? 2 * ROUNDS : ROUNDS);
}

void anti_entropy_timer(struct core *c, wall_t wall, mono_t now)
{
	struct link *l = pick_neighbour(c);

	if (!c->configured || core_is_mesh(c))
		return;
	core_arm(c, TIMER_ANTI_ENTROPY, mono_add_ms(now, rng_jitter(c->rng, choose_interval_ms(c, now), 10)));
	if (l)
		anti_entropy_request(c, l, wall, now);
}

void anti_entropy_schedule(struct core *c, mono_t now)
{
	if (c->configured && core_is_star(c))
		core_arm_by(c, TIMER_ANTI_ENTROPY,
			mono_add_ms(now, core_is_spoke(c) ? AGAIN_MS : choose_interval_ms(c, now)));
	if (c->configured && !core_is_mesh(c) && (!timer_is_armed(&c->global[TIMER_ANTI_ENTROPY]) ||
		(!is_working(c, now) && !detector_is_overloaded(&c->detector, now))))
		core_arm_by(c, TIMER_ANTI_ENTROPY, mono_add_ms(now, AGAIN_MS));
}

static int apply_response(struct core *c, struct link *from, const struct heartbeat_sync *r, wall_t wall, mono_t now)
{
	struct heartbeat h = {0};
	int err = 0;

	memcpy(h.cluster_id, c->cluster_id, sizeof(h.cluster_id));
	for (size_t i = 0; i < heartbeat_sync_count(r) && !err; i++) {
		struct peer *p = peer_at(c, heartbeat_sync_get(r, i, &h));

		if (!p)
			return P2P_ERR_INVALID;
		h.peer = p->id;
		err = beat_receive_forwarded(c, p, &h, from, wall, now);
	}
	from->sends_rosters = r->has_roster && roster_is_source(c, from);
	if (!err && from->sends_rosters)
		err = roster_apply(c, r, now);
	if (!err && roster_is_settled(c, r, now))
		from->inventory.states_at = from->synced_at;
	return err;
}

int core_beat_sync_response(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	size_t online = c->online;
	struct heartbeat_sync r;
	int err = link_is_member(l) && c->configured ? heartbeat_sync_parse(json, &r) : P2P_ERR_DENIED;

	if (err)
		return err;
	if (r.step_ms) {
		err = P2P_ERR_INVALID;
	} else if (has_same_snapshot(c, &r)) {
		err = apply_response(c, l, &r, wall, now);
		c->synced_at = now;
	}
	liveness_run(c, wall, now);
	if (c->online > online && heartbeat_sync_count(&r) == HEARTBEAT_SYNC_ENTRIES_MAX)
		core_arm_by(c, TIMER_ANTI_ENTROPY, mono_add_ms(now, AGAIN_MS));
	heartbeat_sync_deinit(&r);
	core_settle(c, wall, now);
	return err;
}

/* ---- responses ---- */

static void add_newer(const struct core *c, const struct peer *requester, const struct heartbeat_sync *request,
	struct heartbeat_sync *to)
{
	for (const struct peer *first = peer_any(c), *p = first;
		p && heartbeat_sync_count(to) < HEARTBEAT_SYNC_ENTRIES_MAX; p = peer_after(c, p, first))
		if (peer_has_trusted_beat(p) && p != requester &&
			heartbeat_sync_is_newer(
				heartbeat_sync_stamp(p->beat->ts, request->step_ms), request->bytes.data[p->listed_at]))
			heartbeat_sync_add(to, p->listed_at, p->beat);
}

static int fill_response(const struct core *c, const struct peer *requester, const struct heartbeat_sync *request,
	struct heartbeat_sync *to, mono_t now)
{
	memcpy(to->list, c->members.held.hash, sizeof(to->list));
	if (!request->step_ms)
		return P2P_ERR_INVALID;
	if (!has_same_snapshot(c, request))
		return 0;
	if (request->has_roster)
		roster_fill_response(c, request, to, now);
	else if (request->bytes.len == c->members.held.member_count)
		add_newer(c, requester, request, to);
	else
		return P2P_ERR_INVALID;
	return 0;
}

int core_beat_sync_request(struct core *c, uint64_t conn, struct bytes json, struct buf *answer, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct heartbeat_sync request, response = {0};
	int err;

	if (!link_is_member(l) || !c->configured)
		return P2P_ERR_DENIED;
	if (!bucket_take(&l->sync_rate, REQUEST_BURST, 1 + c->beat_ms / (4 * ROUNDS), now))
		return P2P_ERR_FULL;
	err = heartbeat_sync_parse(json, &request);
	if (err)
		return err;
	err = fill_response(c, l->peer, &request, &response, now);
	if (!err)
		err = heartbeat_sync_encode(answer, &response);
	heartbeat_sync_deinit(&request);
	heartbeat_sync_deinit(&response);
	return err;
}
