/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/deadline_heap.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/mem.h"

#define INITIAL_CAPACITY 16

void deadline_heap_deinit(struct deadline_heap *h)
{
	for (size_t i = 0; i < h->count; i++)
		h->entries[i].handle->position = 0;
	free(h->entries);
	*h = (struct deadline_heap){0};
}

static bool is_before(const struct deadline_entry *a, const struct deadline_entry *b)
{
	int cmp = mono_cmp(a->at, b->at);

	return cmp ? cmp < 0 : a->order < b->order;
}

static void store_entry(struct deadline_heap *h, size_t index, struct deadline_entry entry)
{
	h->entries[index] = entry;
	entry.handle->position = (unsigned)index + 1;
}

/* Fills the vacant slot `index` with `entry`, and sifts it up or down until the heap is ordered. */
static void sift_entry(struct deadline_heap *h, size_t index, struct deadline_entry entry)
{
	while (index > 0 && is_before(&entry, &h->entries[(index - 1) / 2])) {
		store_entry(h, index, h->entries[(index - 1) / 2]);
		index = (index - 1) / 2;
	}
	for (size_t child = 2 * index + 1; child < h->count; child = 2 * index + 1) {
		if (child + 1 < h->count && is_before(&h->entries[child + 1], &h->entries[child]))
			child++;
		if (!is_before(&h->entries[child], &entry))
			break;
		store_entry(h, index, h->entries[child]);
		index = child;
	}
	store_entry(h, index, entry);
}

static size_t get_index(const struct deadline_heap *h, const struct deadline_handle *handle)
{
	assert(handle->position <= h->count && h->entries[handle->position - 1].handle == handle);
	return handle->position - 1;
}

void deadline_heap_set(struct deadline_heap *h, struct deadline_handle *handle, mono_t at, uint64_t order)
{
	size_t index = deadline_is_set(handle) ? get_index(h, handle) : h->count++;

	if (h->count > h->capacity) {
		h->capacity = h->capacity ? h->capacity * 2 : INITIAL_CAPACITY;
		h->entries = xrealloc(h->entries, h->capacity * sizeof(*h->entries));
	}
	sift_entry(h, index, (struct deadline_entry){.at = at, .order = order, .handle = handle});
}

void deadline_heap_remove(struct deadline_heap *h, struct deadline_handle *handle)
{
	size_t index;

	if (!deadline_is_set(handle))
		return;
	index = get_index(h, handle);
	handle->position = 0;
	h->count--;
	if (index < h->count)
		sift_entry(h, index, h->entries[h->count]);
}

mono_t deadline_heap_next(const struct deadline_heap *h)
{
	return h->count ? h->entries[0].at : MONO_NEVER;
}

struct deadline_handle *deadline_heap_pop_due(struct deadline_heap *h, mono_t now)
{
	struct deadline_entry first;

	if (!h->count || !mono_reached(h->entries[0].at, now))
		return NULL;
	first = h->entries[0];
	deadline_heap_remove(h, first.handle);
	assert(!mono_before(deadline_heap_next(h), first.at));
	return first.handle;
}
