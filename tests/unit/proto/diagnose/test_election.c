/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the notifiers of a cluster against a model of the daemons, the network and the hooks. */
#include "proto/diagnose/election.h"

#include "proto/base/rfc3339.h"
#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#define NODES     6
#define INCIDENTS 8
#define SEEDS     sample_count(300)
#define TICK_MS   250
#define EPOCH_MS  INT64_C(1800000000000)
#define NEVER     INT64_MAX

enum hook { HOOK_NONE, HOOK_WORKS, HOOK_FAILS, HOOK_DIES_WAITING, HOOK_DIES_SENDING, HOOK_COUNT };

static struct node {
	char id[2];
	enum hook hook;
	bool is_dead, is_non_voting;
	int side;            /* of a partition */
	int64_t ahead_ms;    /* of its clock */
	int64_t start_ms;    /* of its notifier */
	int64_t sending_ms;  /* when the running hook ends, or NEVER */
	json_t *timeline;
	struct claims_table table;
	struct election *election;
	int sent[INCIDENTS];
	int runs;
} nodes[NODES];
static int64_t clock_ms;
static int last_sent;

static mono_t now(void)
{
	return mono_add_ms(MONO_ZERO, clock_ms);
}

static wall_t get_wall(const struct node *n)
{
	return wall_from_ms((uint64_t)(EPOCH_MS + clock_ms + n->ahead_ms));
}

static int set_up(void **state)
{
	(void)state;
	clock_ms = 0;
	for (int i = 0; i < NODES; i++)
		nodes[i] = (struct node){.id = {(char)('a' + i)},
			.sending_ms = NEVER,
			.timeline = json_array(),
			.election = election_new(NULL, WALL_ZERO)};
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	for (struct node *n = nodes; n < nodes + NODES; n++) {
		json_decref(n->timeline);
		claims_table_deinit(&n->table);
		election_free(n->election);
	}
	return 0;
}

/* The field `number` tells the model which incident a notification is about. */
static void record(struct node *n, int number, const char *what, const char *subject, const char *peer)
{
	char at[RFC3339_SIZE];

	json_array_append_new(n->timeline,
		json_pack("{s:s, s:s, s:s, s:s, s:i}", "at", rfc3339_text(get_wall(n), at), "what", what, "subject",
			subject, "peer_id", peer, "number", number));
}

static bool are_connected(const struct node *a, const struct node *b)
{
	return a == b || (a->side == b->side && !(a->is_non_voting && b->is_non_voting));
}

static json_t *collect(const struct node *self)
{
	json_t *list = json_array();

	for (const struct node *n = nodes; n < nodes + NODES; n++)
		if (are_connected(n, self))
			json_array_append_new(list,
				json_pack("{s:s, s:b, s:I, s:o, s:o?}", "peer_id", n->id, "voting", !n->is_non_voting, "clock_ahead_ms",
					(json_int_t)(n->ahead_ms - self->ahead_ms), "claims",
					claims_table_get(&n->table, "hook", now()), "receipts",
					n == self ? claims_table_get_receipts(&n->table, "hook") : NULL));
	return list;
}

static void publish(struct node *self, const json_t *claims)
{
	json_t *before = claims_table_get(&self->table, "hook", now());
	struct buf receipt = BUF_INIT;

	(void)claims_table_set(&self->table, "hook", claims, now());
	if (claims_encode_receipt(&receipt, "hook", before, claims, get_wall(self)))
		for (struct node *n = nodes; n < nodes + NODES; n++)
			if (n != self && are_connected(n, self))
				assert_true(claims_table_take_receipt(&n->table, buf_bytes(&receipt), get_wall(n)));
	buf_deinit(&receipt);
	json_decref(before);
}

static void end_hook(struct node *n)
{
	enum incident_kind kind;
	json_t *events = election_make_notice(n->election, &kind), *e;
	size_t i;

	n->runs++;
	json_array_foreach (events, i, e)
		if (n->hook == HOOK_WORKS) {
			last_sent = (int)json_integer_value(json_object_get(e, "number"));
			n->sent[last_sent]++;
		}
	election_take_result(n->election, n->hook == HOOK_WORKS, now());
	n->sending_ms = NEVER;
	json_decref(events);
}

static void run_step(struct node *n)
{
	const struct incident_source source = {
		.events = n->timeline, .self = n->id, .has_quorum = true, .now = get_wall(n)};
	json_t *claims;

	if (n->hook == HOOK_NONE || n->is_dead || clock_ms < n->start_ms)
		return;
	if (n->sending_ms != NEVER && clock_ms < n->sending_ms)
		return;
	if (n->sending_ms != NEVER)
		end_hook(n);
	election_update(n->election, &source, now());
	claims = election_make_claims(n->election);
	publish(n, claims);
	n->is_dead = n->hook == HOOK_DIES_WAITING && json_object_size(claims) > 0;
	json_decref(claims);
	switch (election_next(n->election, now())) {
	case ELECTION_IDLE: assert_false(mono_reached(election_deadline(n->election), mono_add_ms(now(), -1))); break;
	case ELECTION_COLLECT_HISTORY: fail(); break;
	case ELECTION_SEND:
		n->sending_ms = clock_ms + 1000;
		n->is_dead = n->is_dead || n->hook == HOOK_DIES_SENDING;
		break;
	case ELECTION_COLLECT_CLAIMS:
		claims = collect(n);
		election_take_claims(n->election, claims, now());
		json_decref(claims);
		break;
	}
}

