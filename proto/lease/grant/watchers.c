/* SPDX-License-Identifier: Apache-2.0 */
/* watchers.c: shows the voter's table to non-voting members, and tells them when it has changed. */
#include <sodium.h>

#include "proto/lease/grant/watch_private.h"

#define CHECK_MS     5     /* one comparison covers the requests of so long a time */
#define NOTIFY_MS    50    /* between two batches, so that notifications do not delay a failover or a renewal */
#define NOTIFY_BATCH 32
#define RECENT_MS    60000 /* a name that has been unused for longer is not shown */

struct watchers *watchers_new(void)
{
	return xcalloc(1, sizeof(struct watchers));
}

void watchers_free(struct leases *l)
{
	free(l->watchers->all);
	free(l->watchers);
}

/* ---- what is shown ---- */

static void describe_name(const struct lease_name *n, mono_t now, struct lease_export *ret)
{
	memset(ret, 0, sizeof(*ret)); /* the padding is hashed too */
	memcpy(ret->name, n->name, sizeof(n->name));
	ret->granted = n->granted;
	ret->released = n->released;
	if (name_shows_holder(n, now)) {
		ret->holder = n->promise.holder;
		ret->promised_token = n->promise.token;
		ret->term_ms = n->promise.term_ms;
	} else if (n->promise.is_assumed && promise_is_live(&n->promise, now)) {
		ret->promised_token = n->promise.token;
	}
}

/* Returns the number of waiters. */
static size_t describe_waiters(const struct lease_name *n, mono_t now, struct waiter_export *ret)
{
	size_t count = 0;

	for (const struct waiter *w = n->waiters; w < n->waiters + n->waiter_count; w++) {
		struct waiter_export *e = &ret[count];

		if (mono_reached(w->until, now))
			continue;
		memset(e, 0, sizeof(*e));
		e->peer = w->peer;
		e->waited_ms = min_ms(mono_since_ms(now, w->since), VOTERS_WAITED_MS_MAX);
		e->prefer = w->prefer;
		e->priority = w->priority;
		e->why = w->why;
		count++;
	}
	return count;
}

static void export_table(const struct leases *l, uint64_t cursor, struct voters_message *m, mono_t now)
{
	m->exports = xcalloc(table_count(l) + 1, sizeof(*m->exports));
	m->waiters = xcalloc(table_count(l) * LEASES_WAITERS_MAX + 1, sizeof(*m->waiters));
	for (size_t i = 0; i < table_count(l); i++) {
		const struct lease_name *n = table_at(l, i);
		size_t waiting = describe_waiters(n, now, &m->waiters[m->waiter_count]);

		if (waiting == 0 && mono_since_ms(now, n->promise.end) > RECENT_MS)
			continue;
		for (; waiting > 0; waiting--)
			m->waiters[m->waiter_count++].lease = m->export_count;
		describe_name(n, now, &m->exports[m->export_count++]);
	}
	values_export_changes(l, cursor, m);
}

/* ---- noticing changes ---- */

/* The order of the parts does not matter, because each look reorders a queue. */
static void add_to_digest(struct watchers *ws, const void *part, size_t size)
{
	uint8_t hash[sizeof(ws->digest)];

	crypto_generichash(hash, sizeof(hash), part, size, NULL, 0);
	for (size_t i = 0; i < sizeof(hash); i++)
		ws->digest[i] ^= hash[i];
}

static void check_again_at(struct watchers *ws, mono_t at, mono_t now)
{
	if (mono_before(now, at))
		ws->check_at = mono_min(ws->check_at, at);
}

static void check_name(struct watchers *ws, const struct lease_name *n, size_t index, mono_t now)
{
	struct waiter_export waiters[LEASES_WAITERS_MAX];
	size_t count = describe_waiters(n, now, waiters);
	struct lease_export e;

	describe_name(n, now, &e);
	add_to_digest(ws, &e, sizeof(e));
	for (size_t i = 0; i < count; i++) {
		waiters[i].lease = index;
		waiters[i].waited_ms = 0;
		add_to_digest(ws, &waiters[i], sizeof(waiters[i]));
	}
	check_again_at(ws, n->promise.end, now);
	for (size_t i = 0; i < n->waiter_count; i++)
		check_again_at(ws, n->waiters[i].until, now);
}

