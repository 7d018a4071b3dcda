/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/store/msgdb_private.h"

#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"
#include "tests/lib/tempdir.h"

#define NOW_MS    INT64_C(1767225600000)
#define COUNT_MAX 10000

static struct tempdir dir;
static struct msgdb *msgdb;
static int wake_fd;
static struct peer_id bob, eve;

static struct msgdb_limits limits;

static void on_wake(void *arg)
{
	uint64_t one = 1;

	(void)arg;
	(void)!write(wake_fd, &one, sizeof(one));
}

static void open_db(void)
{
	const struct msgdb_opts o = {.dir = dir.path, .limits = limits, .wake = on_wake};

	msgdb = msgdb_new(&o);
}

static int set_up(void **state)
{
	(void)state;
	tempdir_make(&dir);
	wake_fd = eventfd(0, EFD_CLOEXEC);
	bob = person_id(0x12);
	eve = person_id(0x13);
	limits = (struct msgdb_limits){.count = COUNT_MAX, .bytes = 64 << 20, .total_bytes = 1 << 30, .mailbox_bytes = 3000};
	open_db();
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	msgdb_free(msgdb);
	close(wake_fd);
	tempdir_remove(&dir);
	return 0;
}

/* The result of the last request. */
static struct {
	bool is_here;
	int err;
	bool is_new, more;
	size_t count, backlog_count;
	int64_t last;
	struct msgdb_row rows[60];
	char bodies[60][16];
	struct msgdb_backlog backlog;
} answer;

static void on_answer(void *arg, const struct msgdb_result *a)
{
	struct message m;

	(void)arg;
	answer.is_here = true;
	answer.err = a->err;
	answer.is_new = a->is_new;
	answer.more = a->more;
	answer.count = a->count;
	answer.last = a->last;
	answer.backlog_count = a->backlog_count;
	if (a->backlog_count)
		answer.backlog = a->backlogs[0];
	for (size_t i = 0; i < a->count && i < 60; i++) {
		answer.rows[i] = a->rows[i];
		assert_ok(message_parse(a->rows[i].raw, &m));
		(void)snprintf(answer.bodies[i], sizeof(answer.bodies[i]), "%.*s", (int)m.body.len, (const char *)m.body.at);
	}
}

static void await(void)
{
	uint64_t wakeups;

	for (msgdb_dispatch(msgdb); !answer.is_here; msgdb_dispatch(msgdb))
		assert_int_equal(read(wake_fd, &wakeups, sizeof(wakeups)), sizeof(wakeups));
	answer.is_here = false;
}

static struct message_id id_of(unsigned n)
{
	struct message_id id = {{(uint8_t)(n >> 8), (uint8_t)n, 1, [15] = (uint8_t)n}};

	return id;
}

/* Stores message `n` to or from `peer`, created `n` ms after NOW_MS. Odd messages are large. */
static int put(unsigned n, bool is_out, const struct peer_id *peer, const char *topic)
{
	struct message m = {.id = id_of(n), .from = is_out ? person_id(0x11) : *peer, .to = is_out ? *peer : person_id(0x11),
		.topic = bytes_str(topic), .created_ms = NOW_MS + n, .expires_ms = NOW_MS + n + MESSAGE_LIFE_MS_MIN};
	struct buf raw = BUF_INIT;
	char body[MSGDB_LARGE_BYTES] = "";
	int len = snprintf(body, sizeof(body), "body %u", n);

	m.body = bytes_of(body, n % 2 ? sizeof(body) : (size_t)len);
	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, is_out, &m, &raw, NOW_MS, false, on_answer, NULL);
	buf_deinit(&raw);
	await();
	return answer.err;
}

static int mark(unsigned n, bool is_out, enum msgdb_state state)
{
	const struct msgdb_mark m = {.id = id_of(n), .is_out = is_out, .state = state, .now_ms = NOW_MS};

	msgdb_mark(msgdb, &m, on_answer, NULL);
	await();
	return answer.err;
}

static void ask(struct msgdb_query q)
{
	q.limit = q.limit ? q.limit : 50;
	msgdb_find(msgdb, &q, on_answer, NULL);
	await();
	assert_ok(answer.err);
}

