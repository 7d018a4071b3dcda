/* SPDX-License-Identifier: Apache-2.0 */
/* revoke.c: the system key revokes a stolen admin key (features.md P-078; R-16). The key of admin 0 is stolen, and
 * admin 1 is honest. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town.h"

#define ALL 0x1f /* five nodes */

struct expected_snapshot {
	unsigned nodes;
	const struct snapshot *s;
};

static bool all_hold(struct town *t, void *of)
{
	const struct expected_snapshot *l = of;

	return town_count_holding(t, l->s) == l->nodes;
}

static struct snapshot copy_snapshot(const struct snapshot *s)
{
	struct snapshot copy;

	assert_ok(snapshot_parse(buf_bytes(&s->raw), &copy, NULL));
	return copy;
}

/* No node accepts a snapshot that the stolen key signs now. */
static void assert_stolen_key_is_rejected(struct town *t)
{
	struct snapshot s = town_list(t, 0x3, 0, 0);
	uint64_t token[5];

	for (unsigned i = 0; i < 5; i++)
		token[i] = town_publish(t, i, &s);
	town_run(t, 2000);
	for (unsigned i = 0; i < 5; i++)
		assert_int_equal(town_verdict(t, token[i]).reason, SNAPSHOT_ISSUER_REVOKED);
	assert_int_equal(town_count_holding(t, &s), 0);
	snapshot_deinit(&s);
}

static void a_revocation_reaches_both_sides_of_a_partition_and_offline_nodes(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(15); seed++) {
		struct town *t = town_new(&(struct town_opts){.nodes = 5, .members = 5, .seed = seed});
		struct snapshot first, forged, forged_later;

		town_run(t, 20000);
		first = copy_snapshot(core_snapshot(town_core(t, 0)));
		forged = town_list(t, 0x1b, 0, 0);
		(void)town_publish(t, 1, &forged);
		assert_true(town_run_until(t, all_hold, &(struct expected_snapshot){5, &forged}, 20000));
		town_kill(t, 4);
		town_split(t, 0x3);
		forged_later = town_list(t, 0x1c, 0, 0);
		if (seed % 2)
			(void)town_publish(t, 2, &forged_later);
		town_revoke(t, &first, 0, &forged.reset);
		(void)town_publish(t, 0, &first);
		town_run(t, (int64_t)(seed * 977 % 20000));
		town_heal(t);
		assert_true(town_run_until(t, all_hold, &(struct expected_snapshot){4, &first}, 90000));
		town_start(t, 4);
		assert_true(town_run_until(t, all_hold, &(struct expected_snapshot){5, &first}, 90000));
		assert_stolen_key_is_rejected(t);
		town_run(t, 60000);
		assert_true(town_all(t, CORE_HEALTHY));
		assert_int_equal(town_count_holding(t, &first), 5);
		snapshot_deinit(&first);
		snapshot_deinit(&forged);
		snapshot_deinit(&forged_later);
		town_free(t);
	}
}

/* The revoking admin cannot know of this change, which is newer than the snapshot on that side. */
static void an_honest_change_behind_a_partition_survives(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(15); seed++) {
		struct town *t = town_new(&(struct town_opts){.nodes = 5, .members = 5, .seed = seed});
		struct snapshot first, honest;

		town_run(t, 20000);
		first = copy_snapshot(core_snapshot(town_core(t, 0)));
		town_split(t, 0x3);
		honest = town_list(t, ALL & ~0x2, 1, 0);
		(void)town_publish(t, 3, &honest);
		town_revoke(t, &first, 0, &first.reset);
		(void)town_publish(t, 0, &first);
		town_run(t, (int64_t)(seed * 977 % 20000));
		town_heal(t);
		town_run(t, 90000);
		for (unsigned i = 0; i < 5; i++) {
			const struct snapshot *held = core_snapshot(town_core(t, i));

			assert_memory_equal(held->hash, honest.hash, sizeof(held->hash));
			assert_int_equal(held->reset.number, 1);
		}
		assert_stolen_key_is_rejected(t);
		snapshot_deinit(&first);
		snapshot_deinit(&honest);
		town_free(t);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_revocation_reaches_both_sides_of_a_partition_and_offline_nodes),
		cmocka_unit_test(an_honest_change_behind_a_partition_survives),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
