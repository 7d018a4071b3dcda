/* SPDX-License-Identifier: Apache-2.0 */
/* revoke.c: the system key revokes a stolen admin key (features.md P-078; R-16). The key of admin 0 is stolen, and
 * admin 1 is honest. */
#include <stdlib.h>

#include "proto/cluster/catch_up.h"
#include "proto/trust/revocation.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_parts.h"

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

/* Key 0 is the stolen one. The others never sign. */
static struct peer_id get_key(const struct town *t, unsigned key)
{
	struct peer_id id = t->proofs[0].peer;

	if (key > 0)
		key_peer_id(&(struct key_public){{(uint8_t)key}}, &id);
	return id;
}

static uint64_t read_revoked(struct town *t, unsigned node)
{
	uint64_t keys = 0;

	for (unsigned key = 0; key < 64; key++) {
		const struct peer_id id = get_key(t, key);

		keys |= (uint64_t)revoked_keys_has(core_revoked_keys(town_core(t, node)), &id) << key;
	}
	return keys;
}

static void revoke_at(struct town *t, unsigned node, unsigned key)
{
	const struct core *core = town_core(t, node);
	struct peer_id *revoked = revoked_keys_list(core_revoked_keys(core));
	struct snapshot standing = copy_snapshot(core_snapshot(core));
	const struct revocation r = {.current = core_snapshot(core), .admin = get_key(t, key),
		.history = &(struct revocation_entry){.is_voided = false}, .history_count = 1,
		.revoked = revoked, .revoked_count = core_revoked_keys(core)->count};

	assert_int_equal(revocation_sign(&r, &t->system, &standing), REVOCATION_SIGNED);
	(void)town_publish(t, node, &standing);
	snapshot_deinit(&standing);
	free(revoked);
}

static void sign_at(struct town *t, unsigned node, unsigned admin)
{
	bool must_reject = admin == 0 && (read_revoked(t, node) & 1);
	struct snapshot s;
	uint64_t token;

	town_run(t, 1); /* gives it a date of its own */
	s = town_list(t, ALL, admin, 0);
	token = town_publish(t, node, &s);
	town_run(t, 50);
	if (must_reject && town_verdict(t, token).reason != SNAPSHOT_ISSUER_REVOKED)
		town_fail(t, node, "a revoked key was not rejected");
	snapshot_deinit(&s);
}

static void take_random_step(struct town *t, uint64_t known[5])
{
	struct rng *rng = net_rng(town_net(t));
	unsigned node = (unsigned)rng_below(rng, 5), key = rng_below(rng, 12) ? (unsigned)rng_below(rng, 64) : 0;

	switch (rng_below(rng, 8)) {
	case 0:
		town_heal(t);
		town_split(t, rng_below(rng, ALL));
		break;
	case 1:
		town_kill(t, node);
		town_start(t, node);
		break;
	case 2: town_run(t, (int64_t)rng_below(rng, 8000)); break;
	case 3: sign_at(t, node, 0); break;
	case 4: sign_at(t, node, 1); break;
	default:
		revoke_at(t, node, key);
		known[node] |= UINT64_C(1) << key;
		break;
	}
	for (node = 0; node < 5; node++) {
		if (known[node] & ~read_revoked(t, node))
			town_fail(t, node, "a revocation was forgotten");
		known[node] = read_revoked(t, node);
	}
}

static void concurrent_revocations_are_never_forgotten_and_reach_every_member(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct town *t = town_new(&(struct town_opts){.nodes = 5, .members = 5, .seed = seed});
		uint64_t known[5] = {0};

		town_run(t, 20000);
		for (unsigned step = 0; step < 80; step++)
			take_random_step(t, known);
		town_heal(t);
		town_run(t, 60000);
		for (unsigned node = 0; node < 5; node++)
			if (read_revoked(t, node) != (known[0] | known[1] | known[2] | known[3] | known[4]))
				town_fail(t, node, "a revocation has not arrived");
		/* A node may have been left with a snapshot of the revoked admin, until the next change. */
		sign_at(t, 0, 1);
		town_run(t, 60000);
		if (town_count_holding(t, core_snapshot(town_core(t, 0))) != 5)
			town_fail(t, 0, "the members have different snapshots");
		town_free(t);
	}
}

