/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/store/letters_parts.h"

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
static struct letters *letters;
static int bell;
static struct peer_id bob, eve;

static struct letters_limits limits;

static void on_wake(void *arg)
{
	uint64_t one = 1;

	(void)arg;
	(void)!write(bell, &one, sizeof(one));
}

static void open_them(void)
{
	const struct letters_opts o = {.dir = dir.path, .limits = limits, .wake = on_wake};

	letters = letters_new(&o);
}

static int set_up(void **state)
{
	(void)state;
	tempdir_make(&dir);
	bell = eventfd(0, EFD_CLOEXEC);
	bob = person_id(0x12);
	eve = person_id(0x13);
	limits = (struct letters_limits){.count = COUNT_MAX, .bytes = 64 << 20, .total_bytes = 1 << 30, .kept_bytes = 3000};
	open_them();
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	letters_free(letters);
	close(bell);
	tempdir_remove(&dir);
	return 0;
}

/* The answer to the last question, as far as tests look at it. */
static struct {
	bool is_here;
	int err;
	bool is_new, more;
	size_t count, tally_count;
	int64_t last;
	struct letter_row rows[60];
	char bodies[60][16];
	struct letters_tally tally;
} answer;

static void on_answer(void *arg, const struct letters_answer *a)
{
	struct message m;

	(void)arg;
	answer.is_here = true;
	answer.err = a->err;
	answer.is_new = a->is_new;
	answer.more = a->more;
	answer.count = a->count;
	answer.last = a->last;
	answer.tally_count = a->tally_count;
	if (a->tally_count)
		answer.tally = a->tallies[0];
	for (size_t i = 0; i < a->count && i < 60; i++) {
		answer.rows[i] = a->rows[i];
		assert_ok(message_parse(a->rows[i].raw, &m));
		(void)snprintf(answer.bodies[i], sizeof(answer.bodies[i]), "%.*s", (int)m.body.len, (const char *)m.body.at);
	}
}

static void await(void)
{
	uint64_t rings;

	for (letters_dispatch(letters); !answer.is_here; letters_dispatch(letters))
		assert_int_equal(read(bell, &rings, sizeof(rings)), sizeof(rings));
	answer.is_here = false;
}

static struct message_id id_of(unsigned n)
{
	struct message_id id = {{(uint8_t)(n >> 8), (uint8_t)n, 1, [15] = (uint8_t)n}};

	return id;
}

/* Message `n` to or from `peer`, made `n` ms after NOW_MS; every second one is large. */
static int put(unsigned n, bool is_out, const struct peer_id *peer, const char *topic)
{
	struct message m = {.id = id_of(n), .from = is_out ? person_id(0x11) : *peer, .to = is_out ? *peer : person_id(0x11),
		.topic = bytes_str(topic), .created_ms = NOW_MS + n, .expires_ms = NOW_MS + n + MESSAGE_LIFE_MS_MIN};
	struct buf raw = BUF_INIT;
	char body[LETTERS_APART_BYTES] = "";
	int len = snprintf(body, sizeof(body), "body %u", n);

	m.body = bytes_of(body, n % 2 ? sizeof(body) : (size_t)len);
	assert_ok(message_encode(&raw, &m));
	letters_put(letters, is_out, &m, &raw, NOW_MS, false, on_answer, NULL);
	buf_deinit(&raw);
	await();
	return answer.err;
}

static int mark(unsigned n, bool is_out, enum letter_state state)
{
	const struct letters_mark m = {.id = id_of(n), .is_out = is_out, .state = state, .now_ms = NOW_MS};

	letters_mark(letters, &m, on_answer, NULL);
	await();
	return answer.err;
}

static void ask(struct letters_query q)
{
	q.limit = q.limit ? q.limit : 50;
	letters_ask(letters, &q, on_answer, NULL);
	await();
	assert_ok(answer.err);
}

static void nothing_is_there_before_the_first_message(void **state)
{
	(void)state;
	assert_false(letters_exist(letters));
	assert_ok(put(1, true, &bob, ""));
	assert_true(answer.is_new);
	assert_true(letters_exist(letters));
}

