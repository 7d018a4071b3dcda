/* SPDX-License-Identifier: Apache-2.0 */
/* One node's paths, against a peer that answers every probe that reaches it. Time advances in steps of 1 ms. */
#include "proto/mesh/paths.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#define FLIGHTS_MAX 64
#define NONE        PATHS_MAX

struct rig {
	struct paths paths;
	struct path_plan plans[PATHS_MAX];
	mono_t now;
	int64_t interval_ms;
	bool is_dead[PATHS_MAX];
	int64_t rtt_ms[PATHS_MAX];
	struct flight {
		mono_t due;
		size_t path;
		uint64_t stamp; /* 0: the slot is free */
	} flights[FLIGHTS_MAX];
	unsigned rounds, switches;
};

static size_t find_active(const struct rig *r)
{
	const struct path *p = paths_get_active(&r->paths);

	return p ? (size_t)(p - r->paths.at) : NONE;
}

static void send_round(struct rig *r, uint64_t stamp)
{
	r->rounds++;
	for (size_t i = 0, slot = 0; i < r->paths.count; i++) {
		while (r->flights[slot].stamp)
			assert_true(++slot < FLIGHTS_MAX);
		if (!r->is_dead[i])
			r->flights[slot] = (struct flight){mono_add_ms(r->now, r->rtt_ms[i]), i, stamp};
	}
}

static void run(struct rig *r, int64_t ms)
{
	for (; ms > 0; ms--) {
		size_t before = find_active(r);
		struct path_probe probe;

		r->now = mono_add_ms(r->now, 1);
		for (struct flight *f = r->flights; f < r->flights + FLIGHTS_MAX; f++)
			if (f->stamp && mono_reached(f->due, r->now)) {
				(void)paths_note_answer(&r->paths, &r->plans[f->path].ends.remote, f->stamp, r->now);
				f->stamp = 0;
			}
		if (mono_reached(paths_deadline(&r->paths, r->interval_ms), r->now) &&
			paths_tick(&r->paths, r->interval_ms, r->now, &probe))
			send_round(r, probe.stamp);
		r->switches += find_active(r) != before;
	}
}

static void start(struct rig *r, size_t count, size_t preferred)
{
	*r = (struct rig){.now = t0, .interval_ms = PATHS_INTERVAL_MS, .rtt_ms = {1, 1, 1, 1}};
	for (size_t i = 0; i < count; i++)
		r->plans[i] = (struct path_plan){
			.ends = {{4, {10, (uint8_t)i, 0, 1}, 1}, {4, {10, (uint8_t)i, 0, 2}, 1}},
			.is_preferred = i == preferred};
	paths_init(&r->paths, t0);
	paths_set(&r->paths, r->plans, count, &r->plans[0].ends, t0);
}

static void lateness_moves_traffic_at_once_and_the_path_is_reported_later(void **state)
{
	struct rig r;

	(void)state;
	start(&r, 2, NONE);
	run(&r, 10100);
	r.is_dead[0] = true;
	paths_note_lateness(&r.paths, PATHS_LATE);
	run(&r, PATHS_GRACE_MS + 4);
	assert_int_equal(find_active(&r), 1);
	assert_int_equal(r.paths.at[0].state, PATH_UP);
	run(&r, 4000);
	assert_int_equal(r.paths.at[0].state, PATH_DOWN);
	r.is_dead[0] = false;
	run(&r, 60000);
	assert_int_equal(r.paths.at[0].state, PATH_UP);
	assert_int_equal(r.switches, 1); /* without a preference, nothing moves back */
}

static void a_silent_peer_is_not_a_failed_network(void **state)
{
	struct rig r;

	(void)state;
	start(&r, 2, NONE);
	run(&r, 5000);
	r.is_dead[0] = r.is_dead[1] = true;
	paths_note_lateness(&r.paths, PATHS_LATE);
	run(&r, 20000);
	assert_true(r.paths.at[0].state == PATH_UP && r.paths.at[1].state == PATH_UP);
	assert_int_equal(r.switches, 0);
}

