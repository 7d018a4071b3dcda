/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/rng.h"
#include "proto/service/postgres/rules.h"
#include "tests/lib/p2ptest.h"

#define MAX_LAG 1000

static const struct pg_record synchronous = {.primary = {"p"},
	.system = 7,
	.port = 5432,
	.timeline = 3,
	.parent = 2,
	.fork = 5000,
	.position = 9000,
	.quorum = 1,
	.standbys = {{{"a"}, {"b"}}, 2}};

static struct pg_copy copy_of(const char *name, uint32_t timeline, uint64_t position)
{
	struct pg_copy c = {.system = 7, .timeline = timeline, .position = position, .was_primary = true};

	(void)snprintf(c.name.text, sizeof(c.name.text), "%s", name);
	return c;
}

static void expect_refusal(const struct pg_record *r, struct pg_copy c, const char *words)
{
	struct pg_reason why;

	assert_false(pg_is_eligible(r, &c, MAX_LAG, &why));
	assert_non_null(strstr(why.text, words));
}

static bool is_eligible(const struct pg_record *r, struct pg_copy c)
{
	return pg_is_eligible(r, &c, MAX_LAG, &(struct pg_reason){""});
}

static void the_largest_record_fits_and_reads_back(void **state)
{
	struct pg_record r = {pg_name_of_peer("12D3KooWEyopABCDEFGH"), UINT64_MAX, 65535, 2000000000, 1999999999,
				 UINT64_MAX, UINT64_MAX, true, 8, {.count = PG_STANDBYS_MAX}, true,
				 "0000000100000000000000AF", UINT64_MAX, UINT32_MAX, 1999999998, 1999999999, INT64_MAX,
				 UINT64_MAX, true, true, UINT32_MAX},
			 back;
	struct buf text = BUF_INIT;

	(void)state;
	assert_string_equal(r.primary.text, "p2pos_eyopabcdefgh");
	for (int i = 0; i < PG_STANDBYS_MAX; i++)
		(void)snprintf(r.standbys.at[i].text, PG_NAME_SIZE, "p2pos_%012d", i);
	pg_record_encode(&text, &r);
	assert_in_range(text.len, 500, 1024);
	assert_int_equal(pg_record_decode(buf_bytes(&text), &back), 0);
	assert_true(back.system == r.system && back.position == r.position && back.is_stopped && back.quorum == 8);
	assert_true(back.has_slots && back.is_empty && back.time_ms == r.time_ms && back.parent_fork == r.parent_fork);
	assert_true(
		back.base == r.base && back.origin == r.origin && back.adopted == r.adopted && back.chosen == r.chosen);
	assert_true(back.is_new && back.clean == r.clean && strcmp(back.unarchived, r.unarchived) == 0);
	assert_memory_equal(&back.standbys, &r.standbys, sizeof(r.standbys));
	buf_deinit(&text);
}

static void a_record_is_validated_and_may_have_new_fields(void **state)
{
	static const char format[] = "{\"postgres\":%d,\"primary\":\"p\",\"system\":\"7\",\"port\":1,\"timeline\":2,"
				     "\"parent\":1,\"fork\":\"0/1\",\"position\":\"%s\",\"stopped\":false,\"quorum\":1,"
				     "\"standbys\":[%s],\"later\":1}";
	static const struct {
		int format;
		const char *position, *standbys;
		int result;
	} cases[] = {{1, "A/B", "\"a\"", 0}, {2, "A/B", "", P2P_ERR_INVALID}, {1, "A/", "", P2P_ERR_INVALID},
		{1, "A/B", "\"a\",\"a\"", P2P_ERR_INVALID}, {1, "A/B", "\"a'\"", P2P_ERR_INVALID},
		{1, "A/B", "1", P2P_ERR_INVALID}};
	struct pg_record r;
	char text[300];

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		(void)snprintf(text, sizeof(text), format, cases[i].format, cases[i].position, cases[i].standbys);
		assert_int_equal(pg_record_decode(bytes_str(text), &r), cases[i].result);
	}
	assert_int_equal(pg_record_decode(bytes_str("hello"), &r), P2P_ERR_INVALID);
}

static void only_the_existing_primary_starts_a_new_service(void **state)
{
	struct pg_copy c = copy_of("a", 1, 100);

	(void)state;
	expect_refusal(NULL, c, "no primary is recorded");
	c.is_writable = true;
	assert_true(is_eligible(NULL, c));
	expect_refusal(&synchronous, c, "not a standby");
}

