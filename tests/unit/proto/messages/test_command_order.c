/* SPDX-License-Identifier: Apache-2.0 */
/* The order of commands under wrong clocks. Three senders send releases to one recipient, with random delays. */
#include "proto/messages/command.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"
#include "tests/lib/seeds.h"

#define START_MS INT64_C(1767225600000)
#define DAY_MS   INT64_C(86400000)
#define SENDERS  3
#define RELEASES 16

struct release {
	enum { UNSENT, SENT, ARRIVED, HANDLED } stage;
	unsigned sender;
	int64_t true_ms, created_ms; /* when it was sent, by the true time and by its sender's clock */
	int64_t number, arrived_ms;  /* by the recipient's clock */
	int64_t true_arrival_ms;
};

struct world {
	struct rng_seeded rng;
	int64_t now_ms, last_number;
	int64_t recipient_error_ms, sender_error_ms[SENDERS];
	bool knows_members; /* not just after a boot, or while the recipient is cut off */
	struct release releases[RELEASES];
	struct command_stamp newest;
	const struct release *deployed;
};

static int64_t pick(struct world *w, int64_t below)
{
	return (int64_t)rng_below(&w->rng.rng, (uint64_t)below);
}

/* From seconds to years. */
static int64_t pick_error_ms(struct world *w)
{
	return pick(w, INT64_C(1000) << pick(w, 28));
}

/* As core_get_cluster_ms(). Most members have the true time. */
static int64_t get_cluster_ms(const struct world *w)
{
	if (!w->knows_members)
		return 0;
	return w->now_ms + (w->recipient_error_ms > 0 ? w->recipient_error_ms : 0);
}

/* Moves a random release one stage on. Returns it if it is now due to start. */
static struct release *advance(struct world *w)
{
	struct release *r = &w->releases[pick(w, RELEASES)];

	w->now_ms += 1 + pick(w, INT64_C(10) << pick(w, 16));
	if (r->stage == UNSENT) {
		*r = (struct release){.stage = SENT, .sender = (unsigned)pick(w, SENDERS), .true_ms = w->now_ms};
		r->created_ms = w->now_ms + w->sender_error_ms[r->sender];
	} else if (r->stage == SENT) {
		r->stage = ARRIVED;
		r->number = ++w->last_number;
		r->arrived_ms = w->now_ms + w->recipient_error_ms;
		r->true_arrival_ms = w->now_ms;
	} else if (r->stage == ARRIVED) {
		r->stage = HANDLED;
		return r;
	}
	return NULL;
}

/* It names no sender, because the releases here arrive in any order, unlike those from one node. */
static struct command_stamp make_stamp(int64_t number, int64_t created_ms, int64_t arrived_ms, int64_t cluster_ms)
{
	return command_make_stamp(number, &(struct message){.created_ms = created_ms}, arrived_ms, cluster_ms);
}

static bool try_to_deploy(struct world *w, const struct release *r)
{
	const struct command_stamp s = make_stamp(r->number, r->created_ms, r->arrived_ms, get_cluster_ms(w));

	if (command_is_late(&s, &w->newest, get_cluster_ms(w)))
		return false;
	w->newest = s;
	w->deployed = r;
	return true;
}

static void the_recipients_clock_never_changes_which_command_is_late(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(2000); seed++) {
		struct world w = {.now_ms = START_MS};

		rng_seed(&w.rng, seed);
		for (int step = 0; step < 200; step++) {
			const struct release *r = advance(&w), *before = w.deployed;

			if (r)
				assert_int_equal(try_to_deploy(&w, r), !before || r->true_ms > before->true_ms);
			if (pick(&w, 8) == 0) /* a boot or a step, which NTP may correct */
				w.recipient_error_ms = (pick(&w, 3) - 1) * pick_error_ms(&w);
			if (pick(&w, 8) == 0)
				w.knows_members = !w.knows_members;
		}
	}
}

