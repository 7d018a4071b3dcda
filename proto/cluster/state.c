/* SPDX-License-Identifier: Apache-2.0 */
/* state.c: derives the node's state from the number of online voters, and reports each change with its reason.
 * It also warns of an expiring admin proof, because an expired one becomes that reason. */
#include "proto/cluster/state.h"

#include <stdio.h>

#include "proto/base/rfc3339.h"
#include "proto/cluster/core_parts.h"
#include "proto/p2pos/quorum.h"

#define REASON_OUTDATED "membership_outdated"
#define REASON_RESTORED "restored"

enum core_state state_of(const struct state_facts *f)
{
	if (!f->has_list || !f->is_member || f->members == 0)
		return CORE_UNCONFIGURED;
	return quorum_of(f->online, f->members).is_reached ? CORE_HEALTHY : CORE_DEGRADED;
}

const char *core_state_name(enum core_state s)
{
	switch (s) {
	case CORE_UNCONFIGURED: return "unconfigured";
	case CORE_DEGRADED: return "degraded";
	case CORE_HEALTHY: return "healthy";
	}
	return "unconfigured";
}

/* ---- inputs ---- */

void state_init(struct core *c, wall_t wall)
{
	c->status = (struct node_status){.since = wall, .is_dirty = true};
}

void state_invalidate(struct core *c)
{
	c->status.is_dirty = true;
}

void state_note_loss(struct core *c, const struct peer *p)
{
	char id[PEER_ID_TEXT_SIZE];

	if (p->is_non_voting) /* it cannot be the reason for a loss of quorum */
		return;
	(void)snprintf(c->status.trigger, sizeof(c->status.trigger), "%s:%s", alive_loss_name(p->liveness.loss),
		peer_id_text(&p->id, id));
	c->status.trigger_is_removal = false;
	state_invalidate(c);
}

void state_note_snapshot(struct core *c, bool removes_self)
{
	char id[PEER_ID_TEXT_SIZE], at[RFC3339_SIZE];

	if (removes_self)
		(void)snprintf(c->status.trigger, sizeof(c->status.trigger), "removed_by %s at %s",
			peer_id_text(&c->members.held.issuer, id), rfc3339_text(c->members.held.issued_at, at));
	else
		(void)snprintf(c->status.trigger, sizeof(c->status.trigger), "membership_changed");
	c->status.trigger_is_removal = removes_self;
	state_invalidate(c);
}

static void warn_of_expiry(struct core *c, wall_t wall)
{
	static const int days[] = {1, 7, 30};
	int64_t left = wall_diff_ms(c->members.held.proof.valid_to, wall) / 1000;

	for (size_t i = 0; i < 3; i++) {
		if (left <= 0 || left > days[i] * INT64_C(86400))
			continue;
		if (c->status.proof_warned_days == 0 || days[i] < c->status.proof_warned_days)
			news_alert(c, "admin_proof_expiring", &c->members.held.issuer,
				"the admin proof of the current snapshot expires within %d day%s",
				days[i], days[i] == 1 ? "" : "s");
		c->status.proof_warned_days = days[i];
		return;
	}
	c->status.proof_warned_days = 0;
}

void state_review_proof(struct core *c, wall_t wall)
{
	bool expired_now;

	if (!c->members.has_held || !core_system_key(c))
		return;
	expired_now = snapshot_proof_now(&c->members.held, wall) == ADMIN_PROOF_EXPIRED;
	if (expired_now != c->status.proof_expired) {
		c->status.proof_expired = expired_now;
		state_invalidate(c);
		if (expired_now)
			news_alert(c, "admin_proof_expired", &c->members.held.issuer,
				"the admin proof of the current snapshot has expired; the membership stays valid "
				"until a newer snapshot replaces it");
	}
	if (!expired_now)
		warn_of_expiry(c, wall);
}

/* ---- the state and its reason ---- */

