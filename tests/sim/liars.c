/* SPDX-License-Identifier: Apache-2.0 */
/* liars.c: a lying member cannot change the state of other nodes (reliability.md TA-4, G-34).
 *
 * In an otherwise quiet cluster, one member, or two of nine, sends every kind of lie (town_liar.c) for an hour. The
 * honest nodes stay healthy, keep the snapshot and see each other online. A member that dies goes offline and stays
 * offline. LIES=1000000 continues until that many lies were sent. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define CLUSTERS 6
#define HOUR  3600000

/* A member that sends an invalid snapshot without the recipient is offline there until its next heartbeat. */
static bool has_excluded(struct town *t, unsigned liar, unsigned node)
{
	struct peer_id id = town_id(t, liar);
	struct core_member m;

	assert_true(core_member_get(town_core(t, node), &id, town_wall(t, node), town_now(t), &m));
	return m.loss == LOSS_OUTSIDE;
}

/* Checks the honest nodes among the first `n`, except `dead`. */
static void assert_unaffected(struct town *t, unsigned n, uint64_t liars, unsigned dead, const struct snapshot *s)
{
	for (unsigned i = 0; i < n; i++) {
		if (i == dead || liars >> i & 1)
			continue;
		if (!town_holds(t, i, s))
			town_fail(t, i, "holds another snapshot");
		if (town_state(t, i) != CORE_HEALTHY)
			town_fail(t, i, "is not healthy any more");
		for (unsigned k = 0; k < n; k++) {
			if (liars >> k & 1 && has_excluded(t, k, i))
				continue;
			if (town_sees(t, i, k) != (k != dead))
				town_fail(t, i, k == dead ? "counts a dead member" : "does not count a live member");
		}
	}
	if (town_false_downs(t))
		town_fail(t, 0, "a live member was declared dead");
}

static uint64_t run_cluster(uint64_t seed)
{
	unsigned n = 5 + (unsigned)(seed % 5), dead = (unsigned)(seed / 5 % n);
	uint64_t liars = UINT64_C(1) << (dead + 1) % n | (n == 9 ? UINT64_C(1) << (dead + 2) % n : 0), lie_count;
	struct town *t = town_new(
		&(struct town_opts){.nodes = n, .members = n, .seed = seed, .quic = seed % 2, .bootstraps = n,
			.liars = liars});
	struct snapshot s;

	town_run(t, 20000);
	s = town_list(t, (UINT64_C(1) << n) - 1, 0, 0);
	(void)town_publish(t, dead, &s);
	town_run(t, 10000);
	for (unsigned i = 0; i < 360; i++) { /* often enough to see a state that the next heartbeat ends */
		town_run(t, HOUR / 720);
		assert_unaffected(t, n, liars, UINT_MAX, &s);
	}
	town_vanish(t, dead);
	for (unsigned i = 0; i < 6; i++) {
		town_run(t, HOUR / 12);
		assert_unaffected(t, n, liars, dead, &s);
	}
	lie_count = town_count(t).lies;
	snapshot_deinit(&s);
	town_free(t);
	return lie_count;
}

static void lies_change_nothing(void **state)
{
	const char *lies_env = getenv("LIES");
	uint64_t lies_min = lies_env ? strtoull(lies_env, NULL, 10) : 0, lie_count = 0;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(CLUSTERS) || lie_count < lies_min; seed++)
		lie_count += run_cluster(seed);
	printf("%llu lies\n", (unsigned long long)lie_count);
	assert_true(lie_count > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lies_change_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
