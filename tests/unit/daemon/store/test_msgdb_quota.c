/* SPDX-License-Identifier: Apache-2.0 */
/* No accepted message is lost at any limit, and every limit that refuses one is reported. */
#include <errno.h>
#include <stdatomic.h>

#include "daemon/io/clocks.h"
#include "tests/lib/seeds.h"
#include "tests/unit/daemon/store/msgdb_fixture.h"

#define STEPS   150
#define COMMAND 20000 /* the first of the messages that results answer */

enum fate { UNANSWERED, REFUSED, ACCEPTED };
enum way { DURABLE, LAZY, LAZY_SENT, COPY, INCOMING, RESULT, WAYS };

static enum fate fates[MSGDB_DEAD_MAX + 2];
static unsigned refusals, answered;
static atomic_uint failed_writes;
static atomic_bool is_disk_full;

static ssize_t write_unless_full(int fd, const void *data, size_t len, off_t at)
{
	if (!is_disk_full)
		return pwrite(fd, data, len, at);
	failed_writes++;
	errno = ENOSPC;
	return -1;
}

static void on_put(void *arg, const struct msgdb_result *a)
{
	enum fate *fate = arg;

	assert_false(*fate == ACCEPTED && a->err);
	*fate = a->err ? REFUSED : ACCEPTED;
	refusals += a->err != 0;
}

/* Does not wait for the write. */
static void submit(unsigned n, enum way way, const struct peer_id *peer, size_t size)
{
	static const char body[1000];
	const bool is_out = way < INCOMING;
	const struct message m = {.id = id_of(n),
		.from = is_out ? eve : *peer,
		.to = is_out ? *peer : eve,
		.topic = bytes_str(way == COPY ? SEALED_TOPIC : ""),
		.body = bytes_of(body, size),
		.is_reply = way == RESULT,
		.in_reply_to = id_of(COMMAND + 2 * answered + (peer == &eve)),
		.attempt = way == RESULT,
		.created_ms = NOW_MS,
		.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
	struct buf raw = BUF_INIT;
	bool is_accepted;

	assert_ok(message_encode(&raw, &m));
	if (way == LAZY_SENT)
		is_accepted = msgdb_put_sent(msgdb, &m, &raw, NOW_MS, true, on_put, &fates[n]);
	else
		is_accepted = msgdb_put(msgdb, is_out, &m, &raw, NOW_MS, way == LAZY, on_put, &fates[n]);
	fates[n] = is_accepted ? ACCEPTED : UNANSWERED;
}

static void check_limits(void *arg, const struct msgdb_result *a)
{
	size_t total = 0;

	for (size_t i = 0; i < a->backlog_count; i++) {
		const struct msgdb_backlog *t = &a->backlogs[i];

		assert_true(t->out <= limits.count && t->in <= limits.count);
		assert_true(t->out_bytes <= limits.bytes && t->in_bytes <= limits.bytes);
		assert_true(t->mailbox_bytes <= limits.mailbox_bytes);
		total += t->out_bytes + t->in_bytes;
	}
	assert_true(total <= limits.total_bytes);
	on_answer(arg, a);
}

static void settle(void)
{
	msgdb_get_backlogs(msgdb, check_limits, NULL);
	await();
}

static void reopen(void)
{
	is_disk_full = false;
	msgdb_free(msgdb);
	open_db();
}

/* Delivers the commands for `count` values of `answered` to both peers. */
static void send_commands(unsigned count)
{
	for (unsigned n = COMMAND; n < COMMAND + 2 * count; n++) {
		assert_ok(put(n, true, n % 2 ? &eve : &bob, "job"));
		assert_ok(mark(n, true, MSGDB_DELIVERED));
	}
}

static void start_with(struct msgdb_limits wanted)
{
	tear_down(NULL);
	set_up(NULL);
	limits = wanted;
	refusals = answered = 0;
	reopen();
}

static bool is_stored(unsigned n)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_ONE, .id = id_of(n), .has_id = true, .limit = 1};

	msgdb_find(msgdb, &q, on_answer, NULL);
	await();
	return answer.err == 0;
}

