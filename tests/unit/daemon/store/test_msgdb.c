/* SPDX-License-Identifier: Apache-2.0 */
/* The message queues: order, duplicates, state changes and batching. */
#include "tests/unit/daemon/store/msgdb_fixture.h"

static void pending_messages_are_ordered_and_survive_a_restart(void **state)
{
	(void)state;
	for (unsigned i = 1; i <= 60; i++)
		assert_ok(put(i, true, i == 30 ? &eve : &bob, ""));
	msgdb_free(msgdb);
	open_db();
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 50);
	assert_true(answer.more);
	assert_string_equal(answer.bodies[0], "body 1");
	assert_string_equal(answer.bodies[29], "body 31");
	for (unsigned i = 1; i <= 55; i++)
		if (i != 30)
			assert_ok(mark(i, true, MSGDB_DELIVERED));
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 5);
	assert_false(answer.more);
	/* Expired messages are not returned. */
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS + MESSAGE_LIFE_MS_MIN + 58});
	assert_int_equal(answer.count, 2);
}

static void a_duplicate_is_stored_once(void **state)
{
	(void)state;
	assert_ok(put(1, false, &bob, "deploy"));
	assert_true(answer.is_new);
	assert_ok(put(1, false, &bob, "deploy"));
	assert_false(answer.is_new);
	ask((struct msgdb_query){.what = MSGDB_FIND_UNREAD, .topic = "deploy"});
	assert_int_equal(answer.count, 1);
	assert_ok(mark(1, false, MSGDB_READ));
	assert_ok(put(1, false, &bob, "deploy"));
	assert_false(answer.is_new);
	ask((struct msgdb_query){.what = MSGDB_FIND_UNREAD, .topic = "deploy"});
	assert_int_equal(answer.count, 0);
}

static void skipped_messages_are_not_returned(void **state)
{
	int64_t skipped[2];

	(void)state;
	for (uint8_t i = 1; i <= 4; i++)
		assert_ok(put(i, false, &bob, "deploy"));
	ask((struct msgdb_query){.what = MSGDB_FIND_UNREAD, .topic = "deploy"});
	skipped[0] = answer.rows[2].number;
	skipped[1] = answer.rows[0].number;
	ask((struct msgdb_query){.what = MSGDB_FIND_UNREAD, .topic = "deploy", .limit = 1, .skip = skipped, .skip_count = 2});
	assert_int_equal(answer.count, 1);
	assert_int_equal(answer.rows[0].number, skipped[1] + 1);
	assert_true(answer.more);
	ask((struct msgdb_query){.what = MSGDB_FIND_UNREAD, .topic = "deploy", .limit = 2, .skip = skipped, .skip_count = 2});
	assert_int_equal(answer.count, 2);
	assert_int_equal(answer.rows[1].number, skipped[0] + 1);
	assert_false(answer.more);
}

static void states_only_advance(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	assert_true(answer.is_new);
	assert_ok(mark(1, true, MSGDB_DEAD));
	assert_false(answer.is_new);
	assert_ok(mark(1, true, MSGDB_READ));
	assert_true(answer.is_new);
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	assert_false(answer.is_new);
	assert_ok(put(2, true, &bob, ""));
	assert_ok(mark(2, true, MSGDB_DEAD));
	assert_ok(mark(2, true, MSGDB_PENDING)); /* a retry */
	assert_true(answer.is_new);
	assert_int_equal(mark(3, true, MSGDB_DELIVERED), P2P_ERR_NOT_FOUND);
}

/* A receipt counts only if it comes from the message's recipient. */
static void a_mark_can_require_a_peer(void **state)
{
	const struct msgdb_mark m = {.id = id_of(1), .peer = eve, .is_out = true, .state = MSGDB_READ, .now_ms = NOW_MS};

	(void)state;
	assert_ok(put(1, true, &bob, ""));
	msgdb_mark(msgdb, &m, on_answer, NULL);
	await();
	assert_int_equal(answer.err, P2P_ERR_NOT_FOUND);
}

static void counts_are_right_after_a_restart_too(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, true, &bob, ""));
	assert_ok(put(3, false, &bob, ""));
	assert_ok(mark(2, true, MSGDB_DELIVERED));
	for (int i = 0; i < 2; i++) {
		msgdb_get_backlogs(msgdb, on_answer, NULL);
		await();
		assert_int_equal(answer.backlog_count, 1);
		assert_int_equal(answer.backlog.out, 1);
		assert_int_equal(answer.backlog.in, 1);
		assert_in_range(answer.backlog.out_bytes, MSGDB_LARGE_BYTES + 90, MSGDB_LARGE_BYTES + 200);
		msgdb_free(msgdb);
		open_db();
	}
}

