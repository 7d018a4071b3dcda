/* SPDX-License-Identifier: Apache-2.0 */
/* The states of commands on disk. A kill of the daemon is simulated by failing every write from a chosen one on. */
#include <errno.h>
#include <stdatomic.h>

#include "tests/lib/seeds.h"
#include "tests/unit/daemon/store/msgdb_fixture.h"

#define COMMANDS 6
#define ALIVE    (-1)

static atomic_int writes_left = ALIVE;
static struct summary summary;

static ssize_t write_until_killed(int fd, const void *data, size_t len, off_t at)
{
	if (writes_left == 0) {
		errno = EIO;
		return -1;
	}
	if (writes_left > 0)
		writes_left--;
	return pwrite(fd, data, len, at);
}

static void restart(void)
{
	writes_left = 0; /* it gets no chance to clean up */
	msgdb_free(msgdb);
	writes_left = ALIVE;
	open_db();
	msgdb_interrupt_commands(msgdb);
	msgdb_wait_idle(msgdb);
}

static struct msgdb_row get_row(unsigned n)
{
	ask((struct msgdb_query){.what = MSGDB_FIND_ONE, .id = id_of(n), .has_id = true});
	return answer.rows[0];
}

/* Returns true if the caller may act on the event. The report of command `n` is message 100 + `n`. */
static bool apply(unsigned n, int64_t number, enum command_event event)
{
	static const struct outcome ok = {.output = {(const uint8_t *)"out", 3}};
	static const struct outcome failed = {.state = OUTCOME_FAILED, .exit_code = 1};
	struct msgdb_event e = {.number = number, .event = event, .report_id = id_of(100 + n), .now_ms = NOW_MS};

	if (event == COMMAND_ON_SUCCESS)
		e.outcome = &ok;
	if (event == COMMAND_ON_LAST_FAILURE)
		e.outcome = &failed;
	msgdb_apply_event(msgdb, &e, on_answer, NULL);
	await();
	return !answer.err && answer.is_new;
}

static bool withdraw(unsigned n, const struct peer_id *sender)
{
	summary.has_commands = summary.withdraws = true;
	summary.count = 1;
	summary.entries[0] = (struct summary_entry){.id = id_of(n)};
	msgdb_get_states(msgdb, sender, &summary, NOW_MS, on_answer, NULL);
	await();
	return !answer.err && summary.entries[0].command.state == COMMAND_WITHDRAWN;
}

static bool has_report(unsigned n)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_ONE, .id = id_of(100 + n), .has_id = true, .limit = 1};

	msgdb_find(msgdb, &q, on_answer, NULL);
	await();
	return answer.err == 0;
}

/* What the clients and the sender were told. */
struct told {
	int64_t number;
	unsigned starts;
	bool has_run, is_finished, is_withdrawn;
};

static void check_after_restart(unsigned n, const struct told *t)
{
	const struct msgdb_row row = get_row(n);
	const enum command_state state = row.command.state;
	const bool has_result = state == COMMAND_DONE || state == COMMAND_FAILED;

	assert_int_not_equal(state, COMMAND_RUNNING);
	assert_int_equal(has_report(n), has_result);
	assert_int_equal(row.state == MSGDB_DELIVERED, !command_is_final(state));
	assert_true(row.command.attempts >= t->starts);
	assert_true(!t->is_finished || has_result);
	assert_true(!t->is_withdrawn || state == COMMAND_WITHDRAWN);
	assert_true(!t->has_run || (state != COMMAND_WAITING && state != COMMAND_WITHDRAWN));
}

static void note_run(struct told *t)
{
	assert_false(t->is_finished);
	assert_false(t->is_withdrawn);
	t->has_run = true;
}

static void take_step(unsigned n, struct told *t, enum command_event event)
{
	if (event == COMMAND_ON_WITHDRAW) {
		t->is_withdrawn |= withdraw(n, &bob);
		assert_false(t->is_withdrawn && t->has_run);
		return;
	}
	if (!apply(n, t->number, event) || event == COMMAND_ON_INTERRUPT)
		return;
	note_run(t);
	t->starts += event == COMMAND_ON_START;
	t->is_finished = event == COMMAND_ON_SUCCESS || event == COMMAND_ON_LAST_FAILURE;
}

