/* SPDX-License-Identifier: Apache-2.0 */
/* revocations.c: stores the revoked keys of proto/trust, exchanges them with the members, and acts on new ones. */
#include "proto/cluster/core_parts.h"

#include <string.h>

#define PARTIAL_LINE "partial\n" /* precedes the stored set; revoked_keys_load() skips it */

const struct revoked_keys *core_revoked_keys(const struct core *c)
{
	return &c->members.revoked;
}

/* ---- storage ---- */

static void store_if_changed(struct core *c)
{
	struct revocation_state *r = &c->revocations;
	struct buf *text;

	/* The mark is stored with the set, so it is set first. */
	if (c->members.revoked.count >= RESET_REVOKED_MAX && !c->members.has_held)
		r->is_partial = true;
	if (r->is_storing)
		return;
	if (revoked_digest_eq(&r->stored, &c->members.revoked.digest))
		return;
	r->is_storing = true;
	r->stored = c->members.revoked.digest;
	text = &news_add(c, CORE_STORE_REVOCATIONS)->bytes;
	(void)buf_put_str(text, r->is_partial ? PARTIAL_LINE : ""); /* no maximum */
	revoked_keys_encode(&c->members.revoked, text);
}

void core_revocations_stored(struct core *c, bool ok)
{
	assert(c->revocations.is_storing);
	c->revocations.is_storing = false;
	if (ok)
		store_if_changed(c);
	else
		c->revocations.stored = (struct revoked_digest){0}; /* the next review tries again */
}

void core_store_revocations_again(struct core *c)
{
	c->revocations.stored = (struct revoked_digest){0};
	store_if_changed(c);
}

enum revocations_storage core_check_revocations_stored(const struct core *c)
{
	if (c->revocations.is_storing)
		return REVOCATIONS_STORING;
	if (revoked_digest_eq(&c->revocations.stored, &c->members.revoked.digest))
		return REVOCATIONS_STORED;
	return REVOCATIONS_NOT_STORED;
}

static struct trust_anchor get_anchor(const struct core *c)
{
	return (struct trust_anchor){c->cluster_id, core_system_key(c)};
}

void revocations_load(struct core *c, const struct core_note *notes, size_t count)
{
	const struct trust_anchor anchor = get_anchor(c);
	struct revoked_keys *set = &c->members.revoked;
	struct peer_id admin;

	for (size_t i = 0; i < count; i++)
		if (strcmp(notes[i].key, CORE_REVOCATIONS_NOTE) == 0) {
			revoked_keys_load(set, notes[i].value);
			c->revocations.is_partial = bytes_starts(notes[i].value, BYTES_LIT(PARTIAL_LINE));
		}
	c->revocations.stored = set->digest;
	/* Earlier releases keep revocations only in the snapshot, whose reset has been verified. */
	(void)revoked_keys_merge(set, &c->members.held.reset, &anchor);
	while (revoked_keys_take_new(set, &admin))
		continue; /* an earlier run has reported them */
}

int core_add_revocations(struct core *c, const struct reset *resets, size_t count, wall_t wall, mono_t now)
{
	const struct trust_anchor anchor = get_anchor(c);
	int err = 0;

	for (size_t i = 0; i < count && !err; i++)
		err = revoked_keys_merge(&c->members.revoked, &resets[i], &anchor);
	store_if_changed(c); /* an earlier write may have failed */
	core_settle(c, wall, now);
	return err;
}

/* ---- a partial set ---- */

bool revocations_are_partial(const struct core *c)
{
	if (!c->members.has_held && c->members.floor.reset > 0) /* they were lost with the database */
		return true;
	return c->revocations.is_partial;
}

bool core_may_back_up(const struct core *c)
{
	return !c->revocations.is_partial;
}

static void mark_complete(struct core *c, wall_t wall, mono_t now)
{
	if (!c->revocations.is_partial)
		return;
	c->revocations.is_partial = false;
	core_store_revocations_again(c);
	gate_review(c, wall, now);
}