static void a_stale_copy_is_refused_unless_forced(void **state)
{
	struct pg_record r = synchronous;
	struct pg_copy other = copy_of("a", 3, 9000), old = copy_of("a", 2, 20000);

	(void)state;
	assert_true(is_eligible(&r, copy_of("a", 3, 8000)));
	expect_refusal(&r, copy_of("a", 3, 7999), "1001 bytes behind");
	expect_refusal(&r, old, "on timeline 2");
	expect_refusal(&r, copy_of("a", 4, 20000), PG_IS_FOREIGN);
	other.system = 8;
	expect_refusal(&r, other, "another database");
	r.position = r.fork;
	expect_refusal(&r, copy_of("a", 3, 4999), "has not received");
	old.is_forced = true;
	assert_true(is_eligible(&r, old));
	assert_true(pg_rank(&r, &old) > pg_rank(&r, &(struct pg_copy){.position = UINT64_MAX}));
	assert_int_equal(pg_record_promotion(&r, &old, &(struct pg_promotion){0}).timeline, 4);
}

static void a_clean_shutdown_allows_no_lag_and_needs_no_quorum(void **state)
{
	struct pg_record r = synchronous;
	struct pg_copy c = copy_of("a", 3, 9000);

	(void)state;
	assert_false(pg_has_final_wal(&r, &c));
	r.is_stopped = true;
	expect_refusal(&r, copy_of("a", 3, 8999), "shut down cleanly");
	assert_int_equal(pg_judge_election(&r, &c, MAX_LAG, NULL, 0, &(struct pg_reason){""}), PG_PROMOTE);
	assert_true(pg_has_final_wal(&r, &c));
	assert_false(pg_has_final_wal(&r, &(struct pg_copy){.timeline = 3, .position = 8999}));
	assert_false(pg_has_final_wal(&r, &(struct pg_copy){.timeline = 2, .position = 9000}));
}

static void only_the_recorded_primary_finishes_a_promotion(void **state)
{
	struct pg_record r = synchronous;

	(void)state;
	expect_refusal(&r, copy_of("p", 2, 5000), "on timeline 2"); /* it has run since: this is an old backup */
	r.position = r.fork;
	assert_true(is_eligible(&r, copy_of("p", 2, 5000)));
	expect_refusal(&r, copy_of("a", 2, 5000), "on timeline 2");
	assert_false(pg_may_have_diverged(&r, &(struct pg_copy){.timeline = 2, .position = 5000}));
	assert_true(pg_may_have_diverged(&r, &(struct pg_copy){.timeline = 2, .position = 5001}));
	assert_true(pg_may_have_diverged(&r, &(struct pg_copy){.timeline = 1, .position = 1}));
}

static void an_adopted_primary_returns_after_a_crash_inside_its_first_record(void **state)
{
	struct pg_record r = synchronous;

	(void)state;
	r.position = r.fork = 8192;
	expect_refusal(&r, copy_of("p", 3, 8000), "has not received any WAL");
	r.parent = 0;
	assert_true(is_eligible(&r, copy_of("p", 3, 8000)));
	expect_refusal(&r, copy_of("a", 3, 8000), "has not received any WAL");
}

static void a_primary_may_lack_only_an_incomplete_record(void **state)
{
	struct pg_record r = synchronous;
	struct pg_copy c = copy_of("p", 3, 8992);
	struct pg_reason why;

	(void)state;
	assert_false(pg_is_ready(&r, &c, MAX_LAG, &why));
	assert_non_null(strstr(why.text, "lacks 8 bytes that it wrote as the primary"));
	r.position = 16384;
	assert_true(is_eligible(&r, c));
}

static void a_rebuilt_primary_neither_wins_nor_answers(void **state)
{
	struct pg_copy c = copy_of("p", 3, 9000);
	struct pg_reason why;

	(void)state;
	assert_int_equal(pg_judge_election(&synchronous, &c, MAX_LAG, NULL, 0, &why), PG_PROMOTE);
	c.was_primary = false;
	assert_int_equal(pg_judge_election(&synchronous, &c, MAX_LAG, NULL, 0, &why), PG_REFUSE);
	assert_false(pg_is_ready(&synchronous, &c, MAX_LAG, &why));
	assert_non_null(strstr(why.text, "has replaced the last primary's"));
}

static void a_file_copy_of_the_primary_counts_only_after_a_clean_shutdown(void **state)
{
	struct pg_record r = synchronous;
	struct pg_copy c = copy_of("p", 3, 9000);

	(void)state;
	c.is_replaced = true;
	expect_refusal(&r, c, "has replaced the last primary's");
	r.is_stopped = true;
	assert_int_equal(pg_judge_election(&r, &c, MAX_LAG, NULL, 0, &(struct pg_reason){""}), PG_PROMOTE);
	c.position--;
	assert_false(is_eligible(&r, c));
}