static void expire_all(int64_t later_ms)
{
	do {
		msgdb_run_retention(msgdb, NOW_MS + MESSAGE_LIFE_MS_MIN + later_ms, on_answer, NULL);
		await();
	} while (answer.more);
}

static void assert_only_full(enum msgdb_quota quota)
{
	struct msgdb_full_quota full;

	assert_int_equal(msgdb_list_full_quotas(msgdb, &full, 1), 1);
	assert_int_equal(full.quota, quota);
	assert_true(quota >= MSGDB_QUOTA_TOTAL || peer_id_eq(&full.peer, &bob));
}

#define AMPLE (1 << 30)
static const struct msgdb_limits few = {6, AMPLE, AMPLE, AMPLE, 0, 0}, small = {AMPLE, 4000, AMPLE, AMPLE, 0, 0},
				 small_total = {AMPLE, AMPLE, 8000, AMPLE, 0, 0},
				 small_mailbox = {AMPLE, AMPLE, AMPLE, 2000, 0, 0},
				 ample = {AMPLE, AMPLE, AMPLE, AMPLE, 0, 0};

static void disturb(struct rng *rng, const enum way *ways, unsigned n)
{
	const unsigned earlier = n - (unsigned)rng_below(rng, n + 1 < 20 ? n + 1 : 20);
	const uint64_t pick = rng_below(rng, 40);
	const bool is_out = ways[earlier] < INCOMING;
	const struct msgdb_mark done = {.id = id_of(earlier),
		.is_out = is_out,
		.state = is_out ? MSGDB_DELIVERED : MSGDB_READ,
		.now_ms = NOW_MS};

	if (pick == 0)
		reopen();
	else if (pick < 6)
		is_disk_full = pick == 1;
	else if (pick < 12)
		settle();
	else if (ways[earlier] != COPY) /* a delivered copy is deleted */
		msgdb_mark(msgdb, &done, NULL, NULL);
}

static void exactly_the_accepted_messages_are_stored_in_order(void **state)
{
	const struct msgdb_limits all[] = {few, small, small_total, small_mailbox};

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(16); seed++) {
		enum way ways[STEPS];
		struct rng_seeded rng;
		int64_t last = 0;

		rng_seed(&rng, seed);
		start_with(all[seed % 4]);
		send_commands(4);
		for (unsigned n = 0; n < STEPS; n++) {
			answered = n % 4;
			ways[n] = (enum way)rng_below(&rng.rng, WAYS);
			submit(n, ways[n], rng_below(&rng.rng, 2) ? &bob : &eve, rng_below(&rng.rng, 1000));
			disturb(&rng.rng, ways, n);
		}
		reopen();
		settle();
		assert_in_range(refusals, 1, STEPS - 1);
		for (unsigned n = 0; n < STEPS; n++) {
			assert_int_equal(fates[n], is_stored(n) ? ACCEPTED : REFUSED);
			if (fates[n] == REFUSED || ways[n] >= INCOMING)
				continue;
			assert_true(answer.rows[0].number > last);
			last = answer.rows[0].number;
		}
	}
}

static void each_quota_is_reported_until_it_has_room(void **state)
{
	const struct {
		struct msgdb_limits limits;
		enum way way;
		enum msgdb_quota quota;
	} rows[] = {{few, LAZY, MSGDB_QUOTA_OUTBOX}, {small, DURABLE, MSGDB_QUOTA_OUTBOX},
		{few, INCOMING, MSGDB_QUOTA_UNREAD}, {small, INCOMING, MSGDB_QUOTA_UNREAD},
		{small_total, LAZY, MSGDB_QUOTA_TOTAL}, {small_total, INCOMING, MSGDB_QUOTA_TOTAL},
		{small_mailbox, COPY, MSGDB_QUOTA_MAILBOX}, {ample, COPY, MSGDB_QUOTA_MAILBOX}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		start_with(rows[i].limits);
		for (unsigned n = 0; n <= MSGDB_MAILBOX_MAX; n++)
			submit(n, rows[i].way, &bob, 300);
		settle();
		assert_only_full(rows[i].quota);
		assert_ok(mark(0, rows[i].way < INCOMING, MSGDB_READ));
		assert_int_equal(msgdb_list_full_quotas(msgdb, NULL, 0), 0);
	}
}