static void the_first_message_creates_the_database(void **state)
{
	(void)state;
	assert_false(msgdb_exists(msgdb));
	assert_ok(put(1, true, &bob, ""));
	assert_true(answer.is_new);
	assert_true(msgdb_exists(msgdb));
}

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

static void states_go_forward_only(void **state)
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

static void history_has_pages(void **state)
{
	(void)state;
	for (unsigned i = 1; i <= 9; i++)
		assert_ok(put(i, i % 2 == 0, i % 3 ? &bob : &eve, i % 4 ? "" : "deploy"));
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .limit = 4});
	assert_int_equal(answer.count, 4);
	assert_true(answer.more);
	assert_string_equal(answer.bodies[0], "body 9");
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .limit = 50, .before = answer.last});
	assert_int_equal(answer.count, 5);
	assert_false(answer.more);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .peer = eve});
	assert_int_equal(answer.count, 3);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .topic = "deploy"});
	assert_int_equal(answer.count, 2);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "Y 5"});
	assert_int_equal(answer.count, 1);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .since_ms = NOW_MS + 8});
	assert_int_equal(answer.count, 2);
	ask((struct msgdb_query){.what = MSGDB_FIND_ONE, .id = id_of(5), .has_id = true});
	assert_string_equal(answer.bodies[0], "body 5");
	ask((struct msgdb_query){.what = MSGDB_FIND_ONE, .before = answer.rows[0].number + 1});
	assert_string_equal(answer.bodies[0], "body 6");
}

/* Small and large messages alternate irregularly, and the text moves through every offset of a stride. */
static void search_finds_a_text_at_every_offset(void **state)
{
	static const size_t sizes[] = {0, 40, MSGDB_LARGE_BYTES, MSGDB_LARGE_BYTES + 1, MSGDB_LARGE_BYTES + 2};
	enum { COUNT = 200 };

	(void)state;
	for (unsigned i = 0; i < COUNT; i++) {
		struct message m = {.id = id_of(i), .from = bob, .to = i % 4 ? bob : eve, .created_ms = NOW_MS,
			.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
		char body[2 * MSGDB_LARGE_BYTES];
		struct buf raw = BUF_INIT;
		int len = snprintf(body, sizeof(body), "%*s%s%*s", (int)(sizes[i % 5] + i / 5), "",
			i % 2 ? "NxeDlE [" : "NeeDlE [", (int)(i % 3 * 20), "");

		m.body = bytes_of(body, (size_t)len);
		assert_ok(message_encode(&raw, &m));
		msgdb_put(msgdb, true, &m, &raw, NOW_MS, true, NULL, NULL);
	}
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "nEedle [", .limit = COUNT});
	assert_int_equal(answer.count, COUNT / 2);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "nEedle [", .limit = COUNT, .peer = eve});
	assert_int_equal(answer.count, COUNT / 4);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "[", .limit = COUNT});
	assert_int_equal(answer.count, COUNT);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .text = "needle {"}); /* differs in the case bit only */
	assert_int_equal(answer.count, 0);
}

static void conversations_exclude_messages_with_a_topic(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, false, &eve, ""));
	assert_ok(put(3, false, &bob, "p2pos.file"));
	assert_ok(put(4, false, &eve, ""));
	assert_ok(put(5, false, &bob, "deploy"));
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[0], "body 4");
	assert_string_equal(answer.bodies[1], "body 3");
	assert_int_equal(answer.rows[0].unread, 2);
	assert_int_equal(answer.rows[1].unread, 0); /* files are read by the node itself */
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .is_conversation = true, .peer = bob});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[0], "body 3");
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .is_conversation = true, .text = "body"});
	assert_int_equal(answer.count, 4);
	assert_ok(put(6, true, &bob, "")); /* also once there is an index */
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS});
	assert_string_equal(answer.bodies[0], "body 6");
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS, .before = answer.rows[0].number});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 4");
}