static void one_lost_probe_moves_nothing(void **state)
{
	struct rig r;

	(void)state;
	start(&r, 2, NONE);
	run(&r, 5100);
	r.is_dead[0] = true;
	for (unsigned before = r.rounds; r.rounds == before;)
		run(&r, 1);
	r.is_dead[0] = false;
	run(&r, 5000);
	assert_int_equal(r.switches, 0);
}

static void a_path_that_never_worked_is_down_only_if_expected(void **state)
{
	struct rig r;

	(void)state;
	start(&r, 2, NONE);
	r.is_dead[1] = true;
	run(&r, 300000);
	assert_int_equal(r.paths.at[1].state, PATH_UNVERIFIED);
	assert_false(paths_have_spare(&r.paths));
	assert_in_range(r.rounds, 10, 16);
	start(&r, 2, NONE);
	r.is_dead[1] = r.paths.at[1].plan.is_expected = true;
	run(&r, 4000);
	assert_int_equal(r.paths.at[1].state, PATH_DOWN);
}

static int64_t fail_and_time_return(struct rig *r)
{
	mono_t repaired;

	r->is_dead[1] = true;
	run(r, 5000);
	assert_int_equal(find_active(r), 0);
	r->is_dead[1] = false;
	repaired = r->now;
	while (find_active(r) != 1 && mono_since_ms(r->now, repaired) < 2 * (int64_t)PATHS_HOLD_MS_MAX)
		run(r, 1);
	return mono_since_ms(r->now, repaired);
}

static void traffic_returns_to_the_preferred_path_with_a_backoff(void **state)
{
	static const int64_t holds_s[] = {10, 20, 40, 80, 160, 160};
	struct rig r;

	(void)state;
	start(&r, 2, 1);
	run(&r, 10);
	assert_int_equal(find_active(&r), 1);
	for (size_t i = 0; i < sizeof(holds_s) / sizeof(holds_s[0]); i++)
		assert_in_range(fail_and_time_return(&r), holds_s[i] * 1000, holds_s[i] * 1000 + 2100);
	run(&r, 300000);
	assert_in_range(fail_and_time_return(&r), 10000, 12100);
}

static void a_flapping_preferred_path_gets_no_traffic(void **state)
{
	struct rig r;

	(void)state;
	start(&r, 2, 0);
	run(&r, 5000);
	for (int i = 0; i < 40; i++) {
		r.is_dead[0] = i % 2 == 0;
		run(&r, r.is_dead[0] ? 1500 : 7000);
	}
	assert_int_equal(r.switches, 1);
}

static void traffic_leaves_a_path_that_is_removed(void **state)
{
	struct rig r;

	(void)state;
	start(&r, 2, NONE);
	run(&r, 5000);
	paths_set(&r.paths, &r.plans[1], 1, &r.plans[0].ends, r.now);
	assert_true(datagram_path_eq(&paths_get_active(&r.paths)->plan.ends, &r.plans[1].ends));
	assert_true(mono_is_never(paths_deadline(&r.paths, PATHS_INTERVAL_MS)));
}

static void replayed_and_future_answers_are_ignored(void **state)
{
	struct rig r;

	(void)state;
	start(&r, 2, NONE);
	run(&r, 5000);
	r.is_dead[1] = true;
	run(&r, 5000);
	for (uint64_t i = 1; i <= PATHS_STREAK; i++) {
		(void)paths_note_answer(&r.paths, &r.plans[1].ends.remote, r.paths.at[1].answered, r.now);
		(void)paths_note_answer(&r.paths, &r.plans[1].ends.remote, r.paths.stamp + i, r.now);
	}
	assert_int_equal(r.paths.at[1].state, PATH_DOWN);
}