static struct told receive(unsigned n)
{
	assert_ok(put(n, false, &bob, "job"));
	return (struct told){.number = get_row(n).number};
}

static void start_afresh(void)
{
	tear_down(NULL);
	set_up(NULL);
}

static void a_kill_at_any_write_keeps_the_result_and_its_report_together(void **state)
{
	static const enum command_event steps[] = {COMMAND_ON_START, COMMAND_ON_INTERRUPT, COMMAND_ON_START,
		COMMAND_ON_FAILURE, COMMAND_ON_START, COMMAND_ON_SUCCESS};
	struct told t = {0};
	int kill_at = 0;

	(void)state;
	for (; !t.is_finished; kill_at++) {
		start_afresh();
		t = receive(1);
		writes_left = kill_at;
		for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]) && writes_left != 0; i++)
			take_step(1, &t, steps[i]);
		restart();
		check_after_restart(1, &t);
	}
	assert_true(kill_at > 6); /* the injection works */
	assert_int_equal(get_row(1).command.attempts, 3);
	assert_false(apply(1, t.number, COMMAND_ON_START));
}

static void take_oldest(struct told *all)
{
	msgdb_find(msgdb, &(struct msgdb_query){.what = MSGDB_FIND_UNREAD, .topic = "job", .limit = 1, .takes = true},
		on_answer, NULL);
	await();
	for (unsigned n = 0; n < COMMANDS && answer.count; n++)
		if (all[n].number == answer.rows[0].number)
			note_run(&all[n]);
}

static void random_events_and_kills_keep_every_promise(void **state)
{
	static const enum command_event events[] = {COMMAND_ON_START, COMMAND_ON_START, COMMAND_ON_WITHDRAW,
		COMMAND_ON_WITHDRAW, COMMAND_ON_INTERRUPT, COMMAND_ON_FAILURE, COMMAND_ON_SUCCESS,
		COMMAND_ON_LAST_FAILURE};

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(20); seed++) {
		struct told all[COMMANDS];
		struct rng_seeded rng;

		rng_seed(&rng, seed);
		start_afresh();
		for (unsigned n = 0; n < COMMANDS; n++)
			all[n] = receive(n);
		for (int life = 0; life < 4; life++) {
			writes_left = (int)rng_below(&rng.rng, 40);
			for (int step = 0; step < 12 && writes_left != 0; step++) {
				const unsigned n = (unsigned)rng_below(&rng.rng, COMMANDS);
				const size_t pick = rng_below(&rng.rng, sizeof(events) / sizeof(events[0]));

				if (rng_below(&rng.rng, 8) == 0)
					take_oldest(all);
				else
					take_step(n, &all[n], events[pick]);
			}
			restart();
			for (unsigned n = 0; n < COMMANDS; n++)
				check_after_restart(n, &all[n]);
		}
	}
}

static void only_the_sender_withdraws_and_only_a_command(void **state)
{
	(void)state;
	receive(1);
	assert_ok(put(2, false, &bob, ""));
	assert_false(withdraw(1, &eve));
	assert_int_equal(summary.entries[0].command.state, COMMAND_UNKNOWN);
	assert_false(withdraw(2, &bob));
	assert_true(withdraw(1, &bob));
	assert_true(withdraw(1, &bob));
	assert_ok(put(1, false, &bob, "job"));
	assert_false(answer.is_new);
	assert_int_equal(get_row(1).state, MSGDB_READ);
}

static enum command_state stop(unsigned n, const struct peer_id *sender)
{
	summary.stops = true;
	(void)withdraw(n, sender);
	summary.stops = false;
	return summary.entries[0].command.state;
}