static void a_replaced_standby_answers_once_it_has_caught_up(void **state)
{
	struct pg_record r = synchronous;
	struct pg_copy c = copy_of("a", 3, 9000), unrecorded = copy_of("c", 3, 9000);
	struct pg_reason why;

	(void)state;
	c.is_replaced = unrecorded.is_replaced = true;
	assert_true(is_eligible(&r, unrecorded));
	assert_false(pg_is_ready(&r, &c, MAX_LAG, &why));
	assert_non_null(strstr(why.text, "has replaced a synchronous standby's"));
	r.is_stopped = true;
	assert_true(is_eligible(&r, c));
	r.is_stopped = c.is_replaced = false;
	c.catch_up = (struct pg_point){3, 9001};
	assert_false(pg_is_ready(&r, &c, MAX_LAG, &why));
	c.position++;
	assert_true(is_eligible(&r, c));
	c.catch_up = (struct pg_point){2, 20000}; /* that timeline was abandoned at the fork */
	assert_true(is_eligible(&r, c));
}

static void wal_after_a_clean_shutdown_means_another_primary(void **state)
{
	struct pg_record r = synchronous;

	(void)state;
	r.is_stopped = true;
	assert_true(is_eligible(&r, copy_of("a", 3, 9160))); /* the checkpoint record crosses a segment boundary */
	expect_refusal(&r, copy_of("a", 3, 9300), "restarted outside the service");
	assert_true(is_eligible(&r, copy_of("p", 3, 9300)));
}

static void a_synchronous_failover_needs_enough_answers(void **state)
{
	static const struct {
		struct pg_answer answer;
		enum pg_verdict verdict;
	} cases[] = {{{{"b"}, 6000, false}, PG_PROMOTE}, {{{"p"}, 9000, true}, PG_PROMOTE},
		{{{"b"}, 9001, true}, PG_REFUSE}, {{{"p"}, 9001, false}, PG_REFUSE},
		{{{"p"}, 9001, true}, PG_NEED_ANSWERS}, {{{"c"}, 1, false}, PG_NEED_ANSWERS}};
	struct pg_copy a = copy_of("a", 3, 9000), lagging = copy_of("b", 3, 6000);
	struct pg_reason why;

	(void)state;
	assert_true(pg_is_ready(&synchronous, &lagging, MAX_LAG, &why));
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(
			pg_judge_election(&synchronous, &a, MAX_LAG, &cases[i].answer, 1, &why), cases[i].verdict);
	assert_non_null(strstr(why.text, "1 of the 2 synchronous standbys answered, and 2 are needed"));
}

static void a_standby_on_the_old_timeline_never_acknowledges(void **state)
{
	struct pg_record r = synchronous;
	struct pg_sender x = {{"a"}, r.fork, 20000, true, false, true, false, false, false, true};
	struct pg_observation o = {true, &x, 1, .flushed = 9000};
	struct pg_sync sync = {0};
	struct buf text = BUF_INIT;

	(void)state;
	r.standbys.count = 0;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	pg_sync_print(&text, &sync, 1);
	x.sent = x.flushed = 9000;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	pg_sync_print(&text, &sync, 1);
	assert_string_equal(buf_cstr(&text), "ANY 1 (p2pos_none)ANY 1 (a)");
	buf_deinit(&text);
}

static void a_standby_is_forgotten_after_the_others_have_its_commits(void **state)
{
	struct pg_record r = synchronous;
	struct pg_sender x[] = {
		{{"a"}, 9000, 9000, true, true, true, false, false, false, true},
		{{"b"}, 9000, 9000, true, true, false, false, false, false, true}};
	struct pg_observation o = {true, x, 2, .flushed = 9000};
	struct pg_sync sync = {.active = r.standbys};

	(void)state;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(sync.active.count == 1 && r.standbys.count == 2);
	o.has_setting = true; /* but the sender of b has not reloaded */
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_int_equal(r.standbys.count, 2);
	o.has_setting = false; /* b is gone, but could connect again under the old setting */
	o.count = 1;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_int_equal(r.standbys.count, 2);
	o.has_setting = true;
	o.flushed = 9500; /* b may have acknowledged up to here */
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_int_equal(r.standbys.count, 2);
	o.flushed = 9900;
	x[0].flushed = 9500;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(r.standbys.count == 1 && pg_set_has(&r.standbys, "a") && r.position == 9500);
	o.count = 0; /* the last one stays, and commits block */
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(sync.active.count == 1 && r.standbys.count == 1);
}

