/* SPDX-License-Identifier: Apache-2.0 */
/* value_copy.c: copies the stored values to a voter of a new epoch, or to one that lost its state (L-14).
 *
 * The values travel in the replies of the FETCH round that also carries the promises. */
#include "proto/lease/value/values_private.h"

/* ---- the state of the copy ---- */

void value_copy_describe(const struct leases *l, struct voters_message *m)
{
	m->values_epoch = l->values->epoch;
	m->has_amnesia = l->values->has_amnesia;
}

void value_copy_load(struct leases *l, const struct voters_message *record)
{
	l->values->epoch = record->values_epoch;
	l->values->has_amnesia |= record->has_amnesia;
}

void value_copy_start(struct leases *l, mono_t now)
{
	if (!l->values->has_amnesia)
		return;
	l->values->epoch = 0;
	l->values->is_from_backup = voters_get_config(l)->epoch > 0;
	l->values->copy_after = mono_add_ms(now, VALUES_ROUND_MS + VALUES_ROUND_MS / 10);
}

void value_copy_forget(struct leases *l)
{
	l->values->epoch = 0;
	l->values->copy_state = VALUE_COPY_IDLE;
	l->values->has_amnesia = true;
}

void value_copy_enter_epoch(struct leases *l, bool ends_amnesia)
{
	l->values->copy_state = VALUE_COPY_IDLE;
	if (ends_amnesia)
		l->values->has_amnesia = false;
}

bool value_copy_has_amnesia(const struct leases *l)
{
	return l->values->has_amnesia;
}

bool value_copy_is_blocked(const struct leases *l)
{
	return l->values->copy_state == VALUE_COPY_BLOCKED;
}

bool value_copy_is_storing(const struct leases *l)
{
	return l->values->copy_state == VALUE_COPY_STORING;
}

bool value_copy_is_missing(const struct leases *l)
{
	if (l->values->epoch == voters_get_config(l)->epoch)
		return false;
	return voter_set_has(&voters_get_config(l)->voters, &l->self);
}

bool value_copy_is_wanted(const struct leases *l)
{
	if (!value_copy_is_missing(l))
		return false;
	return voters_are_known(l);
}

bool value_copy_is_due(const struct leases *l, mono_t began)
{
	if (mono_before(began, l->values->copy_after))
		return false;
	return value_copy_is_wanted(l);
}

/* ---- fetching ---- */

void value_copy_export(const struct leases *l, struct voters_message *m)
{
	m->values = xcalloc(l->values->slot_count + 1, sizeof(*m->values));
	list_each (node, &l->values->slots)
		m->values[m->value_count++] = list_entry(node, struct value_slot, node)->record;
}

bool value_copy_merge(struct leases *l, const struct voters_message *m)
{
	bool fits = true;

	for (size_t i = 0; i < m->value_count; i++)
		fits &= values_merge(l, &m->values[i]);
	return fits;
}

static bool is_amnesic(const struct round *r, const struct round_peer *p)
{
	(void)r;
	return p->has_amnesia;
}

static bool is_intact(const struct round *r, const struct round_peer *p)
{
	return !is_amnesic(r, p) && p->gave_values;
}

/* Asking it again would bring nothing more. */
static bool is_exhausted(const struct round *r, const struct round_peer *p)
{
	return is_amnesic(r, p) || is_intact(r, p);
}

static struct quorum count_sources(const struct round *r, const struct voter_set *set, reply_test *test)
{
	return round_count(r, set->ids, set->count, test);
}

static uint64_t newest_copy(const struct round *r)
{
	uint64_t epoch = 0;

	for (size_t i = 0; i < r->peer_count; i++) {
		const struct round_peer *p = &r->peers[i];

		if (p->outcome != PEER_REPLIED)
			continue;
		if (p->gave_values)
			epoch = max_u64(epoch, p->values_epoch);
	}
	return epoch;
}

static bool has_asked_all(const struct round *r, mono_t now)
{
	if (!r->is_complete)
		return false;
	return round_is_over(r, now);
}

static bool has_previous_quorum(const struct voter_config *c, const struct round *r)
{
	if (!count_sources(r, &c->previous, is_intact).overlaps_all)
		return false;
	if (!count_sources(r, &c->previous, is_exhausted).is_reached)
		return false;
	/* One source must have the values of the epoch before the previous one. */
	return newest_copy(r) == c->previous_epoch;
}