static void run_for(int64_t ms)
{
	for (int64_t end = clock_ms + ms; clock_ms < end; clock_ms += TICK_MS)
		for (struct node *n = nodes; n < nodes + NODES; n++)
			run_step(n);
}

static int count_sent(int number, int side)
{
	int sent = 0;

	for (const struct node *n = nodes; n < nodes + NODES; n++)
		sent += n->side == side ? n->sent[number] : 0;
	return sent;
}

static void restart_notifier(struct node *n)
{
	json_t *done = election_make_done(n->election);

	election_free(n->election);
	n->election = election_new(done, WALL_ZERO);
	claims_table_deinit(&n->table);
	json_decref(done);
}

/* On each side of a partition, an incident is sent exactly once if a node with a working hook has recorded it. */
static void run_random_cluster(uint64_t seed)
{
	static const char *const kinds[] = {"service_moved", "service_down", "service_no_standby", "down"};
	static const char *const subjects[] = {"s0", "s1", "s2", "s3"};
	bool is_expected[4][2] = {0};
	struct rng_seeded r;
	uint64_t sides;

	rng_seed(&r, seed);
	sides = 1 + rng_below(&r.rng, 2);
	for (struct node *n = nodes; n < nodes + NODES; n++) {
		n->hook = (enum hook)rng_below(&r.rng, HOOK_COUNT);
		n->side = (int)rng_below(&r.rng, sides);
		n->ahead_ms = (int64_t)rng_below(&r.rng, 600000);
		n->start_ms = rng_below(&r.rng, 4) ? 0 : (int64_t)rng_below(&r.rng, 40000);
	}
	for (int number = 0; number < 4; number++) {
		const char *what = kinds[rng_below(&r.rng, 4)];
		const struct node *holder = &nodes[rng_below(&r.rng, NODES)];

		/* The holder is the first to know of a failover. */
		for (int k = 0; k < NODES; k++) {
			struct node *n = &nodes[(holder - nodes + k) % NODES];

			if (rng_below(&r.rng, 5) == 0)
				continue;
			record(n, number, what, subjects[number], strcmp(what, "down") ? holder->id : subjects[number]);
			is_expected[number][n->side] |= n->hook == HOOK_WORKS;
			run_for((int64_t)rng_below(&r.rng, 2000));
		}
	}
	run_for(ELECTION_WAIT_MS_MAX + 60000);
	for (int number = 0; number < 4; number++)
		for (int side = 0; side < 2; side++) {
			int sent = count_sent(number, side), deaths = 0;

			/* Dead senders in a row can exceed the longest wait, and then every node sends. */
			for (const struct node *n = nodes; n < nodes + NODES; n++)
				deaths += n->side == side && n->hook == HOOK_DIES_SENDING;
			if (sent < is_expected[number][side] || (deaths < 2 && sent > 1))
				fail_msg("seed %llu: incident %d was sent %d times", (unsigned long long)seed, number,
					sent);
		}
}

static void any_working_hook_sends_each_incident_once(void **state)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		run_random_cluster(seed);
		(void)tear_down(state);
		(void)set_up(state);
	}
}

static void a_late_notifier_learns_of_a_sender_that_has_restarted(void **state)
{
	(void)state;
	nodes[1].hook = HOOK_WORKS;
	for (int i = 0; i < 2; i++)
		record(&nodes[i], 0, "service_moved", "web", "c");
	run_for(10000);
	restart_notifier(&nodes[1]);
	nodes[0].hook = HOOK_WORKS;
	run_for(10000);
	assert_int_equal(nodes[1].sent[0], 1);
	assert_int_equal(nodes[0].sent[0], 0);
}

static void a_sender_may_go_down_before_the_others_ask(void **state)
{
	(void)state;
	nodes[0].hook = nodes[1].hook = HOOK_WORKS;
	nodes[0].ahead_ms = 300000;
	for (int i = 0; i < 2; i++)
		record(&nodes[i], 0, "service_no_standby", "web", "a");
	while (nodes[0].sent[0] == 0) {
		run_step(&nodes[0]);
		if (clock_ms == 0)
			run_step(&nodes[1]);
		clock_ms += TICK_MS;
	}
	nodes[0].side = 1;
	run_for(20000);
	assert_int_equal(nodes[1].sent[0], 0);
}

static void the_notification_of_an_incident_does_not_cover_its_repetition(void **state)
{
	(void)state;
	nodes[0].hook = nodes[1].hook = HOOK_WORKS;
	for (int i = 0; i < 2; i++)
		record(&nodes[i], 0, "service_no_standby", "web", "c");
	run_for(20000);
	nodes[0].is_dead = true;
	record(&nodes[1], 1, "service_no_standby", "web", "c");
	run_for(20000);
	assert_int_equal(count_sent(0, 0), 1);
	assert_int_equal(count_sent(1, 0), 1);
}