static void a_primary_commits_alone_only_while_that_is_recorded(void **state)
{
	struct pg_record r = synchronous;
	struct pg_sender x = {{"a"}, 9000, 9000, true, false, true, false, false, false, true};
	struct pg_observation o = {true, &x, 0, 20000, 1, false};
	struct pg_sync sync = {.active = r.standbys};

	(void)state;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	o.now_ms += PG_ALONE_MS;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_false(sync.is_waived || pg_is_alone(&r));
	o.may_be_alone = true;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(sync.is_waived && pg_is_alone(&r));
	expect_refusal(&r, copy_of("a", 3, 20000), "without a standby");
	assert_true(is_eligible(&r, copy_of("p", 3, 20000)));

	o.count = 1; /* commits do not wait for a standby that is far behind */
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(sync.is_waived);
	x.flushed = 19999;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(!sync.is_waived && pg_is_alone(&r));
	x.flushed = 20000;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(is_eligible(&r, copy_of("a", 3, 20000)));
}

static void a_primary_waits_for_a_hung_standby_until_the_limit(void **state)
{
	struct pg_record r = synchronous;
	struct pg_sender x = {{"a"}, 9000, 9000, true, true, true, false, false, false, true};
	struct pg_observation o = {true, &x, 1, 9500, 1, true};
	struct pg_sync sync = {0};

	(void)state;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	o.now_ms += PG_ALONE_MS;
	x.flushed++; /* slow is not hung */
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	o.now_ms += PG_ALONE_MS - 1;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_false(sync.is_waived);
	o.now_ms++;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(sync.is_waived && pg_is_alone(&r));
}

static const struct pg_sender streaming = {
	{"a"}, 9000, 9000, .is_streaming = true, .can_acknowledge = true, .is_candidate = true, .can_answer = true};

static void a_standby_without_its_supervisor_is_kept_until_another_can_replace_it(void **state)
{
	struct pg_record r = {.primary = {"p"}, .quorum = 1};
	struct pg_sender x[] = {streaming, streaming};
	struct pg_observation o = {true, x, 1, 9000, 1, true};
	struct pg_sync sync = {0};

	(void)state;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	x[0].can_answer = false;
	for (int i = 0; i < 3; i++, o.now_ms += PG_ALONE_MS)
		pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(!sync.is_waived && pg_set_has(&sync.active, "a"));
	x[1].name.text[0] = 'b';
	o.count = 2;
	pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(sync.active.count == 1 && pg_set_has(&sync.active, "b"));
	x[1].can_answer = x[1].is_candidate = false; /* `service remove` */
	for (int i = 0; i < 2; i++, o.now_ms += PG_ALONE_MS)
		pg_sync_step(&sync, &r, &o, MAX_LAG);
	assert_true(sync.is_waived);
}

static int64_t measure_pause(struct pg_sync sync, const struct pg_sender *x, size_t count)
{
	struct pg_record r = {.primary = {"p"}, .quorum = 1, .standbys = sync.active};
	struct pg_observation o = {true, x, count, 9500, 0, true};

	while (!sync.is_waived) {
		o.now_ms++;
		pg_sync_step(&sync, &r, &o, MAX_LAG);
	}
	return o.now_ms - 1;
}

static void only_a_standby_that_has_closed_its_connection_is_released_early(void **state)
{
	struct pg_sync sync = {.active = {{{"a"}}, 1}, .has_streamed = true};
	struct pg_sender reconnected = streaming;

	(void)state;
	reconnected.is_streaming = false;
	assert_int_equal(measure_pause(sync, NULL, 0), PG_CLOSED_MS);
	assert_int_equal(measure_pause(sync, &streaming, 1), PG_ALONE_MS);
	assert_int_equal(measure_pause(sync, &reconnected, 1), PG_ALONE_MS);
	sync.has_streamed = false; /* the primary has restarted */
	assert_int_equal(measure_pause(sync, NULL, 0), PG_ALONE_MS);
	sync.excused_ms = 5001;
	assert_int_equal(measure_pause(sync, &streaming, 1), 5000);
}