static void only_the_sender_stops_a_command_and_only_a_result_confirms_it(void **state)
{
	const struct told t = receive(1);

	(void)state;
	assert_true(apply(1, t.number, COMMAND_ON_START));
	(void)stop(1, &eve);
	assert_int_equal(get_row(1).command.state, COMMAND_RUNNING);
	assert_int_equal(stop(1, &bob), COMMAND_STOPPING);
	restart();
	assert_false(apply(1, t.number, COMMAND_ON_START));
	assert_int_equal(stop(1, &bob), COMMAND_STOPPING);
	assert_true(apply(1, t.number, COMMAND_ON_LAST_FAILURE));
	assert_int_equal(stop(1, &bob), COMMAND_STOPPED);
	assert_true(has_report(1));
	assert_int_equal(get_row(1).state, MSGDB_READ);
}

static void a_copy_that_arrives_after_its_senders_stop_is_discarded(void **state)
{
	(void)state;
	assert_int_equal(stop(1, &bob), COMMAND_STOPPED);
	(void)stop(2, &eve);
	restart();
	assert_ok(put(1, false, &bob, "job"));
	assert_false(answer.is_new);
	assert_ok(put(2, false, &bob, "job"));
	assert_true(answer.is_new);
}

static void a_full_queue_drops_the_report_but_not_the_result(void **state)
{
	struct told t;

	(void)state;
	limits.count = 1;
	restart();
	t = receive(1);
	assert_ok(put(2, true, &bob, ""));
	assert_true(apply(1, t.number, COMMAND_ON_SUCCESS));
	assert_false(has_report(1));
	assert_int_equal(get_row(1).command.state, COMMAND_DONE);
}

static void the_sender_notes_that_a_second_mailbox_node_may_have_a_copy(void **state)
{
	const struct msgdb_query for_mailbox = {.what = MSGDB_FIND_OWN, .peer = bob, .now_ms = NOW_MS};

	(void)state;
	assert_ok(put(1, true, &bob, "job"));
	ask(for_mailbox);
	assert_int_equal(get_row(1).sent, MSGDB_SENT_TO_MAILBOX);
	ask(for_mailbox);
	restart();
	assert_int_equal(get_row(1).sent, MSGDB_SENT_TO_MAILBOX | MSGDB_SENT_TO_MAILBOX_AGAIN);
}

static void the_sender_stores_the_route_before_sending_and_the_reported_state(void **state)
{
	const struct message_id id = id_of(1);

	(void)state;
	assert_ok(put(1, true, &bob, "job"));
	assert_int_equal(get_row(1).sent, 0);
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	restart();
	assert_int_equal(get_row(1).sent, MSGDB_SENT_DIRECTLY);
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	msgdb_note_command(msgdb, &eve, &id, (struct command_status){COMMAND_DONE, 1}, MESSAGE_NONE, NOW_MS);
	assert_int_equal(get_row(1).command.state, COMMAND_UNKNOWN);
	msgdb_note_command(msgdb, &bob, &id, (struct command_status){COMMAND_WITHDRAWN, 0}, MESSAGE_NONE, NOW_MS);
	assert_int_equal(get_row(1).why, MESSAGE_CANCELLED);
}

static void a_finished_command_is_not_sent_again_to_a_recipient_that_lost_it(void **state)
{
	const struct message_id first = id_of(1);

	(void)state;
	summary = (struct summary){.count = 2};
	for (unsigned n = 1; n <= 2; n++) {
		assert_ok(put(n, true, &bob, "job"));
		assert_ok(mark(n, true, MSGDB_DELIVERED));
		summary.entries[n - 1] = (struct summary_entry){.id = id_of(n), .state = SUMMARY_MISSING};
	}
	msgdb_note_command(msgdb, &bob, &first, (struct command_status){COMMAND_DONE, 1}, MESSAGE_NONE, NOW_MS);
	msgdb_apply_summary(msgdb, &bob, &summary, NOW_MS, on_answer, NULL);
	await();
	assert_int_equal(summary.entries[0].action, SUMMARY_SETTLE);
	assert_int_equal(summary.entries[1].action, SUMMARY_RESEND);
}

static void change_as_earlier_release(const char *sql)
{
	sqlite3 *db;

	msgdb_free(msgdb);
	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
	(void)sqlite3_close(db);
	open_db();
}

