/* SPDX-License-Identifier: Apache-2.0 */
/* view.c: what this node knows about each lease, for the control socket. */
#include "proto/base/text.h"
#include "proto/lease/grant/acquisition_private.h"

size_t leases_held(const struct leases *l)
{
	size_t count = 0;

	list_each (node, &l->wants->all) {
		const struct want *w = list_entry(node, struct want, node);

		if (!want_is_held(w))
			continue;
		if (strcmp(w->name, LEASE_RESTART) == 0)
			continue;
		if (!extension_is_granted(l, w))
			count++;
	}
	return count;
}

bool leases_holds(const struct leases *l, const char *name, mono_t now)
{
	const struct want *w = want_find(l, name);

	if (!w)
		return false;
	if (!want_is_held(w))
		return false;
	return mono_before(now, w->until);
}

static bool is_waiting(const struct lease_name *n, const struct waiter *w, mono_t now)
{
	if (mono_reached(w->until, now))
		return false;
	if (!name_shows_holder(n, now))
		return true;
	return !peer_id_eq(&w->peer, &n->promise.holder);
}

static bool shows_holder(const struct leases *l, const struct lease_name *n, mono_t now)
{
	/* This node knows of its own release before the mirror does. */
	if (mirror_is_filled(l) && peer_id_eq(&n->promise.holder, &l->self))
		return leases_holds(l, n->name, now);
	return name_shows_holder(n, now);
}

static void view_as_voter(const struct leases *l, const struct lease_name *n, mono_t now, struct leases_view *ret)
{
	const struct waiter *first = voter_first_waiter(n, NULL, now);

	ret->token = n->granted ? n->granted : n->token;
	if (shows_holder(l, n, now)) {
		ret->holder = n->promise.holder;
		ret->token = n->promise.token;
		if (mirror_is_filled(l))
			ret->lag_ms = n->promise.term_ms;
		else
			ret->left_ms = mono_since_ms(n->promise.end, now);
	} else if (first) {
		/* This voter knows of no holder, so that reason is outdated. */
		ret->why = first->why == LEASES_WHY_HELD ? LEASES_WHY_NONE : first->why;
	}
	for (size_t i = 0; i < n->waiter_count; i++)
		ret->waiting += is_waiting(n, &n->waiters[i], now);
}

/* Do the candidate's last answers name a holder, which has not given the lease back since? */
static bool has_heard_of_holder(const struct leases *l, const struct want *w)
{
	const struct lease_name *n = lease_find_known(l, w->name);

	if (peer_id_is_none(&w->holder))
		return false;
	if (w->is_reserved)
		return false;
	if (!n)
		return true;
	if (n->released == 0)
		return true;
	return n->released < w->holder_token;
}

static void view_as_candidate(const struct leases *l, const struct want *w, struct leases_view *ret)
{
	ret->state = LEASES_WAITING;
	if (w->state == WANT_TAKING)
		ret->is_resuming = w->how.token != 0;
	if (mirror_is_filled(l) && w->holder_token > ret->token) /* the mirror's source may have failed */
		ret->holder = PEER_ID_NONE;
	if (!peer_id_is_none(&ret->holder)) /* the local voter's knowledge is newer */
		return;
	if (has_heard_of_holder(l, w)) {
		ret->holder = w->holder;
		ret->token = w->holder_token;
	}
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
	if (!want_is_held(w)) {
		view_as_candidate(l, w, ret);
		return;
	}
	ret->state = w->state == WANT_HELD ? LEASES_HELD : LEASES_ENDING;
	ret->token = w->token;
	ret->holder = l->self;
	ret->lag_ms = 0;
	ret->is_pinned = w->is_pinned;
	ret->is_extended = extension_is_granted(l, w);
	if (w->state == WANT_HELD)
		ret->needs_confirmation = w->shortening == SHORTENING_UNCONFIRMED;
	ret->until = w->until;
	ret->term_ms = pace_term_ms(w);
	ret->hard_ms = mono_since_ms(w->until, now);
	ret->left_ms = max_ms(ret->hard_ms - w->how.margin_ms, 0);
}

bool leases_get(const struct leases *l, const char *name, mono_t now, struct leases_view *ret)
{
	const struct lease_name *n = lease_find_known(l, name);
	const struct want *w = want_find(l, name);
	struct electorate e = lease_electorate(l);

	*ret = (struct leases_view){.members = e.size, .needed = members_quorum(e.size)};
	(void)text_copy(ret->name, sizeof(ret->name), bytes_str(name));
	if (!mirror_is_needed(l))
		ret->fresh_ms = mono_since_ms(voter_admits_at(l, n, w ? pace_longest_term_ms(w) : LEASE_TERM_MS), now);
	if (n)
		view_as_voter(l, n, now, ret);
	if (w) {
		view_as_client(l, w, now, ret);
		return true;
	}
	if (ret->waiting > 0)
		return true;
	return !peer_id_is_none(&ret->holder);
}

bool leases_waiter_at(const struct leases *l, const char *name, size_t i, mono_t now, struct peer_id *ret)
{
	const struct lease_name *n = lease_find_known(l, name);

	if (!n)
		return false;
	for (size_t k = 0; k < n->waiter_count; k++) {
		if (!is_waiting(n, &n->waiters[k], now))
			continue;
		if (i-- == 0) {
			*ret = n->waiters[k].peer;
			return true;
		}
	}
	return false;
}

static const char *next_name(const struct leases *l, const char *name)
{
	const struct lease_name *n = lease_find_known_after(l, name);
	const struct want *w = want_find_after(l, name);

	if (!n)
		return w ? w->name : NULL;
	if (!w)
		return n->name;
	return strcmp(n->name, w->name) <= 0 ? n->name : w->name;
}

bool leases_after(const struct leases *l, const char *name, mono_t now, struct leases_view *ret)
{
	while ((name = next_name(l, name)) != NULL)
		if (leases_get(l, name, now, ret))
			return true;
	return false;
}

bool leases_are_used(const struct leases *l, mono_t now)
{
	struct leases_view v;

	if (leases_after(l, "", now, &v))
		return true;
	if (table_count(l) == 0)
		return false;
	if (mono_before(now, voter_waits_until(l)))
		return true;
	for (size_t i = 0; i < table_count(l); i++) {
		if (promise_is_live(&table_at(l, i)->promise, now))
			return true;
		if (table_at(l, i)->long_term_ms)
			return true;
	}
	return false;
}
