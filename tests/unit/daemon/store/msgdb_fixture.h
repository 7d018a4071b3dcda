/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_fixture.h: a message database in a temporary directory, and synchronous wrappers around its requests. */
#ifndef P2POS_TESTS_UNIT_DAEMON_STORE_MSGDB_FIXTURE_H
#define P2POS_TESTS_UNIT_DAEMON_STORE_MSGDB_FIXTURE_H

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

static inline void on_wake(void *arg)
{
	uint64_t one = 1;

	(void)arg;
	(void)!write(wake_fd, &one, sizeof(one));
}

static inline void open_db(void)
{
	const struct msgdb_opts o = {.dir = dir.path, .limits = limits, .wake = on_wake};

	msgdb = msgdb_new(&o);
}

static inline int set_up(void **state)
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

static inline int tear_down(void **state)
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
	struct msgdb_failures failures;
} answer;

static inline void on_answer(void *arg, const struct msgdb_result *a)
{
	struct message m;

	(void)arg;
	answer.is_here = true;
	answer.err = a->err;
	answer.is_new = a->is_new;
	answer.more = a->more;
	answer.count = a->count;
	answer.last = a->last;
	answer.failures = a->failures;
	answer.backlog_count = a->backlog_count;
	if (a->backlog_count)
		answer.backlog = a->backlogs[0];
	for (size_t i = 0; i < a->count && i < 60; i++) {
		answer.rows[i] = a->rows[i];
		assert_ok(message_parse(a->rows[i].raw, &m));
		(void)snprintf(answer.bodies[i], sizeof(answer.bodies[i]), "%.*s", (int)m.body.len, (const char *)m.body.at);
	}
}

static inline void await(void)
{
	uint64_t wakeups;

	for (msgdb_dispatch(msgdb); !answer.is_here; msgdb_dispatch(msgdb))
		assert_int_equal(read(wake_fd, &wakeups, sizeof(wakeups)), sizeof(wakeups));
	answer.is_here = false;
}

static inline struct message_id id_of(unsigned n)
{
	struct message_id id = {{(uint8_t)(n >> 8), (uint8_t)n, 1, [15] = (uint8_t)n}};

	return id;
}

/* Stores message `n` to or from `peer`, created `n` ms after NOW_MS. Odd messages are large. */
static inline int put(unsigned n, bool is_out, const struct peer_id *peer, const char *topic)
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

static inline int mark(unsigned n, bool is_out, enum msgdb_state state)
{
	const struct msgdb_mark m = {.id = id_of(n), .is_out = is_out, .state = state, .now_ms = NOW_MS};

	msgdb_mark(msgdb, &m, on_answer, NULL);
	await();
	return answer.err;
}

static inline void ask(struct msgdb_query q)
{
	q.limit = q.limit ? q.limit : 50;
	msgdb_find(msgdb, &q, on_answer, NULL);
	await();
	assert_ok(answer.err);
}

static inline void run_retention(int64_t now_ms)
{
	do {
		msgdb_run_retention(msgdb, now_ms, on_answer, NULL);
		await();
		assert_ok(answer.err);
	} while (answer.more);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

#endif