static void commands_of_an_earlier_release_get_a_state(void **state)
{
	(void)state;
	for (unsigned n = 1; n <= 4; n++)
		receive(n);
	change_as_earlier_release("ALTER TABLE messages DROP COLUMN command;ALTER TABLE messages DROP COLUMN attempts;"
				  "ALTER TABLE messages DROP COLUMN sent;UPDATE messages SET tries=2 WHERE number=2;"
				  "UPDATE messages SET state=3 WHERE number=3;"
				  "UPDATE messages SET state=4,tries=5,why=20 WHERE number=4");
	assert_int_equal(get_row(1).command.state, COMMAND_WAITING);
	assert_int_equal(get_row(2).command.state, COMMAND_INTERRUPTED);
	assert_int_equal(get_row(3).command.state, COMMAND_DONE);
	assert_int_equal(get_row(4).command.state, COMMAND_FAILED);
	assert_true(apply(1, 1, COMMAND_ON_START));
	/* After a downgrade, it finishes the first and retries the last. */
	change_as_earlier_release("UPDATE messages SET state=3,tries=0 WHERE number=1;"
				  "UPDATE messages SET state=2,tries=0 WHERE number=4");
	assert_int_equal(get_row(1).command.state, COMMAND_DONE);
	assert_int_equal(get_row(4).command.state, COMMAND_RETRYING);
	assert_false(withdraw(4, &bob));
}

static void each_peer_can_stop_a_limited_number_of_unknown_commands(void **state)
{
	(void)state;
	summary = (struct summary){.has_commands = true, .withdraws = true, .stops = true, .count = SUMMARY_IDS_MAX};
	for (unsigned n = 0; n < MSGDB_BARRED_MAX;) {
		for (size_t i = 0; i < summary.count; i++)
			summary.entries[i].id = id_of(n++);
		msgdb_get_states(msgdb, &bob, &summary, NOW_MS, on_answer, NULL);
		await();
		assert_ok(answer.err);
	}
	restart();
	(void)stop(MSGDB_BARRED_MAX, &bob);
	assert_int_equal(answer.err, P2P_ERR_FULL);
	(void)stop(0, &bob);
	assert_ok(answer.err);
	(void)stop(MSGDB_BARRED_MAX, &eve);
	assert_ok(answer.err);
	receive(MSGDB_BARRED_MAX);
	assert_int_equal(stop(MSGDB_BARRED_MAX, &bob), COMMAND_WITHDRAWN);
}

#define SENDERS  3
#define RELEASES 12
#define MINUTE   INT64_C(60000)

/* Release `n` is created at NOW_MS + n. Its file can be fetched while its sender is online. */
struct rollout {
	char topic[24];
	unsigned sender_of[RELEASES];
	enum { UNSENT, ARRIVED, HANDLED } stage[RELEASES];
	bool is_offline[SENDERS];
	int deployed;
};

static void receive_release(const char *topic, unsigned sender, int64_t created_ms, int64_t now_ms)
{
	static unsigned count;
	const struct message m = {.id = id_of(count++),
		.from = person_id((uint8_t)(0x12 + sender)),
		.to = person_id(0x11),
		.topic = bytes_str(topic),
		.created_ms = created_ms,
		.expires_ms = created_ms + MESSAGE_LIFE_MS_MIN,
		.body = bytes_of((uint8_t[]){(uint8_t)('a' + created_ms - NOW_MS)}, 1)};
	struct buf raw = BUF_INIT;

	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, false, &m, &raw, now_ms, false, on_answer, NULL);
	await();
	assert_true(answer.is_new);
}

static void receive_next(struct rollout *r, unsigned sender)
{
	for (int n = 0; n < RELEASES; n++)
		if (r->sender_of[n] == sender && r->stage[n] == UNSENT) {
			r->stage[n] = ARRIVED;
			receive_release(r->topic, sender, NOW_MS + n, NOW_MS + RELEASES);
			return;
		}
}

static void end_release(int64_t number, bool runs, int64_t now_ms)
{
	struct msgdb_event e = {.number = number, .event = COMMAND_ON_START, .now_ms = now_ms, .cluster_ms = now_ms};

	if (runs)
		msgdb_apply_event(msgdb, &e, NULL, NULL);
	e.event = runs ? COMMAND_ON_SUCCESS : COMMAND_ON_REJECT;
	msgdb_apply_event(msgdb, &e, on_answer, NULL);
	await();
	assert_true(answer.is_new);
}