static void a_group_is_a_conversation_of_its_own(void **state)
{
	struct message m = {.id = id_of(2), .from = bob, .to = person_id(0x11), .body = BYTES_LIT("to all"), .has_group = true,
		.group = id_of(99), .created_ms = NOW_MS, .expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
	struct buf raw = BUF_INIT;

	(void)state;
	assert_ok(put(1, false, &bob, ""));
	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, false, &m, &raw, NOW_MS, false, on_answer, NULL);
	await();
	buf_deinit(&raw);
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS});
	assert_int_equal(answer.count, 2);
	assert_int_equal(answer.rows[0].unread, 1);
	assert_int_equal(answer.rows[1].unread, 1);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .is_conversation = true, .peer = bob});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 1");
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY, .is_conversation = true, .in_group = true, .id = id_of(99)});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "to all");
}

static void receipts_are_queued_but_hidden_from_the_history(void **state)
{
	struct message m = {.id = id_of(1), .from = person_id(0x11), .to = bob, .created_ms = NOW_MS,
		.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
	struct message_id read = id_of(9);
	struct buf raw = BUF_INIT;

	(void)state;
	m.read = bytes_of(read.at, sizeof(read.at));
	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, true, &m, &raw, NOW_MS, false, on_answer, NULL);
	await();
	buf_deinit(&raw);
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 1);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 0);
	ask((struct msgdb_query){.what = MSGDB_FIND_CONVERSATIONS});
	assert_int_equal(answer.count, 0);
}

static void retention_expires_and_deletes_messages(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, true, &bob, ""));
	assert_ok(put(3, false, &bob, ""));
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	msgdb_run_retention(msgdb, NOW_MS + MESSAGE_LIFE_MS_MIN + 2, on_answer, NULL);
	await();
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 2");
	assert_int_equal(answer.rows[0].why, MESSAGE_EXPIRED);
	ask((struct msgdb_query){.what = MSGDB_FIND_DEAD});
	assert_int_equal(answer.count, 1);
	/* The history is deleted after a month, but unread messages stay. */
	msgdb_run_retention(msgdb, NOW_MS + 2 * MSGDB_HISTORY_MS, on_answer, NULL);
	await();
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 3");
}

static void a_dead_command_is_known_until_it_expires(void **state)
{
	char *newer = sqlite3_mprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<%d) "
		"INSERT INTO messages(id,out,peer,state,at,expires,changed,topic,size,raw) "
		"SELECT randomblob(16),1,peer,state,at,expires,changed,topic,size,raw FROM n,messages WHERE number=1",
		MSGDB_DEAD_MAX);
	const struct msgdb_mark dead = {.id = id_of(2), .only_from = MSGDB_DELIVERED, .state = MSGDB_DEAD,
		.why = MESSAGE_HANDLER_FAILED, .now_ms = NOW_MS};
	sqlite3 *db;

	(void)state;
	assert_ok(put(2, false, &bob, "deploy"));
	msgdb_mark(msgdb, &dead, on_answer, NULL);
	await();
	msgdb_free(msgdb);
	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, newer, NULL, NULL, NULL), SQLITE_OK);
	sqlite3_close(db);
	sqlite3_free(newer);
	open_db();
	msgdb_run_retention(msgdb, NOW_MS + 3, on_answer, NULL);
	await();
	assert_ok(put(2, false, &bob, "deploy"));
	assert_false(answer.is_new);
	msgdb_run_retention(msgdb, NOW_MS + MESSAGE_LIFE_MS_MIN + 3, on_answer, NULL);
	await();
	assert_ok(put(2, false, &bob, "deploy"));
	assert_true(answer.is_new);
}

static void held_messages_count_as_undelivered(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, true, &bob, ""));
	assert_ok(mark(1, true, MSGDB_HELD));
	msgdb_free(msgdb);
	open_db();
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	assert_string_equal(answer.bodies[0], "body 2");
	assert_int_equal(answer.count, 1);
	ask((struct msgdb_query){.what = MSGDB_FIND_HELD, .peer = bob, .now_ms = NOW_MS});
	assert_string_equal(answer.bodies[0], "body 1");
	msgdb_get_backlogs(msgdb, on_answer, NULL);
	await();
	assert_int_equal(answer.backlog.out, 2);
	assert_int_equal(answer.backlog.held, 1);
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	msgdb_get_backlogs(msgdb, on_answer, NULL);
	await();
	assert_int_equal(answer.backlog.out, 1);
	assert_int_equal(answer.backlog.held, 0);
	assert_ok(mark(2, true, MSGDB_HELD));
	msgdb_run_retention(msgdb, NOW_MS + MESSAGE_LIFE_MS_MIN + 10, on_answer, NULL);
	await();
	assert_int_equal(answer.count, 1); /* a held message expires too */
}

