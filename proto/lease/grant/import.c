/* SPDX-License-Identifier: Apache-2.0 */
/* import.c: copies promises from the voters of one epoch to those of the next (L-09). */
#include "proto/lease/grant/voter_private.h"

#define CONTEST_MS 500 /* the longest wait for further replies; then the import keeps every doubtful promise */

void import_export(const struct leases *l, struct voters_message *m, mono_t now)
{
	m->exports = xcalloc(l->voter->name_count + 1, sizeof(*m->exports));
	for (size_t i = 0; i < l->voter->name_count; i++) {
		const struct lease_name *n = l->voter->names[i];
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
	uint64_t token = max_u64(l->voter->token_floor, wants_get_last_token(l));

	for (size_t i = 0; i < l->voter->name_count; i++)
		token = max_u64(token, l->voter->names[i]->token);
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

static struct promise read_promise(const struct lease_export *e, mono_t received_at)
{
	/* This clock may run 1 % faster than the exporter's. */
	return (struct promise){.holder = e->holder,
		.client = e->client,
		.token = e->promised_token,
		.end = mono_add_ms(received_at, e->left_ms + (e->left_ms + 99) / 100),
		.term_ms = e->left_ms ? max_ms(e->term_ms, 1) : 0,
		.is_imported = true};
}

/* ---- which replies suffice ---- */

/* A set of replies to the running fetch. */
struct sources {
	size_t count, previous_voters;
	size_t lost_voters;      /* previous voters that have entered this epoch, but have no promises to give */
	bool has_finished_voter; /* one has completed its import for this epoch */
	bool has_earlier_ones;   /* one has the promises from before the previous epoch */
};

static void add_source(const struct leases *l, struct sources *s, const struct round_peer *p)
{
	const struct voter_config *c = voters_get_config(l);

	if (p->outcome != PEER_REPLIED)
		return;
	if (!p->is_ok)
		return;
	s->count++;
	s->has_finished_voter |= p->imported >= c->epoch;
	s->has_earlier_ones |= c->previous_epoch == 0 || p->imported == c->previous_epoch;
	if (p->epoch <= c->epoch)
		s->previous_voters += voter_set_has(&c->previous, &p->id);
}

static bool are_sufficient(const struct leases *l, struct sources s)
{
	const size_t previous = voters_get_config(l)->previous.count;

	if (s.has_finished_voter)
		return true;
	if (!s.has_earlier_ones)
		return false;
	if (!quorum_of(s.previous_voters, previous).overlaps_all) /* a promise could be missing */
		return false;
	/* A source that later loses its state must find this epoch when it recovers (L-10). */
	return quorum_of(s.previous_voters + s.lost_voters, previous).is_reached;
}

static bool has_entered_without_state(const struct round *r, const struct round_peer *p)
{
	return p->is_stored && p->epoch == r->epoch && !p->is_ok;
}

bool import_has_all_promises(const struct leases *l)
{
	const struct round *r = voters_get_round(l);
	const struct voter_set *previous = &voters_get_config(l)->previous;
	struct sources all = {
		.lost_voters = round_count(r, previous->ids, previous->count, has_entered_without_state).votes};

	for (size_t i = 0; i < r->peer_count; i++)
		add_source(l, &all, &r->peers[i]);
	return are_sufficient(l, all);
}

/* ---- losing candidates (L-21) ---- */

static int compare_export(const void *name, const void *e)
{
	return strcmp(name, ((const struct lease_export *)e)->name);
}

/* The replies that have a live promise with a smaller token. Tables are sorted, and a missed entry proves nothing. */
static struct sources find_opponents(const struct leases *l, const struct lease_name *n, uint64_t token, mono_t now)
{
	const struct round *r = voters_get_round(l);
	struct sources opponents = {0};

	for (size_t i = 0; i < r->peer_count; i++) {
		const struct round_peer *p = &r->peers[i];
		const struct lease_export *e;
		struct promise theirs;

		if (p->export_count == 0)
			continue;
		e = bsearch(n->name, p->exports, p->export_count, sizeof(*e), compare_export);
		if (!e)
			continue;
		theirs = read_promise(e, p->exported_at);
		if (!can_still_hold(n, &theirs, now))
			continue;
		if (theirs.token < token)
			add_source(l, &opponents, p);
	}
	return opponents;
}

enum verdict {
	VERDICT_UNOPPOSED,
	VERDICT_CONTESTED, /* its candidate may hold the lease, and so may one with a smaller token */
	VERDICT_DEFEATED,  /* the replies with smaller tokens suffice for the import, so no holder relies on it */
};

static enum verdict judge_promise(
	const struct leases *l, const struct lease_name *n, const struct promise *p, mono_t now)
{
	struct sources opponents;

	if (voters_get_config(l)->previous_epoch == 0) /* its candidate may count a quorum of other voters (L-04) */
		return VERDICT_UNOPPOSED;
	if (!can_still_hold(n, p, now))
		return VERDICT_UNOPPOSED;
	if (p->token == n->granted)
		return VERDICT_UNOPPOSED;
	opponents = find_opponents(l, n, p->token, now);
	if (are_sufficient(l, opponents))
		return VERDICT_DEFEATED;
	if (opponents.count > 0)
		return VERDICT_CONTESTED;
	/* The exporter may have merged two promises into this one. */
	return peer_id_is_none(&p->holder) ? VERDICT_CONTESTED : VERDICT_UNOPPOSED;
}

bool import_is_contested(const struct leases *l, mono_t now)
{
	const struct round *r = voters_get_round(l);

	for (size_t i = 0; i < r->peer_count; i++) {
		const struct round_peer *p = &r->peers[i];

		for (size_t k = 0; k < p->export_count; k++) {
			const struct lease_name *n = table_find(l, p->exports[k].name);
			const struct promise theirs = read_promise(&p->exports[k], p->exported_at);

			if (!n)
				continue;
			if (judge_promise(l, n, &theirs, now) == VERDICT_CONTESTED)
				return true;
		}
	}
	return false;
}

/* No lease is renewed meanwhile, so the shortest term sets the limit. */
int64_t import_contest_ms(const struct leases *l)
{
	const struct round *r = voters_get_round(l);
	int64_t ms = CONTEST_MS;

	for (size_t i = 0; i < r->peer_count; i++)
		for (size_t k = 0; k < r->peers[i].export_count; k++)
			if (r->peers[i].exports[k].left_ms)
				ms = min_ms(ms, r->peers[i].exports[k].term_ms / 10);
	return ms;
}

/* Only a promise of an earlier epoch may end, and only if its candidate cannot count it in this one. One without a
 * client was read from disk, and this voter may have given it in this epoch, before the end of its import was stored. */
static void end_own_promise_if_defeated(const struct leases *l, struct lease_name *n, mono_t now)
{
	if (n->promise.client == 0)
		return;
	assert(!n->promise.is_assumed);
	if (judge_promise(l, n, &n->promise, now) == VERDICT_DEFEATED)
		n->promise.end = now;
}

/* ---- merging ---- */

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

/* Returns NULL if the table has no room for the name. Its promise, which lasts until `end`, is then waited out. */
static struct lease_name *merge_name(struct leases *l, const struct lease_export *e, mono_t end, mono_t now)
{
	struct lease_name *n = table_get(l, e->name, now);

	if (!n) {
		l->voter->wait_until = mono_max(l->voter->wait_until, end);
		return NULL;
	}
	n->token = max_u64(n->token, max_u64(e->token, e->promised_token));
	n->granted = max_u64(n->granted, e->granted);
	n->released = max_u64(n->released, e->released);
	if (e->term_ms > LEASE_TERM_MS) {
		n->long_term_ms = max_ms(n->long_term_ms, e->term_ms);
		n->long_term_until = mono_max(n->long_term_until, end);
	}
	return n;
}

void import_note_reply(struct leases *l, const struct voters_message *m, mono_t now)
{
	for (size_t i = 0; i < m->export_count; i++)
		(void)merge_name(l, &m->exports[i], read_promise(&m->exports[i], now).end, now);
}

static void merge_reply(struct leases *l, const struct round_peer *p, mono_t now)
{
	for (size_t i = 0; i < p->export_count; i++) {
		const struct promise theirs = read_promise(&p->exports[i], p->exported_at);
		struct lease_name *n = merge_name(l, &p->exports[i], theirs.end, now); /* it may have been evicted */
		struct promise earlier;

		if (!n)
			continue;
		if (judge_promise(l, n, &theirs, now) == VERDICT_DEFEATED)
			continue;
		earlier = n->promise;
		merge_promise(n, &theirs, now);
		assert_covers(n, &earlier, now);
		assert_covers(n, &theirs, now);
	}
}

void import_merge(struct leases *l, mono_t now)
{
	const struct round *r = voters_get_round(l);

	assert(voters_must_import(l)); /* L-09: this node does not vote in this epoch yet */
	assert(import_has_all_promises(l));
	for (size_t i = 0; i < l->voter->name_count; i++)
		end_own_promise_if_defeated(l, l->voter->names[i], now);
	for (size_t i = 0; i < r->peer_count; i++)
		if (!peer_id_eq(&r->peers[i].id, &l->self))
			merge_reply(l, &r->peers[i], now);
}

void import_store(struct leases *l)
{
	for (size_t i = 0; i < l->voter->name_count; i++)
		if (l->voter->names[i]->token)
			(void)table_store(l, l->voter->names[i]);
}

bool import_is_stored(const struct leases *l, mono_t now)
{
	for (size_t i = 0; i < l->voter->name_count; i++) {
		const struct lease_name *n = l->voter->names[i];

		if (n->kept.token < n->token)
			return false;
		if (!promise_is_live(&n->promise, now))
			continue;
		if (!table_is_on_disk(n))
			return false;
	}
	return true;
}
