/* SPDX-License-Identifier: Apache-2.0 */
/* snapshots.c: connects the snapshot protocol of proto/membership to the connections and to the API of the core.
 *
 * Each function describes the connections involved, calls the protocol, and translates its events (news.c). The effects
 * on other modules are here too: a member that excludes this node stops counting as online. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/exchange.h"

/* A node that is not a member sends no probes, and TCP keeps a dead connection for a quarter of an hour. So a pull that
 * times out closes the connection if it has been silent for this many times dead_after. */
#define SILENT_DEAD_AFTERS 4
/* A member has dead_after divided by this to show that it lists this node. Two such waits and a pull must fit into the
 * limit on `healthy`. */
#define EXCLUSION_WAIT_DIVISOR 3

static enum membership_role role_of(const struct link *l)
{
	switch (l->admission.klass) {
	case CORE_GUEST: return MEMBERSHIP_ROLE_GUEST;
	case CORE_CONTACT: return MEMBERSHIP_ROLE_CONTACT;
	case CORE_ADMIN: return MEMBERSHIP_ROLE_ADMIN;
	case CORE_OPEN: return MEMBERSHIP_ROLE_OPEN;
	case CORE_MEMBER: return MEMBERSHIP_ROLE_MEMBER;
	case CORE_REFUSED: break;
	}
	assert(false); /* a closing connection takes no part in the protocol */
	return MEMBERSHIP_ROLE_GUEST;
}

static struct membership_conn describe_link(struct link *l)
{
	return (struct membership_conn){.id = l->conn,
		.peer = &l->peer->id,
		.role = role_of(l),
		.up = l->up,
		.is_dialer = l->side == CONN_DIALER,
		.is_identified = l->identified,
		.speaks_pull = l->speaks & CORE_SPEAKS_PULL,
		.speaks_push = l->speaks & CORE_SPEAKS_PUSH,
		.is_non_voting = l->peer->is_non_voting,
		.is_leaving = l->admission.is_leaving,
		.was_member = l->peer->was_member,
		.spread = &l->spread,
		.verify = &l->verify};
}

/* ---- members that exclude this node ----
 *
 * A peer responds to pings whether or not its snapshot lists this node. Only a heartbeat, an applied push or the
 * current snapshot shows that it does. Usually one of these follows at once, or this node applies the snapshot that
 * removes it. A timer covers the other cases, such as a failed disk or a wrong clock on either side. */

static void mark_excluding(struct core *c, const struct link *l, mono_t now)
{
	if (link_is_member(l))
		detector_set_excluded(&c->detector, &l->peer->liveness, true, now);
}

static void end_wait(struct core *c, struct link *l)
{
	spread_welcomed(&l->spread);
	timer_stop(&c->timers, &l->exclusion_timer);
}

void snapshots_note_included(struct core *c, struct link *l, mono_t now)
{
	if (spread_status(&l->spread).may_exclude_us)
		l->speaks |= CORE_SPEAKS_PULL; /* it had refused that protocol to a non-member */
	end_wait(c, l);
	if (!l->peer->liveness.is_excluded)
		return;
	detector_set_excluded(&c->detector, &l->peer->liveness, false, now);
	liveness_note_data(c, l, ALIVE_BYTES, now);
}

void snapshots_await_inclusion(struct core *c, struct link *l, mono_t now)
{
	if (link_is_member(l) && !timer_is_armed(&l->exclusion_timer))
		timer_arm(&c->timers, &l->exclusion_timer, mono_add_ms(now, c->dead_ms / EXCLUSION_WAIT_DIVISOR));
}

/* Called when the peer has sent a snapshot or responded to a pull. `is_certain` says that waiting would not help. */
static void review_exclusion(struct core *c, struct link *l, bool is_certain, mono_t now)
{
	if (is_certain)
		mark_excluding(c, l, now);
	else if (link_is_member(l) && spread_has_current(&c->spread, &l->spread))
		end_wait(c, l); /* anyone can send a copy of it, so that does not undo an exclusion */
	else if (spread_status(&l->spread).may_exclude_us)
		snapshots_await_inclusion(c, l, now);
}

void snapshots_exclusion_timer(struct core *c, struct link *l, mono_t now)
{
	struct spread_status status = spread_status(&l->spread);
	struct membership_conn conn = describe_link(l);

	if (!link_is_member(l) || spread_has_current(&c->spread, &l->spread))
		return;
	if (status.may_exclude_us) {
		mark_excluding(c, l, now);
	} else if (status.is_push_queued) { /* a pull would replace it, and slow down the propagation */
		snapshots_await_inclusion(c, l, now);
	} else if (!l->has_instance) { /* it has sent no heartbeat, not even a repeated one */
		conn.speaks_pull = true; /* a peer does not announce that protocol to a contact, and will refuse it */
		spread_queue_pull(&c->spread, &conn);
		snapshots_start_pulls(c, now);
	}
}