static void the_mailbox_size_is_limited(void **state)
{
	unsigned n = 2;

	(void)state;
	while (put(n, true, &bob, SEALED_TOPIC) == 0)
		n += 2;
	assert_int_equal(answer.err, P2P_ERR_FULL);
	assert_in_range(n, 20, 60); /* of 3000 bytes */
	assert_ok(put(100, true, &bob, "")); /* this node's own messages are not affected */
	assert_ok(put(101, true, &eve, SEALED_TOPIC));
	msgdb_free(msgdb);
	open_db();
	assert_int_equal(put(102, true, &bob, SEALED_TOPIC), P2P_ERR_FULL);
	ask((struct msgdb_query){.what = MSGDB_FIND_OWN, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 100");
	assert_ok(mark(2, true, MSGDB_DELIVERED));
	assert_ok(put(102, true, &bob, SEALED_TOPIC));
}

/* Counts the rows of the table `bodies`. */
static int count_large_messages(void)
{
	sqlite3_stmt *row;
	sqlite3 *db;
	int count;

	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_prepare_v2(db, "SELECT count(*) FROM bodies", -1, &row, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_step(row), SQLITE_ROW);
	count = sqlite3_column_int(row, 0);
	(void)sqlite3_finalize(row);
	(void)sqlite3_close(db);
	return count;
}

/* Beyond `total_bytes`, delivered messages are deleted at once and received ones after MSGDB_HISTORY_MS_MIN. */
static void a_large_database_shortens_the_history(void **state)
{
	(void)state;
	for (unsigned i = 1; i <= 40; i++) {
		assert_ok(put(i, i > 20, &bob, ""));
		assert_ok(mark(i, i > 20, i > 20 ? MSGDB_DELIVERED : MSGDB_READ));
	}
	msgdb_run_retention(msgdb, NOW_MS + 1, on_answer, NULL);
	await();
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 40);
	msgdb_free(msgdb);
	limits.total_bytes = 1;
	open_db();
	msgdb_run_retention(msgdb, NOW_MS + 1, on_answer, NULL);
	await();
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 20);
	assert_string_equal(answer.bodies[0], "body 20");
	assert_int_equal(count_large_messages(), 10);
	msgdb_run_retention(msgdb, NOW_MS + MSGDB_HISTORY_MS_MIN + 1, on_answer, NULL);
	await();
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 0);
	assert_int_equal(count_large_messages(), 0);
}

/* Receives and reads message `n`. Returns false if it was recognised as a duplicate. */
static bool receive_command(unsigned n, int64_t created_ms)
{
	const struct message m = {.id = id_of(n), .from = bob, .to = person_id(0x11), .topic = BYTES_LIT("deploy"),
		.created_ms = created_ms, .expires_ms = created_ms + MESSAGE_LIFE_MS_MAX};
	struct buf raw = BUF_INIT;

	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, false, &m, &raw, NOW_MS, false, on_answer, NULL);
	await();
	assert_ok(answer.err);
	if (!answer.is_new)
		return false;
	assert_ok(mark(n, false, MSGDB_READ));
	return true;
}

static void run_retention(int64_t now_ms)
{
	msgdb_run_retention(msgdb, now_ms, on_answer, NULL);
	await();
	assert_ok(answer.err);
}

