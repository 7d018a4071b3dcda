/* SPDX-License-Identifier: Apache-2.0 */
/* view.c: what this node knows about each lease, for the control socket. */
#include "proto/base/text.h"
#include "proto/lease/internal.h"

size_t leases_held(const struct leases *l)
{
	size_t count = 0;

	list_each (node, &l->wants.all) {
		const struct want *w = list_entry(node, struct want, node);

		count += want_is_held(w) && strcmp(w->name, LEASE_RESTART) != 0 && !extension_is_granted(l, w);
	}
	return count;
}

bool leases_holds(const struct leases *l, const char *name, mono_t now)
{
	const struct want *w = want_find(l, name);

	return w && want_is_held(w) && mono_before(now, w->until);
}

static bool is_waiting(const struct lease_name *n, const struct waiter *w, mono_t now)
{
	return mono_before(now, w->until) && !(name_shows_holder(n, now) && peer_id_eq(&w->peer, &n->promise.holder));
}

static void view_as_voter(const struct lease_name *n, mono_t now, struct leases_view *ret)
{
	const struct waiter *first = voter_first_waiter(n, NULL, now);

	ret->token = n->granted ? n->granted : n->token;
	if (name_shows_holder(n, now)) {
		ret->holder = n->promise.holder;
		ret->token = n->promise.token;
		ret->left_ms = mono_since_ms(n->promise.end, now);
	} else if (first && first->why != LEASES_WHY_HELD) {
		ret->why = first->why;
	}
	for (size_t i = 0; i < n->waiter_count; i++)
		ret->waiting += is_waiting(n, &n->waiters[i], now);
}

/* Do the candidate's last answers name a holder, which has not given the lease back since? */
static bool has_heard_of_holder(const struct leases *l, const struct want *w)
{
	const struct lease_name *n = table_find(l, w->name);

	return !peer_id_is_none(&w->holder) && !w->is_reserved && !(n && n->released && n->released >= w->holder_token);
}

static void view_as_client(const struct leases *l, const struct want *w, mono_t now, struct leases_view *ret)
{
	ret->yes = want_count_promises(l, w, now);
	for (size_t i = 0; i < w->voter_count; i++) {
		ret->answers += w->voters[i].has_answered;
		if (peer_id_eq(&w->voters[i].peer, &l->self))
			ret->own = w->voters[i].receipt;
	}
	ret->why = w->why;
	ret->is_resuming = w->state == WANT_TAKING && w->how.token;
	if (!want_is_held(w)) {
		ret->state = LEASES_WAITING;
		if (peer_id_is_none(&ret->holder) && has_heard_of_holder(l, w)) {
			ret->holder = w->holder;
			ret->token = w->holder_token;
		}
		return;
	}
	ret->state = w->state == WANT_HELD ? LEASES_HELD : LEASES_ENDING;
	ret->token = w->token;
	ret->holder = l->self;
	ret->is_pinned = w->is_pinned;
	ret->is_extended = extension_is_granted(l, w);
	ret->needs_confirmation = w->state == WANT_HELD && w->may_be_extended;
	ret->until = w->until;
	ret->hard_ms = mono_since_ms(w->until, now);
	ret->left_ms = max_ms(ret->hard_ms - w->how.margin_ms, 0);
}

bool leases_get(const struct leases *l, const char *name, mono_t now, struct leases_view *ret)
{
	const struct lease_name *n = table_find(l, name);
	const struct want *w = want_find(l, name);
	struct electorate e = lease_electorate(l);

	*ret = (struct leases_view){.members = e.size, .needed = e.quorum};
	(void)text_copy(ret->name, sizeof(ret->name), bytes_str(name));
	ret->fresh_ms = mono_since_ms(voter_admits_at(l, n, w ? w->how.term_ms : LEASE_TERM_MS), now);
	if (n)
		view_as_voter(n, now, ret);
	if (w)
		view_as_client(l, w, now, ret);
	return w || !peer_id_is_none(&ret->holder) || ret->waiting > 0;
}

bool leases_waiter_at(const struct leases *l, const char *name, size_t i, mono_t now, struct peer_id *ret)
{
	const struct lease_name *n = table_find(l, name);

	for (size_t k = 0; n && k < n->waiter_count; k++)
		if (is_waiting(n, &n->waiters[k], now) && i-- == 0) {
			*ret = n->waiters[k].peer;
			return true;
		}
	return false;
}

static const char *next_name(const struct leases *l, const char *name)
{
	const struct lease_name *n = table_find_after(l, name);
	const struct want *w = want_find_after(l, name);

	if (n && (!w || strcmp(n->name, w->name) <= 0))
		return n->name;
	return w ? w->name : NULL;
}

bool leases_after(const struct leases *l, const char *name, mono_t now, struct leases_view *ret)
{
	do
		name = next_name(l, name);
	while (name && !leases_get(l, name, now, ret));
	return name != NULL;
}

const struct value_record *leases_value_at(const struct leases *l, size_t i)
{
	list_each (node, &l->values.slots)
		if (i-- == 0)
			return &list_entry(node, struct value_slot, node)->record;
	return NULL;
}

bool leases_are_used(const struct leases *l, mono_t now)
{
	struct leases_view v;

	if (leases_after(l, "", now, &v) || (l->voter.name_count && mono_before(now, l->voter.wait_until)))
		return true;
	for (size_t i = 0; i < l->voter.name_count; i++)
		if (promise_is_live(&l->voter.names[i]->promise, now) || l->voter.names[i]->long_term_ms)
			return true;
	return false;
}