static bool is_caught_up(struct town *t, void *round)
{
	return core_is_caught_up(town_core(t, 4), *(struct core_round *)round, town_now(t));
}

/* Lets node 4 catch up, and returns the milliseconds that this took. */
static int64_t catch_up(struct town *t, bool *ret_is_confirmed)
{
	struct core_round round = core_begin_catch_up(town_core(t, 4), town_now(t));

	town_drain(t, &t->nodes[4]);
	while (!is_caught_up(t, &round) && mono_since_ms(town_now(t), round.began) <= CORE_CATCH_UP_MS)
		(void)town_run_until(t, is_caught_up, &round, 10);
	assert_true(is_caught_up(t, &round));
	*ret_is_confirmed = core_is_round_confirmed(town_core(t, 4), round);
	return mono_since_ms(town_now(t), round.began);
}

static bool is_reconnected(struct town *t, void *unused)
{
	(void)unused;
	return town_is_linked(t, 4, 0) || town_is_linked(t, 4, 1) || town_is_linked(t, 4, 2);
}

/* Nodes 3 and 4 are cut off together. With every third seed, the others have no extension protocols. */
static void a_node_that_has_caught_up_knows_what_happened_while_it_was_cut_off(void **state)
{
	bool is_confirmed;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(24); seed++) {
		struct town *t = town_new(
			&(struct town_opts){.nodes = 5, .members = 5, .seed = seed, .plain = seed % 3 ? 0 : 0x7});

		town_run(t, 20000);
		assert_true(catch_up(t, &is_confirmed) < 50);
		assert_true(is_confirmed);
		town_split(t, 0x7);
		revoke_at(t, 0, 0);
		town_run(t, 50);
		sign_at(t, 0, 1);
		town_run(t, (int64_t)rng_below(net_rng(town_net(t)), seed % 2 ? 2000 : 20000));
		if (seed % 4 < 2) {
			(void)catch_up(t, &is_confirmed);
			assert_false(is_confirmed);
		}
		town_heal(t);
		assert_true(town_run_until(t, is_reconnected, NULL, 90000));
		(void)catch_up(t, &is_confirmed);
		if (read_revoked(t, 4) != 1 || !town_holds(t, 4, core_snapshot(town_core(t, 0))))
			town_fail(t, 4, "it has not caught up");
		town_free(t);
	}
}

static void the_wait_for_unreachable_members_is_bounded(void **state)
{
	struct town *t = town_new(&(struct town_opts){.nodes = 5, .members = 5, .seed = 1});
	bool is_confirmed;
	int64_t ms;

	(void)state;
	town_run(t, 20000);
	town_freeze(t, 0);
	ms = catch_up(t, &is_confirmed);
	assert_in_range(ms, CORE_CATCH_UP_QUORUM_MS, CORE_CATCH_UP_QUORUM_MS + 10);
	assert_true(is_confirmed);
	town_kill(t, 1);
	town_kill(t, 2);
	ms = catch_up(t, &is_confirmed);
	assert_in_range(ms, CORE_CATCH_UP_MS, CORE_CATCH_UP_MS + 10);
	assert_false(is_confirmed);
	town_run(t, 60000);
	assert_true(catch_up(t, &is_confirmed) < 50);
	town_kill(t, 3);
	assert_true(catch_up(t, &is_confirmed) >= CORE_CATCH_UP_MS);
	town_free(t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_revocation_reaches_both_sides_of_a_partition_and_offline_nodes),
		cmocka_unit_test(an_honest_change_behind_a_partition_survives),
		cmocka_unit_test(concurrent_revocations_are_never_forgotten_and_reach_every_member),
		cmocka_unit_test(a_node_that_has_caught_up_knows_what_happened_while_it_was_cut_off),
		cmocka_unit_test(the_wait_for_unreachable_members_is_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