/* Makes the calls of a watcher until no command can start. */
static void run_watcher(struct rollout *r)
{
	struct peer_id postponed[SENDERS];
	struct msgdb_query next = {.what = MSGDB_FIND_UNREAD, .topic = r->topic, .limit = 1, .skip_senders = postponed};

	for (ask(next); answer.count; ask(next)) {
		const int n = answer.bodies[0][0] - 'a';
		const int64_t number = answer.rows[0].number;
		struct command_facts f = {.state = COMMAND_WAITING, .expires_ms = 1, .round = COMMAND_ROUND_CONFIRMED};
		enum command_verdict verdict;

		ask((struct msgdb_query){
			.what = MSGDB_FIND_COMMAND, .before = number, .cluster_ms = NOW_MS + RELEASES});
		f.is_late = answer.rows[0].is_late;
		f.transfer = r->is_offline[r->sender_of[n]] ? COMMAND_TRANSFER_SENDER_OFFLINE : COMMAND_TRANSFER_ENDED;
		verdict = command_check_start(&f);
		assert_int_equal(verdict == COMMAND_SUPERSEDED, n < r->deployed);
		if (verdict == COMMAND_AWAITS_SENDER) {
			assert_true(next.skip_sender_count < SENDERS);
			postponed[next.skip_sender_count++] = person_id((uint8_t)(0x12 + r->sender_of[n]));
			continue;
		}
		end_release(number, verdict == COMMAND_MAY_START, NOW_MS + RELEASES);
		r->stage[n] = HANDLED;
		if (verdict == COMMAND_MAY_START)
			r->deployed = n;
	}
	for (int n = 0; n < RELEASES; n++)
		assert_true(r->stage[n] != ARRIVED || r->is_offline[r->sender_of[n]]);
}

static void offline_senders_block_no_release_and_an_older_one_never_follows_a_newer_one(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(30); seed++) {
		struct rollout r = {.deployed = -1};
		struct rng_seeded rng;

		rng_seed(&rng, seed);
		(void)snprintf(r.topic, sizeof(r.topic), "t%u", (unsigned)seed);
		for (int n = 0; n < RELEASES; n++)
			r.sender_of[n] = (unsigned)rng_below(&rng.rng, SENDERS);
		for (int step = 0; step < 30; step++) {
			const unsigned sender = (unsigned)rng_below(&rng.rng, SENDERS);
			const uint64_t choice = rng_below(&rng.rng, 20);

			if (choice == 0)
				restart();
			else if (choice < 6)
				r.is_offline[sender] = !r.is_offline[sender];
			else if (choice < 14)
				receive_next(&r, sender);
			else
				run_watcher(&r);
		}
		memset(r.is_offline, 0, sizeof(r.is_offline));
		for (unsigned i = 0; i < SENDERS * RELEASES; i++)
			receive_next(&r, i % SENDERS);
		run_watcher(&r);
		assert_int_equal(r.deployed, RELEASES - 1);
	}
}

/* Receives and runs a release, and returns whether it was late. The times are relative to NOW_MS. */
static bool run_release(unsigned sender, int64_t created_ms, int64_t now_ms)
{
	struct msgdb_row row;

	receive_release("t", sender, NOW_MS + created_ms, NOW_MS + now_ms);
	ask((struct msgdb_query){.what = MSGDB_FIND_UNREAD, .topic = "t"});
	ask((struct msgdb_query){
		.what = MSGDB_FIND_COMMAND, .before = answer.rows[0].number, .cluster_ms = NOW_MS + now_ms});
	row = answer.rows[0];
	end_release(row.number, true, NOW_MS + now_ms);
	return row.is_late;
}