/* ---- connections ---- */

void snapshots_note_conn(struct core *c, struct link *l, mono_t now)
{
	struct membership_conn conn = describe_link(l);

	/* Otherwise only the dialer pulls. This node needs the voter's snapshot in order to become healthy. */
	if (c->status.state == CORE_DEGRADED && link_is_member(l) && !conn.is_non_voting &&
		!spread_status(&l->spread).has)
		spread_queue_pull(&c->spread, &conn);
	spread_met(&c->spread, &conn, now);
	news_from_membership(c);
	snapshots_await_inclusion(c, l, now);
	restore_ask(c, l, now);
	if (lost_change_is_recent(&c->lost, now))
		snapshots_forward_lost(c, l);
}

/* A peer refuses a connection that it has dialled itself if it has removed this node meanwhile. */
static bool has_refused_own_dial(const struct link *l)
{
	return l->side == CONN_LISTENER && l->peer->down_reason == CLOSE_REMOTE_GATED && !l->peer->rival;
}

/* The timer ends with the connection. Otherwise a member whose connections are shorter than the wait would count again
 * after each handshake. */
void snapshots_note_close(struct core *c, struct link *l, mono_t now)
{
	bool is_refusal = l->peer->down_reason == CLOSE_REMOTE_SHUTDOWN || l->peer->down_reason == CLOSE_REMOTE_GATED;

	catch_up_note_close(c, l, now);
	/* The handshake has ended the grace period of a restart, but the process was still stopping. */
	if (is_refusal && !l->has_instance && mono_before(now, l->peer->restart_until))
		detector_note_restart(&l->peer->liveness, l->peer->restart_until);
	else if (peer_is_meshed(c, l->peer) && has_refused_own_dial(l))
		mark_excluding(c, l, now);
	if (timer_is_armed(&l->exclusion_timer) && spread_status(&l->spread).may_exclude_us &&
		!spread_has_current(&c->spread, &l->spread))
		mark_excluding(c, l, now);
}

void snapshots_forward_lost(struct core *c, struct link *l)
{
	if (link_is_member(l) && (l->speaks & CORE_SPEAKS_PUSH))
		link_want(c, l, WANT_LOST);
}

void snapshots_note_mark(struct core *c, struct link *l, uint32_t mark)
{
	struct membership_conn conn = describe_link(l);

	spread_said(&c->spread, &conn, mark);
	news_from_membership(c);
}

/* ---- receiving and applying ---- */

void core_set_agreed_voters(struct core *c, const struct peer_id *voters, size_t count)
{
	assert(count <= MEMBERS_AGREED_MAX);
	memcpy(c->members.agreed, voters, count * sizeof(*voters));
	c->members.agreed_count = count;
}

void snapshots_review(struct core *c, bool time_is_up, mono_t now)
{
	/* Without a snapshot, the table keeps only peers that have a connection or an address, and this node. */
	struct snapshot_sources sources = {.dials = c->scheduler.dial_count,
		.known = c->scheduler.seeds.count + HASH_COUNT(c->peers) - 1};
	struct membership_conn *conns;

	if (!accept_needs_sources(&c->accept))
		return;
	sources.conns = conns = xcalloc(HASH_COUNT(c->links) + 1, sizeof(*conns));
	for (struct link *l = c->links; l; l = l->hh.next)
		if (!l->closing)
			conns[sources.count++] = describe_link(l);
	accept_review(&c->accept, &sources, time_is_up, now);
	free(conns);
	news_from_membership(c);
}

/* Returns NULL if a push on this connection can be evaluated now. */
static const char *find_reason_to_postpone(const struct core *c, const struct link *l)
{
	if (!l || link_is_member(l))
		return NULL;
	if (c->configured && revocations_are_partial(c))
		return "this node has not fetched the revoked admin keys from a member yet";
	/* An admin has based the change on the backup. A node that is not identified yet is asked afterwards. */
	if (core_is_unconfirmed(c) && !(l->speaks & CORE_SPEAKS_HEARTBEAT))
		return RESTORE_TEXT;
	return NULL;
}

