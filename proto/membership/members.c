/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/members.h"

#include "proto/base/mem.h"
#include <assert.h>
#include <stdlib.h>

struct judged *judged_new(struct snapshot *take_s, enum snapshot_source source,
	const struct peer_id *from, uint64_t token)
{
	struct judged *j = xcalloc(1, sizeof(*j));

	assert(take_s->member_count > 0);
	j->s = *take_s;
	*take_s = (struct snapshot){0};
	j->source = source;
	if (from)
		j->from = *from;
	(void)judged_add_token(j, token); /* the first always fits */
	return j;
}

void judged_free(struct judged *j)
{
	if (!j)
		return;
	snapshot_deinit(&j->s);
	free(j);
}

bool judged_add_token(struct judged *j, uint64_t token)
{
	if (!token)
		return true;
	if (j->token_count >= MEMBERS_TOKENS_MAX)
		return false;
	j->tokens[j->token_count++] = token;
	return true;
}

void members_deinit(struct members *m)
{
	snapshot_deinit(&m->held);
	snapshot_deinit(&m->before);
	judged_free(m->join);
	judged_free(m->late);
	judged_free(m->waiting);
	judged_free(m->storing);
	revoked_keys_deinit(&m->revoked);
	*m = (struct members){0};
}

bool members_is_agreed_voter(const struct members *m, const struct peer_id *peer)
{
	for (size_t i = 0; i < m->agreed_count; i++)
		if (peer_id_eq(&m->agreed[i], peer))
			return true;
	return false;
}

static int order(const struct snapshot_stamp *s, const struct judged *j)
{
	struct snapshot_stamp other = snapshot_stamp(&j->s);

	return snapshot_stamp_cmp(s, &other);
}

/* Pending snapshots are newer than the current one, and each is newer than those ahead of it in the queue. */
void members_check(const struct members *m)
{
	struct snapshot_stamp held = m->has_held ? snapshot_stamp(&m->held) : (struct snapshot_stamp){0};
	const struct judged *way[] = {m->join, m->late, m->waiting, m->storing};
	struct snapshot_stamp storing = m->storing ? snapshot_stamp(&m->storing->s) : held;

	assert(m->has_held == (m->held.member_count > 0));
	/* The floor differs from the current snapshot only if that snapshot was lost. */
	assert(snapshot_stamp_cmp(&m->floor, &held) >= 0);
	assert(!m->has_held || snapshot_stamp_cmp(&m->floor, &held) == 0);
	assert(!m->storing || order(&m->floor, m->storing) <= 0);
	assert(!m->waiting || order(&storing, m->waiting) < 0);
	assert(!m->join || !m->has_held);
	assert(!m->late || order(&held, m->late) < 0);
	assert(m->issuer_count <= MEMBERS_ISSUERS_MAX);
	for (size_t i = 0; i < 4; i++)
		assert(!way[i] || (way[i]->token_count <= MEMBERS_TOKENS_MAX && way[i]->s.member_count > 0));
}

enum members_place members_place(const struct members *m, const struct snapshot_stamp *s)
{
	struct snapshot_stamp held;
	int c = snapshot_stamp_cmp(s, &m->floor);

	if (m->has_held) {
		held = snapshot_stamp(&m->held);
		if (snapshot_stamp_cmp(s, &held) == 0)
			return MEMBERS_IS_HELD;
	}
	if (c < 0 || (c == 0 && m->has_held))
		return MEMBERS_STALE;
	if (m->storing && order(s, m->storing) <= 0)
		return order(s, m->storing) ? MEMBERS_STALE : MEMBERS_IS_STORING;
	if (m->waiting && order(s, m->waiting) <= 0)
		return order(s, m->waiting) ? MEMBERS_STALE : MEMBERS_IS_WAITING;
	return MEMBERS_NEWER;
}

const struct snapshot *members_conflict(const struct members *m, const struct snapshot *s)
{
	if (m->has_held && snapshot_is_conflict(&m->held, s))
		return &m->held;
	if (m->storing && snapshot_is_conflict(&m->storing->s, s))
		return &m->storing->s;
	if (m->waiting && snapshot_is_conflict(&m->waiting->s, s))
		return &m->waiting->s;
	return NULL;
}