static void a_sender_whose_clock_is_ahead_blocks_no_sender_with_the_right_time(void **state)
{
	unsigned checked = 0;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(2000); seed++) {
		struct world w = {.now_ms = START_MS};

		rng_seed(&w.rng, seed);
		for (int step = 0; step < 200; step++) {
			const struct release *r = advance(&w), *before = w.deployed;
			const bool has_right_date = r && r->created_ms == r->true_ms;
			const bool is_later = has_right_date && before && r->true_ms > before->true_arrival_ms;

			if (r && !try_to_deploy(&w, r) && w.knows_members)
				assert_false(is_later);
			checked += is_later && w.knows_members && before->created_ms > r->created_ms;
			if (pick(&w, 8) == 0)
				w.sender_error_ms[0] = pick(&w, 2) * (DAY_MS + pick_error_ms(&w));
			if (pick(&w, 8) == 0)
				w.knows_members = !w.knows_members;
		}
	}
	assert_true(checked > 0);
}

/* So a wrong clock can confuse only commands that were sent within its error of each other. */
static void commands_that_are_further_apart_than_the_senders_errors_keep_their_order(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(2000); seed++) {
		struct world w = {.now_ms = START_MS, .knows_members = true};
		int64_t spread_ms;

		rng_seed(&w.rng, seed);
		spread_ms = 1 + pick(&w, 120000);
		for (int step = 0; step < 200; step++) {
			const struct release *r = advance(&w), *before = w.deployed;
			const bool runs = r && try_to_deploy(&w, r);

			if (r && before && r->true_ms > before->true_ms + 2 * spread_ms)
				assert_true(runs);
			if (r && before && r->true_ms < before->true_ms - 2 * spread_ms)
				assert_false(runs);
			if (pick(&w, 4) == 0)
				w.sender_error_ms[pick(&w, SENDERS)] = pick(&w, 2 * spread_ms) - spread_ms;
		}
	}
}

static void a_command_that_is_dated_ahead_does_not_follow_one_that_arrived_later(void **state)
{
	const struct command_stamp ahead = make_stamp(1, START_MS + DAY_MS, START_MS, START_MS + 9);
	const struct command_stamp newest = make_stamp(2, START_MS + 5, START_MS + 5, START_MS + 5);

	(void)state;
	assert_true(command_is_late(&ahead, &newest, START_MS + 9));
}

static void two_commands_of_a_fast_signer_keep_their_order(void **state)
{
	const struct command_stamp second = make_stamp(1, START_MS + DAY_MS + 1, START_MS, START_MS);
	const struct command_stamp first = make_stamp(2, START_MS + DAY_MS, START_MS + 5, START_MS + 5);
	const struct command_stamp third = make_stamp(3, START_MS + DAY_MS + 2, START_MS + 9, START_MS + 9);

	(void)state;
	assert_true(command_is_late(&first, &second, START_MS + 5));
	assert_false(command_is_late(&third, &second, START_MS + 9));
}

static bool is_late_beside(uint8_t sender, int64_t number, int64_t older_ms, int64_t gap_ms)
{
	struct message m = {.from = person_id(0), .created_ms = START_MS};
	const struct command_stamp newest = command_make_stamp(2, &m, START_MS, START_MS);
	struct command_stamp c;

	m = (struct message){.from = person_id(sender), .created_ms = START_MS - older_ms};
	c = command_make_stamp(number, &m, START_MS + gap_ms, START_MS);
	assert_true(command_is_older(&c, &newest, START_MS));
	return command_is_late(&c, &newest, START_MS);
}

static void parallel_commands_of_one_node_run_in_the_order_of_their_arrival(void **state)
{
	(void)state;
	assert_false(is_late_beside(0, 3, 1, 0));
	assert_false(is_late_beside(0, 3, COMMAND_OVERLAP_MS, COMMAND_OVERLAP_MS));
	assert_true(is_late_beside(0, 3, COMMAND_OVERLAP_MS + 1, 0));
	assert_true(is_late_beside(0, 3, 1, COMMAND_OVERLAP_MS + 1));
	assert_true(is_late_beside(0, 3, 1, -1));
	assert_true(is_late_beside(0, 1, 1, 0));
	assert_true(is_late_beside(1, 3, 1, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(parallel_commands_of_one_node_run_in_the_order_of_their_arrival),
		cmocka_unit_test(two_commands_of_a_fast_signer_keep_their_order),
		cmocka_unit_test(the_recipients_clock_never_changes_which_command_is_late),
		cmocka_unit_test(a_sender_whose_clock_is_ahead_blocks_no_sender_with_the_right_time),
		cmocka_unit_test(commands_that_are_further_apart_than_the_senders_errors_keep_their_order),
		cmocka_unit_test(a_command_that_is_dated_ahead_does_not_follow_one_that_arrived_later),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
