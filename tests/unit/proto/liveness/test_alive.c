/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/alive.h"

#include "tests/lib/p2ptest.h"

#define OPEN    90000
#define CARRIED 4000
#define RELAYED 60000

static const struct alive_terms terms = {.open_ms = OPEN, .carried_ms = CARRIED};
static const struct alive_terms large = {
	.open_ms = OPEN, .carried_ms = CARRIED, .relayed_ms = RELAYED};

static mono_t ms(int64_t n)
{
	return mono_add_ms(t0, n);
}

static void each_kind_has_its_time(void **state)
{
	static const struct {
		enum alive_kind kind;
		int64_t ms, large_ms;
	} kinds[] = {
		{ALIVE_HANDSHAKE, OPEN, OPEN},
		{ALIVE_BYTES, OPEN, OPEN},
		{ALIVE_PONG, OPEN, OPEN},
		{ALIVE_HEARTBEAT, OPEN, OPEN},
		{ALIVE_CARRIED, CARRIED, RELAYED},
		{ALIVE_RELAYED, -1, RELAYED},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		struct alive a = {0};

		assert_false(alive_is_online(&a, &large, ms(0)));
		alive_note(&a, kinds[i].kind, ms(0));
		assert_int_equal(a.kind, kinds[i].kind);
		assert_int_equal(alive_is_online(&a, &terms, ms(kinds[i].ms)), kinds[i].ms >= 0);
		assert_false(alive_is_online(&a, &terms, ms(kinds[i].ms + 1)));
		assert_true(alive_is_online(&a, &large, ms(kinds[i].large_ms)));
		assert_false(alive_is_online(&a, &large, ms(kinds[i].large_ms + 1)));
	}
}

static void older_evidence_changes_nothing(void **state)
{
	struct alive a = {0};

	(void)state;
	alive_note(&a, ALIVE_PONG, ms(5000));
	alive_note(&a, ALIVE_RELAYED, ms(4000));
	alive_note(&a, ALIVE_BYTES, ms(3000));
	assert_int_equal(a.kind, ALIVE_PONG);
	assert_int_equal(a.seen.ns, ms(5000).ns);
	assert_int_equal(a.direct.ns, ms(5000).ns);
	/* …except what was signed last. */
	assert_int_equal(a.signed_at.ns, ms(4000).ns);
}

static void a_loss_ends_it_until_something_newer_comes(void **state)
{
	struct alive a = {0};

	(void)state;
	alive_note(&a, ALIVE_BYTES, ms(1000));
	alive_note(&a, ALIVE_CARRIED, ms(1000));
	alive_lose(&a, LOSS_REMOTE, ms(1000), ms(1000));
	assert_false(alive_is_online(&a, &large, ms(1000)));
	assert_string_equal(alive_end_name(&a), "remote_close");
	alive_note(&a, ALIVE_CARRIED, ms(999));
	assert_false(alive_is_online(&a, &terms, ms(1000)));
	/* That others saw it since says when it was there, not that it is. */
	alive_note(&a, ALIVE_RELAYED, ms(1001));
	assert_int_equal(a.seen.ns, ms(1001).ns);
	assert_false(alive_is_online(&a, &terms, ms(1001)));
	assert_string_equal(alive_end_name(&a), "remote_close");
	assert_true(alive_is_by_others(&a, &large, ms(1001)));
	alive_note(&a, ALIVE_CARRIED, ms(1001));
	assert_true(alive_is_online(&a, &terms, ms(1001)));
	assert_true(alive_is_by_others(&a, &terms, ms(1001)));
	assert_false(alive_is_by_others(&a, &terms, ms(1002 + CARRIED)));
	assert_false(alive_is_online(&a, &terms, ms(1002 + CARRIED)));
	assert_string_equal(alive_end_name(&a), "out_of_reach");
	/* A loss of long ago, told late, is no new one. */
	alive_lose(&a, LOSS_SILENCE, ms(500), ms(500));
	assert_int_equal(a.loss, LOSS_REMOTE);
}

/* The last conn to end was silent since long before another one came up and broke off. */
static void nothing_that_came_on_a_conn_outlives_the_last_one(void **state)
{
	struct alive a = {0};

	(void)state;
	alive_note(&a, ALIVE_HANDSHAKE, ms(3000));
	alive_note(&a, ALIVE_CARRIED, ms(3000));
	alive_lose(&a, LOSS_SILENCE, ms(2000), ms(4000));
	/* What it answered through others since then stands. */
	assert_true(alive_is_online(&a, &terms, ms(3000 + CARRIED)));
	assert_false(alive_is_online(&a, &terms, ms(3001 + CARRIED)));
	alive_note(&a, ALIVE_BYTES, ms(4001));
	assert_int_equal(alive_until(&a, &terms).ns, ms(4001 + OPEN).ns);
}

