/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/forecast_cache.h"

#include "daemon/control/facts.h"
#include "daemon/control/server.h"
#include "proto/diagnose/tolerance.h"
#include "tests/lib/made_facts.h"
#include "tests/lib/turns.h"

#define GAPS 6

static size_t offline, searches;

static struct node_facts make_facts(void)
{
	struct node_facts f = made_cluster("oooooooooooooooooooo");

	for (size_t i = 0; i < GAPS; i++)
		node_facts_add_gap(&f, i, &(struct gap_facts){.other = i + GAPS});
	for (size_t i = 0; i < offline; i++)
		f.servers[f.server_count - 1 - i].is_online = false;
	return f;
}

/* Replaces the daemon's function, which would need a cluster. */
struct node_facts facts_collect_services(const struct control_node *n)
{
	(void)n;
	searches++;
	return make_facts();
}

/* `c` may be NULL, for a search without the cache. */
static int64_t count_tolerated(struct control *c)
{
	struct node_facts f = make_facts();
	struct view_forecast forecast = c ? forecast_cache_get(c, &f) : tolerance_assess(&f);
	const int64_t tolerates = forecast.tolerates;

	view_forecast_deinit(&forecast);
	node_facts_deinit(&f);
	return tolerates;
}

static void the_complete_result_follows_and_serves_until_the_facts_change(void **state)
{
	struct control c = {0};
	int64_t complete;

	(void)state;
	offline = searches = 0;
	complete = count_tolerated(NULL);
	assert_ok(loop_new(&c.loop));
	assert_in_range(count_tolerated(&c), 1, complete - 1);
	turn_until(c.loop, count_tolerated(&c) == complete);
	assert_int_equal(searches, 1);

	offline = 8;
	assert_in_range(count_tolerated(NULL), 1, complete - 1);
	assert_in_range(count_tolerated(&c), 1, count_tolerated(NULL));
	forecast_cache_close(&c);
	loop_free(c.loop);
}

static void a_result_for_earlier_facts_is_not_used(void **state)
{
	struct control c = {0};
	int64_t complete;

	(void)state;
	offline = 2;
	complete = count_tolerated(NULL);
	offline = searches = 0;
	assert_true(count_tolerated(NULL) > complete);
	assert_ok(loop_new(&c.loop));
	(void)count_tolerated(&c);
	offline = 2;
	turn_until(c.loop, count_tolerated(&c) >= complete);
	assert_int_equal(count_tolerated(&c), complete);
	assert_int_equal(searches, 2);
	forecast_cache_close(&c);
	loop_free(c.loop);
}

/* The sanitizers check that the search still has its memory, and frees it. */
static void the_daemon_may_stop_during_a_search(void **state)
{
	struct control c = {0};

	(void)state;
	offline = searches = 0;
	assert_ok(loop_new(&c.loop));
	(void)count_tolerated(&c);
	assert_int_equal(searches, 1);
	forecast_cache_close(&c);
	loop_free(c.loop);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_complete_result_follows_and_serves_until_the_facts_change),
		cmocka_unit_test(a_result_for_earlier_facts_is_not_used),
		cmocka_unit_test(the_daemon_may_stop_during_a_search),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
