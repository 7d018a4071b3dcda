/* SPDX-License-Identifier: Apache-2.0 */
/* accept_queue.c: stores accepted snapshots one at a time, and drops the pending ones that have become invalid. */
#include "proto/membership/accept_private.h"

#include "proto/membership/described.h"
#include "proto/membership/lost_change.h"

#define STORE_FAILED "not stored: the database failed"

void accept_verdict(struct accept *a, uint64_t token, enum snapshot_reason reason, bool unchanged,
	const char *error)
{
	if (token)
		membership_emit(a->o.events, MEMBERSHIP_VERDICT, NULL)->u.verdict = (struct membership_verdict){
			.token = token, .applied = !error, .unchanged = unchanged, .reason = reason, .error = error};
}

/* Answers everyone who asked about it, and forgets it. */
static void answer_all(
	struct accept *a, struct judged *j, enum snapshot_reason reason, const char *error)
{
	for (size_t i = 0; j && i < j->token_count; i++)
		accept_verdict(a, j->tokens[i], reason, i > 0 && !error, error);
	judged_free(j);
}

static void begin_store(struct accept *a, struct judged *j)
{
	struct members *m = a->o.members;
	struct snapshot_stamp stamp = snapshot_stamp(&j->s);
	struct membership_event *e;

	assert(!m->storing);
	/* Whatever way it took: nothing gets to the disk that is not above all before it. */
	assert(members_place(m, &stamp) == MEMBERS_NEWER);
	described_inherit(m, &j->s);
	m->storing = j;
	e = membership_emit(a->o.events, MEMBERSHIP_STORE_SNAPSHOT, &j->from);
	e->u.store.token = ++m->store_token;
	e->u.store.snapshot = &j->s;
	e->u.store.source = j->source;
}

void accept_commit(struct accept *a, struct judged *j, mono_t now)
{
	struct members *m = a->o.members;

	if (!m->storing && !m->waiting && members_may_apply(m, &j->s.issuer, now)) {
		begin_store(a, j);
		return;
	}
	if (m->waiting) {
		lost_change_check(a->o.lost, &j->s, &m->waiting->s, now);
		answer_all(a, m->waiting, SNAPSHOT_STALE, snapshot_reason_text(SNAPSHOT_STALE));
	}
	m->waiting = j;
	membership_advance_timer(a->o.events, MEMBERSHIP_TIMER_APPLY, mono_max(now, members_apply_at(m, &j->s.issuer)));
}

void accept_next(struct accept *a, mono_t now)
{
	struct members *m = a->o.members;
	struct judged *j = m->waiting;

	if (!j || m->storing)
		return;
	if (!members_may_apply(m, &j->s.issuer, now)) {
		membership_set_timer(a->o.events, MEMBERSHIP_TIMER_APPLY, members_apply_at(m, &j->s.issuer));
		return;
	}
	m->waiting = NULL;
	begin_store(a, j);
}

/* A list is in force: what was gathered while there was none, or is not above it, has no business any
 * more. */
static void drop_outdated(struct accept *a)
{
	struct members *m = a->o.members;
	struct snapshot_stamp late = {0};

	assert(m->has_held);
	answer_all(a, m->join, SNAPSHOT_STALE, snapshot_reason_text(SNAPSHOT_STALE));
	m->join = NULL;
	if (m->late)
		late = snapshot_stamp(&m->late->s);
	if (!m->late || members_place(m, &late) == MEMBERS_NEWER)
		return;
	answer_all(a, m->late, SNAPSHOT_STALE, snapshot_reason_text(SNAPSHOT_STALE));
	m->late = NULL;
}

static void drop_pending(
	struct accept *a, bool (*must_drop)(const struct members *, const struct snapshot *), enum snapshot_reason why)
{
	struct members *m = a->o.members;
	struct judged **slots[] = {&m->join, &m->late, &m->waiting};

	for (size_t i = 0; i < sizeof(slots) / sizeof(slots[0]); i++) {
		if (!*slots[i] || !must_drop(m, &(*slots[i])->s))
			continue;
		answer_all(a, *slots[i], why, snapshot_reason_text(why));
		*slots[i] = NULL;
	}
}

static bool has_revoked_basis(const struct members *m, const struct snapshot *s)
{
	return members_refuses_basis(m, s, &s->reset);
}

void accept_drop_revoked(struct accept *a)
{
	drop_pending(a, members_refuses, SNAPSHOT_ISSUER_REVOKED);
	drop_pending(a, has_revoked_basis, SNAPSHOT_BASIS);
}

static bool has_untrusted_key(const struct members *m, const struct snapshot *s)
{
	return key_policy_refuses_proof(members_key_policy(m), s);
}

void accept_set_system_keys(struct accept *a, const struct system_keys *keys)
{
	a->o.members->system = *keys;
	members_find_current_key(a->o.members);
	drop_pending(a, has_untrusted_key, SNAPSHOT_PROOF_SIGNATURE);
}

bool accept_is_storing(const struct accept *a, uint64_t token)
{
	return a->o.members->storing && token == a->o.members->store_token;
}

void accept_store_failed(struct accept *a, mono_t now)
{
	struct judged *j = a->o.members->storing;

	assert(j);
	a->o.members->storing = NULL;
	membership_alert(a->o.events, "storage_failed", NULL,
		"a new membership snapshot could not be stored and was not applied");
	answer_all(a, j, SNAPSHOT_OK, STORE_FAILED);
	accept_next(a, now);
}

const struct snapshot *accept_stored(struct accept *a, wall_t wall)
{
	assert(!a->stored);
	a->stored = members_commit(a->o.members, &a->replaced, wall);
	drop_outdated(a);
	drop_pending(a, has_untrusted_key, SNAPSHOT_PROOF_SIGNATURE);
	if (snapshot_is_later_generation(&a->o.members->held, &a->replaced))
		a->o.members->lacks_key = false;
	return &a->replaced;
}

void accept_applied(struct accept *a, mono_t now)
{
	struct members *m = a->o.members;

	assert(a->stored);
	if (m->held.is_kept) /* other members may have a copy with its description */
		membership_advance_timer(a->o.events, MEMBERSHIP_TIMER_SYNC, now);
	lost_change_check(a->o.lost, &m->held, &a->replaced, now);
	snapshot_deinit(&m->before);
	buf_deinit(&a->replaced.raw);
	m->before = a->replaced;
	a->replaced = (struct snapshot){0};
	answer_all(a, a->stored, SNAPSHOT_OK, NULL);
	a->stored = NULL;
	accept_next(a, now);
}
