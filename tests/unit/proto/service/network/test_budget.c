/* SPDX-License-Identifier: Apache-2.0 */
/* The packet budget, and the announcements that share it with the probes. */
#include "proto/service/network/budget.h"

#include "proto/service/network/announcer.h"
#include "tests/lib/p2ptest.h"

#define START_MS 100000
#define SENT_MAX 4096

static mono_t at_ms(int64_t ms)
{
	return mono_add_ms(MONO_ZERO, ms);
}

static uint64_t draw(uint64_t *seed, uint64_t limit)
{
	*seed = *seed * 6364136223846793005U + 1442695040888963407U;
	return (*seed >> 33) % limit;
}

static void no_second_has_more_than_ten_packets_whatever_is_requested(void **state)
{
	(void)state;
	for (uint64_t run = 0; run < 200; run++) {
		struct budget b = {.addresses = 1, .reserved = run % 9};
		size_t count = 0, limit = BUDGET_PACKETS - b.reserved;
		int64_t sent_ms[SENT_MAX], ms = START_MS;
		uint64_t seed = run;

		for (int i = 0; i < SENT_MAX; i++) {
			ms += (int64_t)draw(&seed, draw(&seed, 20) ? 40 : 1500);
			if (budget_take(&b, (enum budget_kind)draw(&seed, BUDGET_KINDS), at_ms(ms)))
				sent_ms[count++] = ms;
		}
		assert_true(count > 100);
		for (size_t i = limit; i < count; i++)
			assert_true(sent_ms[i] - sent_ms[i - limit] >= 1000);
	}
}

static void probes_never_delay_the_first_announcement_of_any_address(void **state)
{
	(void)state;
	for (size_t reserved = 0; reserved <= 8; reserved++)
		for (size_t addresses = 1; addresses <= 256; addresses *= 4) {
			struct budget b = {.addresses = addresses, .reserved = reserved};

			for (int64_t ms = START_MS; ms < START_MS + 3000; ms++)
				while (budget_take(&b, BUDGET_PROBE, at_ms(ms)))
					continue;
			for (size_t i = 0; i < 1 + (addresses - 1) * ANNOUNCER_BURST; i++)
				assert_true(budget_take(&b, BUDGET_ANNOUNCEMENT, at_ms(START_MS + 3000)));
		}
}

static size_t run_series(struct announcer *a, int64_t *ret_ms)
{
	size_t count = 0;

	announcer_begin_series(a);
	for (mono_t now = at_ms(START_MS); !announcer_is_refreshing(a); now = a->due_at) {
		assert_true(mono_reached(a->due_at, now));
		announcer_note_sent(a, now);
		ret_ms[count++] = mono_since_ms(now, at_ms(START_MS));
	}
	return count;
}

static void an_ipv4_series_has_six_announcements_in_five_seconds_and_three_in_any_one(void **state)
{
	int64_t ms[16];

	(void)state;
	assert_int_equal(run_series(&(struct announcer){0}, ms), 6);
	assert_int_equal(ms[0], 0);
	assert_true(ms[5] <= 5000);
	for (size_t i = ANNOUNCER_BURST; i < 6; i++)
		assert_true(ms[i] - ms[i - ANNOUNCER_BURST] > 1000);
}

static void an_ipv6_series_has_three_a_second_apart_also_if_it_begins_again(void **state)
{
	struct announcer a = {.is_ipv6 = true};
	int64_t ms[16];

	(void)state;
	assert_int_equal(run_series(&a, ms), 3);
	assert_true(ms[0] == 0 && ms[1] == 1000 && ms[2] == 2000);
	announcer_begin_series(&a);
	assert_int_equal(mono_since_ms(a.due_at, at_ms(START_MS)), 3000);
}

static void the_addresses_of_an_interface_are_refreshed_in_turn(void **state)
{
	enum { COUNT = 64, CYCLES = 3 };
	struct announcer all[COUNT] = {0};
	unsigned refreshes[COUNT] = {0};
	int64_t ms[16];

	(void)state;
	for (size_t i = 0; i < COUNT; i++)
		(void)run_series(&all[i], ms);
	for (int period = 0; period < CYCLES * COUNT; period++) {
		size_t first = 0;

		for (size_t i = 0; i < COUNT; i++)
			if (mono_before(all[i].due_at, all[first].due_at))
				first = i;
		refreshes[first]++;
		for (size_t i = 0; i < COUNT; i++) {
			assert_int_equal(mono_since_ms(all[i].due_at, at_ms(START_MS)) / ANNOUNCER_REFRESH_MS, period + 1);
			(i == first ? announcer_note_sent : announcer_skip_refresh)(&all[i], all[i].due_at);
		}
	}
	for (size_t i = 0; i < COUNT; i++)
		assert_int_equal(refreshes[i], CYCLES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_second_has_more_than_ten_packets_whatever_is_requested),
		cmocka_unit_test(probes_never_delay_the_first_announcement_of_any_address),
		cmocka_unit_test(an_ipv4_series_has_six_announcements_in_five_seconds_and_three_in_any_one),
		cmocka_unit_test(an_ipv6_series_has_three_a_second_apart_also_if_it_begins_again),
		cmocka_unit_test(the_addresses_of_an_interface_are_refreshed_in_turn),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