static void what_waits_comes_oldest_first_and_survives(void **state)
{
	(void)state;
	for (unsigned i = 1; i <= 60; i++)
		assert_ok(put(i, true, i == 30 ? &eve : &bob, ""));
	letters_free(letters);
	open_them();
	ask((struct letters_query){.what = LETTERS_WAITING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 50);
	assert_true(answer.more);
	assert_string_equal(answer.bodies[0], "body 1");
	assert_string_equal(answer.bodies[29], "body 31");
	for (unsigned i = 1; i <= 55; i++)
		if (i != 30)
			assert_ok(mark(i, true, LETTER_DELIVERED));
	ask((struct letters_query){.what = LETTERS_WAITING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 5);
	assert_false(answer.more);
	/* Nobody sends what is too old. */
	ask((struct letters_query){.what = LETTERS_WAITING, .peer = bob, .now_ms = NOW_MS + MESSAGE_LIFE_MS_MIN + 58});
	assert_int_equal(answer.count, 2);
}

static void a_message_comes_in_once(void **state)
{
	(void)state;
	assert_ok(put(1, false, &bob, "deploy"));
	assert_true(answer.is_new);
	assert_ok(put(1, false, &bob, "deploy"));
	assert_false(answer.is_new);
	ask((struct letters_query){.what = LETTERS_UNREAD, .topic = "deploy"});
	assert_int_equal(answer.count, 1);
	assert_ok(mark(1, false, LETTER_READ));
	assert_ok(put(1, false, &bob, "deploy"));
	assert_false(answer.is_new);
	ask((struct letters_query){.what = LETTERS_UNREAD, .topic = "deploy"});
	assert_int_equal(answer.count, 0);
}

static void those_in_hand_are_left_out(void **state)
{
	int64_t in_hand[2];

	(void)state;
	for (uint8_t i = 1; i <= 4; i++)
		assert_ok(put(i, false, &bob, "deploy"));
	ask((struct letters_query){.what = LETTERS_UNREAD, .topic = "deploy"});
	in_hand[0] = answer.rows[2].number;
	in_hand[1] = answer.rows[0].number;
	ask((struct letters_query){.what = LETTERS_UNREAD, .topic = "deploy", .limit = 1, .skip = in_hand, .skip_count = 2});
	assert_int_equal(answer.count, 1);
	assert_int_equal(answer.rows[0].number, in_hand[1] + 1);
	assert_true(answer.more);
	ask((struct letters_query){.what = LETTERS_UNREAD, .topic = "deploy", .limit = 2, .skip = in_hand, .skip_count = 2});
	assert_int_equal(answer.count, 2);
	assert_int_equal(answer.rows[1].number, in_hand[0] + 1);
	assert_false(answer.more);
}

static void states_go_forward_only(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(mark(1, true, LETTER_DELIVERED));
	assert_true(answer.is_new);
	assert_ok(mark(1, true, LETTER_DEAD));
	assert_false(answer.is_new);
	assert_ok(mark(1, true, LETTER_READ));
	assert_true(answer.is_new);
	assert_ok(mark(1, true, LETTER_DELIVERED));
	assert_false(answer.is_new);
	assert_ok(put(2, true, &bob, ""));
	assert_ok(mark(2, true, LETTER_DEAD));
	assert_ok(mark(2, true, LETTER_PENDING)); /* another chance */
	assert_true(answer.is_new);
	assert_int_equal(mark(3, true, LETTER_DELIVERED), P2P_ERR_NOT_FOUND);
}

/* A receipt counts only from whom the message went to. */
static void a_mark_may_be_bound_to_the_other_side(void **state)
{
	const struct letters_mark m = {.id = id_of(1), .peer = eve, .is_out = true, .state = LETTER_READ, .now_ms = NOW_MS};

	(void)state;
	assert_ok(put(1, true, &bob, ""));
	letters_mark(letters, &m, on_answer, NULL);
	await();
	assert_int_equal(answer.err, P2P_ERR_NOT_FOUND);
}

static void counts_are_right_after_a_restart_too(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, true, &bob, ""));
	assert_ok(put(3, false, &bob, ""));
	assert_ok(mark(2, true, LETTER_DELIVERED));
	for (int i = 0; i < 2; i++) {
		letters_count(letters, on_answer, NULL);
		await();
		assert_int_equal(answer.tally_count, 1);
		assert_int_equal(answer.tally.out, 1);
		assert_int_equal(answer.tally.in, 1);
		assert_in_range(answer.tally.out_bytes, LETTERS_APART_BYTES + 90, LETTERS_APART_BYTES + 200);
		letters_free(letters);
		open_them();
	}
}

#define CROWD 300

/* What is asked of one message among many others, and what has to be answered. */
struct step {
	int err;
	bool is_new;
};
static unsigned steps_done;

