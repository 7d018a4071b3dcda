/* SPDX-License-Identifier: Apache-2.0 */
/* A node boots with random times and has its clock stepped, while it sends and receives messages. Nothing is deleted,
 * rejected or expired early, no expired command starts, and with a right clock everything happens in the end.
 *
 * A wrong clock is corrected within the time for which clock_trust.h distrusts it. The only excuse is `lag_ms`: a node
 * whose clock is behind cannot know how long it was off. */
#include "proto/base/rng.h"
#include "proto/liveness/clock_trust.h"
#include "proto/messages/acceptance.h"
#include "tests/lib/seeds.h"
#include "tests/unit/daemon/store/msgdb_fixture.h"

#define SEEDS        24
#define EPISODES     12
#define DAY_SEC      INT64_C(86400)
#define RETENTION_MS (2 * DAY_SEC * 1000)
#define SLACK_MS     ((CLOCK_TOLERANCE_SEC + 1) * 1000)

enum kind { OUTGOING, CONVERSATION, COMMAND, KIND_COUNT };

static struct item {
	enum kind kind;
	int64_t due_ms; /* when a right clock would end it */
	int64_t lag_ms; /* how early it was dated */
	bool has_ended;
} items[EPISODES * 2 * KIND_COUNT];
static unsigned item_count;

static uint64_t seed;
static struct rng_seeded rng;
static struct clock_trust trust;
static int64_t true_sec, booted_sec, error_sec;
static int64_t unknown_downtime_sec; /* since the node last trusted a right clock */
static size_t other_members;         /* their clocks are right */
static unsigned waits;               /* for how many commands the clock was not trusted */

#define check(condition)                                                                                               \
	do {                                                                                                           \
		if (!(condition))                                                                                      \
			fail_msg("%s; " SEEDS_AGAIN, #condition, SEEDS_AGAIN_OF(seed));                                \
	} while (0)

static int64_t draw(int64_t bound)
{
	return (int64_t)rng_below(&rng.rng, (uint64_t)bound);
}

static wall_t get_wall(void)
{
	return (wall_t){true_sec + error_sec, 0};
}

static mono_t get_mono(void)
{
	return (mono_t){(true_sec - booted_sec) * NS_PER_SEC};
}

/* The members' heartbeats arrive half a minute after the boot. */
static struct clock_witnesses get_witnesses(void)
{
	return (struct clock_witnesses){true_sec - booted_sec < 30 ? 0 : other_members, booted_sec, true};
}

static struct clock_range assess(void)
{
	const struct clock_witnesses w = get_witnesses();

	return clock_trust_assess(&trust, &w, get_wall(), get_mono());
}

static int64_t get_earliest_ms(void *arg)
{
	(void)arg;
	return wall_to_ms(assess().earliest);
}

static int64_t get_latest_ms(void)
{
	return wall_to_ms(assess().latest);
}

static void reopen_db(void)
{
	msgdb_free(msgdb);
	msgdb = msgdb_new(&(struct msgdb_opts){
		.dir = dir.path, .limits = limits, .wake = on_wake, .get_earliest_ms = get_earliest_ms});
}

static void pass_time(int64_t sec)
{
	for (const int64_t end_sec = true_sec + sec; true_sec < end_sec; true_sec += 15) {
		const struct clock_witnesses w = get_witnesses();

		clock_trust_update(&trust, &w, get_wall(), get_mono());
		if (error_sec == 0 && assess().state == CLOCK_TRUSTED)
			unknown_downtime_sec = 0;
	}
}

static void add_item(enum kind kind)
{
	const bool is_out = kind == OUTGOING;
	const int64_t now_ms = get_latest_ms(), life_ms = MESSAGE_LIFE_MS_MIN + draw(3 * DAY_SEC) * 1000;
	const struct peer_id self = person_id(0x11);
	struct message m = {.id = id_of(item_count),
		.from = is_out ? self : bob,
		.to = is_out ? bob : self,
		.topic = bytes_str(kind == COMMAND ? "job" : ""),
		.created_ms = is_out ? now_ms : true_sec * 1000};
	const struct acceptance_context c = {.self = &self, .now_ms = get_earliest_ms(NULL), .is_from_member = true};
	struct buf raw = BUF_INIT;

	m.expires_ms = m.created_ms + life_ms;
	check(is_out || acceptance_check_direct(&c, &m, &bob) == MESSAGE_NONE);
	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, is_out, &m, &raw, now_ms, false, on_answer, NULL);
	buf_deinit(&raw);
	await();
	assert_ok(answer.err);
	if (kind == CONVERSATION) {
		msgdb_mark(msgdb, &(struct msgdb_mark){.id = m.id, .state = MSGDB_READ, .now_ms = now_ms}, on_answer,
			NULL);
		await();
	}
	items[item_count++] = (struct item){.kind = kind,
		.due_ms = true_sec * 1000 + (kind == CONVERSATION ? RETENTION_MS : life_ms),
		.lag_ms = kind != COMMAND && error_sec < 0 ? unknown_downtime_sec * 1000 : 0};
}