bool members_conflict_is_told(const struct members *m, const uint8_t hash[SNAPSHOT_HASH_BYTES])
{
	size_t kept = m->conflict_count < MEMBERS_CONFLICTS_MAX ? m->conflict_count
								: MEMBERS_CONFLICTS_MAX;

	for (size_t i = 0; i < kept; i++)
		if (memcmp(m->conflicts[i], hash, SNAPSHOT_HASH_BYTES) == 0)
			return true;
	return false;
}

bool members_conflict_is_new(struct members *m, const uint8_t hash[SNAPSHOT_HASH_BYTES])
{
	if (members_conflict_is_told(m, hash))
		return false;
	memcpy(m->conflicts[m->conflict_count++ % MEMBERS_CONFLICTS_MAX], hash,
		SNAPSHOT_HASH_BYTES);
	return true;
}

static size_t find_issuer(const struct members *m, const struct peer_id *issuer)
{
	size_t i = 0;

	while (i < m->issuer_count && !peer_id_eq(&m->issuers[i].issuer, issuer))
		i++;
	return i;
}

bool members_may_apply(struct members *m, const struct peer_id *issuer, mono_t now)
{
	size_t i = find_issuer(m, issuer);

	if (i == m->issuer_count) {
		if (i == MEMBERS_ISSUERS_MAX) {
			i = 0;
			for (size_t k = 1; k < m->issuer_count; k++)
				if (mono_before(
					    m->issuers[k].rate.full_at, m->issuers[i].rate.full_at))
					i = k;
		} else {
			m->issuer_count++;
		}
		assert(i < MEMBERS_ISSUERS_MAX);
		m->issuers[i].issuer = *issuer;
		m->issuers[i].rate = (struct bucket){0};
	}
	return bucket_take(&m->issuers[i].rate, MEMBERS_APPLY_BURST, MEMBERS_APPLY_MS, now);
}

mono_t members_apply_at(const struct members *m, const struct peer_id *issuer)
{
	size_t i = find_issuer(m, issuer);

	if (i == m->issuer_count)
		return MONO_ZERO;
	return bucket_ready(&m->issuers[i].rate, MEMBERS_APPLY_BURST, MEMBERS_APPLY_MS);
}

struct key_policy members_key_policy(const struct members *m)
{
	return (struct key_policy){.system = &m->system,
		.current_key = m->current_key,
		.revoked = &m->revoked,
		.current = m->has_held ? &m->held : NULL};
}

bool members_is_revoked(const struct members *m, const struct peer_id *admin)
{
	return key_policy_is_revoked(members_key_policy(m), admin);
}

bool members_refuses(const struct members *m, const struct snapshot *s)
{
	return key_policy_refuses_issuer(members_key_policy(m), s, &s->reset);
}

bool members_refuses_basis(const struct members *m, const struct snapshot *s, const struct reset *r)
{
	return key_policy_refuses_basis(members_key_policy(m), s, r);
}

bool members_has_newer_basis(const struct members *m, const struct snapshot *s)
{
	if (m->waiting)
		return snapshot_has_older_basis(s, &m->waiting->s);
	if (m->storing)
		return snapshot_has_older_basis(s, &m->storing->s);
	return m->has_held && snapshot_has_older_basis(s, &m->held);
}

const struct key_public *members_system_key(const struct members *m)
{
	return key_policy_get_system_key(members_key_policy(m));
}

const struct key_public *members_select_system_key(const struct members *m, const struct snapshot *s)
{
	return key_policy_select_system_key(members_key_policy(m), s);
}

void members_find_current_key(struct members *m)
{
	const struct key_public *key = system_keys_select(&m->system, 0, &m->held.proof);

	m->current_key = key ? system_keys_find(&m->system, key) : 0;
}

void members_raise_floor(struct members *m, const struct snapshot_stamp *s)
{
	if (snapshot_stamp_cmp(s, &m->floor) > 0)
		m->floor = *s;
}

struct judged *members_commit(struct members *m, struct snapshot *ret_old, wall_t wall)
{
	struct judged *j = m->storing;
	struct snapshot_stamp stamp;

	assert(j);
	m->storing = NULL;
	stamp = snapshot_stamp(&j->s);
	/* Only what is above the floor, or the floor's own lost list, ever gets here. */
	assert(snapshot_stamp_cmp(&stamp, &m->floor) >= 0);
	*ret_old = m->held;
	m->held = j->s;
	j->s = (struct snapshot){0};
	m->has_held = true;
	members_find_current_key(m);
	m->held_source = j->source;
	m->held_from = j->from;
	m->applied_at = wall;
	members_raise_floor(m, &stamp);
	return j;
}