static void a_smaller_refusal_at_another_limit_ends_no_report(void **state)
{
	const struct msgdb_limits all[] = {{AMPLE, AMPLE, 4400, 0, 0, 0}, {AMPLE, 4000, AMPLE, 0, 0, 0}};
	const enum msgdb_quota quotas[] = {MSGDB_QUOTA_TOTAL, MSGDB_QUOTA_OUTBOX};

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		start_with(all[i]);
		for (unsigned n = 0; n < 4; n++)
			submit(n, DURABLE, &bob, 1000);
		settle();
		assert_only_full(quotas[i]);
		submit(4, COPY, &bob, 1);
		settle();
		assert_int_equal(fates[4], REFUSED);
		assert_only_full(quotas[i]);
		assert_ok(mark(0, true, MSGDB_READ));
		assert_int_equal(msgdb_list_full_quotas(msgdb, NULL, 0), 0);
	}
}

static void absent_members_leave_room_for_the_others(void **state)
{
	const unsigned sent = 1600;

	(void)state;
	for (unsigned absent = 16; absent <= 400; absent *= 5) {
		struct peer_id peer = bob;

		start_with((struct msgdb_limits){AMPLE, 1 << 17, 1 << 20, AMPLE, 0, 0});
		for (unsigned n = 0; n < sent; n++) {
			peer.at[10] = (uint8_t)(n % absent);
			peer.at[11] = (uint8_t)(n % absent / 256);
			submit(n, n % 3 ? LAZY : DURABLE, &peer, 1000);
		}
		submit(sent, DURABLE, &eve, 1000);
		submit(sent + 1, INCOMING, &eve, 1000);
		submit(sent + 2, INCOMING, &peer, 1000);
		settle();
		assert_int_equal(fates[sent - 1], REFUSED);
		for (unsigned n = sent; n < sent + 3; n++)
			assert_int_equal(fates[n], ACCEPTED);
		assert_only_full(MSGDB_QUOTA_TOTAL);
	}
}

static void a_lazy_message_outlasts_a_full_disk(void **state)
{
	(void)state;
	settle();
	is_disk_full = true;
	submit(1, LAZY, &bob, 1);
	assert_int_equal(fates[1], ACCEPTED);
	settle();
	assert_only_full(MSGDB_QUOTA_DISK);
	submit(2, LAZY, &bob, 1);
	settle();
	assert_int_equal(fates[2], REFUSED);
	is_disk_full = false;
	while (msgdb_list_full_quotas(msgdb, NULL, 0) > 0) {
		eventfd_t wakeups;

		assert_ok(eventfd_read(wake_fd, &wakeups));
		msgdb_dispatch(msgdb);
	}
	assert_true(is_stored(1));
	assert_int_equal(msgdb_list_full_quotas(msgdb, NULL, 0), 0);
}

static void a_delivery_is_recorded_after_a_full_disk(void **state)
{
	const struct msgdb_mark delivered = {
		.id = id_of(1), .is_out = true, .state = MSGDB_DELIVERED, .now_ms = NOW_MS};

	(void)state;
	assert_ok(put(1, true, &bob, ""));
	is_disk_full = true;
	msgdb_mark(msgdb, &delivered, NULL, NULL);
	settle();
	assert_only_full(MSGDB_QUOTA_DISK);
	is_disk_full = false;
	assert_ok(put(2, true, &bob, "")); /* it does not wait for the mark */
	reopen();
	assert_true(is_stored(1));
	assert_int_equal(answer.rows[0].state, MSGDB_DELIVERED);
}