static bool is_command_rejected(const struct item *x)
{
	const struct command_facts f = {.state = COMMAND_WAITING,
		.expires_ms = x->due_ms,
		.now_ms = get_earliest_ms(NULL),
		.is_expiry_unknown = get_earliest_ms(NULL) < x->due_ms && x->due_ms <= get_latest_ms(),
		.round = COMMAND_ROUND_CONFIRMED};
	const enum command_verdict verdict = command_check_start(&f);

	waits += verdict == COMMAND_AWAITS_CLOCK;
	if (verdict == COMMAND_MAY_START)
		check(true_sec * 1000 < x->due_ms + (error_sec < 0 ? unknown_downtime_sec * 1000 : 0) + SLACK_MS);
	return verdict == COMMAND_EXPIRED;
}

static bool has_ended(unsigned n)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_ONE, .id = id_of(n), .has_id = true, .limit = 1};

	if (items[n].kind == COMMAND)
		return is_command_rejected(&items[n]);
	msgdb_find(msgdb, &q, on_answer, NULL);
	await();
	return answer.count == 0 || answer.rows[0].state == MSGDB_DEAD;
}

static void maintain(void)
{
	run_retention(get_latest_ms());
	for (unsigned n = 0; n < item_count; n++)
		if (!items[n].has_ended && has_ended(n)) {
			check(true_sec * 1000 >= items[n].due_ms - items[n].lag_ms - SLACK_MS);
			items[n].has_ended = true;
		}
}

static void reboot(int64_t down_sec)
{
	const wall_t stored = clock_trust_get_reference(&trust, get_wall(), get_mono());

	true_sec += down_sec;
	booted_sec = true_sec;
	unknown_downtime_sec += down_sec;
	clock_trust_load(&trust, stored, get_mono());
	reopen_db();
}

static void run_for(int64_t sec)
{
	maintain();
	for (enum kind kind = 0; kind < KIND_COUNT; kind++)
		add_item(kind);
	pass_time(sec);
	maintain();
}

static void run_episode(void)
{
	const int64_t limits_sec[] = {CLOCK_WAIT_SEC, CLOCK_DISPUTE_SEC, 3 * CLOCK_DISPUTE_SEC};
	const int64_t down_sec = draw(2) ? 60 + draw(draw(4) ? 600 : 2 * DAY_SEC) : 0;

	if (down_sec)
		reboot(down_sec);
	switch (draw(5)) {
	case 0: error_sec = -down_sec; break;
	case 1: error_sec = -true_sec; break;
	case 2: error_sec = -60 - draw(30 * DAY_SEC); break;
	case 3: error_sec = 60 + draw(3 * DAY_SEC); break;
	default: error_sec = 60 + draw(3650 * DAY_SEC); break;
	}
	if (error_sec > 0 && draw(3) == 0) { /* a restart must not make the wrong time a stored one */
		pass_time(120);
		reboot(0);
	}
	run_for(draw(2) ? 15 : draw(limits_sec[other_members] - 180));
	error_sec = 0;
	run_for(draw(2) ? 60 : draw(DAY_SEC));
}

static void a_wrong_clock_ends_nothing_early(void **state)
{
	for (seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		rng_seed(&rng, seed);
		(void)tear_down(state);
		(void)set_up(state);
		limits.retention_ms = RETENTION_MS;
		limits.history_bytes = 1 << 30;
		true_sec = booted_sec = NOW_MS / 1000;
		error_sec = unknown_downtime_sec = item_count = 0;
		other_members = seed % 3;
		clock_trust_load(&trust, get_wall(), get_mono());
		reopen_db();
		for (unsigned i = 0; i < EPISODES; i++)
			run_episode();
		/* This also outlasts the records that a clock has dated ahead. */
		reboot(3660 * DAY_SEC);
		pass_time(CLOCK_WAIT_SEC + 15);
		maintain();
		for (unsigned n = 0; n < item_count; n++)
			check(items[n].has_ended);
	}
	assert_true(waits > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_wrong_clock_ends_nothing_early),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
