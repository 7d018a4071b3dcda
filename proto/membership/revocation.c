/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/revocation.h"

#include <assert.h>
#include <string.h>

/* Returns whether an earlier reset or revocation has invalidated the snapshot. */
static bool is_already_void(const struct revocation *r, const struct revocation_entry *e)
{
	return reset_is_void(&r->current->reset, e->hash) || reset_refuses(&r->current->reset, &e->issuer, e->hash);
}

static bool is_undone(const struct revocation *r, const struct revocation_entry *e)
{
	return peer_id_eq(&e->issuer, &r->admin) && wall_cmp(e->issued_at, r->since) >= 0;
}

/* Of two snapshots with the same time, the one that is listed first stands. */
static const struct revocation_entry *find_standing(const struct revocation *r)
{
	const struct revocation_entry *newest = NULL;

	for (size_t i = 0; i < r->history_count; i++) {
		const struct revocation_entry *e = &r->history[i];

		if (is_already_void(r, e) || is_undone(r, e))
			continue;
		if (!newest || wall_cmp(e->issued_at, newest->issued_at) > 0)
			newest = e;
	}
	return newest;
}

enum revocation_verdict revocation_plan(struct revocation *r)
{
	const struct revocation_entry *standing = find_standing(r);

	if (!standing)
		return REVOCATION_LEAVES_NO_SNAPSHOT;
	r->standing = (size_t)(standing - r->history);
	r->may_keep_changes = false;
	for (size_t i = 0; i < r->history_count; i++) {
		struct revocation_entry *e = &r->history[i];
		bool is_affected = is_undone(r, e) && !is_already_void(r, e);

		/* An older snapshot cannot replace the standing one, so it needs no room in the reset. */
		e->is_voided = is_affected && wall_cmp(e->issued_at, standing->issued_at) >= 0;
		if (is_affected && !e->is_voided)
			r->may_keep_changes = true;
	}
	assert(!standing->is_voided);
	if (reset_is_revoked(&r->current->reset, &r->admin) &&
		memcmp(standing->hash, r->current->hash, SNAPSHOT_HASH_BYTES) == 0)
		return REVOCATION_ALREADY_DONE;
	return REVOCATION_NEEDED;
}

enum revocation_result revocation_sign(const struct revocation *r, const struct key_pair *system,
	struct snapshot *standing)
{
	struct reset reset = reset_after(&r->current->reset, standing->issued_at, standing->hash);

	assert(r->standing < r->history_count);
	if (!reset_revoke(&reset, &r->admin))
		return REVOCATION_TOO_MANY_ADMINS;
	/* Versions that do not know revocations reject only the snapshots that are named. Those that find no room are
	 * still rejected by newer versions. */
	for (size_t i = 0; i < r->history_count; i++)
		if (r->history[i].is_voided)
			(void)reset_void(&reset, r->history[i].hash);
	reset_inherit_voided(&reset, &r->current->reset);
	reset_sign(&reset, r->current->cluster_id, system);
	return snapshot_put_reset(standing, &reset) ? REVOCATION_TOO_LARGE : REVOCATION_SIGNED;
}
