/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/drain.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/lease/holders.h"
#include "proto/p2pos/history.h"

void drain_handovers_deinit(struct drain_handovers *h)
{
	free(h->entries);
	*h = (struct drain_handovers){0};
}

void drain_track_lease(struct drain_handovers *h, const char *name)
{
	if (lease_is_transient(name))
		return;
	for (size_t i = 0; i < h->count; i++)
		if (strcmp(h->entries[i].lease, name) == 0)
			return;
	h->entries = xrealloc(h->entries, (h->count + 1) * sizeof(*h->entries));
	h->entries[h->count] = (struct drain_handover){0};
	(void)snprintf(h->entries[h->count++].lease, LEASE_NAME_SIZE, "%s", name);
}

static void update_handover(struct drain_handover *h, const struct drain_lease *l, int64_t now_ms)
{
	if (l->is_held_here || (l->is_wanted && !l->other_token && !l->is_taken)) {
		h->is_open = true;
		h->is_watching = false;
		return;
	}
	if (!h->is_open)
		return;
	if (!h->is_watching || h->token != l->other_token) {
		h->is_watching = true;
		h->token = l->other_token;
		h->since_ms = now_ms;
	}
	assert(now_ms >= h->since_ms);
	h->is_open = !l->is_taken && now_ms - h->since_ms < (h->token ? DRAIN_PROMISE_MS : DRAIN_QUIET_MS);
}

void drain_observe_leases(struct drain_handovers *h, const struct drain_lease *observed, int64_t now_ms)
{
	size_t open = 0;

	for (size_t i = 0; i < h->count; i++) {
		update_handover(&h->entries[i], &observed[i], now_ms);
		if (h->entries[i].is_open)
			h->entries[open++] = h->entries[i];
	}
	h->count = open;
}

bool drain_is_recent_event(wall_t at, const struct drain_clock *clock, wall_t began)
{
	/* One more millisecond allows for rounding. */
	int64_t offset_ms = (int64_t)(clock->ahead_ms - clock->error_ms) - 1;

	return wall_cmp(at, wall_add_ns(began, offset_ms * NS_PER_MS)) >= 0;
}

bool drain_has_event(const struct drain_timeline *t, const char *what, const char *lease)
{
	for (size_t i = 0; i < json_array_size(t->events); i++) {
		struct history_event e;

		if (history_event_read(json_array_get(t->events, i), &e) != 0 || !e.what || !e.reason)
			continue;
		if (strcmp(e.what, what) == 0 && strcmp(e.reason, lease) == 0 &&
			drain_is_recent_event(e.at, &t->clock, t->began))
			return true;
	}
	return false;
}

void drain_note_takeovers(struct drain_handovers *h, const struct drain_timeline *t)
{
	for (size_t i = 0; i < h->count; i++)
		h->entries[i].is_taken |= drain_has_event(t, "lease_taken", h->entries[i].lease);
}