static void a_deleted_command_is_a_duplicate_until_it_expires(void **state)
{
	const int64_t deleted_ms = NOW_MS + MSGDB_HISTORY_MS_MIN + 1, future_ms = NOW_MS + 100 * MESSAGE_LIFE_MS_MAX;

	(void)state;
	msgdb_free(msgdb);
	limits.total_bytes = 1000; /* less than an empty database */
	open_db();
	assert_true(receive_command(1, NOW_MS));
	assert_true(receive_command(2, future_ms));
	run_retention(deleted_ms);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 0);
	assert_false(receive_command(1, NOW_MS));
	msgdb_free(msgdb);
	open_db();
	assert_false(receive_command(1, NOW_MS));
	run_retention(NOW_MS + MESSAGE_LIFE_MS_MAX - 1);
	assert_false(receive_command(1, NOW_MS));
	run_retention(NOW_MS + MESSAGE_LIFE_MS_MAX);
	assert_true(receive_command(1, NOW_MS)); /* the store's caller rejects it as expired */
	/* A sender's wrong clock cannot make a tombstone permanent. */
	assert_false(receive_command(2, future_ms));
	run_retention(deleted_ms + MESSAGE_LIFE_MS_MAX);
	assert_true(receive_command(2, future_ms));
}

static char records[64];

static void on_records(void *arg, const struct msgdb_result *a)
{
	(void)arg;
	answer.is_here = true;
	records[0] = '\0';
	for (size_t i = 0; i < a->count; i++)
		(void)snprintf(records + strlen(records), sizeof(records) - strlen(records), "%.*s;", (int)a->rows[i].raw.len,
			(const char *)a->rows[i].raw.at);
}

static bool put_record(enum msgdb_record_kind kind, const char *key, const char *value)
{
	msgdb_put_record(msgdb, kind, bytes_str(key), bytes_str(value), on_answer, NULL);
	await();
	assert_ok(answer.err);
	return answer.is_new;
}

static const char *list_records(enum msgdb_record_kind kind)
{
	msgdb_list_records(msgdb, kind, on_records, NULL);
	await();
	return records;
}

static void records_persist_and_are_replaced_by_key(void **state)
{
	(void)state;
	assert_true(put_record(MSGDB_RECORD_GROUP, "b", "second"));
	assert_true(put_record(MSGDB_RECORD_GROUP, "a", "first"));
	assert_true(put_record(MSGDB_RECORD_CONTACT, "a", "of another kind"));
	assert_true(put_record(MSGDB_RECORD_GROUP, "b", "changed"));
	msgdb_free(msgdb);
	open_db();
	msgdb_list_records(msgdb, MSGDB_RECORD_GROUP, on_records, NULL);
	msgdb_wait_idle(msgdb); /* as at startup */
	assert_string_equal(records, "first;changed;");
	answer.is_here = false;
	msgdb_wait_idle(msgdb); /* returns at once, because nothing is outstanding */
	assert_true(put_record(MSGDB_RECORD_GROUP, "a", ""));
	assert_false(put_record(MSGDB_RECORD_GROUP, "a", ""));
	assert_string_equal(list_records(MSGDB_RECORD_GROUP), "changed;");
	assert_string_equal(list_records(MSGDB_RECORD_CONTACT), "of another kind;");
}

static void a_damaged_file_is_moved_aside(void **state)
{
	(void)state;
	tempdir_write(tempdir_path(&dir, MSGDB_FILE_NAME), "this is no database, and it is long enough to be looked at as one: "
							   "a header has a hundred bytes, and these are more.", 0600);
	assert_ok(put(1, true, &bob, ""));
	assert_int_equal(access(tempdir_path(&dir, MSGDB_FILE_NAME ".damaged"), F_OK), 0);
}

