/* SPDX-License-Identifier: Apache-2.0 */
/* roles.c: the lease module's copy of the membership: who votes, and who may only hold leases. */
#include "proto/lease/internal.h"

static int compare_ids(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

static bool contains(const struct peer_id *ids, size_t count, const struct peer_id *id)
{
	return count > 0 && bsearch(id, ids, count, sizeof(*id), compare_ids) != NULL;
}

bool lease_is_voting(const struct leases *l, const struct peer_id *id)
{
	return contains(l->members, l->member_count, id);
}

bool lease_is_non_voting(const struct leases *l, const struct peer_id *id)
{
	return contains(l->non_voting, l->non_voting_count, id);
}

bool lease_is_member(const struct leases *l, const struct peer_id *id)
{
	return lease_is_voting(l, id) || lease_is_non_voting(l, id);
}

bool lease_is_duplicate(const struct leases *l, const struct peer_id *id)
{
	for (size_t i = 0; i < l->duplicate_count; i++)
		if (peer_id_eq(&l->duplicates[i], id))
			return true;
	return false;
}

struct electorate lease_electorate(const struct leases *l)
{
	const struct voter_set *set = &voters_get_config(l)->voters;

	if (set->count > 0)
		return (struct electorate){set->ids, set->count, set->count};
	return (struct electorate){l->members, l->member_count, l->listed_count};
}

bool lease_is_quorum(const struct leases *l, size_t votes)
{
	return quorum_of(votes, lease_electorate(l).size).is_reached;
}

bool leases_need_conn(const struct leases *l, const struct peer_id *peer, mono_t now)
{
	if (l->non_voting_count == 0)
		return leases_are_used(l, now);
	if (!lease_is_voting(l, peer) && !leases_is_voter(l, peer))
		return false;
	if (!mirror_is_needed(l))
		return true;
	if (wants_count(l) + value_ops_count(l) > 0)
		return true;
	if (lease_runs_service(l)) /* it takes no order from its neighbours */
		return true;
	return l->non_voting_count <= LEASES_MIRRORS_MAX;
}

static struct peer_id *list_role(const struct snapshot *s, bool is_non_voting, size_t *ret_count)
{
	struct peer_id *ids = xcalloc((is_non_voting ? s->non_voting_count : snapshot_voter_count(s)) + 1, sizeof(*ids));
	size_t found = 0, count = 0;

	for (size_t i = 0; i < s->member_count; i++)
		if (s->members[i].is_non_voting == is_non_voting && !peer_id_is_none(&s->members[i].peer))
			ids[found++] = s->members[i].peer;
	qsort(ids, found, sizeof(*ids), compare_ids);
	for (size_t i = 0; i < found; i++)
		if (count == 0 || !peer_id_eq(&ids[count - 1], &ids[i]))
			ids[count++] = ids[i];
	*ret_count = count;
	return ids;
}

bool lease_read_snapshot(struct leases *l, const struct snapshot *held)
{
	const struct snapshot none = {0}, *s = held ? held : &none;
	struct peer_id *before = l->members;
	size_t count = l->member_count;
	bool has_changed;

	l->stamp = snapshot_stamp(s);
	l->list = lease_list_of(s);
	l->is_first_list = s->chain.is_given && s->chain.is_first;
	l->is_later_list = s->chain.is_given && !s->chain.is_first;
	if (s->basis) { /* it follows its basis, whatever chain the limited key has signed */
		l->is_first_list = false;
		l->is_later_list = true;
	}
	l->basis_ms = wall_to_unsigned_ms(snapshot_basis(s)->issued_at);
	l->is_limited = s->basis != NULL;
	l->listed_count = snapshot_voter_count(s);
	l->members = list_role(s, false, &l->member_count);
	free(l->non_voting);
	l->non_voting = list_role(s, true, &l->non_voting_count);
	l->is_non_voting = lease_is_non_voting(l, &l->self);
	assert(l->member_count > 0 || !l->is_non_voting); /* snapshot_check() refuses a snapshot without a voter */
	has_changed = count != l->member_count || (count > 0 && memcmp(before, l->members, count * sizeof(*before)) != 0);
	free(before);
	return has_changed;
}
