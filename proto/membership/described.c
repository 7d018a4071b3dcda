/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/described.h"

static bool has_same_hash(const struct snapshot *a, const struct snapshot *b)
{
	return memcmp(a->hash, b->hash, sizeof(a->hash)) == 0;
}

/* A former admin can still sign another description for a snapshot of theirs that stays current. */
static bool is_vouched_for(
	const struct members *m, const struct snapshot *s, const struct membership_conn *from, wall_t wall)
{
	if (key_policy_can_still_sign(members_key_policy(m), s, wall))
		return true;
	if (from && snapshot_is_voter(s, from->peer))
		return true;
	if (!m->has_held)
		return !from;
	/* The owner of the system key hands in a revocation. */
	return s->reset.number > m->held.reset.number && (!from || from->role != MEMBERSHIP_ROLE_MEMBER);
}

bool described_check(const struct members *m, struct snapshot *s, const struct membership_conn *from, wall_t wall)
{
	if (!snapshot_check_description(s))
		return false;
	if (s->description.body && !is_vouched_for(m, s, from, wall))
		snapshot_copy_description(s, NULL);
	return true;
}

/* `ours` supplies the proof and the reset, because the hash does not cover those of `s`. */
static bool complete(const struct members *m, struct snapshot *ours, struct snapshot *s,
	const struct membership_conn *from, wall_t wall)
{
	if (ours->description.body || !s->description.body || !has_same_hash(ours, s))
		return false;
	if (!is_vouched_for(m, ours, from, wall))
		return false;
	if (!snapshot_check_description(s))
		return false;
	snapshot_copy_description(ours, s);
	return true;
}

/* No admin has signed a kept description for this snapshot, so it is only a reason not to begin a new one. */
static void note_keeper(struct members *m, const struct snapshot *s, const struct membership_conn *from)
{
	if (!from || !s->is_kept)
		return;
	if (m->has_held && (m->held.granted || snapshot_cmp(s, &m->held) < 0))
		return;
	if (snapshot_is_voter(m->has_held ? &m->held : s, from->peer))
		m->keeper = *from->peer;
}

void described_learn(struct members *m, struct membership_events *events, struct snapshot *s,
	const struct membership_conn *from, wall_t wall)
{
	struct judged *const pending[] = {m->join, m->late, m->waiting};
	struct membership_event *e;

	note_keeper(m, s, from);
	for (size_t i = 0; i < sizeof(pending) / sizeof(pending[0]); i++)
		if (pending[i])
			(void)complete(m, &pending[i]->s, s, from, wall);
	if (!m->has_held || m->storing || !complete(m, &m->held, s, from, wall))
		return;
	e = membership_emit(events, MEMBERSHIP_STORE_SNAPSHOT, NULL);
	e->u.store.snapshot = &m->held;
	e->u.store.source = m->held_source;
	(void)membership_emit(events, MEMBERSHIP_DESCRIPTION, NULL);
}

void described_inherit(const struct members *m, struct snapshot *next)
{
	const bool is_same = m->has_held && has_same_hash(next, &m->held);
	/* A new reset may undo the snapshot that has brought the present description. */
	const bool may_keep = is_same || (m->has_held && next->reset.number == m->held.reset.number);

	if (is_same && m->held.description.body)
		snapshot_copy_description(next, &m->held);
	snapshot_inherit_description(next, may_keep ? m->held.granted : NULL);
}
