/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/feed.h"

#include <stdlib.h>

#include "tests/lib/p2ptest.h"

static const wall_t begin = {1000, 0};
#define FIRST 1000000000u /* the first sequence number at that time */

static void put(struct feed *f, enum event_type type, int n)
{
	feed_put(f, type, json_pack("{s:i}", "n", n));
}

static void put_many(struct feed *f, int from, int to)
{
	for (int n = from; n < to; n++)
		put(f, EVENT_STATE, n);
}

static struct feed_reader reader(const struct feed *f, uint64_t from)
{
	struct feed_reader r;

	feed_reader_init(&r, f, EVENT_FILTER_INIT, from);
	return r;
}

/* Reads all pending items. Returns the number of events, and the end of the last gap in `ret_gap`. */
static unsigned read_all(struct feed *f, struct feed_reader *r, uint64_t *ret_gap)
{
	struct feed_item item;
	enum feed_result got;
	unsigned count = 0;
	uint64_t last = 0;

	*ret_gap = 0;
	while ((got = feed_next(f, r, &item))) {
		assert_true(item.number > last);
		last = item.number;
		if (got == FEED_GAP)
			*ret_gap = item.number;
		else
			count++;
	}
	return count;
}

static void a_reader_gets_new_events_with_sequence_numbers(void **state)
{
	struct feed f;
	struct feed_reader r;
	struct feed_item item;

	(void)state;
	feed_init(&f, begin);
	put(&f, EVENT_STATE, 0);
	r = reader(&f, 0);
	assert_int_equal(feed_next(&f, &r, &item), FEED_NOTHING);
	put(&f, EVENT_LOG, 1); /* filtered out */
	put(&f, EVENT_MEMBER, 2);
	assert_int_equal(feed_next(&f, &r, &item), FEED_EVENT);
	assert_int_equal(item.number, FIRST + 2);
	assert_int_equal(item.type, EVENT_MEMBER);
	assert_bytes(item.text, BYTES_LIT("{\"n\":2,\"seq\":1000000002}"));
	assert_int_equal(feed_next(&f, &r, &item), FEED_NOTHING);
	feed_deinit(&f);
}

static void a_resuming_reader_gets_all_retained_events(void **state)
{
	struct feed f;
	struct feed_reader r;
	uint64_t gap;

	(void)state;
	feed_init(&f, begin);
	put_many(&f, 0, FEED_EVENTS_MAX + 10);
	r = reader(&f, FIRST + 10);
	assert_int_equal(read_all(&f, &r, &gap), FEED_EVENTS_MAX);
	assert_int_equal(gap, 0);
	r = reader(&f, FIRST + 9);
	assert_int_equal(read_all(&f, &r, &gap), FEED_EVENTS_MAX);
	assert_int_equal(gap, FIRST + 9);
	/* A number from the future, as after a run whose clock was ahead. */
	r = reader(&f, 2 * (uint64_t)FIRST);
	put(&f, EVENT_STATE, 1);
	assert_int_equal(read_all(&f, &r, &gap), 1);
	assert_true(gap > 0);
	feed_deinit(&f);
}

static void a_blocked_reader_gets_a_gap_beyond_the_limit(void **state)
{
	struct feed f;
	struct feed_reader r;
	uint64_t gap;

	(void)state;
	feed_init(&f, begin);
	r = reader(&f, 0);
	put_many(&f, 0, FEED_UNREAD_MAX);
	feed_count_unread(&f, &r);
	assert_int_equal(r.unread, FEED_UNREAD_MAX);
	put_many(&f, 0, 1);
	feed_count_unread(&f, &r);
	put_many(&f, 0, 3);
	feed_count_unread(&f, &r);
	assert_int_equal(read_all(&f, &r, &gap), 0);
	assert_int_equal(gap, FIRST + FEED_UNREAD_MAX + 3);
	/* After the reader has caught up, the count starts again. */
	put_many(&f, 0, FEED_UNREAD_MAX);
	feed_count_unread(&f, &r);
	assert_int_equal(read_all(&f, &r, &gap), FEED_UNREAD_MAX);
	assert_int_equal(gap, 0);
	feed_deinit(&f);
}

/* Only new events count towards the unread limit, not those that the reader asked to replay. */
static void replayed_events_do_not_count_as_unread(void **state)
{
	struct feed f;
	struct feed_reader r;
	struct feed_item item;
	uint64_t gap;

	(void)state;
	feed_init(&f, begin);
	put_many(&f, 0, 1000);
	r = reader(&f, FIRST);
	feed_count_unread(&f, &r);
	assert_int_equal(r.unread, 0);
	put_many(&f, 0, 200);
	feed_count_unread(&f, &r);
	for (int i = 0; i < 500; i++)
		assert_int_equal(feed_next(&f, &r, &item), FEED_EVENT);
	assert_int_equal(r.unread, 200);
	assert_int_equal(read_all(&f, &r, &gap), 700);
	assert_int_equal(gap, 0);
	assert_int_equal(r.unread + r.unread_bytes, 0);
	feed_deinit(&f);
}

static void large_events_are_evicted_by_total_size(void **state)
{
	char *large = malloc(100001);
	struct feed f;
	struct feed_reader slow;
	uint64_t gap;

	(void)state;
	memset(large, 'x', 100000);
	large[100000] = '\0';
	feed_init(&f, begin);
	slow = reader(&f, 0);
	for (int i = 0; i < 100; i++) {
		feed_put(&f, EVENT_ALERT, json_pack("{s:s}", "text", large));
		assert_true(f.bytes <= FEED_BYTES_MAX);
		if (i == 9)
			feed_count_unread(&f, &slow);
	}
	assert_int_equal(slow.lost_to, 0); /* 1 MB is below the limit */
	feed_count_unread(&f, &slow);
	assert_int_equal(read_all(&f, &slow, &gap), 0);
	assert_int_equal(gap, FIRST + 99);
	feed_deinit(&f);
	free(large);
}

static void filters_also_apply_to_old_events(void **state)
{
	struct event_filter filter = EVENT_FILTER_INIT;
	struct feed f;
	struct feed_reader r;
	uint64_t gap;

	(void)state;
	feed_init(&f, begin);
	for (int i = 0; i < 3 * FEED_TREES; i++)
		put(&f, EVENT_STATE, i % 3);
	assert_ok(event_filter_add(&filter, BYTES_LIT("n"), BYTES_LIT("1")));
	feed_reader_init(&r, &f, filter, FIRST);
	assert_int_equal(read_all(&f, &r, &gap), FEED_TREES);
	feed_reader_deinit(&r);
	feed_deinit(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_reader_gets_new_events_with_sequence_numbers),
		cmocka_unit_test(a_resuming_reader_gets_all_retained_events),
		cmocka_unit_test(a_blocked_reader_gets_a_gap_beyond_the_limit),
		cmocka_unit_test(replayed_events_do_not_count_as_unread),
		cmocka_unit_test(large_events_are_evicted_by_total_size),
		cmocka_unit_test(filters_also_apply_to_old_events),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