static void check_table(struct leases *l, mono_t now)
{
	struct watchers *ws = l->watchers;
	uint64_t state[] = {voters_get_config(l)->epoch, voters_can_vote(l), values_find_last_change(l)};
	uint8_t before[sizeof(ws->digest)];

	memcpy(before, ws->digest, sizeof(before));
	memset(ws->digest, 0, sizeof(before));
	ws->check_at = MONO_NEVER;
	add_to_digest(ws, state, sizeof(state));
	for (size_t i = 0; i < table_count(l); i++)
		check_name(ws, table_at(l, i), i, now);
	if (memcmp(before, ws->digest, sizeof(before)) == 0)
		return;
	for (size_t i = 0; i < ws->count; i++)
		ws->all[i].is_outdated = true;
	ws->notify_at = mono_min(ws->notify_at, mono_add_ms(now, NOTIFY_MS));
}

/* ---- the watchers ---- */

static void send_changed(struct leases *l, const struct peer_id *to)
{
	decision_set_text(
		queue_request(l, LEASES_VOTERS_ASK, to), BYTES_LIT("{\"kind\":\"changed\",\"standing\":\"known\"}\n"));
}

/* A notified member is forgotten until it asks again, so a slow one gets no further message. */
static void notify_watchers(struct leases *l, const struct peer_id *except, mono_t now)
{
	struct watchers *ws = l->watchers;
	size_t kept = 0, batch = 0;

	if (mono_reached(ws->notify_at, now)) {
		ws->notify_at = MONO_NEVER;
		batch = NOTIFY_BATCH;
	}
	for (size_t i = 0; i < ws->count; i++) {
		const struct watcher w = ws->all[i];

		if (mono_reached(w.until, now) || peer_id_eq(&w.peer, except))
			continue;
		if (!w.is_outdated) {
			ws->all[kept++] = w;
		} else if (w.is_candidate) {
			send_changed(l, &w.peer);
		} else if (batch > 0) {
			send_changed(l, &w.peer);
			batch--;
		} else {
			ws->all[kept++] = w;
			ws->notify_at = mono_min(ws->notify_at, mono_add_ms(now, NOTIFY_MS));
		}
	}
	ws->count = kept;
}

bool watchers_add(struct leases *l, const struct peer_id *from, const struct voters_message *request,
	struct voters_message *reply, mono_t now)
{
	struct watchers *ws = l->watchers;

	if (!lease_is_member(l, from))
		return false;
	if (!voters_can_vote(l))
		return false;
	if (request->epoch > voters_get_config(l)->epoch)
		return false;
	check_table(l, now); /* the digest must be that of the reply */
	notify_watchers(l, from, now);
	if (ws->count == WATCHERS_MAX)
		return false;
	ws->all = xrealloc(ws->all, (ws->count + 1) * sizeof(*ws->all));
	ws->all[ws->count++] = (struct watcher){.peer = *from,
		.until = mono_add_ms(now, INT64_C(2) * WATCH_REFRESH_MS),
		.is_candidate = request->is_candidate};
	if (!ws->run)
		ws->run = 1 + rng_below(l->rng, (uint64_t)LEASE_NUMBER_MAX - 1);
	export_table(l, request->run == ws->run ? request->cursor : 0, reply, now);
	reply->run = ws->run;
	reply->cursor = l->last_id + 1;
	return true;
}

void watchers_tick(struct leases *l, mono_t now)
{
	if (l->watchers->count == 0)
		return;
	if (mono_before(now, watchers_deadline(l))) {
		check_again_at(l->watchers, mono_add_ms(now, CHECK_MS), now);
		return;
	}
	check_table(l, now);
	notify_watchers(l, &PEER_ID_NONE, now);
}

mono_t watchers_deadline(const struct leases *l)
{
	return l->watchers->count > 0 ? mono_min(l->watchers->check_at, l->watchers->notify_at) : MONO_NEVER;
}
