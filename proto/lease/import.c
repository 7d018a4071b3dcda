/* SPDX-License-Identifier: Apache-2.0 */
/* import.c: copies promises from the voters of one epoch to those of the next (L-09). */
#include "proto/lease/internal.h"

void import_export(const struct leases *l, struct voters_message *m, mono_t now)
{
	m->exports = xcalloc(l->voter.name_count + 1, sizeof(*m->exports));
	for (size_t i = 0; i < l->voter.name_count; i++) {
		const struct lease_name *n = l->voter.names[i];
		struct lease_export *e;

		if (n->token == 0)
			continue;
		e = &m->exports[m->export_count++];
		*e = (struct lease_export){.token = n->token, .granted = n->granted, .released = n->released};
		memcpy(e->name, n->name, sizeof(e->name));
		if (!promise_is_live(&n->promise, now))
			continue;
		e->holder = n->promise.holder;
		e->client = n->promise.client;
		e->promised_token = n->promise.token;
		e->left_ms = min_ms(mono_since_ms(n->promise.end, now) + 1, LEASE_TERM_MS_MAX);
		e->term_ms = n->promise.term_ms;
	}
}

uint64_t import_highest_token(const struct leases *l)
{
	uint64_t token = max_u64(l->voter.token_floor, l->wants.last_token);

	for (size_t i = 0; i < l->voter.name_count; i++)
		token = max_u64(token, l->voter.names[i]->token);
	return token;
}

/* Once a token has been granted, no smaller one can collect a quorum again. */
static bool can_still_hold(const struct lease_name *n, const struct promise *p, mono_t now)
{
	if (!promise_is_live(p, now))
		return false;
	if (p->token < n->granted)
		return false;
	return p->token > n->released;
}

static bool is_same_candidate(const struct promise *a, const struct promise *b)
{
	if (a->token != b->token)
		return false;
	return peer_id_eq(&a->holder, &b->holder);
}

/* L-09. The merged promise refuses every other node for as long as `p` would have done. */
static void assert_covers(const struct lease_name *n, const struct promise *p, mono_t now)
{
	if (!can_still_hold(n, p, now))
		return;
	assert(!mono_before(n->promise.end, p->end));
	assert(n->promise.token >= p->token);
	if (!peer_id_is_none(&n->promise.holder))
		assert(is_same_candidate(&n->promise, p));
}

static void merge_promise(struct lease_name *n, const struct promise *theirs, mono_t now)
{
	struct promise *ours = &n->promise;

	if (!can_still_hold(n, ours, now))
		ours->end = mono_min(ours->end, now);
	if (!can_still_hold(n, theirs, now))
		return;
	if (!promise_is_live(ours, now)) {
		*ours = *theirs;
		return;
	}
	ours->is_imported = true;
	/* Either of two different candidates may hold the lease, so both are refused until one says that it does. */
	if (!is_same_candidate(ours, theirs)) {
		ours->holder = PEER_ID_NONE;
		ours->client = 0;
	}
	ours->token = max_u64(ours->token, theirs->token);
	ours->end = mono_max(ours->end, theirs->end);
	ours->term_ms = max_ms(ours->term_ms, theirs->term_ms);
}

static void merge_name(struct leases *l, const struct lease_export *e, mono_t now)
{
	/* This clock may run 1 % faster than the exporter's. */
	const struct promise theirs = {.holder = e->holder,
		.client = e->client,
		.token = e->promised_token,
		.end = mono_add_ms(now, e->left_ms + (e->left_ms + 99) / 100),
		.term_ms = e->left_ms ? max_ms(e->term_ms, 1) : 0,
		.is_imported = true};
	struct lease_name *n = table_get(l, e->name, now);
	struct promise earlier;

	if (!n) { /* no room to remember the promise, so it is waited out */
		l->voter.wait_until = mono_max(l->voter.wait_until, theirs.end);
		return;
	}
	n->token = max_u64(n->token, max_u64(e->token, e->promised_token));
	n->granted = max_u64(n->granted, e->granted);
	n->released = max_u64(n->released, e->released);
	earlier = n->promise;
	merge_promise(n, &theirs, now);
	assert_covers(n, &earlier, now);
	assert_covers(n, &theirs, now);
	if (e->term_ms > LEASE_TERM_MS) {
		n->long_term_ms = max_ms(n->long_term_ms, e->term_ms);
		n->long_term_until = mono_max(n->long_term_until, theirs.end);
	}
}

void import_merge(struct leases *l, const struct voters_message *m, mono_t now)
{
	assert(voters_must_import(l)); /* L-09: this node has not voted in this epoch yet */
	for (size_t i = 0; i < m->export_count; i++)
		merge_name(l, &m->exports[i], now);
}

void import_store(struct leases *l)
{
	for (size_t i = 0; i < l->voter.name_count; i++)
		if (l->voter.names[i]->token)
			(void)table_store(l, l->voter.names[i]);
}

bool import_is_stored(const struct leases *l, mono_t now)
{
	for (size_t i = 0; i < l->voter.name_count; i++) {
		const struct lease_name *n = l->voter.names[i];

		if (n->kept.token < n->token)
			return false;
		if (!promise_is_live(&n->promise, now))
			continue;
		if (!table_is_on_disk(n))
			return false;
	}
	return true;
}
