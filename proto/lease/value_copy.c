/* SPDX-License-Identifier: Apache-2.0 */
/* value_copy.c: copies the stored values to a voter of a new epoch, or to one that lost its state (L-14).
 *
 * The values travel in the replies of the FETCH round that also carries the promises. */
#include "proto/lease/internal.h"

bool value_copy_is_missing(const struct leases *l)
{
	return l->values.epoch != l->voters.config.epoch && voter_set_has(&l->voters.config.voters, &l->self);
}

bool value_copy_is_due(const struct leases *l, mono_t began)
{
	return value_copy_is_missing(l) && (l->voters.standing == VOTER_KNOWN || l->voters.is_recovered) &&
	       mono_reached(l->values.copy_after, began);
}

void value_copy_export(const struct leases *l, struct voters_message *m)
{
	m->values = xcalloc(l->values.slot_count + 1, sizeof(*m->values));
	list_each (node, &l->values.slots)
		m->values[m->value_count++] = list_entry(node, struct value_slot, node)->record;
}

bool value_copy_merge(struct leases *l, const struct voters_message *m)
{
	bool fits = true;

	for (size_t i = 0; i < m->value_count; i++)
		fits &= values_merge(l, &m->values[i]);
	return fits;
}

/* The replies from one set of voters. */
struct tally {
	size_t intact, amnesic;
};

static struct tally count_sources(const struct round *r, const struct voter_set *set, const struct peer_id *except)
{
	struct tally t = {0};

	for (size_t i = 0; i < set->count; i++) {
		const struct round_peer *p = round_reply_of(r, &set->ids[i]);

		if (!p || (except && peer_id_eq(&p->id, except)))
			continue;
		t.intact += p->gave_values && !p->has_amnesia;
		t.amnesic += p->has_amnesia;
	}
	return t;
}

static uint64_t newest_copy(const struct round *r)
{
	uint64_t epoch = 0;

	for (size_t i = 0; i < r->peer_count; i++)
		if (r->peers[i].outcome == PEER_REPLIED && r->peers[i].gave_values)
			epoch = max_u64(epoch, r->peers[i].values_epoch);
	return epoch;
}

/* Do the replies include everything that was confirmed before this epoch? */
static bool has_earlier_values(const struct leases *l, bool has_asked_all)
{
	const struct voter_config *c = &l->voters.config;
	const struct round *r = &l->voters.round;
	struct tally before = count_sources(r, &c->previous, NULL), present = count_sources(r, &c->voters, NULL);
	size_t quorum = members_quorum(c->voters.count);
	uint64_t newest = newest_copy(r);

	if (newest >= c->epoch)
		return true;
	if (c->previous.count == 0) /* a reset takes what it can get */
		return has_asked_all && present.intact + present.amnesic >= quorum;
	/* One source must have the values of the epoch before the previous one. */
	if (before.intact >= members_quorum(c->previous.count) && newest == c->previous_epoch)
		return true;
	if (present.intact + present.amnesic < c->voters.count)
		return false;
	/* Nothing more can be had: every source has answered, or a majority has lost its state. */
	return before.intact + before.amnesic == c->previous.count ||
	       (present.amnesic >= quorum && has_asked_all && !voters_must_import(l));
}

/* Do they include one other voter of every quorum that this node may have been part of? */
static bool has_forgotten_values(const struct leases *l)
{
	const struct voter_set *voters = &l->voters.config.voters;
	struct tally others = count_sources(&l->voters.round, voters, &l->self);

	return others.intact > voters->count - members_quorum(voters->count) ||
	       others.intact + others.amnesic == voters->count - 1;
}

void value_copy_check_round(struct leases *l, mono_t now)
{
	const struct round *r = &l->voters.round;
	bool has_asked_all = r->is_complete && round_is_over(r, now);
	struct values *v = &l->values;

	if (!value_copy_is_due(l, r->began) || v->is_storing)
		return;
	if (has_earlier_values(l, has_asked_all) && (!v->has_amnesia || has_forgotten_values(l))) {
		v->is_storing = true;
		v->is_blocked = false;
		values_store(l);
	} else if (has_asked_all) {
		v->is_blocked = true;
	}
}

bool value_copy_finish(struct leases *l)
{
	struct values *v = &l->values;

	if (!v->is_storing || !values_are_stored(l))
		return false;
	v->is_storing = v->has_amnesia = false;
	v->epoch = l->voters.config.epoch;
	voters_mark_changed(l);
	return true;
}
