/* SPDX-License-Identifier: Apache-2.0 */
/* A node has only the newest of a chain of snapshots. Its first source is `liar`, and all others are `honest`. */
#include "tests/lib/golden.h"
#include "tests/lib/history_sim.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define COUNT   6
#define SOURCES (BACKFILL_SOURCES_MAX + 1)

static struct snapshot chain[COUNT + 1];
static struct sim_history own, liar, honest;
static struct key_public system_key;
static struct backfill b;
static struct backfill_facts facts;
static unsigned actions[BACKFILL_MARK + 1];

static int set_up(void **state)
{
	const struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	char time[] = "2026-03-10T00:00:00Z";

	(void)state;
	for (size_t i = 0; i <= COUNT; i++, time[9]++) {
		chain[i] = snapshot_of(time, 3);
		snapshot_link(&chain[i], i ? chain_after(chain[i - 1].hash, &chain[i - 1].chain) : chain_after(NULL, NULL), &admin);
		sim_history_put(&honest, &chain[i]);
	}
	system_key = person_public(GOLDEN_SYSTEM_SEED);
	b = (struct backfill){.count_max = 100, .bytes_max = SIZE_MAX};
	facts = (struct backfill_facts){&chain[COUNT - 1], &system_key, 2, t0};
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	for (size_t i = 0; i <= COUNT; i++)
		snapshot_deinit(&chain[i]);
	sim_history_deinit(&own);
	sim_history_deinit(&liar);
	sim_history_deinit(&honest);
	backfill_deinit(&b);
	return 0;
}

static void run(void)
{
	const struct sim_history *sources[SOURCES] = {&liar};

	for (size_t i = 1; i < SOURCES; i++)
		sources[i] = &honest;
	sim_history_put(&own, facts.current);
	memset(actions, 0, sizeof(actions));
	while (actions[BACKFILL_WAIT] == 0)
		actions[sim_history_step(&own, &b, &facts, sources)]++;
}

static void only_what_is_missing_is_fetched_and_only_once(void **state)
{
	(void)state;
	sim_history_put(&own, &chain[2]);
	run();
	assert_int_equal(actions[BACKFILL_STORE], COUNT - 2);
	assert_int_equal(sim_history_audit(&own, &system_key).end, SNAPSHOT_LOG_COMPLETE);
	facts.current = &chain[COUNT];
	run();
	assert_int_equal(actions[BACKFILL_READ], 0);
	assert_memory_equal(own.complete, chain[COUNT].hash, SNAPSHOT_HASH_BYTES);
	sim_history_deinit(&own);
	backfill_note_loss(&b);
	run();
	assert_int_equal(own.count, COUNT + 1);
}

static void an_altered_copy_is_never_stored(void **state)
{
	const struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	const struct snapshot *real = &chain[COUNT - 2];

	(void)state;
	facts.source_count = 1;
	for (unsigned how = 0; how < 6; how++) {
		struct snapshot s;
		struct chain link;

		assert_ok(snapshot_parse(buf_bytes(how ? &real->raw : &chain[1].raw), &s, NULL));
		if (how == 1)
			s.sig = chain[0].sig;
		if (how == 2)
			assert_ok(admin_proof_sign(&s.proof, &admin));
		if (how == 3)
			s.chain.sig = chain[0].chain.sig;
		if (how == 4)
			snapshot_link(&s, chain_after(NULL, NULL), &admin);
		link = how == 5 ? (struct chain){0} : s.chain;
		assert_ok(snapshot_put_chain(&s, &link));
		memcpy(s.hash, real->hash, sizeof(s.hash));
		sim_history_put(&liar, &s);
		snapshot_deinit(&s);
		run();
		assert_int_equal(actions[BACKFILL_ASK], 1);
		assert_int_equal(own.count, 1);
		facts.now = backfill_deadline(&b);
	}
	facts.source_count = 2;
	run();
	assert_int_equal(sim_history_audit(&own, &system_key).verified_count, COUNT);
}

static void requests_for_a_lost_snapshot_become_rare(void **state)
{
	int64_t pause_ms = 0;

	(void)state;
	sim_history_deinit(&honest);
	facts.source_count = SOURCES;
	for (unsigned round = 0; round < 20; round++) {
		facts.now = mono_add_ms(facts.now, pause_ms);
		run();
		assert_int_equal(actions[BACKFILL_ASK], BACKFILL_SOURCES_MAX);
		pause_ms = mono_since_ms(backfill_deadline(&b), facts.now);
	}
	assert_int_equal(pause_ms, BACKFILL_PAUSE_MS_MAX);
	facts.current = &chain[COUNT];
	run();
	assert_int_equal(actions[BACKFILL_READ] + actions[BACKFILL_ASK] + actions[BACKFILL_MARK], 0);
	backfill_note_member(&b, facts.now);
	assert_int_equal(mono_since_ms(backfill_deadline(&b), facts.now), BACKFILL_PAUSE_MS_MIN);
}

static void the_walk_ends_at_either_limit(void **state)
{
	(void)state;
	b.count_max = 2;
	run();
	assert_int_equal(own.count, 2);
	b = (struct backfill){.count_max = 100, .bytes_max = chain[5].raw.len + chain[4].raw.len + chain[3].raw.len};
	run();
	assert_int_equal(own.count, 3);
	assert_int_equal(actions[BACKFILL_MARK], 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(only_what_is_missing_is_fetched_and_only_once, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_altered_copy_is_never_stored, set_up, tear_down),
		cmocka_unit_test_setup_teardown(requests_for_a_lost_snapshot_become_rare, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_walk_ends_at_either_limit, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