void core_snapshot_in(struct core *c, uint64_t token, enum snapshot_source source, uint64_t conn, struct bytes json,
	wall_t wall, mono_t now)
{
	struct link *l = conn ? link_find(c, conn) : NULL;
	const char *postponed = find_reason_to_postpone(c, l);
	struct membership_conn from;
	enum accept_result result;
	struct maddr remote;

	if (postponed) {
		membership_emit(&c->events, MEMBERSHIP_VERDICT, NULL)->u.verdict = (struct membership_verdict){
			.token = token, .reason = SNAPSHOT_RATE_LIMITED, .error = postponed};
		news_from_membership(c);
		return;
	}
	/* A member that has refused the pulls of this non-member may have added it now. It pushes only once, so a pull
	 * must follow if the snapshot cannot be stored or verified yet. */
	if (l && !c->configured)
		l->speaks |= CORE_SPEAKS_PULL;
	if (l) {
		remote = place_get(l->remote);
		from = describe_link(l);
		from.remote = &remote;
		/* A restored node cannot prove this with a snapshot under a replaced system key. */
		from.was_member |= former_members_get_role(&c->former, from.peer) != FORMER_ROLE_UNKNOWN;
	}
	result = accept_pushed(&c->accept, token, source, l ? &from : NULL, json, wall, now);
	metadata_apply_description(c, wall);
	if (l)
		review_exclusion(c, l, result == ACCEPT_EXCLUDES_US, now);
	if (l && result != ACCEPT_UNREAD)
		restore_note_snapshot(c, l, source, json, now);
	if (result != ACCEPT_UNREAD)
		snapshots_review(c, false, now);
	core_settle(c, wall, now);
}

void snapshots_store_next(struct core *c, mono_t now)
{
	accept_next(&c->accept, now);
	news_from_membership(c);
}

void core_stored(struct core *c, uint64_t token, bool ok, wall_t wall, mono_t now)
{
	if (!accept_is_storing(&c->accept, token))
		return;
	if (ok) {
		const struct snapshot *old = accept_stored(&c->accept, wall);

		news_from_membership(c);
		if (snapshot_is_later_generation(&c->members.held, old))
			trust_note_new_key(c);
		apply_held(c, old, wall, now);
		accept_applied(&c->accept, now);
	} else {
		accept_store_failed(&c->accept, now);
	}
	news_from_membership(c);
	core_settle(c, wall, now);
}

/* ---- pushing ---- */

static void offer_to(struct core *c, struct link *l)
{
	struct membership_conn conn = describe_link(l);

	spread_offer(&c->spread, &conn);
}

void snapshots_offer_to_members(struct core *c)
{
	list_each (node, &c->member_links)
		offer_to(c, list_entry(node, struct link, order));
	news_from_membership(c);
}

void snapshots_announce(struct core *c, wall_t wall, mono_t now)
{
	list_each (node, &c->admission.non_members)
		offer_to(c, link_of_non_member(node));
	news_from_membership(c);
	if (!spread_should_defer(&c->spread)) {
		snapshots_offer_to_members(c);
		return;
	}
	beat_to_all(c, wall, now);
	spread_defer(&c->spread, now);
	news_from_membership(c);
}

void core_push_done(struct core *c, uint64_t conn, struct bytes json, int err, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	enum spread_push_result result;
	struct membership_conn to;
	bool may_exclude_us;

	if (!l || !spread_status(&l->spread).is_pushing)
		return;
	if (err == P2P_ERR_UNSUPPORTED)
		l->speaks &= ~CORE_SPEAKS_PUSH;
	may_exclude_us = spread_status(&l->spread).may_exclude_us;
	to = describe_link(l);
	result = spread_push_done(&c->spread, &to, json, err);
	news_from_membership(c);
	switch (result) {
	case SPREAD_PUSH_APPLIED:
		if (may_exclude_us)
			l->speaks |= CORE_SPEAKS_PULL; /* it had refused that protocol to a non-member */
		snapshots_note_included(c, l, now);
		break;
	case SPREAD_PUSH_REFUSED:
		if (may_exclude_us)
			mark_excluding(c, l, now);
		break;
	case SPREAD_PUSH_FAILED: break;
	}
	if (l->admission.is_leaving)
		timer_arm(&c->timers, &l->timer, now); /* the connection was kept only for this push */
	snapshots_start_pulls(c, now);
	core_settle(c, wall, now);
}

/* ---- pulling ---- */

void snapshots_start_pulls(struct core *c, mono_t now)
{
	spread_pulls(&c->spread, now);
	news_from_membership(c);
}

bool snapshots_pull_from(struct core *c, struct link *l)
{
	const struct membership_conn conn = describe_link(l);

	spread_sync_with(&c->spread, &conn, 1, true);
	news_from_membership(c);
	return spread_status(&l->spread).is_pulling || spread_status(&l->spread).is_pull_queued;
}