static void on_step(void *arg, const struct letters_answer *a)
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
	char body[LETTERS_APART_BYTES] = "";
	int len = snprintf(body, sizeof(body), "body %u", n);

	m.body = bytes_of(body, n % 3 ? (size_t)len : sizeof(body));
	assert_ok(message_encode(&raw, &m));
	letters_put(letters, is_out, &m, &raw, NOW_MS, false, on_step, wanted);
	buf_deinit(&raw);
}

static bool moves(int from, enum letter_state to)
{
	if (to == LETTER_PENDING)
		return from == LETTER_PENDING || from == LETTER_DEAD;
	return to == LETTER_DEAD ? from < LETTER_DELIVERED : from < (int)to;
}

/* All that comes together goes through few statements; it has to end as if it had come one by one. */
static void many_at_once_are_as_one_by_one(void **state)
{
	static struct step steps[3000];
	int is[2][CROWD]; /* its state; -1: it is not there */
	struct rng_seeded rng;
	struct letters_tally before;

	(void)state;
	rng_seed(&rng, 11);
	memset(is, -1, sizeof(is));
	steps_done = 0;
	for (unsigned i = 0; i < 3000; i++) {
		bool is_out = rng_below(&rng.rng, 2), is_put = rng_below(&rng.rng, 3) == 0;
		/* Mostly neighbours, as in life. */
		unsigned n = (unsigned)(i / 12 + rng_below(&rng.rng, 1 + i % 50)) % CROWD;
		const struct letters_mark m = {.id = id_of(n), .is_out = is_out, .state = (enum letter_state)rng_below(&rng.rng, LETTER_DEAD + 1),
			.tries = i % 3, .now_ms = NOW_MS + i / 100};
		int *it = &is[is_out][n];

		if (is_put) {
			steps[i] = (struct step){0, *it < 0};
			*it = *it < 0 ? (is_out ? LETTER_PENDING : LETTER_DELIVERED) : *it;
			put_unawaited(n, is_out, &steps[i]);
			continue;
		}
		steps[i] = (struct step){*it < 0 ? P2P_ERR_NOT_FOUND : 0, *it >= 0 && moves(*it, m.state)};
		*it = steps[i].is_new ? (int)m.state : *it;
		letters_mark(letters, &m, on_step, &steps[i]);
	}
	letters_count(letters, on_answer, NULL);
	await();
	assert_int_equal(steps_done, 3000);
	before = answer.tally;
	letters_free(letters);
	open_them();
	letters_count(letters, on_answer, NULL);
	await();
	assert_memory_equal(&answer.tally, &before, sizeof(before));
	for (unsigned n = 0; n < CROWD; n++) {
		int theirs = is[1][n] >= 0 ? is[1][n] : is[0][n]; /* the one that went out comes first */
		char body[16];

		letters_ask(letters, &(struct letters_query){.what = LETTERS_ONE, .id = id_of(n), .has_id = true, .limit = 1}, on_answer, NULL);
		await();
		assert_int_equal(answer.count, theirs >= 0);
		if (theirs < 0)
			continue;
		assert_int_equal(answer.rows[0].state, theirs);
		(void)snprintf(body, sizeof(body), "body %u", n);
		assert_string_equal(answer.bodies[0], body);
	}
}