/* Returns whether the reason is the removal of this node. */
static bool reason_of(struct core *c, enum core_state next, char *to, size_t size)
{
	const char *why = "quorum";

	switch (next) {
	case CORE_UNCONFIGURED:
		if (!core_system_key(c) && !c->insecure)
			why = "no_system_pubkey";
		else if (!c->members.has_held)
			why = c->members.floor.issued_at.sec ? "list_lost" : "no_snapshot";
		else if (c->status.state != CORE_UNCONFIGURED && c->status.trigger_is_removal)
			why = c->status.trigger;
		else if (c->status.reason_is_removal)
			why = c->status.reason; /* the earlier removal remains the reason */
		else
			why = "not_a_member";
		break;
	case CORE_DEGRADED:
		if (c->status.outdated != CORE_UP_TO_DATE)
			why = REASON_OUTDATED;
		else if (core_is_unconfirmed(c))
			why = REASON_RESTORED;
		else if (c->status.state == CORE_DEGRADED && strcmp(c->status.reason, REASON_OUTDATED) != 0 &&
			 strcmp(c->status.reason, REASON_RESTORED) != 0)
			why = c->status.reason;
		else if (c->status.state == CORE_HEALTHY && c->status.trigger[0])
			why = c->status.trigger;
		else
			why = "too_few_online";
		break;
	case CORE_HEALTHY:
		if (c->status.proof_expired)
			why = "admin_proof_expired";
		else if (c->members.single_source)
			why = "single_source";
		break;
	}
	(void)snprintf(to, size, "%s", why);
	return why == c->status.trigger ? c->status.trigger_is_removal
					: why == c->status.reason && c->status.reason_is_removal;
}

static size_t missing_members(const struct core *c, struct peer_id *to, size_t max)
{
	size_t n = 0;

	for (const struct peer *p = c->peers; p && n < max; p = p->hh.next)
		if (p->is_member && !p->is_non_voting && !p->online)
			to[n++] = p->id;
	return n;
}

static void tell_state(struct core *c, enum core_state next, const char *reason)
{
	struct news *n = news_add(c, CORE_STATE);
	struct core_state_change *s = &n->d.u.state;

	*s = (struct core_state_change){.prev = c->status.state, .next = next};
	if (c->members.has_held) {
		s->members = c->members.held.member_count;
		s->online = c->online;
		s->voters = snapshot_voter_count(&c->members.held);
		s->voters_online = c->voters_online;
		s->needed = snapshot_quorum(&c->members.held);
	}
	n->ids = xcalloc(CORE_MISSING_MAX, sizeof(*n->ids));
	s->missing_count = missing_members(c, n->ids, CORE_MISSING_MAX);
	s->missing = n->ids;
	(void)buf_put_str(&n->bytes, reason); /* no maximum */
	s->reason = buf_cstr(&n->bytes);
}

static void evaluate(struct core *c, wall_t wall, mono_t now)
{
	struct state_facts f = {.has_list = c->members.has_held,
		.is_member = c->configured,
		.members = snapshot_voter_count(&c->members.held),
		.online = core_is_unconfirmed(c) ? 0 : c->voters_online - c->status.ahead};
	enum core_state next = state_of(&f);
	char reason[sizeof(c->status.reason)];
	bool is_removal = reason_of(c, next, reason, sizeof(reason));

	if (next == c->status.state && strcmp(reason, c->status.reason) == 0 && c->status.has_started)
		return;
	/* Only a member with quorum may be healthy. */
	assert(next != CORE_HEALTHY || (c->configured && quorum_of(c->voters_online, f.members).is_reached));
	tell_state(c, next, reason);
	if (next != c->status.state || !c->status.has_started) {
		c->status.since = wall;
		c->status.entered_at = now;
	}
	c->status.has_started = true;
	c->status.state = next;
	memcpy(c->status.reason, reason, sizeof(c->status.reason));
	c->status.reason_is_removal = is_removal;
}

void state_update(struct core *c, wall_t wall, mono_t now)
{
	enum core_outdated outdated;
	size_t ahead = trust_count_ahead(c, now, &outdated);

	assert(ahead <= c->voters_online);
	if (outdated == CORE_UP_TO_DATE && trust_needs_voters_from_future(c, wall)) {
		outdated = CORE_OUTDATED_DATE;
		ahead = c->voters_online;
	}
	if (outdated == CORE_UP_TO_DATE)
		outdated = restore_find_outdated(c);
	if (!c->status.is_dirty && ahead == c->status.ahead && outdated == c->status.outdated)
		return;
	c->status.outdated = outdated;
	c->status.ahead = ahead;
	c->status.is_dirty = false;
	evaluate(c, wall, now);
	c->status.trigger[0] = '\0';
	c->status.trigger_is_removal = false;
}