static void a_record_of_an_earlier_release_keeps_its_meaning(void **state)
{
	static const char text[] = "{\"postgres\":1,\"primary\":\"p\",\"system\":\"7\",\"port\":5432,\"timeline\":3,"
				   "\"parent\":2,\"fork\":\"0/10\",\"position\":\"0/10\",\"stopped\":false,"
				   "\"quorum\":1,\"standbys\":[],\"slots\":true}";
	struct pg_copy c = copy_of("a", 3, 100);
	struct buf back = BUF_INIT;
	struct pg_record r;

	(void)state;
	assert_int_equal(pg_record_decode(bytes_str(text), &r), 0);
	pg_record_encode(&back, &r);
	assert_string_equal(buf_cstr(&back), text);
	buf_deinit(&back);
	expect_refusal(&r, copy_of("a", 2, 100), "on timeline 2");
	c.has_origin = true;
	c.origin = 5;
	assert_true(is_eligible(&r, c));
	assert_int_equal(pg_record_promotion(&r, &c, &(struct pg_promotion){.new_origin = 6}).origin, 0);
}

static void a_failed_promotion_needs_only_the_wal_that_its_winner_kept(void **state)
{
	struct pg_record r = synchronous;
	struct pg_answer winner = {{"p"}, 5000, true};
	struct pg_copy c = copy_of("a", 2, 5000);
	struct pg_reason why;

	(void)state;
	r.position = r.fork;
	r.base = 5120;
	r.standbys.count = 0;
	assert_int_equal(pg_judge_election(&r, &c, MAX_LAG, NULL, 0, &why), PG_REFUSE);
	assert_int_equal(pg_judge_election(&r, &c, MAX_LAG, &winner, 1, &why), PG_PROMOTE);
	winner.rank++;
	assert_int_equal(pg_judge_election(&r, &c, MAX_LAG, &winner, 1, &why), PG_REFUSE);
}

static void a_standby_that_fails_after_its_answer_counts_as_silent(void **state)
{
	struct pg_record r = synchronous;
	struct pg_answer answer = {{"b"}, 9500, true};
	struct pg_copy c = copy_of("a", 3, 9000);
	struct pg_reason why;

	(void)state;
	assert_int_equal(pg_judge_election(&r, &c, MAX_LAG, &answer, 1, &why), PG_REFUSE);
	r.quorum = 2;
	assert_int_equal(pg_judge_election(&r, &c, MAX_LAG, &answer, 1, &why), PG_PROMOTE);
}

static void wal_is_fetched_only_from_a_copy_that_cannot_take_over(void **state)
{
	struct pg_answer answers[] = {{{"b"}, 9500, true}, {{"c"}, 9500, false}};
	struct pg_copy a = copy_of("a", 3, 9000), level = copy_of("a", 3, 9500), stale = copy_of("a", 2, 100);

	(void)state;
	assert_ptr_equal(pg_find_donor(&synchronous, &a, answers, 1), answers);
	assert_null(pg_find_donor(&synchronous, &a, answers, 2));
	assert_null(pg_find_donor(&synchronous, &level, answers, 1));
	assert_null(pg_find_donor(&synchronous, &stale, answers, 1));
	answers[0].rank = PG_RANK_FORCED;
	assert_null(pg_find_donor(&synchronous, &a, answers, 1));
}

static void a_conninfo_keeps_everything_but_its_target(void **state)
{
	static const char given[] = " user = repl host='a b' password='x\\' y' hostaddr=::1 port=1 sslmode=require";
	struct buf out = BUF_INIT, password = BUF_INIT;

	(void)state;
	assert_int_equal(pg_conninfo_redirect(&out, NULL, given, "h", 2, "n"), 0);
	assert_string_equal(
		buf_cstr(&out), "user=repl password='x\\' y' sslmode=require host=h port=2 application_name=n");
	buf_reset(&out);
	assert_int_equal(pg_conninfo_redirect(&out, &password, given, "h", 2, "n"), 0);
	assert_string_equal(buf_cstr(&out), "user=repl sslmode=require host=h port=2 application_name=n");
	assert_string_equal(buf_cstr(&password), "x' y");
	assert_int_equal(pg_conninfo_redirect(&out, NULL, "postgresql://db/x?a=b", "h", 2, "n"), P2P_ERR_INVALID);
	assert_int_equal(pg_conninfo_redirect(&out, NULL, "user='open", "h", 2, "n"), P2P_ERR_INVALID);
	buf_deinit(&out);
	buf_deinit(&password);
}

/* ---- a model of a replicated database, with every step at a random time ---- */

#define NODES 5
#define SEEDS 300
#define STEPS 4000

