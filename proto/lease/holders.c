/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/holders.h"

#include "proto/lease/internal.h"
#include "proto/lease/problems.h"

#define RENEWAL_MS 5 /* a lease whose end moves by less has not been renewed: times are rounded */

bool lease_is_transient(const char *name)
{
	return strcmp(name, LEASE_RESTART) == 0 || job_name_of(name);
}

static struct lease_holder *find_holder(const struct lease_holders *h, const char *name)
{
	for (size_t i = 0; i < h->count; i++)
		if (strcmp(h->all[i].name, name) == 0)
			return &h->all[i];
	return NULL;
}

static void remove_holder(struct lease_holders *h, size_t i)
{
	memmove(&h->all[i], &h->all[i + 1], (--h->count - i) * sizeof(*h->all));
}

static struct lease_holder *add_holder(struct lease_holders *h, const char name[LEASE_NAME_SIZE])
{
	size_t i = 0;

	if (h->count == LEASE_HOLDERS_MAX) {
		for (size_t k = 1; k < h->count; k++)
			if (mono_before(h->all[k].ended_at, h->all[i].ended_at))
				i = k;
		remove_holder(h, i);
	}
	h->all = xrealloc(h->all, (h->count + 1) * sizeof(*h->all));
	for (i = h->count++; i > 0 && strcmp(h->all[i - 1].name, name) > 0; i--)
		h->all[i] = h->all[i - 1];
	h->all[i] = (struct lease_holder){0};
	memcpy(h->all[i].name, name, LEASE_NAME_SIZE);
	return &h->all[i];
}

static bool was_released(const struct lease_holder *e, const struct leases *l)
{
	const struct lease_name *n = lease_find_known(l, e->name);

	return e->is_released || (n && n->released >= e->token);
}

static void note_holder(struct lease_holders *h, const struct leases *l, const struct leases_view *v, mono_t now)
{
	struct lease_holder *e = find_holder(h, v->name);
	int64_t left_ms = max_ms(v->left_ms, v->hard_ms);
	mono_t until = left_ms > 0 ? mono_add_ms(now, left_ms + 1) : MONO_NEVER;

	if (e && v->token < e->token)
		return; /* a candidate's last answers are older than this voter's own knowledge */
	if (e && !peer_id_eq(&e->peer, &v->holder)) {
		bool is_released = was_released(e, l);

		e->change = (struct holder_change){.kind = HOLDER_CHANGE_MOVED, .from = e->peer, .to = v->holder,
			.token = v->token, .was_released = is_released,
			.gap_ms = is_released ? mono_since_ms(now, e->ended_at) : mono_since_ms(now, e->seen_at)};
	}
	if (!e)
		e = add_holder(h, v->name);
	if (v->token != e->token || (left_ms > 0 && mono_since_ms(until, e->until) >= RENEWAL_MS)) {
		e->seen_at = now;
		e->is_released = false;
	}
	e->peer = v->holder;
	e->token = v->token;
	e->until = until;
	e->lag_ms = v->lag_ms;
	e->ended_at = MONO_NEVER;
	e->is_reported = false;
}

/* Returns false if the lease can be forgotten. */
static bool note_vacancy(struct lease_holder *e, const struct leases *l, bool is_wanted, mono_t now)
{
	e->ended_at = mono_min(e->ended_at, now);
	e->is_released = was_released(e, l);
	if (mono_since_ms(now, e->ended_at) < LEASE_VACANCY_AFTER_MS)
		return true;
	if (!e->is_released && !e->is_reported)
		e->change = (struct holder_change){.kind = HOLDER_CHANGE_ORPHANED, .from = e->peer, .token = e->token,
			.gap_ms = mono_since_ms(now, e->seen_at)};
	e->is_reported = true;
	return !e->is_released || is_wanted;
}

void lease_holders_update(struct lease_holders *h, const struct leases *l, mono_t now)
{
	struct leases_view v = {0};

	for (size_t i = 0; i < h->count; i++)
		if (h->all[i].lag_ms > 0 && mono_is_never(h->all[i].ended_at))
			h->all[i].seen_at = mono_max(h->all[i].seen_at, mono_add_ms(now, -h->all[i].lag_ms));
	for (char name[LEASE_NAME_SIZE] = ""; leases_after(l, name, now, &v); memcpy(name, v.name, sizeof(name)))
		if (!peer_id_is_none(&v.holder) && !lease_is_transient(v.name))
			note_holder(h, l, &v, now);
	for (size_t i = h->count; i-- > 0;) {
		bool is_wanted = leases_get(l, h->all[i].name, now, &v);

		if ((peer_id_is_none(&v.holder) || v.token < h->all[i].token) &&
			!note_vacancy(&h->all[i], l, is_wanted, now))
			remove_holder(h, i);
	}
}

mono_t lease_holders_deadline(const struct lease_holders *h)
{
	mono_t deadline = MONO_NEVER;

	for (size_t i = 0; i < h->count; i++) {
		const struct lease_holder *e = &h->all[i];

		if (mono_is_never(e->ended_at))
			deadline = mono_min(deadline, e->until);
		else if (!e->is_reported)
			deadline = mono_min(deadline, mono_add_ms(e->ended_at, LEASE_VACANCY_AFTER_MS));
	}
	return deadline;
}

bool lease_holders_next(struct lease_holders *h, struct holder_change *ret)
{
	for (size_t i = 0; i < h->count; i++)
		if (h->all[i].change.kind != HOLDER_CHANGE_NONE) {
			*ret = h->all[i].change;
			memcpy(ret->name, h->all[i].name, sizeof(ret->name));
			h->all[i].change.kind = HOLDER_CHANGE_NONE;
			return true;
		}
	return false;
}

/* This reads the lease state itself, so that the lease is listed without a gap until the next update. */
static bool is_orphan(const struct lease_holder *e, const struct leases *l, mono_t now)
{
	struct leases_view v;

	(void)leases_get(l, e->name, now, &v);
	return peer_id_is_none(&v.holder) && !was_released(e, l);
}

const struct lease_holder *lease_holders_find_orphan(
	const struct lease_holders *h, const struct leases *l, const char *name, mono_t now)
{
	const struct lease_holder *e = find_holder(h, name);

	return e && is_orphan(e, l, now) ? e : NULL;
}

const struct lease_holder *lease_holders_next_orphan(
	const struct lease_holders *h, const struct leases *l, const char *name, mono_t now)
{
	for (size_t i = 0; i < h->count; i++)
		if (strcmp(h->all[i].name, name) > 0 && is_orphan(&h->all[i], l, now))
			return &h->all[i];
	return NULL;
}

void lease_holders_dismiss(struct lease_holders *h, const char *name, uint64_t token)
{
	struct lease_holder *e = find_holder(h, name);

	if (e && e->token <= token)
		e->is_released = true;
}

void lease_holders_deinit(struct lease_holders *h)
{
	free(h->all);
	*h = (struct lease_holders){0};
}