static void a_receiver_can_have_too_much(void **state)
{
	(void)state;
	for (unsigned i = 0; i < COUNT_MAX; i++) {
		struct message m = {.id = id_of(i), .from = bob, .to = eve, .created_ms = NOW_MS, .expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
		struct buf raw = BUF_INIT;

		assert_ok(message_encode(&raw, &m));
		letters_put(letters, true, &m, &raw, NOW_MS, true, i == COUNT_MAX - 1 ? on_answer : NULL, NULL);
		buf_deinit(&raw);
	}
	await();
	assert_ok(answer.err);
	assert_int_equal(put(COUNT_MAX, true, &eve, ""), P2P_ERR_FULL);
	assert_ok(put(COUNT_MAX, true, &bob, ""));
	assert_ok(mark(7, true, LETTER_DEAD));
	assert_ok(put(COUNT_MAX + 1, true, &eve, ""));
}

static void history_has_pages(void **state)
{
	(void)state;
	for (unsigned i = 1; i <= 9; i++)
		assert_ok(put(i, i % 2 == 0, i % 3 ? &bob : &eve, i % 4 ? "" : "deploy"));
	ask((struct letters_query){.what = LETTERS_HISTORY, .limit = 4});
	assert_int_equal(answer.count, 4);
	assert_true(answer.more);
	assert_string_equal(answer.bodies[0], "body 9");
	ask((struct letters_query){.what = LETTERS_HISTORY, .limit = 50, .before = answer.last});
	assert_int_equal(answer.count, 5);
	assert_false(answer.more);
	ask((struct letters_query){.what = LETTERS_HISTORY, .peer = eve});
	assert_int_equal(answer.count, 3);
	ask((struct letters_query){.what = LETTERS_HISTORY, .topic = "deploy"});
	assert_int_equal(answer.count, 2);
	ask((struct letters_query){.what = LETTERS_HISTORY, .text = "Y 5"});
	assert_int_equal(answer.count, 1);
	ask((struct letters_query){.what = LETTERS_HISTORY, .since_ms = NOW_MS + 8});
	assert_int_equal(answer.count, 2);
	ask((struct letters_query){.what = LETTERS_ONE, .id = id_of(5), .has_id = true});
	assert_string_equal(answer.bodies[0], "body 5");
	ask((struct letters_query){.what = LETTERS_ONE, .before = answer.rows[0].number + 1});
	assert_string_equal(answer.bodies[0], "body 6");
}

/* Small and large messages alternate irregularly, and the text moves through every offset of a stride. */
static void search_finds_a_text_at_every_offset(void **state)
{
	static const size_t sizes[] = {0, 40, LETTERS_APART_BYTES, LETTERS_APART_BYTES + 1, LETTERS_APART_BYTES + 2};
	enum { COUNT = 200 };

	(void)state;
	for (unsigned i = 0; i < COUNT; i++) {
		struct message m = {.id = id_of(i), .from = bob, .to = i % 4 ? bob : eve, .created_ms = NOW_MS,
			.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
		char body[2 * LETTERS_APART_BYTES];
		struct buf raw = BUF_INIT;
		int len = snprintf(body, sizeof(body), "%*s%s%*s", (int)(sizes[i % 5] + i / 5), "",
			i % 2 ? "NxeDlE [" : "NeeDlE [", (int)(i % 3 * 20), "");

		m.body = bytes_of(body, (size_t)len);
		assert_ok(message_encode(&raw, &m));
		letters_put(letters, true, &m, &raw, NOW_MS, true, NULL, NULL);
	}
	ask((struct letters_query){.what = LETTERS_HISTORY, .text = "nEedle [", .limit = COUNT});
	assert_int_equal(answer.count, COUNT / 2);
	ask((struct letters_query){.what = LETTERS_HISTORY, .text = "nEedle [", .limit = COUNT, .peer = eve});
	assert_int_equal(answer.count, COUNT / 4);
	ask((struct letters_query){.what = LETTERS_HISTORY, .text = "[", .limit = COUNT});
	assert_int_equal(answer.count, COUNT);
	ask((struct letters_query){.what = LETTERS_HISTORY, .text = "needle {"}); /* differs in the case bit only */
	assert_int_equal(answer.count, 0);
}

static void what_people_write_stands_apart(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, false, &eve, ""));
	assert_ok(put(3, false, &bob, "p2pos.file"));
	assert_ok(put(4, false, &eve, ""));
	assert_ok(put(5, false, &bob, "deploy"));
	ask((struct letters_query){.what = LETTERS_TALKS});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[0], "body 4");
	assert_string_equal(answer.bodies[1], "body 3");
	assert_int_equal(answer.rows[0].unread, 2);
	assert_int_equal(answer.rows[1].unread, 0); /* files are read by the node itself */
	ask((struct letters_query){.what = LETTERS_HISTORY, .is_talk = true, .peer = bob});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[0], "body 3");
	ask((struct letters_query){.what = LETTERS_HISTORY, .is_talk = true, .text = "body"});
	assert_int_equal(answer.count, 4);
	assert_ok(put(6, true, &bob, "")); /* also once there is an index */
	ask((struct letters_query){.what = LETTERS_TALKS});
	assert_string_equal(answer.bodies[0], "body 6");
	ask((struct letters_query){.what = LETTERS_TALKS, .before = answer.rows[0].number});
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
	letters_put(letters, false, &m, &raw, NOW_MS, false, on_answer, NULL);
	await();
	buf_deinit(&raw);
	ask((struct letters_query){.what = LETTERS_TALKS});
	assert_int_equal(answer.count, 2);
	assert_int_equal(answer.rows[0].unread, 1);
	assert_int_equal(answer.rows[1].unread, 1);
	ask((struct letters_query){.what = LETTERS_HISTORY, .is_talk = true, .peer = bob});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 1");
	ask((struct letters_query){.what = LETTERS_HISTORY, .is_talk = true, .in_group = true, .id = id_of(99)});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "to all");
}