static void results_neither_fill_a_quota_nor_wait_for_one(void **state)
{
	const struct msgdb_limits all[] = {few, small, small_total};

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		start_with(all[i]);
		send_commands(4);
		for (unsigned n = 1; n < 50; n++) {
			answered = n % 4;
			submit(n, n < 47 ? RESULT : INCOMING, &bob, 300);
		}
		settle();
		assert_int_equal(refusals, 0);
		assert_true(is_stored(1) && answer.rows[0].state == MSGDB_DELIVERED);
		assert_true(is_stored(46) && answer.rows[0].state == MSGDB_READ);
		for (unsigned n = 50; n <= 100; n++)
			submit(n, n < 100 ? INCOMING : RESULT, &bob, 300);
		assert_true(is_stored(100));
		assert_int_equal(fates[99], REFUSED);
	}
}

static void dead_letters_outlast_the_size_limit(void **state)
{
	(void)state;
	start_with(small_total);
	assert_ok(put(0, true, &bob, "job"));
	expire_all(0);
	expire_all(MSGDB_HISTORY_MS_MIN);
	assert_true(is_stored(0) && answer.rows[0].state == MSGDB_DEAD);
	expire_all(MSGDB_HISTORY_MS_MIN + 1);
	assert_false(is_stored(0));
}

static void deleted_dead_letters_are_reported_for_a_day(void **state)
{
	(void)state;
	start_with(ample);
	for (unsigned n = 1; n <= MSGDB_DEAD_MAX; n++)
		submit(n, LAZY, &bob, 1);
	expire_all(0);
	assert_int_equal(msgdb_list_full_quotas(msgdb, NULL, 0), 0);
	submit(MSGDB_DEAD_MAX + 1, LAZY, &bob, 1);
	expire_all(0);
	assert_only_full(MSGDB_QUOTA_DEAD);
	expire_all(86400000);
	assert_int_equal(msgdb_list_full_quotas(msgdb, NULL, 0), 0);
}

static void queries_do_not_repeat_a_failed_write(void **state)
{
	const mono_t began = clock_mono();
	int64_t attempts = 0;
	sqlite3 *other; /* keeps the log's index, so that opening the database needs no write */

	(void)state;
	settle();
	assert_ok(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &other));
	assert_ok(sqlite3_exec(other, "SELECT 1 FROM messages", NULL, NULL, NULL));
	is_disk_full = true;
	submit(1, LAZY, &bob, 1);
	for (int i = 0; i < 50; i++) {
		failed_writes = 0;
		settle();
		attempts += failed_writes > 0;
	}
	is_disk_full = false;
	assert_ok(sqlite3_close(other));
	assert_in_range(attempts, 1, 3 + 2 * mono_since_ms(clock_mono(), began) / MSGDB_LAZY_MS);
}

static void only_a_few_results_of_our_own_commands_exceed_the_quota(void **state)
{
	const struct peer_id *recipients[] = {&bob, &eve, NULL};

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		size_t stored = 0;

		start_with(few);
		if (recipients[i])
			assert_ok(put(COMMAND, true, recipients[i], "job"));
		for (unsigned n = 0; n < 50; n++) {
			submit(n, RESULT, &bob, 300);
			submit(n, RESULT, &bob, 300); /* a duplicate does not count */
			stored += is_stored(n);
		}
		assert_int_equal(stored, few.count / 2 + (i == 0 ? MSGDB_EXTRA_RESULTS_MAX : 0));
		assert_int_equal(refusals, 0);
		assert_ok(put(50, false, &bob, ""));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(exactly_the_accepted_messages_are_stored_in_order),
		TEST(each_quota_is_reported_until_it_has_room),
		TEST(a_smaller_refusal_at_another_limit_ends_no_report),
		TEST(absent_members_leave_room_for_the_others),
		TEST(a_lazy_message_outlasts_a_full_disk),
		TEST(a_delivery_is_recorded_after_a_full_disk),
		TEST(results_neither_fill_a_quota_nor_wait_for_one),
		TEST(dead_letters_outlast_the_size_limit),
		TEST(deleted_dead_letters_are_reported_for_a_day),
		TEST(queries_do_not_repeat_a_failed_write),
		TEST(only_a_few_results_of_our_own_commands_exceed_the_quota),
	};
	sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);

	(void)vfs->xSetSystemCall(vfs, "pwrite", (sqlite3_syscall_ptr)write_unless_full);
	(void)vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)write_unless_full);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
