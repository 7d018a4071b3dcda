/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/revocation.h"

#include <assert.h>
#include <string.h>

#define END_OF_TIME_SEC INT64_C(253370764800) /* in the last year that RFC 3339 can express */

static bool is_current(const struct revocation *r, const struct revocation_entry *e)
{
	return memcmp(e->hash, r->current->hash, SNAPSHOT_HASH_BYTES) == 0;
}

/* Returns whether an earlier reset or revocation has invalidated the snapshot. */
static bool is_already_void(const struct revocation *r, const struct revocation_entry *e)
{
	if (e->is_revoked && !is_current(r, e)) /* the current one may have been confirmed before that revocation */
		return true;
	return reset_is_void(&r->current->reset, e->hash) || reset_refuses(&r->current->reset, &e->issuer, e->hash);
}

static bool is_undone(const struct revocation *r, const struct revocation_entry *e)
{
	if (r->keeps_current)
		return false;
	return peer_id_eq(&e->issuer, &r->admin) && wall_cmp(e->issued_at, r->since) >= 0;
}

/* Of two snapshots with the same time, the one that is listed first stands. */
static const struct revocation_entry *find_standing(const struct revocation *r)
{
	const struct revocation_entry *newest = NULL;

	for (size_t i = 0; i < r->history_count; i++) {
		const struct revocation_entry *e = &r->history[i];

		if (r->keeps_current && is_current(r, e))
			return e;
		if (is_already_void(r, e) || is_undone(r, e))
			continue;
		if (!newest || wall_cmp(e->issued_at, newest->issued_at) > 0)
			newest = e;
	}
	return newest;
}

/* Returns `revoked_count` if the admin is not listed. */
static size_t find_admin(const struct revocation *r)
{
	size_t i = 0;

	while (i < r->revoked_count && !peer_id_eq(&r->revoked[i], &r->admin))
		i++;
	return i;
}

/* A recent key that a concurrent reset has omitted is revoked again, so that earlier releases learn of it. */
static bool is_admin_revoked(const struct revocation *r)
{
	if (reset_is_revoked(&r->current->reset, &r->admin))
		return true;
	return find_admin(r) + RESET_REVOKED_MAX < r->revoked_count;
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
	if (is_admin_revoked(r) && is_current(r, standing) && !standing->is_revoked)
		return REVOCATION_ALREADY_DONE;
	return REVOCATION_NEEDED;
}

bool revocation_keeps_snapshot(const struct revocation *r)
{
	return is_current(r, &r->history[r->standing]);
}

size_t revocation_find_first_undone(const struct revocation *r)
{
	size_t first = 0; /* the current one, if the plan voids none */

	for (size_t i = 0; i < r->history_count; i++)
		if (r->history[i].is_voided && wall_cmp(r->history[i].issued_at, r->history[first].issued_at) <= 0)
			first = i;
	return first;
}

static bool has_entry(const struct revocation *r, const uint8_t hash[SNAPSHOT_HASH_BYTES])
{
	for (size_t i = 0; i < r->history_count; i++)
		if (memcmp(r->history[i].hash, hash, SNAPSHOT_HASH_BYTES) == 0)
			return true;
	return false;
}

bool revocation_has_evidence(const struct revocation *r, const struct revocation_evidence *e)
{
	const bool names_parent = e->chain.is_given && !e->chain.is_first;

	if (names_parent && !has_entry(r, e->chain.prev))
		return false;
	if (e->was_healthy)
		return true;
	/* The snapshot may be a fork that was given to this node while it was cut off. */
	return e->reaches_voters && (names_parent || e->was_published_here);
}

size_t revocation_get_limit(const struct revocation *r)
{
	return r->revoked ? REVOKED_KEYS_MAX : RESET_REVOKED_MAX;
}

bool revocation_is_known(const struct revocation *r)
{
	return find_admin(r) < r->revoked_count;
}

struct reset revocation_sign_key(const struct revocation *r, const struct key_pair *system)
{
	const struct reset last = {.number = r->current->reset.number};
	struct reset reset = reset_after(&last, (wall_t){.sec = END_OF_TIME_SEC}, r->current->hash);

	(void)reset_revoke(&reset, &r->admin); /* revocation_sign() reports an unsuitable key */
	reset_sign(&reset, r->current->cluster_id, system);
	return reset;
}

/* Returns a reset with the current number and the keys that the next one repeats. */
static struct reset select_repeated_keys(const struct revocation *r)
{
	struct reset last = {.number = r->current->reset.number};
	const struct revocation_entry *standing = &r->history[r->standing];
	size_t first = r->revoked_count, room = RESET_REVOKED_MAX - 1;
	struct key_public former;

	if (!r->revoked)
		return r->current->reset;
	if (reset_get_former_key(&r->current->reset, &former))
		reset_put_former_key(&last, &former);
	/* The standing snapshot is exempt only from the revocations that its reset names. */
	if (standing->is_revoked && !peer_id_eq(&standing->issuer, &r->admin))
		room -= reset_revoke(&last, &standing->issuer);
	for (; first > 0 && room > 0; first--)
		if (!reset_is_revoked(&last, &r->revoked[first - 1]))
			room -= !peer_id_eq(&r->revoked[first - 1], &r->admin);
	for (size_t i = first; i < r->revoked_count; i++)
		(void)reset_revoke(&last, &r->revoked[i]); /* they fit */
	return last;
}

enum revocation_result revocation_sign(const struct revocation *r, const struct key_pair *system,
	struct snapshot *standing)
{
	const struct reset last = select_repeated_keys(r);
	struct reset reset = reset_after(&last, standing->issued_at, standing->hash);

	assert(r->standing < r->history_count);
	if (r->revoked_count >= REVOKED_KEYS_MAX && find_admin(r) == r->revoked_count)
		return REVOCATION_TOO_MANY_ADMINS;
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