static void an_announced_end_counts_as_none_for_a_while(void **state)
{
	struct alive a = {0};

	(void)state;
	alive_note(&a, ALIVE_BYTES, ms(1000));
	alive_excuse(&a, ms(5000));
	assert_int_equal(alive_until(&a, &terms).ns, ms(1000 + OPEN).ns);
	assert_false(alive_is_excused(&a, ms(1000))); /* it is still there */
	alive_lose(&a, LOSS_REMOTE, ms(2000), ms(2000));
	assert_true(alive_is_excused(&a, ms(2000)));
	assert_true(alive_is_online(&a, &terms, ms(5000)));
	assert_false(alive_is_online(&a, &terms, ms(5001)));
	assert_false(alive_is_excused(&a, ms(5001)));
	/* Never beyond the time of what was seen of it. */
	assert_int_equal(alive_until(&a, &(struct alive_terms){.open_ms = 3000}).ns, ms(4000).ns);
}

static void only_an_end_that_is_told_is_excused(void **state)
{
	static const struct {
		enum alive_loss loss;
		bool excused;
	} rows[] = {{LOSS_REMOTE, true}, {LOSS_ERROR, true}, {LOSS_DEAF, true}, {LOSS_OURS, false},
		{LOSS_SILENCE, false}, {LOSS_OUTSIDE, false}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct alive a = {0};

		alive_note(&a, ALIVE_BYTES, ms(1000));
		alive_excuse(&a, ms(9000));
		alive_lose(&a, rows[i].loss, ms(2000), ms(2000));
		assert_int_equal(alive_is_online(&a, &terms, ms(2000)), rows[i].excused);
	}
}

static void what_ended_it_has_a_name(void **state)
{
	struct alive a = {0};

	(void)state;
	assert_string_equal(alive_end_name(&a), "out_of_reach");
	alive_note(&a, ALIVE_BYTES, ms(1000));
	assert_string_equal(alive_end_name(&a), "heartbeat_expired");
	alive_lose(&a, LOSS_ERROR, ms(2000), ms(2000));
	assert_string_equal(alive_end_name(&a), "conn_error");
	alive_note(&a, ALIVE_BYTES, ms(3000)); /* it came back, and nothing followed */
	assert_string_equal(alive_end_name(&a), "heartbeat_expired");
}

static void the_return_ends_the_excuse(void **state)
{
	struct alive a = {0};

	(void)state;
	alive_note(&a, ALIVE_BYTES, ms(1000));
	alive_excuse(&a, ms(9000));
	alive_lose(&a, LOSS_ERROR, ms(2000), ms(2000));
	alive_note(&a, ALIVE_HANDSHAKE, ms(3000));
	assert_true(alive_is_online(&a, &terms, ms(3000)));
	alive_lose(&a, LOSS_REMOTE, ms(4000), ms(4000));
	assert_false(alive_is_online(&a, &terms, ms(4000)));
}

static void only_heartbeats_are_signed_and_the_latest_counts(void **state)
{
	struct alive a = {0};

	(void)state;
	alive_note(&a, ALIVE_HEARTBEAT, ms(5000));
	alive_note(&a, ALIVE_RELAYED, ms(3000));
	alive_note(&a, ALIVE_BYTES, ms(6000));
	assert_int_equal(a.signed_at.ns, ms(5000).ns);
	alive_note(&a, ALIVE_RELAYED, ms(7000));
	assert_int_equal(a.signed_at.ns, ms(7000).ns);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_heartbeats_are_signed_and_the_latest_counts),
		cmocka_unit_test(each_kind_has_its_time),
		cmocka_unit_test(older_evidence_changes_nothing),
		cmocka_unit_test(a_loss_ends_it_until_something_newer_comes),
		cmocka_unit_test(nothing_that_came_on_a_conn_outlives_the_last_one),
		cmocka_unit_test(an_announced_end_counts_as_none_for_a_while),
		cmocka_unit_test(only_an_end_that_is_told_is_excused),
		cmocka_unit_test(what_ended_it_has_a_name),
		cmocka_unit_test(the_return_ends_the_excuse),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