static void the_rounds_of_a_node_are_limited(void **state)
{
	struct rig r;

	(void)state;
	for (size_t peers = 1; peers <= 1024; peers *= 2) {
		start(&r, 2, NONE);
		r.interval_ms = paths_interval_ms(peers);
		run(&r, 10000);
		r.rounds = 0;
		run(&r, 128000);
		assert_in_range(r.rounds * peers, 1, 128 * PATHS_ROUNDS_PER_S);
	}
	start(&r, 2, NONE);
	for (int ms = 0; ms < 1000; ms++) {
		paths_note_lateness(&r.paths, PATHS_LATE);
		run(&r, 1);
	}
	assert_int_equal(r.rounds, 1000 / PATHS_URGENT_GAP_MS);
}

static uint64_t pick(uint64_t *seed, uint64_t below)
{
	*seed = *seed * 6364136223846793005U + 1442695040888963407U;
	return (*seed >> 33) % below;
}

/* Whatever has happened before: while some path works, one report of lateness brings the traffic onto a working path
 * within 100 ms, and the states match the facts after a few rounds. */
static void a_working_path_is_always_found(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(40); seed++) {
		uint64_t random = seed;
		size_t count = 2 + pick(&random, PATHS_MAX - 1);
		struct rig r;

		start(&r, count, pick(&random, count + 1));
		for (size_t i = 0; i < count; i++)
			r.rtt_ms[i] = 1 + (int64_t)pick(&random, 8);
		run(&r, 2000);
		for (int step = 0; step < 40; step++) {
			int64_t pause_ms = pick(&random, 4) ? (int64_t)pick(&random, 1500) : 6000;

			for (size_t i = 0; i < count; i++)
				r.is_dead[i] = pick(&random, 2);
			r.is_dead[pick(&random, count)] = false;
			paths_note_lateness(&r.paths, pick(&random, 2) ? PATHS_LATE : PATHS_ASKED);
			run(&r, 100);
			if (r.is_dead[find_active(&r)])
				fail_msg("traffic is on a dead path; " SEEDS_AGAIN, SEEDS_AGAIN_OF(seed));
			run(&r, pause_ms);
			for (size_t i = 0; pause_ms == 6000 && i < count; i++)
				assert_int_equal(r.paths.at[i].state, r.is_dead[i] ? PATH_DOWN : PATH_UP);
		}
	}
}

static void a_jump_of_the_round_trip_to_500_ms_fails_no_path(void **state)
{
	(void)state;
	for (int is_spare_slow = 0; is_spare_slow < 2; is_spare_slow++) {
		struct rig r;

		start(&r, 2, NONE);
		run(&r, 5000);
		r.rtt_ms[0] = 500;
		r.rtt_ms[1] = is_spare_slow ? 500 : 1;
		for (int ms = 1; ms < 10000; ms++) {
			/* Lateness is reported with a backoff until an acknowledgement arrives. */
			if ((ms == 40 || ms == 120 || ms == 280) && find_active(&r) == 0)
				paths_note_lateness(&r.paths, PATHS_LATE);
			run(&r, 1);
			assert_int_equal(paths_count(&r.paths, PATH_UP), 2);
		}
		assert_int_equal(r.switches, !is_spare_slow);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lateness_moves_traffic_at_once_and_the_path_is_reported_later),
		cmocka_unit_test(a_silent_peer_is_not_a_failed_network),
		cmocka_unit_test(one_lost_probe_moves_nothing),
		cmocka_unit_test(a_path_that_never_worked_is_down_only_if_expected),
		cmocka_unit_test(traffic_returns_to_the_preferred_path_with_a_backoff),
		cmocka_unit_test(a_flapping_preferred_path_gets_no_traffic),
		cmocka_unit_test(traffic_leaves_a_path_that_is_removed),
		cmocka_unit_test(replayed_and_future_answers_are_ignored),
		cmocka_unit_test(the_rounds_of_a_node_are_limited),
		cmocka_unit_test(a_working_path_is_always_found),
		cmocka_unit_test(a_jump_of_the_round_trip_to_500_ms_fails_no_path),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