static void record_problem(struct node *n, int number, const char *code, const char *subject)
{
	record(n, number, "problem", subject, n->id);
	json_object_set_new(json_array_get(n->timeline, json_array_size(n->timeline) - 1), "cause", json_string(code));
}

static void a_problem_is_sent_once_unless_each_server_has_its_own(void **state)
{
	(void)state;
	for (struct node *n = nodes; n < nodes + 2; n++) {
		n->hook = HOOK_WORKS;
		record_problem(n, 0, "candidate_broken", "a");
		record_problem(n, 1, "disk_full", "-");
		for (char name[] = "a"; name[0] < 'f'; name[0]++)
			record_problem(n, 2, "hook_failed", name);
		run_for(60000); /* the daemons check at different times */
	}
	assert_int_equal(count_sent(0, 0), 1);
	assert_int_equal(count_sent(1, 0), 2);
	assert_int_equal(count_sent(2, 0), 5);
	assert_int_equal(nodes[0].runs, 3);
}

static void many_incidents_of_one_kind_make_one_notification(void **state)
{
	(void)state;
	nodes[0].hook = nodes[1].hook = HOOK_WORKS;
	for (int number = 0; number < INCIDENTS; number++) {
		const char subject[] = {(char)('k' + number), '\0'};

		for (int i = 0; i < 2; i++)
			record(&nodes[i], number, "service_down", subject, "c");
		run_for(TICK_MS);
	}
	run_for(20000);
	for (int number = 0; number < INCIDENTS; number++)
		assert_int_equal(count_sent(number, 0), 1);
	assert_int_equal(nodes[0].runs + nodes[1].runs, 1);
}

static void the_end_of_an_outage_does_not_overtake_its_retried_beginning(void **state)
{
	(void)state;
	nodes[0].hook = HOOK_FAILS;
	record(&nodes[0], 0, "service_down", "web", "a");
	run_for(80000);
	record(&nodes[0], 1, "service_up", "web", "a");
	nodes[0].hook = HOOK_WORKS;
	run_for(80000);
	assert_int_equal(nodes[0].sent[0] + nodes[0].sent[1], 2);
	assert_int_equal(last_sent, 1);
}

static void an_upgrade_does_not_repeat_what_other_nodes_had_to_send(void **state)
{
	(void)state;
	record(&nodes[0], 0, "service_moved", "web", "b");
	record(&nodes[0], 1, "service_moved", "db", "a");
	run_for(5000);
	election_free(nodes[0].election);
	nodes[0].election = election_new(NULL, get_wall(&nodes[0]));
	nodes[0].hook = HOOK_WORKS;
	record(&nodes[0], 2, "service_moved", "cache", "b");
	run_for(10000);
	assert_int_equal(nodes[0].sent[0], 0);
	assert_int_equal(nodes[0].sent[1], 1);
	assert_int_equal(nodes[0].sent[2], 1);
}

static void non_voting_members_with_lower_ids_let_a_voter_send(void **state)
{
	(void)state;
	for (int i = 0; i < NODES; i++) {
		nodes[i].hook = HOOK_WORKS;
		nodes[i].is_non_voting = i < 3;
		record(&nodes[i], 0, "service_down", "web", "z");
	}
	run_for(200000);
	assert_int_equal(count_sent(0, 0), 1);
}

static void claims_are_limited_and_printable(void **state)
{
	json_t *claims = json_pack("{s:{s:s}, s:{s:s, s:s}, s:i}", "\033[2J", "2027-01-04T03:00:00Z", "sent", "key",
		"yesterday", "sent", "2027-01-04T03:00:00Z", "other", "number", 1);
	json_t *valid = claims_copy_valid(claims, 0);

	(void)state;
	assert_int_equal(json_object_size(valid), 0);
	json_decref(valid);
	for (int i = 1; i <= CLAIMS_MAX + 1; i++)
		claims_add(claims, "many", (wall_t){i, 0}, CLAIM_SENT);
	valid = claims_copy_valid(claims, 0);
	assert_int_equal(json_object_size(json_object_get(valid, "many")), CLAIMS_MAX);
	json_decref(valid);
	json_decref(claims);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(any_working_hook_sends_each_incident_once),
		TEST(a_late_notifier_learns_of_a_sender_that_has_restarted),
		TEST(a_sender_may_go_down_before_the_others_ask),
		TEST(the_notification_of_an_incident_does_not_cover_its_repetition),
		TEST(many_incidents_of_one_kind_make_one_notification),
		TEST(a_problem_is_sent_once_unless_each_server_has_its_own),
		TEST(the_end_of_an_outage_does_not_overtake_its_retried_beginning),
		TEST(an_upgrade_does_not_repeat_what_other_nodes_had_to_send),
		TEST(non_voting_members_with_lower_ids_let_a_voter_send),
		cmocka_unit_test(claims_are_limited_and_printable),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