static void a_wrong_clock_blocks_no_other_sender(void **state)
{
	(void)state;
	assert_false(run_release(0, 25 * MINUTE, 10 * MINUTE)); /* the sender's clock is ahead */
	assert_false(run_release(1, 20 * MINUTE, 21 * MINUTE));
	assert_true(run_release(1, 5 * MINUTE, 40 * MINUTE)); /* it has stepped back, which looks like a retry */
	assert_true(run_release(0, 15 * MINUTE, 50 * MINUTE));
	assert_false(run_release(0, 9000 * MINUTE, 9000 * MINUTE)); /* all clocks are ahead */
	assert_false(run_release(1, 60 * MINUTE, 60 * MINUTE));
	assert_true(run_release(0, 55 * MINUTE, 70 * MINUTE));
}

static void a_retried_release_is_late_after_a_newer_one_of_its_sender(void **state)
{
	(void)state;
	receive_release("t", 0, NOW_MS + 10, NOW_MS + 10);
	assert_true(apply(1, 1, COMMAND_ON_LAST_FAILURE));
	assert_false(run_release(0, 10, 10));
	ask((struct msgdb_query){.what = MSGDB_FIND_COMMAND, .before = 1, .cluster_ms = NOW_MS + 20});
	assert_true(answer.rows[0].is_late);
	assert_false(run_release(0, 7, 30));    /* it was sent in parallel */
	assert_true(run_release(0, 5, MINUTE)); /* it was a dead letter on the sender */
}

static int64_t count_alerts(void)
{
	ask((struct msgdb_query){.what = MSGDB_FIND_FAILURES});
	return (int64_t)answer.failures.rejected;
}

static void change_dead_letter(unsigned n, enum msgdb_state state)
{
	const struct msgdb_mark m = {.id = id_of(n), .only_from = MSGDB_DEAD, .state = state, .now_ms = NOW_MS};

	msgdb_mark(msgdb, &m, on_answer, NULL);
	await();
	assert_true(answer.is_new);
}

static void reject(unsigned n, enum message_refusal why)
{
	static const struct outcome not_run = {.state = OUTCOME_FAILED, .exit_code = OUTCOME_NOT_RUN};
	const struct msgdb_event e = {.number = get_row(n).number,
		.event = COMMAND_ON_REJECT,
		.why = why,
		.outcome = &not_run,
		.report_id = id_of(100 + n),
		.now_ms = NOW_MS};

	msgdb_apply_event(msgdb, &e, on_answer, NULL);
	await();
	assert_true(answer.is_new);
}

static bool is_late(unsigned n)
{
	ask((struct msgdb_query){.what = MSGDB_FIND_COMMAND, .id = id_of(n), .has_id = true, .cluster_ms = NOW_MS});
	return answer.rows[0].is_late;
}

static void every_rejection_is_a_reported_dead_letter_that_can_be_retried_or_dropped(void **state)
{
	static const enum message_refusal reasons[] = {
		MESSAGE_EXPIRED, MESSAGE_SUPERSEDED, MESSAGE_SENDER_REMOVED, MESSAGE_NO_ADMIN, MESSAGE_WRONG_SENDER};

	(void)state;
	for (unsigned n = 0; n < sizeof(reasons) / sizeof(reasons[0]); n++) {
		receive(n);
		reject(n, reasons[n]);
		restart();
		assert_true(has_report(n));
		assert_int_equal(get_row(n).state, MSGDB_DEAD);
		assert_int_equal(get_row(n).why, reasons[n]);
		assert_int_equal(count_alerts(), 1);
		change_dead_letter(n, MSGDB_DELIVERED);
		assert_int_equal(get_row(n).command.state, COMMAND_RETRYING);
		assert_int_equal(count_alerts(), 0);
		reject(n, reasons[n]);
		change_dead_letter(n, MSGDB_READ);
		assert_int_equal(get_row(n).command.state, COMMAND_REJECTED);
		assert_int_equal(count_alerts(), 0);
	}
}

static void a_retry_overrules_the_order_for_one_command_until_a_newer_one_starts(void **state)
{
	(void)state;
	assert_ok(put(3, false, &eve, "job"));
	assert_true(apply(3, get_row(3).number, COMMAND_ON_SUCCESS));
	receive(1);
	receive(2);
	assert_true(is_late(1));
	reject(1, MESSAGE_SUPERSEDED);
	change_dead_letter(1, MSGDB_DELIVERED);
	assert_false(is_late(1));
	assert_true(apply(1, get_row(1).number, COMMAND_ON_START));
	assert_true(apply(1, get_row(1).number, COMMAND_ON_FAILURE));
	assert_false(is_late(1));
	assert_true(is_late(2));
	assert_true(apply(4, receive(4).number, COMMAND_ON_START));
	assert_true(is_late(1));
}

