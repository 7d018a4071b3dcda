/* SPDX-License-Identifier: Apache-2.0 */
/* deadline_heap.h: a binary min-heap of deadlines, on which the timers of the event loop and of the protocols are
 * built.
 *
 * A timer embeds a `struct deadline_handle`, in which the heap records the timer's position. Adding, moving and
 * removing a deadline therefore take O(log n). A handle must not be moved or freed while it is in a heap.
 *
 * The heap has one entry per armed timer, so it needs no limit of its own. A zeroed heap or handle is valid. */
#ifndef P2POS_BASE_DEADLINE_HEAP_H
#define P2POS_BASE_DEADLINE_HEAP_H

#include <stddef.h>

#include "proto/base/clock.h"

struct deadline_handle {
	unsigned position; /* index in the heap plus 1; 0 if it is in no heap */
};

struct deadline_entry {
	mono_t at;
	uint64_t order;
	struct deadline_handle *handle; /* borrowed */
};

struct deadline_heap {
	struct deadline_entry *entries; /* owned */
	size_t count, capacity;
};

/* Returns the struct of `type` whose member `field` is `handle`. */
#define deadline_owner(handle, type, field) ((type *)((char *)(handle)-offsetof(type, field)))

static inline bool deadline_is_set(const struct deadline_handle *handle)
{
	return handle->position != 0;
}

/* Removes all entries and frees the heap's memory. */
void deadline_heap_deinit(struct deadline_heap *h);

/* Adds `handle`, or moves it if it is already in the heap. Among equal deadlines, the lower `order` comes first.
 * Entries that are equal in both come in an unspecified order, which depends only on the sequence of calls. */
void deadline_heap_set(struct deadline_heap *h, struct deadline_handle *handle, mono_t at, uint64_t order);
/* Does nothing if `handle` is in no heap. */
void deadline_heap_remove(struct deadline_heap *h, struct deadline_handle *handle);

/* Returns the earliest deadline, or MONO_NEVER if the heap is empty. */
mono_t deadline_heap_next(const struct deadline_heap *h);
/* Removes and returns the earliest entry if it is due at `now`. Otherwise returns NULL. */
struct deadline_handle *deadline_heap_pop_due(struct deadline_heap *h, mono_t now);

#endif