static void receipts_wait_and_are_no_history(void **state)
{
	struct message m = {.id = id_of(1), .from = person_id(0x11), .to = bob, .created_ms = NOW_MS,
		.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN};
	struct message_id read = id_of(9);
	struct buf raw = BUF_INIT;

	(void)state;
	m.read = bytes_of(read.at, sizeof(read.at));
	assert_ok(message_encode(&raw, &m));
	letters_put(letters, true, &m, &raw, NOW_MS, false, on_answer, NULL);
	await();
	buf_deinit(&raw);
	ask((struct letters_query){.what = LETTERS_WAITING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 1);
	ask((struct letters_query){.what = LETTERS_HISTORY});
	assert_int_equal(answer.count, 0);
	ask((struct letters_query){.what = LETTERS_TALKS});
	assert_int_equal(answer.count, 0);
}

static void old_age(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, true, &bob, ""));
	assert_ok(put(3, false, &bob, ""));
	assert_ok(mark(1, true, LETTER_DELIVERED));
	letters_age(letters, NOW_MS + MESSAGE_LIFE_MS_MIN + 2, on_answer, NULL);
	await();
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 2");
	assert_int_equal(answer.rows[0].why, MESSAGE_EXPIRED);
	ask((struct letters_query){.what = LETTERS_DEAD});
	assert_int_equal(answer.count, 1);
	/* A month later history goes; what nobody has read stays. */
	letters_age(letters, NOW_MS + 2 * LETTERS_KEPT_MS, on_answer, NULL);
	await();
	ask((struct letters_query){.what = LETTERS_HISTORY});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 3");
}

static void a_dead_command_is_known_until_it_expires(void **state)
{
	char *newer = sqlite3_mprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<%d) "
		"INSERT INTO messages(id,out,peer,state,at,expires,changed,topic,size,raw) "
		"SELECT randomblob(16),1,peer,state,at,expires,changed,topic,size,raw FROM n,messages WHERE number=1",
		LETTERS_DEAD_MAX);
	const struct letters_mark dead = {.id = id_of(2), .only_from = LETTER_DELIVERED, .state = LETTER_DEAD,
		.why = MESSAGE_HANDLER_FAILED, .now_ms = NOW_MS};
	sqlite3 *db;

	(void)state;
	assert_ok(put(2, false, &bob, "deploy"));
	letters_mark(letters, &dead, on_answer, NULL);
	await();
	letters_free(letters);
	assert_int_equal(sqlite3_open(tempdir_path(&dir, LETTERS_DB_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, newer, NULL, NULL, NULL), SQLITE_OK);
	sqlite3_close(db);
	sqlite3_free(newer);
	open_them();
	letters_age(letters, NOW_MS + 3, on_answer, NULL);
	await();
	assert_ok(put(2, false, &bob, "deploy"));
	assert_false(answer.is_new);
	letters_age(letters, NOW_MS + MESSAGE_LIFE_MS_MIN + 3, on_answer, NULL);
	await();
	assert_ok(put(2, false, &bob, "deploy"));
	assert_true(answer.is_new);
}

static void what_another_one_has_still_waits(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, true, &bob, ""));
	assert_ok(mark(1, true, LETTER_HELD));
	letters_free(letters);
	open_them();
	ask((struct letters_query){.what = LETTERS_WAITING, .peer = bob, .now_ms = NOW_MS});
	assert_string_equal(answer.bodies[0], "body 2");
	assert_int_equal(answer.count, 1);
	ask((struct letters_query){.what = LETTERS_HELD, .peer = bob, .now_ms = NOW_MS});
	assert_string_equal(answer.bodies[0], "body 1");
	letters_count(letters, on_answer, NULL);
	await();
	assert_int_equal(answer.tally.out, 2);
	assert_int_equal(answer.tally.held, 1);
	assert_ok(mark(1, true, LETTER_DELIVERED));
	letters_count(letters, on_answer, NULL);
	await();
	assert_int_equal(answer.tally.out, 1);
	assert_int_equal(answer.tally.held, 0);
	assert_ok(mark(2, true, LETTER_HELD));
	letters_age(letters, NOW_MS + MESSAGE_LIFE_MS_MIN + 10, on_answer, NULL);
	await();
	assert_int_equal(answer.count, 1); /* not delivered in time is dead, wherever it lies */
}