/* Until a snapshot lists this node, all connected peers are asked (P-050). */
static void pull_from_all(struct core *c, mono_t now)
{
	list_each (node, &c->admission.non_members) {
		struct membership_conn conn = describe_link(link_of_non_member(node));

		/* The new voters may need this node, and may not know its address. Only a pull detects a dead
		 * connection. */
		if (c->needs_removed_voters && snapshot_is_voter(&c->members.held, conn.peer))
			conn.speaks_pull = true;
		spread_queue_pull(&c->spread, &conn);
	}
	snapshots_start_pulls(c, now);
}

static void repeat_failed_pushes(struct core *c)
{
	list_each (node, &c->member_links) {
		const struct membership_conn conn = describe_link(list_entry(node, struct link, order));

		spread_offer_again(&c->spread, &conn);
	}
	news_from_membership(c);
}

/* An older version may have dropped the description on its way to every voter. The signer's node still has it. */
static void seek_description(struct core *c, mono_t now)
{
	struct membership_conn conn;
	struct link *chosen = NULL;
	uint64_t count = 0;

	list_each (node, &c->member_links) {
		struct link *l = list_entry(node, struct link, order);

		if (l->peer->is_non_voting && spread_may_have_description(&c->spread, &l->spread) &&
			rng_below(c->rng, ++count) == 0)
			chosen = l;
	}
	if (!chosen)
		return;
	conn = describe_link(chosen);
	spread_queue_pull(&c->spread, &conn);
	snapshots_start_pulls(c, now);
}

void snapshots_sync(struct core *c, bool force, mono_t now)
{
	size_t count = spread_begin_sync(&c->spread, now);
	struct membership_conn conns[SPREAD_SYNC_MAX];
	struct link *from[SPREAD_SYNC_MAX];

	news_from_membership(c);
	if (!c->configured) {
		pull_from_all(c, now);
		return;
	}
	if (!force)
		repeat_failed_pushes(c);
	if (!force && c->needs_removed_voters)
		mesh_plan_all(c, now);
	seek_description(c, now);
	if (core_is_star(c) && c->voters_online > 1) /* the voters learn everything first */
		count = links_pick_voters(c, from, count, CORE_SPEAKS_PULL, NULL);
	else
		count = links_pick(c, from, count, CORE_SPEAKS_PULL, NULL);
	if (count == 0)
		return;
	metadata_compare(c, from[0]);
	lookup_prefetch(c, from[count - 1], now);
	for (size_t i = 0; i < count; i++)
		conns[i] = describe_link(from[i]);
	spread_sync_with(&c->spread, conns, count, force);
	news_from_membership(c);
}

void core_sync_now(struct core *c, wall_t wall, mono_t now)
{
	snapshots_sync(c, true, now);
	core_settle(c, wall, now);
}

void core_pull_done(struct core *c, uint64_t conn, struct bytes json, int err, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct membership_conn from;
	bool excludes_us;

	if (!l || !spread_status(&l->spread).is_pulling)
		return;
	if (err == P2P_ERR_UNSUPPORTED)
		l->speaks &= ~CORE_SPEAKS_PULL;
	from = describe_link(l);
	/* A peer that has removed this node shows its snapshot only in exchange for one that lists this node. */
	from.was_member |= err == P2P_ERR_UNSUPPORTED && from.is_dialer && c->restore.state != RESTORE_NONE;
	excludes_us = spread_pull_done(&c->spread, &from, err, now);
	if (!err && accept_pulled(&c->accept, &from, json, wall, now) == ACCEPT_EXCLUDES_US)
		excludes_us = true;
	metadata_apply_description(c, wall);
	if (!err)
		restore_note_snapshot(c, l, SNAPSHOT_PULLED, json, now);
	catch_up_note_pull(c, l, !err, now);
	review_exclusion(c, l, excludes_us, now);
	if (err == P2P_ERR_TIMEOUT && !c->configured && mono_since_ms(now, l->heard) >= SILENT_DEAD_AFTERS * c->dead_ms)
		conn_give_up(c, l, CLOSE_SILENCE, LOSS_SILENCE, wall, now);
	snapshots_start_pulls(c, now);
	snapshots_review(c, false, now);
	core_settle(c, wall, now);
}

int core_pull_print(const struct core *c, struct buf *out)
{
	if (!c->members.has_held)
		return pull_answer_print(out, NULL, PULL_ERR_NOT_INITIALIZED);
	return pull_answer_print(out, &c->members.held, NULL);
}
