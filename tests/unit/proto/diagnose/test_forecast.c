/* SPDX-License-Identifier: Apache-2.0 */
/* Examples of the forecast, and the search for the tolerance. tests/sim/forecast.c compares them with real outcomes. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/rng.h"
#include "proto/diagnose/tolerance.h"
#include "tests/lib/forecast_json.h"
#include "tests/lib/made_facts.h"
#include "tests/lib/p2ptest.h"

#define RUNS 3000

static json_int_t read_number(const json_t *forecast, const char *key)
{
	return json_integer_value(json_object_get(forecast, key));
}

/* "TOLERATES/QUORUM_TOLERATES NAME:REASON...", after "down " unless everything is served. Frees the facts. */
static void check_tolerance(struct node_facts *f, const char *expected)
{
	json_t *forecast = forecast_json(f), *server;
	struct buf line = BUF_INIT;
	size_t i;

	assert_ok(buf_printf(&line, "%s%lld/%lld", json_is_true(json_object_get(forecast, "serves")) ? "" : "down ",
		read_number(forecast, "tolerates"), read_number(forecast, "quorum_tolerates")));
	json_array_foreach (json_object_get(forecast, "must_not_fail"), i, server)
		assert_ok(buf_printf(&line, " %s:%s", json_string_value(json_object_get(server, "name")),
			json_string_value(json_object_get(server, "reason"))));
	assert_string_equal(buf_cstr(&line), expected);
	buf_deinit(&line);
	json_decref(forecast);
	node_facts_deinit(f);
}