/* The members may know no further key, or be of a release that keeps none. */
static bool has_asked_quorum(const struct core *c, mono_t now)
{
	if (c->status.state != CORE_HEALTHY)
		return false;
	if (mono_since_ms(now, c->status.entered_at) < CORE_CATCH_UP_MS)
		return false;
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if (!l->peer->is_non_voting && (!l->identified || l->revocations.state != REVOCATION_SYNC_IDLE))
			return false;
	}
	return true;
}

/* ---- the exchange ---- */

void revocations_request_page(struct core *c, struct link *l)
{
	revocation_sync_request(
		&l->revocations, &c->members.revoked, &news_link(c, CORE_SYNC_REVOCATIONS, l, NULL)->bytes);
}

void revocations_sync_with(struct core *c, struct link *l)
{
	if (!link_is_member(l) && !l->peer->was_member) /* a revoked admin may have signed its removal */
		return;
	if (!(l->speaks & CORE_SPEAKS_REVOCATIONS))
		return;
	if (revocation_sync_is_due(&l->revocations, &c->members.revoked))
		revocations_request_page(c, l);
}

void revocations_sync_all(struct core *c)
{
	list_each (node, &c->member_links) {
		struct link *l = list_entry(node, struct link, order);

		revocation_sync_retry(&l->revocations);
		revocations_sync_with(c, l);
	}
}

int core_revocations_request(struct core *c, uint64_t conn, struct bytes json, struct buf *response)
{
	struct link *l = link_find(c, conn);
	int err;

	if (!l || !link_is_member(l))
		return P2P_ERR_DENIED;
	err = revocation_sync_respond(&l->revocations, &c->members.revoked,
		heartbeat_list_mark(buf_bytes(&c->members.held.raw)), json, response);
	revocations_sync_with(c, l);
	return err;
}

void core_revocations_response(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	const struct trust_anchor anchor = get_anchor(c);
	struct link *l = link_find(c, conn);
	bool has_all;

	if (!l)
		return;
	revocation_sync_receive(&l->revocations, &c->members.revoked, &anchor, json);
	has_all = l->revocations.state == REVOCATION_SYNC_IDLE && !l->peer->is_non_voting &&
		  c->members.revoked.count > RESET_REVOKED_MAX;
	if (l->revocations.state == REVOCATION_SYNC_FETCHING)
		revocations_request_page(c, l);
	catch_up_advance(c, l, now);
	revocations_sync_with(c, l);
	if (has_all)
		mark_complete(c, wall, now);
	core_settle(c, wall, now);
}

/* ---- effects ---- */

void revocations_apply(struct core *c, wall_t wall, mono_t now)
{
	char id[PEER_ID_TEXT_SIZE];
	struct peer_id admin;

	if (c->configured && c->member_peers == 1)
		mark_complete(c, wall, now);
	if (revoked_digest_eq(&c->revocations.applied, &c->members.revoked.digest))
		return;
	c->revocations.applied = c->members.revoked.digest;
	while (revoked_keys_take_new(&c->members.revoked, &admin))
		news_alert(c, "admin_revoked", &admin,
			"admin %s was revoked with the system key and can no longer change the membership",
			peer_id_text(&admin, id));
	store_if_changed(c);
	accept_drop_revoked(&c->accept);
	news_from_membership(c);
	gate_review(c, wall, now);
	revocations_sync_all(c);
}

void revocations_review_issuer(struct core *c)
{
	bool was_refused = c->revocations.refuses_current;

	c->revocations.refuses_current = members_refuses(&c->members, &c->members.held);
	if (c->revocations.refuses_current && !was_refused)
		news_alert(c, "admin_revoked", &c->members.held.issuer,
			"the current snapshot was signed by a revoked admin: it stays in effect until another admin "
			"signs a new one");
}

/* The issuer is not reviewed on each change, because the standing snapshot usually arrives a moment later. */
void revocations_review(struct core *c, wall_t wall, mono_t now)
{
	if (has_asked_quorum(c, now))
		mark_complete(c, wall, now);
	store_if_changed(c);
	revocations_sync_all(c);
	revocations_review_issuer(c);
}
