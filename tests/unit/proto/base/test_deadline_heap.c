/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/deadline_heap.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

#define ITEMS 100

struct item {
	mono_t at;
	uint64_t order;
	struct deadline_handle handle;
};

/* The reference model: a linear search. */
static struct item *find_earliest(struct item items[ITEMS])
{
	struct item *best = NULL;

	for (struct item *i = items; i < items + ITEMS; i++)
		if (deadline_is_set(&i->handle) &&
			(!best || i->at.ns < best->at.ns || (i->at.ns == best->at.ns && i->order < best->order)))
			best = i;
	return best;
}

static void entries_come_out_by_deadline_and_then_by_order(void **state)
{
	struct deadline_heap h = {0};
	struct item items[ITEMS] = {0};
	struct rng_seeded rng;

	(void)state;
	rng_seed(&rng, 1);
	for (uint64_t step = 0; step < 10000; step++) {
		struct item *item = &items[rng_below(&rng.rng, ITEMS)], *earliest = find_earliest(items);
		uint64_t action = rng_below(&rng.rng, 6);

		assert_int_equal(deadline_heap_next(&h).ns, earliest ? earliest->at.ns : MONO_NEVER.ns);
		if (action == 0) {
			deadline_heap_remove(&h, &item->handle);
			assert_false(deadline_is_set(&item->handle));
		} else if (action == 1 && earliest) {
			assert_ptr_equal(
				deadline_owner(deadline_heap_pop_due(&h, earliest->at), struct item, handle), earliest);
			assert_false(deadline_is_set(&earliest->handle));
		} else {
			item->at = (mono_t){(int64_t)rng_below(&rng.rng, 20)};
			item->order = step;
			deadline_heap_set(&h, &item->handle, item->at, item->order);
			assert_true(deadline_is_set(&item->handle));
		}
	}
	deadline_heap_deinit(&h);
	assert_null(find_earliest(items));
}

static void an_entry_is_not_due_before_its_deadline(void **state)
{
	struct deadline_heap h = {0};
	struct deadline_handle handle = {0};

	(void)state;
	assert_null(deadline_heap_pop_due(&h, (mono_t){100}));
	deadline_heap_set(&h, &handle, (mono_t){100}, 0);
	assert_null(deadline_heap_pop_due(&h, (mono_t){99}));
	assert_ptr_equal(deadline_heap_pop_due(&h, (mono_t){100}), &handle);
	deadline_heap_deinit(&h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(entries_come_out_by_deadline_and_then_by_order),
		cmocka_unit_test(an_entry_is_not_due_before_its_deadline),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