/* Builds a version 1 database with a large pending message. */
static void a_version_1_database_is_upgraded(void **state)
{
	static const char earlier[] =
		"CREATE TABLE messages(number INTEGER PRIMARY KEY,id BLOB NOT NULL,out INTEGER NOT NULL,peer BLOB NOT NULL,"
		"state INTEGER NOT NULL,at INTEGER NOT NULL,expires INTEGER NOT NULL,tries INTEGER NOT NULL DEFAULT 0,"
		"why INTEGER NOT NULL DEFAULT 0,changed INTEGER NOT NULL,topic TEXT NOT NULL,size INTEGER NOT NULL,"
		"raw BLOB NOT NULL);"
		"CREATE UNIQUE INDEX messages_by_id ON messages(id,out);"
		"CREATE INDEX messages_waiting ON messages(peer,at,id,expires,size) WHERE out=1 AND state=0;"
		"CREATE INDEX messages_unread ON messages(topic,number,peer,size) WHERE out=0 AND state=2;"
		"CREATE INDEX messages_by_peer ON messages(peer,number);"
		"CREATE INDEX messages_by_topic ON messages(topic,number) WHERE topic<>'';"
		"CREATE INDEX messages_dead ON messages(number) WHERE state=4;"
		"PRAGMA user_version=1;";
	static const char body[2000] = "from before";
	struct message m = {.id = id_of(1), .from = person_id(0x11), .to = bob, .created_ms = NOW_MS,
		.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN, .body = bytes_of(body, sizeof(body))};
	struct buf raw = BUF_INIT;
	sqlite3_stmt *row;
	sqlite3 *db;

	(void)state;
	assert_ok(message_encode(&raw, &m));
	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, earlier, NULL, NULL, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_prepare_v2(db, "INSERT INTO messages(id,out,peer,state,at,expires,changed,topic,size,raw) "
						"VALUES(?1,1,?2,0,?3,?4,?3,'',?5,?6)", -1, &row, NULL), SQLITE_OK);
	msgdb_bind_bytes(row, 1, bytes_of(m.id.at, sizeof(m.id.at)));
	msgdb_bind_bytes(row, 2, peer_id_bytes(&bob));
	(void)sqlite3_bind_int64(row, 3, m.created_ms);
	(void)sqlite3_bind_int64(row, 4, m.expires_ms);
	(void)sqlite3_bind_int64(row, 5, (int64_t)raw.len);
	msgdb_bind_bytes(row, 6, buf_bytes(&raw));
	assert_int_equal(msgdb_execute(row), SQLITE_OK);
	(void)sqlite3_finalize(row);
	(void)sqlite3_close(db);
	buf_deinit(&raw);
	assert_ok(put(3, true, &bob, ""));
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[0], "from before");
	assert_string_equal(answer.bodies[1], "body 3");
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[1], "from before");
}

static void a_newer_database_is_left_untouched(void **state)
{
	sqlite3 *db;

	(void)state;
	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, "CREATE TABLE future(a);PRAGMA user_version=3", NULL, NULL, NULL), SQLITE_OK);
	sqlite3_close(db);
	assert_int_equal(put(1, true, &bob, ""), P2P_ERR_STORAGE);
	assert_int_equal(access(tempdir_path(&dir, MSGDB_FILE_NAME ".damaged"), F_OK), -1);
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
	msgdb_get_states(msgdb, &eve, &s, on_answer, NULL);
	await();
	assert_int_equal(s.entries[0].state, SUMMARY_MISSING);
	assert_ok(mark(2, false, MSGDB_READ)); /* discarded, not read by a client */
	msgdb_get_states(msgdb, &bob, &s, on_answer, NULL);
	await();
	assert_int_equal(s.entries[0].state, SUMMARY_CLOSED);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		T(the_first_message_creates_the_database),
		T(pending_messages_are_ordered_and_survive_a_restart),
		T(a_duplicate_is_stored_once),
		T(skipped_messages_are_not_returned),
		T(states_go_forward_only),
		T(a_mark_can_require_a_peer),
		T(counts_are_right_after_a_restart_too),
		T(batching_does_not_change_the_results),
		T(the_queue_of_a_recipient_is_limited),
		T(history_has_pages),
		T(search_finds_a_text_at_every_offset),
		T(conversations_exclude_messages_with_a_topic),
		T(a_group_is_a_conversation_of_its_own),
		T(receipts_are_queued_but_hidden_from_the_history),
		T(retention_expires_and_deletes_messages),
		T(a_dead_command_is_known_until_it_expires),
		T(messages_leave_in_order_when_the_clock_steps_back),
		T(no_message_overtakes_one_that_did_not_fit),
		T(summaries_correct_and_settle_messages),
		T(held_messages_count_as_undelivered),
		T(the_mailbox_size_is_limited),
		T(a_large_database_shortens_the_history),
		T(a_deleted_command_is_a_duplicate_until_it_expires),
		T(records_persist_and_are_replaced_by_key),
		T(a_damaged_file_is_moved_aside),
		T(a_version_1_database_is_upgraded),
		T(a_newer_database_is_left_untouched),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