static void the_record_of_an_earlier_release_keeps_its_order(void **state)
{
	char value[64];

	(void)state;
	(void)snprintf(value, sizeof(value), "%lld 70", (long long)NOW_MS + 2);
	msgdb_put_record(msgdb, MSGDB_RECORD_NEWEST, BYTES_LIT("job"), bytes_str(value), on_answer, NULL);
	await();
	receive(1);
	receive(3);
	assert_true(is_late(1));
	assert_false(is_late(3));
}

/* The report, the comparison and the acknowledgement can reach the sender in any order, and more than once. */
static void the_sender_has_a_dead_letter_from_the_rejection_until_the_command_has_run(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(30); seed++) {
		const unsigned n = (unsigned)seed;
		const struct message_id id = id_of(n);
		bool is_known = false, has_cause = false, has_run = false;
		struct rng_seeded rng;

		rng_seed(&rng, seed);
		assert_ok(put(n, true, &bob, "job"));
		for (int step = 0; step < 8; step++) {
			const uint64_t choice = rng_below(&rng.rng, 7);
			const struct command_status told = {choice == 6 ? COMMAND_DONE : COMMAND_REJECTED, choice == 6};

			summary = (struct summary){
				.count = 1, .entries = {{.id = id, .state = SUMMARY_CLOSED, .command = told}}};
			if (choice < 2) {
				assert_ok(mark(n, true, MSGDB_DELIVERED));
			} else if (choice < 4) {
				msgdb_apply_summary(msgdb, &bob, &summary, NOW_MS, on_answer, NULL);
				await();
			} else {
				msgdb_note_command(
					msgdb, &bob, &id, told, choice < 6 ? MESSAGE_NO_ADMIN : MESSAGE_NONE, NOW_MS);
			}
			is_known |= choice >= 2;
			has_cause |= choice >= 4;
			has_run |= choice == 6;
			assert_int_equal(get_row(n).state == MSGDB_DEAD, is_known && !has_run);
			if (is_known && !has_run)
				assert_int_equal(get_row(n).why, has_cause ? MESSAGE_NO_ADMIN : MESSAGE_REJECTED);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_kill_at_any_write_keeps_the_result_and_its_report_together),
		TEST(random_events_and_kills_keep_every_promise),
		TEST(offline_senders_block_no_release_and_an_older_one_never_follows_a_newer_one),
		TEST(a_retried_release_is_late_after_a_newer_one_of_its_sender),
		TEST(a_wrong_clock_blocks_no_other_sender),
		TEST(every_rejection_is_a_reported_dead_letter_that_can_be_retried_or_dropped),
		TEST(a_retry_overrules_the_order_for_one_command_until_a_newer_one_starts),
		TEST(the_record_of_an_earlier_release_keeps_its_order),
		TEST(the_sender_has_a_dead_letter_from_the_rejection_until_the_command_has_run),
		TEST(only_the_sender_withdraws_and_only_a_command),
		TEST(only_the_sender_stops_a_command_and_only_a_result_confirms_it),
		TEST(a_copy_that_arrives_after_its_senders_stop_is_discarded),
		TEST(a_full_queue_drops_the_report_but_not_the_result),
		TEST(the_sender_notes_that_a_second_mailbox_node_may_have_a_copy),
		TEST(the_sender_stores_the_route_before_sending_and_the_reported_state),
		TEST(a_finished_command_is_not_sent_again_to_a_recipient_that_lost_it),
		TEST(commands_of_an_earlier_release_get_a_state),
		TEST(each_peer_can_stop_a_limited_number_of_unknown_commands),
	};
	sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);

	(void)vfs->xSetSystemCall(vfs, "pwrite", (sqlite3_syscall_ptr)write_until_killed);
	(void)vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)write_until_killed);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