#define MESSAGE_COUNT 300

/* The expected result of one request in a batch. */
struct step {
	int err;
	bool is_new;
};
static unsigned steps_done;

static void on_step(void *arg, const struct msgdb_result *a)
{
	const struct step *wanted = arg;

	assert_int_equal(a->err, wanted->err);
	assert_int_equal(a->is_new, wanted->is_new);
	steps_done++;
}

static void put_unawaited(unsigned n, bool is_out, struct step *wanted)
{
	struct message m = {.id = id_of(n), .from = bob, .to = bob, .created_ms = NOW_MS, .expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN,
		.wants_receipt = n % 5 == 0};
	struct buf raw = BUF_INIT;
	char body[MSGDB_LARGE_BYTES] = "";
	int len = snprintf(body, sizeof(body), "body %u", n);

	m.body = bytes_of(body, n % 3 ? (size_t)len : sizeof(body));
	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, is_out, &m, &raw, NOW_MS, false, on_step, wanted);
	buf_deinit(&raw);
}

static bool moves(int from, enum msgdb_state to)
{
	if (to == MSGDB_PENDING)
		return from == MSGDB_PENDING || from == MSGDB_DEAD;
	return to == MSGDB_DEAD ? from < MSGDB_DELIVERED : from < (int)to;
}

/* Batched requests share statements. The results must be those of running them one by one. */
static void batching_does_not_change_the_results(void **state)
{
	static struct step steps[3000];
	int is[2][MESSAGE_COUNT]; /* the expected state; -1: not stored */
	struct rng_seeded rng;
	struct msgdb_backlog before;

	(void)state;
	rng_seed(&rng, 11);
	memset(is, -1, sizeof(is));
	steps_done = 0;
	for (unsigned i = 0; i < 3000; i++) {
		bool is_out = rng_below(&rng.rng, 2), is_put = rng_below(&rng.rng, 3) == 0;
		/* Mostly consecutive messages, as in real traffic. */
		unsigned n = (unsigned)(i / 12 + rng_below(&rng.rng, 1 + i % 50)) % MESSAGE_COUNT;
		const struct msgdb_mark m = {.id = id_of(n), .is_out = is_out, .state = (enum msgdb_state)rng_below(&rng.rng, MSGDB_DEAD + 1),
			.tries = i % 3, .now_ms = NOW_MS + i / 100};
		int *it = &is[is_out][n];

		if (is_put) {
			steps[i] = (struct step){0, *it < 0};
			*it = *it < 0 ? (is_out ? MSGDB_PENDING : MSGDB_DELIVERED) : *it;
			put_unawaited(n, is_out, &steps[i]);
			continue;
		}
		steps[i] = (struct step){*it < 0 ? P2P_ERR_NOT_FOUND : 0, *it >= 0 && moves(*it, m.state)};
		*it = steps[i].is_new ? (int)m.state : *it;
		msgdb_mark(msgdb, &m, on_step, &steps[i]);
	}
	msgdb_get_backlogs(msgdb, on_answer, NULL);
	await();
	assert_int_equal(steps_done, 3000);
	before = answer.backlog;
	msgdb_free(msgdb);
	open_db();
	msgdb_get_backlogs(msgdb, on_answer, NULL);
	await();
	assert_memory_equal(&answer.backlog, &before, sizeof(before));
	for (unsigned n = 0; n < MESSAGE_COUNT; n++) {
		int theirs = is[1][n] >= 0 ? is[1][n] : is[0][n]; /* the outgoing one is returned first */
		char body[16];

		msgdb_find(msgdb, &(struct msgdb_query){.what = MSGDB_FIND_ONE, .id = id_of(n), .has_id = true, .limit = 1}, on_answer, NULL);
		await();
		assert_int_equal(answer.count, theirs >= 0);
		if (theirs < 0)
			continue;
		assert_int_equal(answer.rows[0].state, theirs);
		(void)snprintf(body, sizeof(body), "body %u", n);
		assert_string_equal(answer.bodies[0], body);
	}
}

