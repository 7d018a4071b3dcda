/* SPDX-License-Identifier: Apache-2.0 */
/* lost_change.c: detects a membership change that was lost because two admins started from the same snapshot
 * (features.md N-02).
 *
 * The later snapshot wins on every node. A node that had applied the other one sees from the two chains that its change
 * was left out. It reports the loss, keeps the lost snapshot, and forwards it once to each connected member, which may
 * never have seen it. */
#include "proto/cluster/core_parts.h"

#include "proto/base/rfc3339.h"
#include "proto/p2pos/draft.h"
#include <stdio.h>

#define FORWARD_MS        600000 /* for this long, it is also forwarded to members that reconnect */
#define FORWARD_BYTES_MAX 65536  /* a larger snapshot (1,200 members) is reported only where it was applied */

void lost_change_learn_chain(struct core *c, struct snapshot *s, const struct link *from, mono_t now)
{
	struct snapshot *held = &c->members.held;
	struct news *n;

	if (!c->members.has_held || c->members.storing || held->chain.is_given || !s->chain.is_given ||
		memcmp(held->hash, s->hash, sizeof(s->hash)) != 0 || (from && !link_is_member(from)))
		return;
	if (!snapshot_check_chain(s) || snapshot_put_chain(held, &s->chain))
		return;
	n = news_add(c, CORE_STORE_SNAPSHOT);
	n->d.u.store = (struct core_store){.snapshot = held, .source = c->members.held_source};
	lost_change_check(c, held, &c->members.before, now); /* impossible without the chain */
}

bool lost_change_is_new(const struct core *c, const struct snapshot *s)
{
	const struct members *m = &c->members;

	return m->has_held && snapshot_left_out(&m->held, s) && !members_conflict_is_told(m, s->hash);
}

/* The snapshot from which `lost` was derived, if that was this node's previous one. */
static const struct snapshot *base_of(const struct core *c, const struct snapshot *lost)
{
	const struct snapshot *before = &c->members.before;

	return before->member_count && memcmp(before->hash, lost->chain.prev, sizeof(before->hash)) == 0 ? before
													  : NULL;
}

/* Describes the lost change, if it is known. Returns false if nothing was lost because both admins made the same
 * change. Without the base snapshot, removals are unknown, so only the members that `lost` has and `s` lacks count. */
static bool describe_change(const struct core *c, const struct snapshot *s, const struct snapshot *lost, char *to,
	size_t size)
{
	const struct snapshot *base = base_of(c, lost);
	const char *name = NULL;
	char id[PEER_ID_TEXT_SIZE];
	struct peer_id *one;
	struct member_diff d;
	size_t all;

	member_diff_missing(base, lost, s, &d);
	all = d.added.count + d.removed.count;
	(void)snprintf(to, size, "%s", "");
	one = d.added.count ? d.added.peers : d.removed.peers;
	if (all == 1)
		name = core_name(c, one);
	if (base && all == 1)
		(void)snprintf(to, size, ": it %s %s", d.added.count ? "added" : "removed",
			name ? name : peer_id_text(one, id));
	else if (base)
		(void)snprintf(to, size, ": it added %zu and removed %zu", d.added.count, d.removed.count);
	member_diff_deinit(&d);
	return all > 0;
}

void lost_change_report(struct core *c, const struct snapshot *s, const struct snapshot *lost)
{
	char at[RFC3339_SIZE], issuer[PEER_ID_TEXT_SIZE], what[96];
	struct news *n;

	if (!snapshot_left_out(s, lost) || !members_conflict_is_new(&c->members, lost->hash) ||
		!describe_change(c, s, lost, what, sizeof(what)))
		return;
	n = news_add(c, CORE_CHANGE_LOST);
	n->d.peer = lost->issuer;
	(void)snapshot_print(&n->bytes, lost); /* no maximum */
	news_alert(c, "change_lost", &lost->issuer,
		"the change that %s signed at %s is missing from the current snapshot%s",
		peer_id_text(&lost->issuer, issuer), rfc3339_text((wall_t){lost->issued_at.sec, 0}, at), what);
}

void lost_change_check(struct core *c, const struct snapshot *s, const struct snapshot *old, mono_t now)
{
	if (!old->member_count || !snapshot_left_out(s, old) || members_conflict_is_told(&c->members, old->hash))
		return;
	lost_change_report(c, s, old);
	buf_reset(&c->lost_json);
	(void)snapshot_print(&c->lost_json, old); /* no maximum */
	if (c->lost_json.len > FORWARD_BYTES_MAX)
		buf_deinit(&c->lost_json);
	c->lost_at = now;
	list_each (node, &c->by_heard)
		lost_change_forward(c, list_entry(node, struct link, order), now);
}

void lost_change_forward(struct core *c, struct link *l, mono_t now)
{
	if (c->lost_json.len && mono_since_ms(now, c->lost_at) < FORWARD_MS && link_is_member(l) &&
		(l->speaks & CORE_SPEAKS_PUSH))
		link_want(c, l, WANT_LOST);
}
