/* SPDX-License-Identifier: Apache-2.0 */
/* growth.c: the cost per node as a cluster grows, over QUIC (docs/internals/performance.md section 3).
 *
 * `growth 16 32 64` prints a line of JSON for each size, which tests/bench/growth.py plots and checks. Without
 * arguments it tests the growth rates on small clusters. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define WARMUP_MS 210000 /* new members look up addresses for a while */
#define MEASURE_MS 60000  /* two rounds of heartbeats */
#define STEP_MS   20     /* the polling interval while a failure spreads */
#define DEATHS    7
#define REST_MS   35000  /* a node that was frozen extends its timeouts for half a minute */
#define DETECT_MS  90000  /* beyond a full mesh an old signature counts for 60 s */

struct cost {
	unsigned nodes;
	double conns, messages, bytes, cpu_us; /* per node; the last three per second */
	double list_bytes;                     /* the bytes that a node sends for one membership change */
	double killed_ms, frozen_ms;           /* until all others know, median */
};

static unsigned count_missing(struct town *t, unsigned nodes, unsigned who)
{
	unsigned n = 0;

	for (unsigned i = 0; i < nodes; i++)
		n += i != who && !town_sees(t, i, who);
	return n;
}

static int compare_doubles(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return (x > y) - (x < y);
}

static double measure_detection_ms(struct town *t, unsigned nodes, int64_t rest_ms,
	void (*inject_fault)(struct town *, unsigned), void (*restore)(struct town *, unsigned))
{
	double ms[DEATHS];

	for (unsigned i = 0; i < DEATHS; i++) {
		unsigned who = (unsigned)rng_below(net_rng(town_net(t)), nodes);
		mono_t from;

		town_run(t, rest_ms + (int64_t)rng_below(net_rng(town_net(t)), 5000));
		from = town_now(t);
		inject_fault(t, who);
		while (count_missing(t, nodes, who) < nodes - 1 && mono_since_ms(town_now(t), from) < DETECT_MS)
			town_run(t, STEP_MS);
		ms[i] = (double)mono_since_ms(town_now(t), from);
		restore(t, who);
		for (unsigned k = 0; k < 60 && count_missing(t, nodes, who) > 0; k++)
			town_run(t, 1000);
	}
	qsort(ms, DEATHS, sizeof(ms[0]), compare_doubles);
	return ms[DEATHS / 2];
}

static void measure_idle(struct town *t, struct cost *c)
{
	double messages = (double)net_messages(town_net(t)), bytes = (double)net_bytes_sent(town_net(t));
	double busy = (double)town_busy_ns(t), seconds = MEASURE_MS / 1000.0 * c->nodes;

	town_run(t, MEASURE_MS);
	c->messages = ((double)net_messages(town_net(t)) - messages) / seconds;
	c->bytes = ((double)net_bytes_sent(town_net(t)) - bytes) / seconds;
	c->cpu_us = ((double)town_busy_ns(t) - busy) / 1000 / seconds;
	for (unsigned i = 0; i < c->nodes; i++) {
		struct core_view v;

		core_view(town_core(t, i), town_wall(t, i), town_now(t), &v);
		c->conns += (double)v.conns_member / c->nodes;
	}
}

static void measure_change(struct town *t, struct cost *c)
{
	struct snapshot s = town_list_of(t, c->nodes, 0, 0);
	double bytes = (double)net_bytes_sent(town_net(t));
	mono_t from = town_now(t);

	(void)town_publish(t, c->nodes / 2, &s);
	town_run(t, 10000);
	assert_int_equal(town_count_holding(t, &s), c->nodes);
	c->list_bytes = ((double)net_bytes_sent(town_net(t)) - bytes) / c->nodes -
			c->bytes * (double)mono_since_ms(town_now(t), from) / 1000;
	snapshot_deinit(&s);
}

static struct cost measure_cost(unsigned nodes)
{
	struct town *t = town_new(&(struct town_opts){.nodes = nodes, .members = nodes,
		.seed = seeds_first() - 1 + nodes, .quic = true, .bootstraps = 3, .unchecked = true});
	struct cost c = {.nodes = nodes};

	town_run(t, WARMUP_MS);
	town_tidy(t);
	assert_true(town_all(t, CORE_HEALTHY));
	measure_idle(t, &c);
	measure_change(t, &c);
	c.killed_ms = measure_detection_ms(t, nodes, 0, town_crash, town_start);
	c.frozen_ms = measure_detection_ms(t, nodes, REST_MS, town_freeze, town_thaw);
	town_free(t);
	return c;
}

static void print_cost(const struct cost *c)
{
	printf("{\"nodes\":%u,\"connections\":%.1f,\"messages\":%.2f,\"bytes\":%.0f,\"cpu_us\":%.0f,"
	       "\"list_bytes\":%.0f,\"killed_ms\":%.0f,\"frozen_ms\":%.0f}\n",
		c->nodes, c->conns, c->messages, c->bytes, c->cpu_us, c->list_bytes, c->killed_ms, c->frozen_ms);
	(void)fflush(stdout);
}

/* Returns the exponent with which y grows between two cluster sizes. */
static double exponent(const struct cost *a, const struct cost *b, double ya, double yb)
{
	return log(yb / ya) / log((double)b->nodes / a->nodes);
}

static void costs_grow_as_expected_in_small_clusters(void **state)
{
	struct cost few = measure_cost(6), many = measure_cost(24);

	(void)state;
	print_cost(&few);
	print_cost(&many);
	/* A node probes one member per second and sends each a heartbeat every 30 s. The node that detects a death
	 * reports it. */
	assert_true(exponent(&few, &many, few.messages, many.messages) < 0.6);
	assert_true(exponent(&few, &many, few.frozen_ms, many.frozen_ms) < 0.4);
	assert_true(exponent(&few, &many, few.list_bytes, many.list_bytes) < 1.4);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(costs_grow_as_expected_in_small_clusters)};

	for (int i = 1; i < argc; i++) {
		struct cost c = measure_cost((unsigned)strtoul(argv[i], NULL, 10));

		print_cost(&c);
	}
	return argc > 1 ? 0 : cmocka_run_group_tests(tests, NULL, NULL);
}