/* Could no further reply bring more values? */
static bool are_sources_exhausted(const struct leases *l, mono_t now)
{
	const struct voter_config *c = voters_get_config(l);
	const struct round *r = voters_get_round(l);

	if (count_sources(r, &c->voters, is_exhausted).votes < c->voters.count)
		return false;
	if (count_sources(r, &c->previous, is_exhausted).votes == c->previous.count)
		return true;
	/* Silent previous voters are waited for, unless a majority has lost its state since the import. */
	if (!count_sources(r, &c->voters, is_amnesic).is_reached)
		return false;
	if (voters_must_import(l))
		return false;
	return has_asked_all(r, now);
}

/* A reset has no previous voters, and takes what it can get from a quorum of the present ones. */
static bool has_enough_for_reset(const struct voter_config *c, const struct round *r, mono_t now)
{
	if (!has_asked_all(r, now))
		return false;
	return count_sources(r, &c->voters, is_exhausted).is_reached;
}

/* Do the replies include everything that was confirmed before this epoch? */
static bool has_earlier_values(const struct leases *l, mono_t now)
{
	const struct voter_config *c = voters_get_config(l);
	const struct round *r = voters_get_round(l);

	if (newest_copy(r) >= c->epoch)
		return true;
	if (c->previous.count == 0)
		return has_enough_for_reset(c, r, now);
	if (has_previous_quorum(c, r))
		return true;
	return are_sources_exhausted(l, now);
}

static struct quorum count_other_voters(const struct leases *l, reply_test *test)
{
	const struct voter_set *voters = &voters_get_config(l)->voters;
	const struct round *r = voters_get_round(l);
	size_t own = round_count(r, &l->self, 1, test).votes;

	assert(voter_set_has(voters, &l->self)); /* only a voter lacks a copy */
	return quorum_of(count_sources(r, voters, test).votes - own, voters->count);
}

/* Do the replies include one other voter of every quorum that this node may have been part of? */
static bool has_forgotten_values(const struct leases *l)
{
	if (count_other_voters(l, is_intact).overlaps_all)
		return true;
	/* There is no further source. */
	return count_other_voters(l, is_exhausted).votes == voters_get_config(l)->voters.count - 1;
}

static bool is_copy_complete(const struct leases *l, mono_t now)
{
	if (!has_earlier_values(l, now))
		return false;
	if (l->values->has_amnesia)
		return has_forgotten_values(l);
	return true;
}

/* A write since the backups is lost if none of its voters is intact. A voter that finishes later copies this record. */
static void record_restore(struct leases *l, wall_t wall)
{
	const uint64_t ms = max_u64(wall_to_unsigned_ms(wall), 1);
	const struct value_record record = {
		.name = LEASE_VALUE_RESTORED, .promised = {ms, 1}, .accepted = {ms, 1}, .value.writer = ms};

	if (!l->values->is_from_backup || !l->values->has_amnesia)
		return;
	if (count_other_voters(l, is_intact).overlaps_all)
		return;
	(void)values_merge(l, &record); /* LEASES_COPIES_MAX leaves room */
}

void value_copy_check_round(struct leases *l, wall_t wall, mono_t now)
{
	const struct round *r = voters_get_round(l);
	struct values *v = l->values;

	/* L-14: only the replies to a fetch of this epoch come from voters that have left the previous one. */
	assert(r->kind == VOTERS_FETCH);
	assert(r->epoch == voters_get_config(l)->epoch);
	if (v->copy_state == VALUE_COPY_STORING)
		return;
	if (!value_copy_is_due(l, r->began))
		return;
	if (is_copy_complete(l, now)) {
		v->copy_state = VALUE_COPY_STORING;
		record_restore(l, wall);
		values_store(l);
	} else if (has_asked_all(r, now)) {
		v->copy_state = VALUE_COPY_BLOCKED;
	}
}

bool value_copy_finish(struct leases *l)
{
	struct values *v = l->values;

	if (v->copy_state != VALUE_COPY_STORING)
		return false;
	assert(value_copy_is_missing(l)); /* L-14: this voter answers nothing until the copy is on disk */
	if (!values_are_stored(l))
		return false;
	v->copy_state = VALUE_COPY_IDLE;
	v->has_amnesia = v->is_from_backup = false;
	v->epoch = voters_get_config(l)->epoch;
	voters_mark_changed(l);
	return true;
}