static void the_servers_that_must_not_fail_are_named(void **state)
{
	static const struct {
		const char *others, *gaps, *roles, *expected;
	} cases[] = {
		{"oo", "", NULL, "1/1"},
		{"ox", "", NULL, "0/0 a:loses_quorum b:loses_quorum"},
		{"xx", "", NULL, "down 0/0"},
		{"onn", "", NULL, "0/0 a:loses_quorum b:loses_quorum"},
		{"oo", "bc", NULL, "0/0 a:splits_quorum"},
		{"oo", "bca", NULL, "0/0 a:splits_quorum"},
		{"oon", "bcd", NULL, "1/1"},
		{"oon", "bca cbd", NULL, "1/1"},
		{"oon", "bcd dc", NULL, "0/0 a:splits_quorum"},
		{"oon", "bcd cb", NULL, "0/0 a:splits_quorum"},
		{"oon", "abd acd bcd", NULL, "0/0 d:splits_quorum"},
		{"ou", "", NULL, "1/1"},
		{"uu", "", NULL, "0/0 a:unknown_path"},
		{"uu", "", "H", "0/0 a:no_standby"},
		{"oooo", "", "Hss", "2/2"},
		{"oooo", "", "Hsn", "1/2"},
		{"oooo", "ab", "Hss", "2/2"}, /* a third voter forwards */
		{"oo", "", "nH", "0/1 b:no_standby"},
		{"oo", "", "lH", "0/1 b:loses_resources"},
		{"oo", "", "nn", "down 0/1"},
		{"oo", "", "---", "down 0/1"},
		{"oon", "db dc", "H--s", "0/1 a:cut_off"},
		{"oonn", "db dc eb ec", "---Hs", "0/1 a:cut_off"},
		{"oonn", "db dc", "---Hs", "1/1"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct node_facts f = made_cluster(cases[i].others);

		made_add_gaps(&f, cases[i].gaps);
		if (cases[i].roles)
			(void)made_add_service(&f, "web", cases[i].roles, false);
		check_tolerance(&f, cases[i].expected);
	}
}

static void the_lease_voters_may_tolerate_less_than_the_members(void **state)
{
	struct node_facts f = made_cluster("oooo");

	(void)state;
	f.servers[0].votes[ELECTORATE_LEASES] = f.servers[1].votes[ELECTORATE_LEASES] = true;
	f.voter_count[ELECTORATE_LEASES] = 3;
	check_tolerance(&f, "0/0 a:loses_quorum b:loses_quorum");
}

static void a_stopped_service_does_not_count_but_a_crash_loop_does(void **state)
{
	struct node_facts stopped = made_cluster("oo"), looping = made_cluster("oo");

	(void)state;
	made_add_service(&stopped, "web", "nn", false)->is_stopped = true;
	check_tolerance(&stopped, "1/1");
	made_add_service(&looping, "web", "Hs", false)->is_down = true;
	check_tolerance(&looping, "down 0/1");
}

static void a_standby_that_lacks_resources_may_win_by_its_rank(void **state)
{
	(void)state;
	for (int has_ranks = 0; has_ranks <= 1; has_ranks++) {
		struct node_facts f = made_cluster("oo");

		made_add_service(&f, "web", "Hsl", false)->has_ranks = has_ranks;
		check_tolerance(&f, has_ranks ? "0/1 a:loses_resources" : "1/1");
	}
}

static void nothing_relies_on_a_last_choice_but_it_may_win_by_its_rank(void **state)
{
	struct node_facts f = made_cluster("oo");

	(void)state;
	(void)made_add_service(&f, "web", "Hc-", false);
	check_tolerance(&f, "0/1 a:no_standby");
	for (int has_ranks = 0; has_ranks <= 1; has_ranks++) {
		f = made_cluster("oo");
		made_add_service(&f, "web", "Hcs", false)->has_ranks = has_ranks;
		check_tolerance(&f, has_ranks ? "0/1 a:no_standby" : "1/1");
	}
}

static struct node_facts make_large_cluster(void)
{
	char others[200] = "", roles[REGISTRY_CANDIDATES_MAX + 1] = "H";
	struct node_facts f;

	memset(others, 'o', sizeof(others) - 1);
	memset(roles + 1, 's', REGISTRY_CANDIDATES_MAX - 1);
	f = made_cluster(others);
	for (size_t i = 0; i < REGISTRY_SERVICES_MAX; i++)
		(void)made_add_service(&f, "web", roles, false);
	return f;
}

static void a_large_mesh_is_exact_and_a_search_beyond_the_limit_reports_less(void **state)
{
	struct node_facts mesh = make_large_cluster(), irregular = make_large_cluster();

	(void)state;
	check_tolerance(&mesh, "31/99");
	for (size_t i = 100; i < 130; i++)
		node_facts_add_gap(&irregular, i, &(struct gap_facts){.other = i + 30});
	check_tolerance(&irregular, "1/2");
}

static struct node_facts draw_cluster(struct rng *rng)
{
	const size_t count = 2 + rng_below(rng, 6);
	char others[8] = "", roles[8] = "";
	struct node_facts f;

	for (size_t i = 1; i < count; i++)
		others[i - 1] = "oooooooonux"[rng_below(rng, 11)];
	f = made_cluster(others);
	for (size_t gaps = rng_below(rng, 4); gaps > 0; gaps--) {
		const size_t server = rng_below(rng, count);
		struct gap_facts gap = {.other = (server + 1 + rng_below(rng, count - 1)) % count};

		gap.relay_count = rng_below(rng, 2);
		gap.relays[0] = rng_below(rng, count);
		node_facts_add_gap(&f, server, &gap);
	}
	for (size_t services = rng_below(rng, 3); services > 0; services--) {
		for (size_t i = 0; i < count; i++)
			roles[i] = "sssln-"[rng_below(rng, 6)];
		roles[rng_below(rng, count)] = 'H';
		(void)made_add_service(&f, "web", roles, rng_below(rng, 4) == 0);
	}
	return f;
}

static bool survives(const struct node_facts *f, unsigned failed, bool needs_quorum)
{
	enum presence presence[8];
	struct forecast forecast;
	bool works;

	for (size_t i = 0; i < 8; i++)
		presence[i] = failed >> i & 1 ? PRESENCE_FAILS : PRESENCE_STAYS;
	forecast = forecast_run(f, presence);
	works = !needs_quorum || forecast.quorum == FORECAST_YES;
	for (size_t i = 0; i < f->service_count; i++)
		works &= forecast.services[i].answer == FORECAST_YES;
	forecast_deinit(&forecast);
	return works;
}

static bool is_sound_pair(const struct node_facts *f)
{
	bool is_sound = f->voter_count[ELECTORATE_MEMBERS] == 2 && f->service_count > 0 && survives(f, 0, true);

	for (size_t i = 0; i < f->server_count; i++)
		is_sound &= survives(f, 1u << i, false);
	return is_sound;
}

static void the_search_agrees_with_trying_every_set(void **state)
{
	size_t seen[4] = {0};
	struct rng_seeded seeded;

	(void)state;
	rng_seed(&seeded, 1);
	for (size_t run = 0; run < RUNS; run++) {
		struct node_facts f = draw_cluster(&seeded.rng);
		json_t *forecast = forecast_json(&f);
		int smallest = 8, alone = 0;

		for (unsigned failed = 1; failed < 1u << f.server_count; failed++) {
			if (__builtin_popcount(failed) > smallest || survives(&f, failed, true))
				continue;
			smallest = __builtin_popcount(failed);
			alone += smallest == 1;
		}
		if (is_sound_pair(&f)) {
			smallest = 2;
			alone = 0;
		}
		assert_int_equal(read_number(forecast, "tolerates"), smallest - 1);
		if (survives(&f, 0, true))
			assert_int_equal(json_array_size(json_object_get(forecast, "must_not_fail")), alone);
		seen[read_number(forecast, "tolerates")]++;
		json_decref(forecast);
		node_facts_deinit(&f);
	}
	for (size_t i = 0; i < 4; i++)
		assert_true(seen[i] > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_servers_that_must_not_fail_are_named),
		cmocka_unit_test(the_lease_voters_may_tolerate_less_than_the_members),
		cmocka_unit_test(a_stopped_service_does_not_count_but_a_crash_loop_does),
		cmocka_unit_test(a_standby_that_lacks_resources_may_win_by_its_rank),
		cmocka_unit_test(nothing_relies_on_a_last_choice_but_it_may_win_by_its_rank),
		cmocka_unit_test(a_large_mesh_is_exact_and_a_search_beyond_the_limit_reports_less),
		cmocka_unit_test(the_search_agrees_with_trying_every_set),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
