/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/cluster/roster.h"

/* A roster has one time, that of its quietest member. A member is left out after so many of the requester's steps
 * without data, which is just over a heartbeat interval. */
#define QUIET_STEPS 9
/* Heartbeats of non-voting members in one roster. An overloaded voter misses hundreds, and sending all of them to every
 * requester would keep it overloaded. Each roster begins at a random member, so the others follow later. */
#define BEATS_MAX 64

bool roster_is_source(const struct core *c, const struct link *l)
{
	return core_is_spoke(c) && !l->peer->is_non_voting;
}

static bool needs_heartbeat(const struct peer *p)
{
	if (p->is_non_voting)
		return p->beat_suspected;
	return p->liveness.path != PATH_OK; /* it shows that the voter runs, and that the path is at fault (gaps.c) */
}

void roster_fill_request(const struct core *c, struct heartbeat_sync *request, mono_t now)
{
	request->has_roster = true;
	request->roster_ms = mono_since_ms(now, c->born);
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		if (p->is_member && needs_heartbeat(p))
			heartbeat_sync_add_exception(request, p->listed_at);
}

static bool can_list(const struct peer *p, int64_t step_ms, mono_t now)
{
	if (!peer_has_trusted_beat(p)) /* without one, this node could not report its failure */
		return false;
	if (p->liveness.path != PATH_OK)
		return false;
	return mono_since_ms(now, p->liveness.heard_at) / QUIET_STEPS < step_ms;
}

/* Whether the requester may still count the member because it has missed the flood. */
static bool has_recently_failed(const struct core *c, const struct peer *p, mono_t now)
{
	if (!p->beat_suspected)
		return false;
	if (c->status.state != CORE_HEALTHY)
		return false;
	if (p->online)
		return true;
	if (mono_before(p->unchanged_since, c->status.entered_at)) /* this voter was cut off itself */
		return false;
	return mono_since_ms(now, p->unchanged_since) < 2 * c->beat_ms;
}

void roster_fill_response(
	const struct core *c, const struct heartbeat_sync *request, struct heartbeat_sync *response, mono_t now)
{
	mono_t oldest = now;

	for (const struct peer *first = peer_any(c), *p = first; p; p = peer_after(c, p, first)) {
		bool is_absent = p->is_non_voting && !can_list(p, request->step_ms, now);

		if (is_absent)
			heartbeat_sync_add_exception(response, p->listed_at);
		else if (p->is_non_voting)
			oldest = mono_min(oldest, p->liveness.heard_at);
		if (is_absent && has_recently_failed(c, p, now))
			heartbeat_sync_add_failure(response, p->listed_at);
		if (!peer_has_trusted_beat(p))
			continue;
		if (heartbeat_sync_count(response) >= (p->is_non_voting ? BEATS_MAX : HEARTBEAT_SYNC_ENTRIES_MAX))
			continue;
		if ((is_absent && !flood_is_paused(c, now)) || heartbeat_sync_is_exception(request, p->listed_at))
			heartbeat_sync_add(response, p->listed_at, p->beat);
	}
	response->has_roster = true;
	/* Counted from when the request was sent, so that a delay can only make the roster older. */
	response->roster_ms = request->roster_ms - mono_since_ms(now, oldest);
}

/* This node suspected the member while it was cut off itself, so the member has had no reason to refute that. */
static bool is_suspected_alone(const struct core *c, const struct peer *p, const struct heartbeat_sync *r, mono_t now)
{
	if (!p->is_non_voting || !p->beat_suspected || heartbeat_sync_is_exception(r, p->listed_at))
		return false;
	return p->beat && mono_since_ms(now, p->beat_signed_at) < 2 * c->beat_ms;
}

int roster_apply(struct core *c, const struct heartbeat_sync *response, mono_t now)
{
	mono_t heard_at = mono_add_ms(c->born, response->roster_ms);

	if (mono_before(now, heard_at))
		return P2P_ERR_INVALID;
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->is_non_voting)
			continue;
		if (is_suspected_alone(c, p, response, now))
			flood_enqueue(c, p, now);
		if (p->beat_suspected)
			continue;
		if (p->online && !p->is_self && heartbeat_sync_is_failure(response, p->listed_at)) {
			flood_mark_suspected(c, p, now);
			anti_entropy_schedule(c, now); /* the next voter may have a heartbeat that refutes it */
		} else if (!heartbeat_sync_is_exception(response, p->listed_at)) {
			detector_note_heartbeat(&c->detector, &p->liveness, ALIVE_RELAYED, heard_at, now);
		}
	}
	return 0;
}

bool roster_is_settled(const struct core *c, const struct heartbeat_sync *response, mono_t now)
{
	for (const struct peer *p = response->has_roster ? c->peers : NULL; p; p = p->hh.next) {
		if (p->online && !p->is_self && heartbeat_sync_is_failure(response, p->listed_at))
			return false;
		if (!p->online && is_suspected_alone(c, p, response, now))
			return false;
	}
	return true;
}