/* One commit takes one position. The model's lease works: there is one primary at a time. */
struct world {
	struct rng_seeded random;
	struct pg_copy copies[NODES];
	bool is_connected[NODES];
	int primary;             /* -1: none */
	struct pg_record stored; /* at the voters */
	struct pg_record wanted; /* in the primary's memory */
	struct pg_sync sync;
	bool must_store;
	struct pg_set written, loaded; /* the setting in the file, and in the postmaster */
	bool can_acknowledge[NODES];   /* each WAL sender reloads by itself */
	uint64_t acknowledged;
	bool may_be_alone, has_written_waiver, has_loaded_waiver;
	int64_t now_ms;
	unsigned failovers, removals, refusals, lone_commits;
};

static bool happens(struct world *w, unsigned one_in)
{
	return rng_below(&w->random.rng, one_in) == 0;
}

static void replicate(struct world *w, int i)
{
	struct pg_copy *c = &w->copies[i], *p = &w->copies[w->primary];
	uint64_t best = 0;

	if (pg_may_have_diverged(&w->wanted, c))
		c->position = 0; /* rewound */
	c->timeline = p->timeline;
	c->position += rng_below(&w->random.rng, p->position - c->position + 1);
	for (int k = 0; k < NODES; k++) {
		uint32_t count = 0;

		for (int m = 0; m < NODES; m++)
			count += w->is_connected[m] && w->can_acknowledge[m] && w->copies[m].timeline == p->timeline &&
				 w->copies[m].position >= w->copies[k].position;
		if (count >= w->wanted.quorum && w->copies[k].position > best)
			best = w->copies[k].position;
	}
	if (best > w->acknowledged)
		w->acknowledged = best;
}

static void keep_record(struct world *w)
{
	struct pg_sender senders[NODES];
	struct pg_observation o = {.senders = senders, .flushed = w->copies[w->primary].position};
	size_t before = w->wanted.standbys.count;

	w->now_ms += PG_ALONE_MS;
	o.now_ms = w->now_ms;
	o.may_be_alone = w->may_be_alone;
	o.has_setting = w->loaded.count == w->sync.active.count && w->has_loaded_waiver == w->sync.is_waived;
	for (size_t i = 0; i < w->loaded.count; i++)
		o.has_setting &= pg_set_has(&w->sync.active, w->loaded.at[i].text);
	for (int i = 0; i < NODES; i++) {
		const struct pg_copy *c = &w->copies[i];

		if (w->is_connected[i])
			senders[o.count++] = (struct pg_sender){c->name,
				c->timeline == w->wanted.timeline ? c->position : w->wanted.fork, c->position, true,
				w->can_acknowledge[i], !happens(w, 6), false, happens(w, 6), happens(w, 6), true};
	}
	if (!w->must_store)
		pg_sync_step(&w->sync, &w->wanted, &o, 20);
	w->removals += w->wanted.standbys.count < before;
	w->must_store = happens(w, 8);
	if (!w->must_store || happens(w, 2)) /* a store that timed out may have taken effect */
		w->stored = w->wanted;
	if (!w->must_store) {
		w->written = w->sync.active;
		w->has_written_waiver = w->sync.is_waived;
	}
}

static void hold_election(struct world *w, int elector)
{
	struct pg_copy *c = &w->copies[elector];
	struct pg_answer answers[NODES];
	struct pg_reason why;
	size_t count = 0;

	for (int i = 0; i < NODES; i++)
		if (i != elector && happens(w, 2) && pg_is_ready(&w->stored, &w->copies[i], MAX_LAG, &why))
			answers[count++] = (struct pg_answer){
				w->copies[i].name, pg_rank(&w->stored, &w->copies[i]), happens(w, 4)};
	if (pg_judge_election(&w->stored, c, MAX_LAG, answers, count, &why) != PG_PROMOTE) {
		w->refusals++;
		return;
	}
	assert_true(c->position >= w->acknowledged);
	assert_true(c->timeline == w->stored.timeline || c->timeline == w->stored.parent);
	w->failovers += strcmp(c->name.text, w->stored.primary.text) != 0;
	w->wanted = w->stored = pg_record_promotion(&w->stored, c, &(struct pg_promotion){.quorum = w->stored.quorum});
	if (happens(w, 5)) /* it crashed before the promotion */
		return;
	c->timeline = w->stored.timeline;
	c->position++;
	w->primary = elector;
	w->sync = (struct pg_sync){0};
	w->written = w->loaded = w->sync.active;
	w->must_store = w->has_written_waiver = w->has_loaded_waiver = false;
	memset(w->is_connected, 0, sizeof(w->is_connected));
}