static void not_too_much_is_kept_for_others(void **state)
{
	unsigned n = 2;

	(void)state;
	while (put(n, true, &bob, SEALED_TOPIC) == 0)
		n += 2;
	assert_int_equal(answer.err, P2P_ERR_FULL);
	assert_in_range(n, 20, 60); /* of 3000 bytes */
	assert_ok(put(100, true, &bob, "")); /* our own has room */
	assert_ok(put(101, true, &eve, SEALED_TOPIC));
	letters_free(letters);
	open_them();
	assert_int_equal(put(102, true, &bob, SEALED_TOPIC), P2P_ERR_FULL);
	ask((struct letters_query){.what = LETTERS_OWN, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 100");
	assert_ok(mark(2, true, LETTER_DELIVERED));
	assert_ok(put(102, true, &bob, SEALED_TOPIC));
}

/* Large messages that lie in the file. */
static int large_ones(void)
{
	sqlite3_stmt *row;
	sqlite3 *db;
	int count;

	assert_int_equal(sqlite3_open(tempdir_path(&dir, LETTERS_DB_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_prepare_v2(db, "SELECT count(*) FROM bodies", -1, &row, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_step(row), SQLITE_ROW);
	count = sqlite3_column_int(row, 0);
	(void)sqlite3_finalize(row);
	(void)sqlite3_close(db);
	return count;
}

/* More than may wait: what was delivered goes before its time, what came in is remembered. */
static void history_has_a_size(void **state)
{
	(void)state;
	for (unsigned i = 1; i <= 40; i++) {
		assert_ok(put(i, i > 20, &bob, ""));
		assert_ok(mark(i, i > 20, i > 20 ? LETTER_DELIVERED : LETTER_READ));
	}
	letters_age(letters, NOW_MS + 1, on_answer, NULL);
	await();
	ask((struct letters_query){.what = LETTERS_HISTORY});
	assert_int_equal(answer.count, 40);
	letters_free(letters);
	limits.total_bytes = 1;
	open_them();
	letters_age(letters, NOW_MS + 1, on_answer, NULL);
	await();
	ask((struct letters_query){.what = LETTERS_HISTORY});
	assert_int_equal(answer.count, 20);
	assert_string_equal(answer.bodies[0], "body 20");
	assert_int_equal(large_ones(), 10);
	letters_age(letters, NOW_MS + LETTERS_KNOWN_MS + 1, on_answer, NULL);
	await();
	ask((struct letters_query){.what = LETTERS_HISTORY});
	assert_int_equal(answer.count, 0);
	assert_int_equal(large_ones(), 0);
}

/* Receives and reads message `n`. Returns false if it was recognised as a duplicate. */
static bool receive_command(unsigned n, int64_t created_ms)
{
	const struct message m = {.id = id_of(n), .from = bob, .to = person_id(0x11), .topic = BYTES_LIT("deploy"),
		.created_ms = created_ms, .expires_ms = created_ms + MESSAGE_LIFE_MS_MAX};
	struct buf raw = BUF_INIT;

	assert_ok(message_encode(&raw, &m));
	letters_put(letters, false, &m, &raw, NOW_MS, false, on_answer, NULL);
	await();
	assert_ok(answer.err);
	if (!answer.is_new)
		return false;
	assert_ok(mark(n, false, LETTER_READ));
	return true;
}

static void run_retention(int64_t now_ms)
{
	letters_age(letters, now_ms, on_answer, NULL);
	await();
	assert_ok(answer.err);
}

static void a_deleted_command_is_a_duplicate_until_it_expires(void **state)
{
	const int64_t deleted_ms = NOW_MS + LETTERS_KNOWN_MS + 1, future_ms = NOW_MS + 100 * MESSAGE_LIFE_MS_MAX;

	(void)state;
	letters_free(letters);
	limits.total_bytes = 1000; /* less than an empty database */
	open_them();
	assert_true(receive_command(1, NOW_MS));
	assert_true(receive_command(2, future_ms));
	run_retention(deleted_ms);
	ask((struct letters_query){.what = LETTERS_HISTORY});
	assert_int_equal(answer.count, 0);
	assert_false(receive_command(1, NOW_MS));
	letters_free(letters);
	open_them();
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

static char kept[64];

static void on_kept(void *arg, const struct letters_answer *a)
{
	(void)arg;
	answer.is_here = true;
	kept[0] = '\0';
	for (size_t i = 0; i < a->count; i++)
		(void)snprintf(kept + strlen(kept), sizeof(kept) - strlen(kept), "%.*s;", (int)a->rows[i].raw.len,
			(const char *)a->rows[i].raw.at);
}

static bool keep(enum letters_kind kind, const char *key, const char *value)
{
	letters_keep(letters, kind, bytes_str(key), bytes_str(value), on_answer, NULL);
	await();
	assert_ok(answer.err);
	return answer.is_new;
}

static const char *all_of(enum letters_kind kind)
{
	letters_kept(letters, kind, on_kept, NULL);
	await();
	return kept;
}

static void records_last_and_have_one_value(void **state)
{
	(void)state;
	assert_true(keep(LETTERS_GROUP, "b", "second"));
	assert_true(keep(LETTERS_GROUP, "a", "first"));
	assert_true(keep(LETTERS_CONTACT, "a", "of another kind"));
	assert_true(keep(LETTERS_GROUP, "b", "changed"));
	letters_free(letters);
	open_them();
	letters_kept(letters, LETTERS_GROUP, on_kept, NULL);
	letters_settle(letters); /* as a node that starts */
	assert_string_equal(kept, "first;changed;");
	answer.is_here = false;
	letters_settle(letters); /* nothing was asked: it does not wait */
	assert_true(keep(LETTERS_GROUP, "a", ""));
	assert_false(keep(LETTERS_GROUP, "a", ""));
	assert_string_equal(all_of(LETTERS_GROUP), "changed;");
	assert_string_equal(all_of(LETTERS_CONTACT), "of another kind;");
}

static void a_damaged_file_is_moved_aside(void **state)
{
	(void)state;
	tempdir_write(tempdir_path(&dir, LETTERS_DB_NAME), "this is no database, and it is long enough to be looked at as one: "
							   "a header has a hundred bytes, and these are more.", 0600);
	assert_ok(put(1, true, &bob, ""));
	assert_int_equal(access(tempdir_path(&dir, LETTERS_DB_NAME ".damaged"), F_OK), 0);
}

/* As a program of version 1 made it, with a large message that waits. */
static void one_of_an_earlier_program_opens_whole(void **state)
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
	assert_int_equal(sqlite3_open(tempdir_path(&dir, LETTERS_DB_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, earlier, NULL, NULL, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_prepare_v2(db, "INSERT INTO messages(id,out,peer,state,at,expires,changed,topic,size,raw) "
						"VALUES(?1,1,?2,0,?3,?4,?3,'',?5,?6)", -1, &row, NULL), SQLITE_OK);
	letters_bind(row, 1, bytes_of(m.id.at, sizeof(m.id.at)));
	letters_bind(row, 2, peer_id_bytes(&bob));
	(void)sqlite3_bind_int64(row, 3, m.created_ms);
	(void)sqlite3_bind_int64(row, 4, m.expires_ms);
	(void)sqlite3_bind_int64(row, 5, (int64_t)raw.len);
	letters_bind(row, 6, buf_bytes(&raw));
	assert_int_equal(letters_done(row), SQLITE_OK);
	(void)sqlite3_finalize(row);
	(void)sqlite3_close(db);
	buf_deinit(&raw);
	assert_ok(put(3, true, &bob, ""));
	ask((struct letters_query){.what = LETTERS_WAITING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[0], "from before");
	assert_string_equal(answer.bodies[1], "body 3");
	assert_ok(mark(1, true, LETTER_DELIVERED));
	ask((struct letters_query){.what = LETTERS_HISTORY});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[1], "from before");
}

static void one_of_a_newer_program_stays_as_it_is(void **state)
{
	sqlite3 *db;

	(void)state;
	assert_int_equal(sqlite3_open(tempdir_path(&dir, LETTERS_DB_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, "CREATE TABLE future(a);PRAGMA user_version=3", NULL, NULL, NULL), SQLITE_OK);
	sqlite3_close(db);
	assert_int_equal(put(1, true, &bob, ""), P2P_ERR_STORAGE);
	assert_int_equal(access(tempdir_path(&dir, LETTERS_DB_NAME ".damaged"), F_OK), -1);
}

static void messages_leave_in_order_when_the_clock_steps_back(void **state)
{
	(void)state;
	assert_ok(put(2, true, &bob, ""));
	assert_ok(put(1, true, &bob, ""));
	assert_ok(mark(2, true, LETTER_HELD));
	letters_unhold(letters, &bob);
	ask((struct letters_query){.what = LETTERS_WAITING, .peer = bob, .now_ms = NOW_MS});
	assert_string_equal(answer.bodies[0], "body 2");
	ask((struct letters_query){.what = LETTERS_HISTORY, .since_ms = NOW_MS + 2});
	assert_int_equal(answer.count, 1);
}

static void no_message_overtakes_one_that_did_not_fit(void **state)
{
	(void)state;
	letters_free(letters);
	limits.count = 1;
	open_them();
	assert_ok(put(1, false, &bob, ""));
	assert_int_equal(put(2, false, &bob, ""), P2P_ERR_FULL);
	assert_ok(put(1, false, &bob, "")); /* a duplicate needs no room */
	assert_ok(mark(1, false, LETTER_READ));
	assert_int_equal(put(3, false, &bob, ""), P2P_ERR_FULL);
	assert_ok(put(2, false, &bob, ""));
	assert_ok(mark(2, false, LETTER_READ));
	assert_ok(put(3, false, &bob, ""));
}

static void summaries_correct_and_settle_messages(void **state)
{
	static struct summary s;
	const struct letters_mark dead = {.id = id_of(2), .is_out = true, .state = LETTER_DEAD, .why = MESSAGE_EXPIRED};

	(void)state;
	for (unsigned i = 1; i <= 3; i++)
		assert_ok(put(i, true, &bob, i == 3 ? SEALED_KEYS_TOPIC : ""));
	letters_mark(letters, &dead, NULL, NULL);
	assert_ok(mark(1, true, LETTER_DELIVERED));
	assert_ok(mark(3, true, LETTER_DELIVERED));
	letters_list_unsettled(letters, &bob, 0, &s, on_answer, NULL);
	await();
	assert_int_equal(s.count, 2);
	s.entries[0].state = SUMMARY_READ;
	s.entries[1].state = SUMMARY_STORED;
	letters_apply_summary(letters, &bob, &s, NOW_MS, on_answer, NULL);
	letters_list_unsettled(letters, &bob, 0, &s, NULL, NULL);
	await();
	ask((struct letters_query){.what = LETTERS_DEAD});
	assert_int_equal(answer.count, 0);
	assert_int_equal(s.count, 1);
	/* A peer learns nothing about the messages of another peer. */
	assert_ok(put(2, false, &bob, ""));
	letters_get_states(letters, &eve, &s, on_answer, NULL);
	await();
	assert_int_equal(s.entries[0].state, SUMMARY_MISSING);
	assert_ok(mark(2, false, LETTER_READ)); /* discarded, not read by a client */
	letters_get_states(letters, &bob, &s, on_answer, NULL);
	await();
	assert_int_equal(s.entries[0].state, SUMMARY_CLOSED);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		T(nothing_is_there_before_the_first_message),
		T(what_waits_comes_oldest_first_and_survives),
		T(a_message_comes_in_once),
		T(those_in_hand_are_left_out),
		T(states_go_forward_only),
		T(a_mark_may_be_bound_to_the_other_side),
		T(counts_are_right_after_a_restart_too),
		T(many_at_once_are_as_one_by_one),
		T(a_receiver_can_have_too_much),
		T(history_has_pages),
		T(search_finds_a_text_at_every_offset),
		T(what_people_write_stands_apart),
		T(a_group_is_a_conversation_of_its_own),
		T(receipts_wait_and_are_no_history),
		T(old_age),
		T(a_dead_command_is_known_until_it_expires),
		T(messages_leave_in_order_when_the_clock_steps_back),
		T(no_message_overtakes_one_that_did_not_fit),
		T(summaries_correct_and_settle_messages),
		T(what_another_one_has_still_waits),
		T(not_too_much_is_kept_for_others),
		T(history_has_a_size),
		T(a_deleted_command_is_a_duplicate_until_it_expires),
		T(records_last_and_have_one_value),
		T(a_damaged_file_is_moved_aside),
		T(one_of_an_earlier_program_opens_whole),
		T(one_of_a_newer_program_stays_as_it_is),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