static void the_queue_of_a_recipient_is_limited(void **state)
{
	(void)state;
	for (unsigned i = 0; i < COUNT_MAX; i++) {
		struct message m = {.id = id_of(i), .from = bob, .to = eve, .created_ms = NOW_MS, .expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
		struct buf raw = BUF_INIT;

		assert_ok(message_encode(&raw, &m));
		msgdb_put(msgdb, true, &m, &raw, NOW_MS, true, i == COUNT_MAX - 1 ? on_answer : NULL, NULL);
		buf_deinit(&raw);
	}
	await();
	assert_ok(answer.err);
	assert_int_equal(put(COUNT_MAX, true, &eve, ""), P2P_ERR_FULL);
	assert_ok(put(COUNT_MAX, true, &bob, ""));
	assert_ok(mark(7, true, MSGDB_DEAD));
	assert_ok(put(COUNT_MAX + 1, true, &eve, ""));
}

static void messages_leave_in_order_when_the_clock_steps_back(void **state)
{
	(void)state;
	assert_ok(put(2, true, &bob, ""));
	assert_ok(put(1, true, &bob, ""));
	assert_ok(mark(2, true, MSGDB_HELD));
	msgdb_unhold(msgdb, &bob);
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	assert_string_equal(answer.bodies[0], "body 2");
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .since_ms = NOW_MS + 2});
	assert_int_equal(answer.count, 1);
}

static void no_message_overtakes_one_that_did_not_fit(void **state)
{
	(void)state;
	msgdb_free(msgdb);
	limits.count = 1;
	open_db();
	assert_ok(put(1, false, &bob, ""));
	assert_int_equal(put(2, false, &bob, ""), P2P_ERR_FULL);
	assert_ok(put(1, false, &bob, "")); /* a duplicate needs no room */
	assert_ok(mark(1, false, MSGDB_READ));
	assert_int_equal(put(3, false, &bob, ""), P2P_ERR_FULL);
	assert_ok(put(2, false, &bob, ""));
	assert_ok(mark(2, false, MSGDB_READ));
	assert_ok(put(3, false, &bob, ""));
}

static void summaries_correct_and_settle_messages(void **state)
{
	static struct summary s;
	const struct msgdb_mark dead = {.id = id_of(2), .is_out = true, .state = MSGDB_DEAD, .why = MESSAGE_EXPIRED};

	(void)state;
	for (unsigned i = 1; i <= 3; i++)
		assert_ok(put(i, true, &bob, i == 3 ? SEALED_KEYS_TOPIC : ""));
	msgdb_mark(msgdb, &dead, NULL, NULL);
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	assert_ok(mark(3, true, MSGDB_DELIVERED));
	msgdb_list_unsettled(msgdb, &bob, 0, &s, on_answer, NULL);
	await();
	assert_int_equal(s.count, 2);
	s.entries[0].state = SUMMARY_READ;
	s.entries[1].state = SUMMARY_STORED;
	msgdb_apply_summary(msgdb, &bob, &s, NOW_MS, on_answer, NULL);
	msgdb_list_unsettled(msgdb, &bob, 0, &s, NULL, NULL);
	await();
	ask((struct msgdb_query){.what = MSGDB_FIND_DEAD});
	assert_int_equal(answer.count, 0);
	assert_int_equal(s.count, 1);
	/* A peer learns nothing about the messages of another peer. */
	assert_ok(put(2, false, &bob, ""));
	msgdb_get_states(msgdb, &eve, &s, NOW_MS, on_answer, NULL);
	await();
	assert_int_equal(s.entries[0].state, SUMMARY_MISSING);
	assert_ok(mark(2, false, MSGDB_READ)); /* discarded, not read by a client */
	msgdb_get_states(msgdb, &bob, &s, NOW_MS, on_answer, NULL);
	await();
	assert_int_equal(s.entries[0].state, SUMMARY_CLOSED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(pending_messages_are_ordered_and_survive_a_restart),
		TEST(a_duplicate_is_stored_once),
		TEST(skipped_messages_are_not_returned),
		TEST(states_only_advance),
		TEST(a_mark_can_require_a_peer),
		TEST(counts_are_right_after_a_restart_too),
		TEST(batching_does_not_change_the_results),
		TEST(the_queue_of_a_recipient_is_limited),
		TEST(messages_leave_in_order_when_the_clock_steps_back),
		TEST(no_message_overtakes_one_that_did_not_fit),
		TEST(summaries_correct_and_settle_messages),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