static void take_step(struct world *w)
{
	int i = (int)rng_below(&w->random.rng, NODES);
	uint64_t choice = rng_below(&w->random.rng, 100);

	if (w->primary < 0) {
		hold_election(w, i);
	} else if (choice < 1) {
		w->primary = -1;
	} else if (choice < 25) {
		w->copies[w->primary].position++;
		if (w->has_loaded_waiver)
			w->acknowledged = w->copies[w->primary].position;
		w->lone_commits += w->has_loaded_waiver;
	} else if (choice < 45) {
		keep_record(w);
	} else if (choice < 55) {
		w->loaded = w->written;
		w->has_loaded_waiver = w->has_written_waiver;
	} else if (choice < 70 && i != w->primary) { /* a standby disconnects or connects, or its sender reloads */
		w->is_connected[i] = !happens(w, 4);
		w->can_acknowledge[i] = pg_set_has(&w->loaded, w->copies[i].name.text);
	} else if (w->is_connected[i]) {
		replicate(w, i);
	}
}

static void no_acknowledged_commit_is_lost(void **state)
{
	unsigned failovers = 0, removals = 0, refusals = 0, acknowledging = 0, lone_commits = 0;

	(void)state;
	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		struct world w = {.stored = {.primary = {"a"}, .system = 7, .timeline = 1, .quorum = 1 + seed % 2}};

		rng_seed(&w.random, seed);
		w.wanted = w.stored;
		w.may_be_alone = seed % 4 == 0;
		for (int i = 0; i < NODES; i++)
			w.copies[i] = copy_of((char[]){(char)('a' + i), '\0'}, 1, 0);
		for (int step = 0; step < STEPS; step++)
			take_step(&w);
		failovers += w.failovers;
		removals += w.removals;
		refusals += w.refusals;
		lone_commits += w.lone_commits;
		acknowledging += w.acknowledged > 0;
	}
	/* The run proves something only if all of this happened. */
	assert_true(failovers > SEEDS && removals > SEEDS && refusals > SEEDS && acknowledging == SEEDS);
	assert_true(lone_commits > SEEDS);
}

static void max_lag_does_not_excuse_a_missing_synchronous_commit(void **state)
{
	struct pg_record r = synchronous;
	struct pg_copy standby = copy_of("a", 3, 9215), primary = copy_of("p", 3, 9000);
	struct pg_answer answers[] = {{{"b"}, 9000, false}, {{"a"}, 9216, false}};
	struct pg_reason why;

	(void)state;
	r.position = 9216; /* the end of a page, so it may lie inside a record */
	assert_int_equal(pg_judge_election(&r, &standby, MAX_LAG, answers, 1, &why), PG_REFUSE);
	assert_string_equal(why.text, "this copy lacks 1 bytes that the standbys had acknowledged");
	standby.position++;
	assert_int_equal(pg_judge_election(&r, &standby, MAX_LAG, answers, 1, &why), PG_PROMOTE);

	assert_int_equal(pg_judge_election(&r, &primary, MAX_LAG, answers, 1, &why), PG_NEED_ANSWERS);
	assert_int_equal(pg_judge_election(&r, &primary, MAX_LAG, answers, 2, &why), PG_REFUSE);
	answers[1].rank = 9000;
	assert_int_equal(pg_judge_election(&r, &primary, MAX_LAG, answers, 2, &why), PG_PROMOTE);

	answers[0].name = primary.name;
	assert_int_equal(pg_judge_election(&r, &standby, MAX_LAG, answers, 1, &why), PG_NEED_ANSWERS);
}

static void a_timeline_with_the_number_of_the_parent_is_not_taken_for_it(void **state)
{
	struct pg_copy winner = copy_of("a", 3, 9000), other = copy_of("b", 3, 9000);
	struct pg_record next;

	(void)state;
	winner.fork = other.fork = (struct pg_point){2, 5000};
	next = pg_record_promotion(&synchronous, &winner, &(struct pg_promotion){.quorum = 1});
	assert_true(is_eligible(&next, other));
	other.fork.position = 5200;
	expect_refusal(&next, other, PG_IS_FOREIGN);
}

static void a_timeline_on_which_the_primary_committed_alone_is_not_skipped(void **state)
{
	struct pg_record r = synchronous;

	(void)state;
	r.position = r.base = r.fork;
	r.quorum = 2;
	r.standbys.count = 1;
	assert_true(is_eligible(&r, copy_of("b", 2, r.fork)));
	r.standbys.at[0] = r.primary;
	expect_refusal(&r, copy_of("b", 2, r.fork), "on timeline 2");
}

