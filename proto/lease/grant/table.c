/* SPDX-License-Identifier: Apache-2.0 */
/* table.c: the voter's table of lease names, and its copy on disk. */
#include "proto/lease/grant/voter_private.h"

#define SUCCESSOR_MS 1000 /* the end of a promise is not written for so long if a successor is expected */

/* The index of `name`, or the index at which it would be inserted. */
static size_t find_index(const struct voter *v, const char *name, bool *ret_found)
{
	size_t low = 0, high = v->name_count;

	*ret_found = false;
	while (low < high) {
		size_t mid = (low + high) / 2;
		int order = strcmp(v->names[mid]->name, name);

		if (order == 0) {
			*ret_found = true;
			return mid;
		}
		if (order < 0)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

struct lease_name *table_find_mutable(const struct leases *l, const char *name)
{
	bool found;
	size_t i = find_index(l->voter, name, &found);

	return found ? l->voter->names[i] : NULL;
}

const struct lease_name *table_find(const struct leases *l, const char *name)
{
	return table_find_mutable(l, name);
}

size_t table_count(const struct leases *l)
{
	return l->voter->name_count;
}

const struct lease_name *table_at(const struct leases *l, size_t i)
{
	assert(i < l->voter->name_count);
	return l->voter->names[i];
}

const struct lease_name *table_find_after(const struct leases *l, const char *name)
{
	bool found;
	size_t i = find_index(l->voter, name, &found);

	i += found;
	return i < l->voter->name_count ? l->voter->names[i] : NULL;
}

void table_drop_stale_waiters(struct lease_name *n, mono_t now)
{
	size_t kept = 0;

	for (size_t i = 0; i < n->waiter_count; i++)
		if (mono_before(now, n->waiters[i].until))
			n->waiters[kept++] = n->waiters[i];
	n->waiter_count = kept;
}

static bool is_in_use(const struct lease_name *n, mono_t now)
{
	if (n->waiter_count > 0)
		return true;
	if (n->long_term_ms > 0)
		return true;
	if (n->store_id)
		return true;
	return promise_is_live(&n->promise, now);
}

/* Evicts the unused name with the oldest token. The token floor keeps its next token larger. */
static bool evict_name(struct leases *l, mono_t now)
{
	struct voter *v = l->voter;
	size_t oldest = v->name_count;
	struct lease_name *n;

	for (size_t i = 0; i < v->name_count; i++) {
		n = v->names[i];
		table_drop_stale_waiters(n, now);
		if (is_in_use(n, now))
			continue;
		if (oldest == v->name_count || n->token < v->names[oldest]->token)
			oldest = i;
	}
	if (oldest == v->name_count)
		return false;
	n = v->names[oldest];
	if (voter_raise_floor(l, n->token))
		voters_mark_changed(l);
	if (n->kept.token > 0) {
		struct leases_decision *d = queue_event(l, LEASES_STORE);

		d->id = ++l->last_id;
		memcpy(d->kept.name, n->name, sizeof(n->name));
	}
	v->name_count--;
	memmove(&v->names[oldest], &v->names[oldest + 1], (v->name_count - oldest) * sizeof(struct lease_name *));
	free(n);
	return true;
}

struct lease_name *table_get(struct leases *l, const char *name, mono_t now)
{
	struct voter *v = l->voter;
	struct lease_name *n;
	bool found;
	size_t i = find_index(v, name, &found);

	if (found)
		return v->names[i];
	if (v->name_count == LEASES_NAMES_MAX) {
		if (!evict_name(l, now))
			return NULL;
		i = find_index(v, name, &found);
	}
	n = xcalloc(1, sizeof(*n));
	memcpy(n->name, name, strlen(name) + 1);
	memmove(&v->names[i + 1], &v->names[i], (v->name_count - i) * sizeof(struct lease_name *));
	v->names[i] = n;
	v->name_count++;
	return n;
}

static bool is_damaged(const struct leases_kept *k)
{
	if (!lease_name_is_valid(bytes_str(k->name)))
		return true;
	if ((uint64_t)k->term_ms > LEASE_TERM_MS_MAX)
		return true;
	if ((uint64_t)k->promised_ms > LEASE_TERM_MS_MAX)
		return true;
	return max_u64(k->token, max_u64(k->granted, k->promised_token)) >= (uint64_t)LEASE_NUMBER_MAX;
}

void table_load(struct leases *l, const struct leases_kept *k, mono_t now)
{
	struct lease_name *n;

	/* Peers would reject every message that repeated a damaged row's numbers. The hold-off covers its name. */
	if (is_damaged(k))
		return;
	if (l->voter->name_count == LEASES_NAMES_MAX)
		return;
	n = table_get(l, k->name, now);
	n->kept = *k;
	if (!k->is_detailed) {
		n->kept.promised_token = k->token;
		n->kept.promised_ms = max_ms(k->term_ms, LEASE_TERM_MS);
	}
	n->token = k->token;
	n->granted = k->granted;
	n->long_term_ms = k->term_ms;
	n->long_term_until = mono_add_ms(now, k->term_ms);
	/* Renewals are not written, so the promise may have been renewed just before the restart. */
	n->promise = (struct promise){.holder = n->kept.holder,
		.token = n->kept.promised_token,
		.end = mono_add_ms(now, n->kept.promised_ms),
		.term_ms = n->kept.promised_ms,
		.is_assumed = true};
}

/* ---- the disk ---- */

static const struct peer_id *holder_to_store(const struct promise *p)
{
	static const struct peer_id none;

	return p->is_imported ? &none : &p->holder;
}

static bool names_promise(const struct leases_kept *k, const struct promise *p)
{
	if (k->token < p->token)
		return false;
	if (k->promised_token != p->token)
		return false;
	return peer_id_eq(&k->holder, holder_to_store(p));
}

/* Would a restart from this record keep the name's promise? */
static bool covers(const struct leases_kept *k, const struct lease_name *n)
{
	if (!names_promise(k, &n->promise))
		return false;
	if (k->promised_ms < n->promise.term_ms)
		return false;
	return k->term_ms >= n->long_term_ms;
}

/* `granted` is not worth a write of its own: the holder repeats it with every renewal. */
static bool is_current(const struct leases_kept *k, const struct lease_name *n)
{
	if (!names_promise(k, &n->promise))
		return false;
	if (k->token != n->token)
		return false;
	if (k->promised_ms != n->promise.term_ms)
		return false;
	return k->term_ms == n->long_term_ms;
}

bool table_is_on_disk(const struct lease_name *n)
{
	if (!covers(&n->kept, n))
		return false;
	if (!n->store_id)
		return true;
	if (n->writes_overlap) /* a restart may find the earlier write */
		return false;
	return covers(&n->storing, n);
}

/* The term for which a restart at this moment would keep the name's promise; 0 if it might forget it. */
static int64_t durable_term_ms(const struct lease_name *n)
{
	const struct leases_kept *k = n->store_id ? &n->storing : &n->kept;

	if (!names_promise(k, &n->promise))
		return 0;
	return n->store_id ? n->durable_ms : k->promised_ms;
}

bool table_covers_term(const struct lease_name *n, int64_t term_ms)
{
	if (term_ms > LEASE_TERM_MS) /* a long term needs its own record (L-03) */
		return false;
	return term_ms <= durable_term_ms(n);
}

uint64_t table_store(struct leases *l, struct lease_name *n)
{
	if (!is_current(n->store_id ? &n->storing : &n->kept, n)) {
		struct leases_decision *d = queue_event(l, LEASES_STORE);

		n->durable_ms = min_ms(durable_term_ms(n), n->promise.term_ms);
		n->storing = (struct leases_kept){.token = n->token,
			.term_ms = n->long_term_ms,
			.is_detailed = true,
			.granted = n->granted,
			.holder = *holder_to_store(&n->promise),
			.promised_token = n->promise.token,
			.promised_ms = n->promise.term_ms};
		memcpy(n->storing.name, n->name, sizeof(n->name));
		n->writes_overlap = n->store_id != 0;
		d->id = n->store_id = ++l->last_id;
		d->kept = n->storing;
	}
	return table_is_on_disk(n) ? 0 : n->store_id;
}

/* The disk has one of the earlier writes, and we do not know which. If they differ only in the term of the promise,
 * renewals with the shortest one still need no write. */
static void keep_common_part(struct lease_name *n)
{
	if (n->durable_ms == 0)
		n->kept.promised_token = 0;
	else if (n->kept.term_ms > 0) /* one of them may have dropped this long term */
		n->kept.promised_token = 0;
	else
		n->kept.promised_ms = n->durable_ms;
}

void table_handle_stored(struct leases *l, uint64_t id, bool ok)
{
	for (size_t i = 0; i < l->voter->name_count; i++) {
		struct lease_name *n = l->voter->names[i];

		if (n->store_id != id)
			continue;
		n->store_id = 0;
		if (ok)
			n->kept = n->storing;
		else if (n->writes_overlap)
			keep_common_part(n);
	}
}

/* ---- terms ---- */

int64_t table_longest_ms(const struct leases *l)
{
	int64_t ms = LEASE_TERM_MS;

	for (size_t i = 0; i < l->voter->name_count; i++)
		ms = max_ms(ms, l->voter->names[i]->long_term_ms);
	return ms;
}

int64_t table_longest_stored_ms(const struct leases *l)
{
	int64_t ms = LEASE_TERM_MS;

	for (size_t i = 0; i < l->voter->name_count; i++)
		ms = max_ms(ms, l->voter->names[i]->kept.term_ms);
	return ms;
}

/* On a slow disk, the successor's promise would have to wait for this write, which it makes unnecessary. */
static mono_t written_at(const struct lease_name *n, mono_t end)
{
	return mono_add_ms(end, n->waiter_count > 0 ? SUCCESSOR_MS : 0);
}

/* What has expired is written, so that the next restart does not wait for it. */
void table_tick(struct leases *l, mono_t now)
{
	for (size_t i = 0; i < l->voter->name_count; i++) {
		struct lease_name *n = l->voter->names[i];
		bool promise_ended = n->promise.term_ms && mono_reached(written_at(n, n->promise.end), now);
		bool long_term_ended = n->long_term_ms && mono_reached(written_at(n, n->long_term_until), now);

		if (promise_ended)
			n->promise.term_ms = 0;
		if (long_term_ended)
			n->long_term_ms = 0;
		if (promise_ended || long_term_ended)
			(void)table_store(l, n);
	}
}

mono_t table_deadline(const struct leases *l)
{
	mono_t at = MONO_NEVER;

	for (size_t i = 0; i < l->voter->name_count; i++) {
		const struct lease_name *n = l->voter->names[i];

		if (n->promise.term_ms)
			at = mono_min(at, written_at(n, n->promise.end));
		if (n->long_term_ms)
			at = mono_min(at, written_at(n, n->long_term_until));
	}
	return at;
}
