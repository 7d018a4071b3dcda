/* SPDX-License-Identifier: Apache-2.0 */
/* outdated.c: a node returns to a cluster whose membership has changed without it. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_parts.h"

#define ALL       0x1f /* five nodes */
#define AWAY      4
#define MINUTE_MS INT64_C(60000)

static unsigned draw(struct town *t, unsigned below)
{
	return (unsigned)rng_below(net_rng(town_net(t)), below);
}

/* Replaces `s` by a snapshot that the node has applied on top of its own. */
static void change_on(struct town *t, unsigned node, uint64_t members, int64_t ahead_ms, struct snapshot *s)
{
	uint64_t token;

	snapshot_deinit(s);
	*s = town_list(t, members, 0, -ahead_ms);
	town_link(t, s, core_snapshot(town_core(t, node)), 0);
	token = town_publish(t, node, s);
	town_run(t, 2000);
	assert_true(town_verdict(t, token).applied);
}

static void assert_others_hold(struct town *t, const struct snapshot *s, const char *why)
{
	for (unsigned node = 0; node < AWAY; node++)
		if (!town_holds(t, node, s))
			town_fail(t, node, why);
}

/* A node with a fast clock is cut off and forces changes. The others see them before their date, and make their own
 * changes before or after that, in some seeds more than a chain names, or remove the node. */
static void a_future_dated_snapshot_undoes_no_change_at_its_date(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(16); seed++) {
		struct town *t = town_new(&(struct town_opts){.nodes = 5, .members = 5, .seed = seed});
		const unsigned early = draw(t, 3), late = draw(t, 2) ? 0 : draw(t, 2 * CHAIN_BEFORE_MAX);
		const int64_t ahead_ms = (12 + draw(t, 4)) * MINUTE_MS;
		const uint64_t members = draw(t, 3) ? ALL : ALL & ~(1u << AWAY);
		struct snapshot forced = {0}, last = {0};

		town_run(t, 10000);
		change_on(t, 0, ALL, 0, &last);
		town_split(t, 1u << AWAY);
		town_skew(t, AWAY, ahead_ms);
		for (unsigned i = 1 + draw(t, 2); i > 0; i--)
			change_on(t, AWAY, ALL, ahead_ms, &forced);
		for (unsigned i = 0; i < early; i++)
			change_on(t, draw(t, AWAY), members, 0, &last);
		town_heal(t);
		town_run(t, 2 * MINUTE_MS);
		town_kill(t, AWAY);
		town_skew(t, AWAY, 0);
		for (unsigned i = 0; i < late; i++)
			change_on(t, draw(t, AWAY), members, 0, &last);
		for (unsigned i = draw(t, 4); i > 0; i--) {
			town_kill(t, i);
			town_start(t, i);
		}
		town_run(t, ahead_ms);
		town_start(t, AWAY);
		town_run(t, 2 * MINUTE_MS);
		if (early + late > 0)
			assert_others_hold(t, &last, "it has undone a change");
		else
			assert_others_hold(t, &forced, "it rejects a snapshot that undoes nothing");
		change_on(t, 0, ALL, 0, &last);
		town_run(t, 2 * MINUTE_MS);
		assert_int_equal(town_count_holding(t, &last), 5);
		snapshot_deinit(&forced);
		snapshot_deinit(&last);
		town_free(t);
	}
}

static bool is_healthy(struct town *t, void *unused)
{
	(void)unused;
	return town_state(t, AWAY) == CORE_HEALTHY;
}

static bool sees_quorum(struct town *t, void *unused)
{
	unsigned online = 0;

	(void)unused;
	for (unsigned node = 0; node < AWAY; node++)
		online += town_sees(t, AWAY, node);
	return online >= 2;
}

/* The node is off or cut off. It misses nothing, a change, or a change whose proof then expires. With every second
 * seed, the others have no extension protocols. */
static void a_returning_member_is_healthy_only_with_the_current_snapshot(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(24); seed++) {
		struct town *t = town_new(
			&(struct town_opts){.nodes = 5, .members = 5, .seed = seed, .plain = seed % 2 ? 0 : 0xf});
		const bool is_off = draw(t, 2);
		const unsigned missed = draw(t, 3);
		struct snapshot last = {0};

		town_run(t, 10000);
		town_proof_ends(t, 0, 2 * MINUTE_MS);
		change_on(t, 0, ALL, 0, &last);
		if (is_off)
			town_kill(t, AWAY);
		else
			town_split(t, 1u << AWAY);
		if (missed > 0)
			change_on(t, 0, ALL, 0, &last);
		town_run(t, (missed == 2 ? 9 : 1) * MINUTE_MS);
		town_heal(t);
		if (is_off)
			town_start(t, AWAY);
		assert_true(town_run_until(t, sees_quorum, NULL, 2 * MINUTE_MS));
		if (!town_run_until(t, is_healthy, NULL, missed == 0 ? 50 : MINUTE_MS))
			town_fail(t, AWAY, "the comparison takes too long");
		if (!town_holds(t, AWAY, &last))
			town_fail(t, AWAY, "it is healthy with an outdated snapshot");
		snapshot_deinit(&last);
		town_free(t);
	}
}

/* It rejects every change. With a fast clock it forces a change of its own instead, which costs the others no quorum.
 */
static void a_member_with_a_slow_clock_is_not_healthy_with_an_old_snapshot(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct town *t = town_new(&(struct town_opts){.nodes = 5, .members = 5, .seed = seed});
		const int64_t skew_ms = (10 + draw(t, 600)) * MINUTE_MS;
		struct snapshot last = {0};

		town_run(t, 10000);
		town_skew(t, AWAY, -skew_ms);
		town_run(t, MINUTE_MS);
		assert_true(town_all(t, CORE_HEALTHY));
		change_on(t, draw(t, AWAY), ALL, 0, &last);
		assert_int_equal(town_state(t, AWAY), CORE_DEGRADED);
		assert_string_equal(t->nodes[AWAY].reason, "membership_outdated");
		town_skew(t, AWAY, 0);
		town_run(t, MINUTE_MS);
		assert_int_equal(town_count_holding(t, &last), 5);
		assert_true(town_all(t, CORE_HEALTHY));

		town_skew(t, AWAY, skew_ms);
		change_on(t, AWAY, ALL, skew_ms, &last);
		for (unsigned node = 0; node < AWAY; node++)
			assert_int_equal(town_state(t, node), CORE_HEALTHY);
		snapshot_deinit(&last);
		town_free(t);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_future_dated_snapshot_undoes_no_change_at_its_date),
		cmocka_unit_test(a_returning_member_is_healthy_only_with_the_current_snapshot),
		cmocka_unit_test(a_member_with_a_slow_clock_is_not_healthy_with_an_old_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
