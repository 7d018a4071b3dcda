/* SPDX-License-Identifier: Apache-2.0 */
/* What tests/sim/postgres_forecast.c does not draw: missing modes, stale reports, ports, moves and partitions. */
#include <string.h>

#include "proto/service/postgres/forecast.h"
#include "proto/service/postgres/rules.h"
#include "tests/lib/p2ptest.h"

#define BARE_PRIMARY "primary t=2 sync=1 set=1,1,1,1,1"
#define BARE_STANDBY "standby t=2 lag=0 sync=1"
#define PRIMARY      BARE_PRIMARY " mode=1,0,0,1,2,0,0"
#define STANDBY      BARE_STANDBY " mode=1,0,0,1,2,1,0"

/* The first copy is the holder. `fates` has a letter for each: it has the Lease, is Ready, is Not ready, is Cut off,
 * is Drained, Stops or Fails. */
static enum pg_outlook predict(const char *fates, const char *const *lines)
{
	static const enum pg_presence presences['Z'] = {
		['C'] = PG_COPY_CUT_OFF, ['S'] = PG_COPY_STOPS, ['F'] = PG_COPY_FAILS};
	struct pg_outlook_copy copies[PG_STANDBYS_MAX + 2];
	struct pg_status statuses[PG_STANDBYS_MAX + 2];

	for (size_t i = 0; fates[i]; i++)
		copies[i] = (struct pg_outlook_copy){fates[i] == 'L' ? "winner" : "others",
			pg_status_decode(lines[i], &statuses[i]) ? &statuses[i] : NULL, i == 0,
			presences[(size_t)fates[i]], fates[i] == 'R', fates[i] == 'D'};
	return pg_predict(copies, strlen(fates), strcspn(fates, "L"));
}

#define EXPECT(outlook, fates, ...)                                                                                    \
	assert_int_equal(predict(fates, (const char *[]){__VA_ARGS__}), PG_OUTLOOK_##outlook)

static void one_copy_states_the_mode_for_all(void **state)
{
	(void)state;
	EXPECT(COMMITS, "FLR", BARE_PRIMARY, BARE_STANDBY, STANDBY);
	EXPECT(COMMITS, "LRF", BARE_PRIMARY, BARE_STANDBY, STANDBY);
	EXPECT(COMMITS, "FLR", PRIMARY, BARE_STANDBY, BARE_STANDBY);
	EXPECT(COMMITS, "LF", "primary t=2 p=16 mode=2,0,0,2,1,0,0", "standby t=2");
	EXPECT(BLOCKS, "LRF", BARE_PRIMARY, BARE_STANDBY, BARE_STANDBY " mode=2,0,0,2,2,1,0");
}

static void without_a_mode_only_blocked_commits_are_known(void **state)
{
	(void)state;
	EXPECT(UNKNOWN, "LRF", BARE_PRIMARY, BARE_STANDBY, BARE_STANDBY);
	EXPECT(UNKNOWN, "FL", NULL, NULL);
	EXPECT(BLOCKS, "LR", BARE_PRIMARY " p=1", BARE_STANDBY);
}

static void a_standby_counts_only_with_current_evidence(void **state)
{
	(void)state;
	EXPECT(BLOCKS, "LRF", PRIMARY, "standby t=1 sync=1", STANDBY);
	EXPECT(BLOCKS, "LRF", PRIMARY, STANDBY " p=32", STANDBY);
	EXPECT(BLOCKS, "SLR", PRIMARY, STANDBY, STANDBY " unreachable=winner");
	EXPECT(NO_PROMOTION, "FLN", PRIMARY, STANDBY, NULL);
	EXPECT(NO_PROMOTION, "FLN", PRIMARY, STANDBY, BARE_STANDBY " mode=1,0,0,1,2,0,0");
}

static void a_copy_that_cannot_win_must_be_able_to_pass_on_its_wal(void **state)
{
	(void)state;
	EXPECT(COMMITS, "FLN", PRIMARY, STANDBY, STANDBY);
	EXPECT(COMMITS, "FLR", PRIMARY, STANDBY, STANDBY " port=5433");
	EXPECT(COMMITS, "SLN", PRIMARY, STANDBY, STANDBY " port=5433");
	EXPECT(NO_PROMOTION, "FLN", PRIMARY, STANDBY, STANDBY " port=5433");
	EXPECT(NO_PROMOTION, "FLN", PRIMARY, STANDBY " unreachable=others", STANDBY);
}

static void a_copy_without_quorum_serves_only_its_present_primary(void **state)
{
	(void)state;
	EXPECT(COMMITS, "LCF", PRIMARY, STANDBY, STANDBY);
	EXPECT(BLOCKS, "SLC", PRIMARY, STANDBY, STANDBY);
	EXPECT(NO_PROMOTION, "FLC", PRIMARY, STANDBY, STANDBY);
}

static void an_unready_standby_may_win_and_find_no_followers(void **state)
{
	static const char isolated[] = "standby t=2 lag=0 p=32 mode=1,0,0,1,2,0,1";

	(void)state;
	EXPECT(BLOCKS, "FLRN", PRIMARY, STANDBY, STANDBY, isolated);
	EXPECT(COMMITS, "FLRD", PRIMARY, STANDBY, STANDBY, isolated);
	EXPECT(COMMITS, "SLRN", PRIMARY, STANDBY, STANDBY, isolated);
}

static void after_a_move_the_former_primary_is_a_standby(void **state)
{
	(void)state;
	EXPECT(COMMITS, "NL", PRIMARY, STANDBY);
	EXPECT(BLOCKS, "NL", BARE_PRIMARY " mode=1,0,1,1,1,0,0", STANDBY);
}

static void more_copies_may_claim_to_be_synchronous_than_a_record_holds(void **state)
{
	const char *lines[PG_STANDBYS_MAX + 2] = {BARE_PRIMARY " mode=1,0,0,1,255,0,0"};

	(void)state;
	for (size_t i = 1; i < PG_STANDBYS_MAX + 2; i++)
		lines[i] = STANDBY;
	assert_int_equal(predict("FRRRRRRRRRRRRRRRRL", lines), PG_OUTLOOK_COMMITS);
	assert_int_equal(predict("LRRRRRRRRRRRRRRRRR", lines), PG_OUTLOOK_COMMITS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_copy_states_the_mode_for_all),
		cmocka_unit_test(without_a_mode_only_blocked_commits_are_known),
		cmocka_unit_test(a_standby_counts_only_with_current_evidence),
		cmocka_unit_test(a_copy_that_cannot_win_must_be_able_to_pass_on_its_wal),
		cmocka_unit_test(a_copy_without_quorum_serves_only_its_present_primary),
		cmocka_unit_test(an_unready_standby_may_win_and_find_no_followers),
		cmocka_unit_test(after_a_move_the_former_primary_is_a_standby),
		cmocka_unit_test(more_copies_may_claim_to_be_synchronous_than_a_record_holds),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
