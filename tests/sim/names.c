/* SPDX-License-Identifier: Apache-2.0 */
/* names.c: changed metadata reaches every member within 2 s, including those to which its author is not connected. A
 * partitioned node receives it afterwards, even if the author has gone offline (features.md M-01, M-03). */
#include <stdio.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town.h"

/* The name by which all nodes, except those in the bitmap `except`, know `who`; NULL = none. */
struct expected_name {
	unsigned nodes, who;
	const char *name;
	uint64_t except;
};

static const char *name_at(struct town *t, unsigned node, unsigned who)
{
	struct peer_id id = town_id(t, who);

	return core_name(town_core(t, node), &id);
}

static bool all_know_name(struct town *t, void *of)
{
	const struct expected_name *c = of;

	for (unsigned i = 0; i < c->nodes; i++) {
		const char *name = (i < 64 &&
			c->except >> i & 1) || !town_is_up(t, i) ? c->name : name_at(t, i, c->who);

		if (!name || strcmp(name, c->name) != 0)
			return false;
	}
	return true;
}

static void name_all(struct town *t, unsigned nodes)
{
	char name[16];

	for (unsigned i = 0; i < nodes; i++) {
		(void)snprintf(name, sizeof(name), "n%u", i);
		town_call(t, i, name);
	}
}

static void a_new_name_reaches_all_nodes_in_two_seconds(void **state)
{
	const struct town_opts sizes[] = {{.nodes = 3, .members = 3, .seed = seeds_first()},
		{.nodes = 30, .members = 30, .seed = seeds_first() + 1, .loss_percent = 5},
		/* This cluster is beyond a full mesh. */
		{.nodes = 90, .members = 90, .seed = seeds_first() + 2, .full_limit = 50, .degree = 10}};

	(void)state;
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		struct expected_name last = {.nodes = sizes[i].nodes, .who = sizes[i].nodes - 1, .name = "fra1-b"};
		struct town *t = town_new(&sizes[i]);
		mono_t from;

		name_all(t, sizes[i].nodes);
		town_run(t, 60000);
		for (unsigned a = 0; a < sizes[i].nodes; a++)
			for (unsigned b = 0; b < sizes[i].nodes; b++)
				assert_non_null(name_at(t, a, b));
		from = town_now(t);
		town_call(t, last.who, last.name);
		assert_true(town_run_until(t, all_know_name, &last, 2000));
		print_message("%u nodes: a new name reached all nodes after %lld ms\n", sizes[i].nodes,
			(long long)mono_since_ms(town_now(t), from));
		assert_int_equal(town_count(t).conflicts, 0);
		town_free(t);
	}
}

static void metadata_reaches_a_member_indirectly(void **state)
{
	struct town *t = town_new(&(struct town_opts){.nodes = 5, .members = 5, .seed = seeds_first() + 3});
	struct expected_name b = {.nodes = 5, .who = 1, .name = "fra1-b"};

	(void)state;
	name_all(t, 5);
	town_cut(t, 0, 1, true);
	town_run(t, 30000);
	town_call(t, 1, b.name);
	assert_true(town_run_until(t, all_know_name, &b, 2000));
	town_free(t);
}

static void a_partitioned_node_learns_the_name_of_an_offline_member(void **state)
{
	struct town *t = town_new(&(struct town_opts){.nodes = 5, .members = 5, .seed = seeds_first() + 4});
	struct expected_name b = {.nodes = 5, .who = 1, .name = "fra1-b", .except = 1};

	(void)state;
	name_all(t, 5);
	town_run(t, 30000);
	town_split(t, 1);
	town_run(t, 10000);
	town_call(t, 1, b.name);
	assert_true(town_run_until(t, all_know_name, &b, 2000));
	assert_string_equal(name_at(t, 0, 1), "n1");
	town_kill(t, 1);
	town_heal(t);
	b.except = 0;
	assert_true(town_run_until(t, all_know_name, &b, 60000));
	town_free(t);
}

static void the_first_owner_keeps_a_name_on_every_node(void **state)
{
	struct town *t = town_new(&(struct town_opts){.nodes = 5, .members = 5, .seed = seeds_first() + 5});
	struct expected_name claimant = {.nodes = 5, .who = 4, .name = "n1?"};
	struct peer_id id = town_id(t, 4);

	(void)state;
	name_all(t, 5);
	town_run(t, 10000);
	town_call(t, 4, "n1");
	assert_true(town_run_until(t, all_know_name, &claimant, 2000));
	assert_int_equal(town_count(t).conflicts, 5); /* each node reports it once */
	town_run(t, 60000);
	assert_int_equal(town_count(t).conflicts, 5);
	assert_string_equal(name_at(t, 2, 1), "n1");
	assert_ok(core_accept_name(town_core(t, 2), BYTES_LIT("N1"), &id, town_wall(t, 2)));
	assert_string_equal(name_at(t, 2, 4), "n1");
	assert_string_equal(name_at(t, 2, 1), "n1?");
	assert_string_equal(name_at(t, 3, 4), "n1?");
	town_free(t);
}

static void the_name_of_a_removed_member_is_free(void **state)
{
	struct town *t = town_new(&(struct town_opts){.nodes = 4, .members = 4, .seed = seeds_first() + 6});
	struct expected_name successor = {.nodes = 3, .who = 2, .name = "n3"};
	struct snapshot s;

	(void)state;
	name_all(t, 4);
	town_run(t, 10000);
	s = town_list(t, 7, 0, 0);
	(void)town_publish(t, 0, &s);
	town_run(t, 10000);
	assert_null(name_at(t, 0, 3));
	town_call(t, 2, "n3");
	assert_true(town_run_until(t, all_know_name, &successor, 2000));
	snapshot_deinit(&s);
	town_free(t);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_name_reaches_all_nodes_in_two_seconds),
		cmocka_unit_test(metadata_reaches_a_member_indirectly),
		cmocka_unit_test(a_partitioned_node_learns_the_name_of_an_offline_member),
		cmocka_unit_test(the_first_owner_keeps_a_name_on_every_node),
		cmocka_unit_test(the_name_of_a_removed_member_is_free),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