static void after_a_clean_shutdown_only_an_empty_timeline_is_skipped(void **state)
{
	struct pg_record r = synchronous;

	(void)state;
	r.base = r.fork;
	r.standbys.count = 0;
	r.is_stopped = true;
	for (r.quorum = 0; r.quorum <= 1; r.quorum++) {
		r.is_empty = false;
		expect_refusal(&r, copy_of("a", 2, r.fork), "on timeline 2");
		r.is_empty = true;
		assert_true(is_eligible(&r, copy_of("a", 2, r.fork)));
		expect_refusal(&r, copy_of("a", 2, r.fork - 1), "on timeline 2");
	}
}

static void a_report_from_before_a_restore_confirms_no_standby(void **state)
{
	const struct pg_promotion p = {.port = 5432, .used_timeline = 2, .new_origin = 7, .quorum = 1};
	const struct pg_copy restored = {.system = 7, .timeline = 1, .position = 1000, .is_replaced = true};
	const struct pg_copy successor = copy_of("c", 3, 2000);
	const struct pg_record first = pg_record_promotion(NULL, &restored, &p);
	const struct pg_record second = pg_record_promotion(&first, &successor, &p);

	(void)state;
	/* Without a record, a standby of the abandoned history was ready, on any timeline. */
	for (uint32_t timeline = 1; timeline <= first.timeline + 1; timeline++)
		assert_false(pg_is_confirmed(&first, true, false, timeline));
	assert_false(pg_is_confirmed(&first, true, true, 2));
	assert_true(pg_is_confirmed(&first, false, true, first.timeline));
	assert_false(pg_is_confirmed(&second, true, false, 2));
	assert_false(pg_is_confirmed(&second, false, true, first.timeline));
	assert_true(pg_is_confirmed(&second, true, false, first.timeline));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_largest_record_fits_and_reads_back),
		cmocka_unit_test(a_timeline_with_the_number_of_the_parent_is_not_taken_for_it),
		cmocka_unit_test(max_lag_does_not_excuse_a_missing_synchronous_commit),
		cmocka_unit_test(a_record_is_validated_and_may_have_new_fields),
		cmocka_unit_test(only_the_existing_primary_starts_a_new_service),
		cmocka_unit_test(a_stale_copy_is_refused_unless_forced),
		cmocka_unit_test(a_clean_shutdown_allows_no_lag_and_needs_no_quorum),
		cmocka_unit_test(only_the_recorded_primary_finishes_a_promotion),
		cmocka_unit_test(an_adopted_primary_returns_after_a_crash_inside_its_first_record),
		cmocka_unit_test(a_primary_may_lack_only_an_incomplete_record),
		cmocka_unit_test(a_rebuilt_primary_neither_wins_nor_answers),
		cmocka_unit_test(a_file_copy_of_the_primary_counts_only_after_a_clean_shutdown),
		cmocka_unit_test(a_replaced_standby_answers_once_it_has_caught_up),
		cmocka_unit_test(wal_after_a_clean_shutdown_means_another_primary),
		cmocka_unit_test(a_synchronous_failover_needs_enough_answers),
		cmocka_unit_test(a_standby_on_the_old_timeline_never_acknowledges),
		cmocka_unit_test(a_standby_is_forgotten_after_the_others_have_its_commits),
		cmocka_unit_test(a_primary_commits_alone_only_while_that_is_recorded),
		cmocka_unit_test(a_primary_waits_for_a_hung_standby_until_the_limit),
		cmocka_unit_test(a_standby_without_its_supervisor_is_kept_until_another_can_replace_it),
		cmocka_unit_test(only_a_standby_that_has_closed_its_connection_is_released_early),
		cmocka_unit_test(a_record_of_an_earlier_release_keeps_its_meaning),
		cmocka_unit_test(a_failed_promotion_needs_only_the_wal_that_its_winner_kept),
		cmocka_unit_test(a_standby_that_fails_after_its_answer_counts_as_silent),
		cmocka_unit_test(wal_is_fetched_only_from_a_copy_that_cannot_take_over),
		cmocka_unit_test(a_conninfo_keeps_everything_but_its_target),
		cmocka_unit_test(no_acknowledged_commit_is_lost),
		cmocka_unit_test(a_timeline_on_which_the_primary_committed_alone_is_not_skipped),
		cmocka_unit_test(after_a_clean_shutdown_only_an_empty_timeline_is_skipped),
		cmocka_unit_test(a_report_from_before_a_restore_confirms_no_standby),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
