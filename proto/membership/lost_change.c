/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/lost_change.h"

#include "proto/base/rfc3339.h"
#include "proto/membership/metadata_gossip.h"
#include "proto/p2pos/draft.h"
#include <stdio.h>

#define FORWARD_MS        600000 /* for this long, it is also forwarded to members that reconnect */
#define FORWARD_BYTES_MAX 65536  /* a larger snapshot (1,200 members) is reported only where it was applied */

void lost_change_init(
	struct lost_change *lc, struct members *members, const struct gossip *names, struct membership_events *events)
{
	*lc = (struct lost_change){.members = members, .names = names, .events = events};
}

void lost_change_deinit(struct lost_change *lc)
{
	buf_deinit(&lc->json);
}

void lost_change_learn_chain(struct lost_change *lc, struct snapshot *s, mono_t now)
{
	struct snapshot *held = &lc->members->held;
	struct membership_event *e;

	if (!lc->members->has_held || lc->members->storing || held->chain.is_given || !s->chain.is_given ||
		memcmp(held->hash, s->hash, sizeof(s->hash)) != 0)
		return;
	if (!snapshot_check_chain(s) || snapshot_put_chain(held, &s->chain))
		return;
	e = membership_emit(lc->events, MEMBERSHIP_STORE_SNAPSHOT, NULL);
	e->u.store.snapshot = held;
	e->u.store.source = lc->members->held_source;
	lost_change_check(lc, held, &lc->members->before, now); /* impossible without the chain */
}

bool lost_change_is_new(const struct lost_change *lc, const struct snapshot *s)
{
	const struct members *m = lc->members;

	return m->has_held && snapshot_left_out(&m->held, s) && !members_conflict_is_told(m, s->hash);
}

/* The snapshot from which `lost` was derived, if that was this node's previous one. */
static const struct snapshot *base_of(const struct lost_change *lc, const struct snapshot *lost)
{
	const struct snapshot *before = &lc->members->before;

	if (!before->member_count || memcmp(before->hash, lost->chain.prev, sizeof(before->hash)) != 0)
		return NULL;
	return before;
}

/* Describes the lost change, if it is known. Returns false if nothing was lost because both admins made the same
 * change. Without the base snapshot, removals are unknown, so only the members that `lost` has and `s` lacks count. */
static bool describe_change(const struct lost_change *lc, const struct snapshot *s, const struct snapshot *lost,
	char *to, size_t size)
{
	const struct snapshot *base = base_of(lc, lost);
	const char *name = NULL;
	char id[PEER_ID_TEXT_SIZE];
	struct peer_id *one;
	struct member_diff d;
	const bool has_description = lost->description.body && !json_equal(lost->granted, s->granted) &&
				     !(base && json_equal(lost->granted, base->granted));
	size_t all, roles;

	member_diff_missing(base, lost, s, &d);
	all = d.added.count + d.removed.count;
	roles = d.promoted.count + d.demoted.count;
	(void)snprintf(to, size, "%s", "");
	one = d.added.count ? d.added.peers : d.removed.peers;
	if (all == 1)
		name = gossip_find_label(lc->names, one);
	if (roles > 0)
		(void)snprintf(to, size, ": it added %zu, removed %zu, promoted %zu and demoted %zu", d.added.count,
			d.removed.count, d.promoted.count, d.demoted.count);
	else if (base && all == 1)
		(void)snprintf(to, size, ": it %s %s", d.added.count ? "added" : "removed",
			name ? name : peer_id_text(one, id));
	else if (base)
		(void)snprintf(to, size, ": it added %zu and removed %zu", d.added.count, d.removed.count);
	if (has_description && all + roles == 0)
		(void)snprintf(to, size, ": it changed the description");
	member_diff_deinit(&d);
	return all + roles > 0 || has_description;
}

void lost_change_report(struct lost_change *lc, const struct snapshot *s, const struct snapshot *lost)
{
	char at[RFC3339_SIZE], issuer[PEER_ID_TEXT_SIZE], what[96];
	struct membership_event *e;

	if (!snapshot_left_out(s, lost) || !members_conflict_is_new(lc->members, lost->hash) ||
		!describe_change(lc, s, lost, what, sizeof(what)))
		return;
	e = membership_emit(lc->events, MEMBERSHIP_CHANGE_LOST, &lost->issuer);
	(void)snapshot_print(&e->data, lost); /* no maximum */
	membership_alert(lc->events, "change_lost", &lost->issuer,
		"the change that %s signed at %s is missing from the current snapshot%s",
		peer_id_text(&lost->issuer, issuer), rfc3339_text((wall_t){lost->issued_at.sec, 0}, at), what);
}

void lost_change_check(struct lost_change *lc, const struct snapshot *s, const struct snapshot *old, mono_t now)
{
	if (!old->member_count || !snapshot_left_out(s, old) || members_conflict_is_told(lc->members, old->hash))
		return;
	lost_change_report(lc, s, old);
	buf_reset(&lc->json);
	(void)snapshot_print(&lc->json, old); /* no maximum */
	if (lc->json.len > FORWARD_BYTES_MAX)
		buf_deinit(&lc->json);
	lc->at = now;
	if (lc->json.len)
		(void)membership_emit(lc->events, MEMBERSHIP_FORWARD_LOST, NULL);
}

bool lost_change_is_recent(const struct lost_change *lc, mono_t now)
{
	return lc->json.len && mono_since_ms(now, lc->at) < FORWARD_MS;
}

struct bytes lost_change_json(const struct lost_change *lc)
{
	return buf_bytes(&lc->json);
}
