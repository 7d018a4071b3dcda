/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/incident.h"

#include "proto/base/rfc3339.h"
#include "tests/lib/p2ptest.h"

#define EPOCH_SEC   1800000000
#define NO_INCIDENT (-1)

static json_t *events;

static int set_up(void **state)
{
	(void)state;
	events = json_array();
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	json_decref(events);
	return 0;
}

static size_t add(int sec, json_t *take_event)
{
	char at[RFC3339_SIZE];

	json_object_set_new(take_event, "at", json_string(rfc3339_text((wall_t){EPOCH_SEC + sec, 0}, at)));
	json_array_append_new(events, take_event);
	return json_array_size(events) - 1;
}

static size_t add_state(int sec, const char *from, const char *to, const char *reason)
{
	return add(sec, json_pack("{s:s, s:s, s:s, s:s}", "kind", "state", "from", from, "to", to, "reason", reason));
}

static size_t add_presence(int sec, const char *what, const char *peer, const char *reason)
{
	return add(sec, json_pack("{s:s, s:s, s:s?}", "what", what, "peer_id", peer, "reason", reason));
}

/* Returns the seconds until the event is an incident on node b, or NO_INCIDENT. */
static int64_t confirm(size_t index, int now_sec)
{
	const struct incident_source s = {.events = events, .self = "b", .has_quorum = true, .now = {EPOCH_SEC + now_sec, 0}};
	struct incident x;

	return incident_read(&s, index, &x) ? x.confirm_in_ms / 1000 : NO_INCIDENT;
}

static void planned_work_is_no_incident(void **state)
{
	struct incident_source s = {.events = events, .self = "b", .now = {EPOCH_SEC + 100, 0}};
	const size_t loss = add_state(0, "healthy", "degraded", "remote_close:a");
	json_t *voters = json_pack("{s:n, s:n}", "a", "b");
	struct incident x;
	size_t sleep;

	(void)state;
	json_object_set_new(json_array_get(events, loss), "members", json_integer(2));
	add_presence(0, "down", "a", "drained");
	assert_false(incident_read(&s, loss, &x));
	s.needs_quorum = true;
	assert_true(incident_read(&s, loss, &x) && x.confirm_in_ms == 0);

	add_state(30, "degraded", "healthy", "quorum");
	assert_false(incident_read(&s, loss, &x));
	sleep = add_presence(40, "down", "laptop", "silence");
	assert_true(incident_read(&s, sleep, &x));
	s.voters = voters;
	assert_false(incident_read(&s, sleep, &x));

	sleep = add_state(60, "healthy", "degraded", "silence:a");
	add_state(62, "degraded", "healthy", "quorum");
	assert_true(incident_read(&s, sleep, &x));
	s.self = "laptop";
	assert_false(incident_read(&s, sleep, &x));
	json_decref(voters);
}

static void a_quorum_lost_by_approvals_counts_only_if_it_lasts(void **state)
{
	size_t approval = add_state(0, "healthy", "degraded", "membership_changed"), failure, lasting;

	(void)state;
	assert_int_equal(confirm(approval, 1), 14);
	add_state(2, "degraded", "healthy", "quorum");
	failure = add_state(3, "healthy", "degraded", "silence:a");
	assert_int_equal(confirm(failure, 3), 0);
	add_state(4, "degraded", "healthy", "quorum");
	lasting = add_state(100, "healthy", "degraded", "membership_changed");
	assert_int_equal(confirm(lasting, 115), 0);
	add_state(120, "degraded", "healthy", "quorum");
	assert_int_equal(confirm(approval, 1000), NO_INCIDENT);
	assert_int_equal(confirm(failure, 1000), 0);
	assert_int_equal(confirm(lasting, 1000), 0);
}

static void a_member_is_lost_unless_it_returns_or_was_meant_to_go(void **state)
{
	size_t brief = add_presence(0, "down", "a", "silence"), lost = add_presence(0, "down", "c", "silence");

	(void)state;
	assert_int_equal(confirm(lost, 4), 6);
	add_presence(9, "up", "a", NULL);
	add_presence(11, "up", "c", NULL);
	assert_int_equal(confirm(brief, 100), NO_INCIDENT);
	assert_int_equal(confirm(lost, 100), 0);
	assert_int_equal(confirm(add_presence(20, "down", "a", "drained"), 100), NO_INCIDENT);
	assert_int_equal(confirm(add_presence(20, "down", "c", "removed"), 100), NO_INCIDENT);
}

static void a_node_that_is_cut_off_reports_only_the_members_that_stay_offline(void **state)
{
	size_t alive = add_presence(0, "down", "a", "silence"), dead = add_presence(0, "down", "c", "silence");

	(void)state;
	add_state(1, "healthy", "degraded", "silence:c");
	assert_int_equal(confirm(alive, 50), 10);
	add_state(60, "degraded", "healthy", "quorum");
	add_presence(62, "up", "a", NULL);
	assert_int_equal(confirm(alive, 70), NO_INCIDENT);
	assert_int_equal(confirm(dead, 69), 1);
	assert_int_equal(confirm(dead, 70), 0);
}

static void the_downtime_of_this_node_does_not_count_against_a_member(void **state)
{
	size_t loss = add_presence(0, "down", "a", "silence");

	(void)state;
	add(100, json_pack("{s:s, s:s, s:i}", "what", "started", "peer_id", "b", "down_ms", 99000));
	add_presence(101, "up", "a", NULL);
	assert_int_equal(confirm(loss, 200), NO_INCIDENT);
}

static void a_flapping_member_is_reported_again_only_when_it_stays_offline(void **state)
{
	size_t losses[10], last;

	(void)state;
	for (int i = 0; i < 10; i++) {
		losses[i] = add_presence(30 * i, "down", "a", "silence");
		add_presence(30 * i + 20, "up", "a", NULL);
	}
	last = add_presence(300, "down", "a", "silence");
	for (int i = 0; i < 10; i++)
		assert_int_equal(confirm(losses[i], 1000), i < 3 ? 0 : NO_INCIDENT);
	assert_int_equal(confirm(last, 300), INCIDENT_FLAPPING_MS / 1000);
	assert_int_equal(confirm(last, 1000), 0);
}

static void a_lease_fails_over_only_if_it_has_expired(void **state)
{
	(void)state;
	assert_int_equal(confirm(add(0, json_pack("{s:s, s:s}", "what", "lease_moved", "cause", "expired")), 0), 0);
	assert_int_equal(
		confirm(add(0, json_pack("{s:s, s:s}", "what", "lease_moved", "cause", "released")), 0), NO_INCIDENT);
}

static void exactly_the_reported_losses_have_a_reported_end(void **state)
{
	static const char *const members[] = {"a", "c"};
	size_t losses[3] = {0}, counts[2] = {0};
	bool is_lost[3] = {false};
	uint64_t random = 1;
	int sec = 0;

	(void)state;
	for (int step = 0; step < 600; step++) {
		size_t topic, index;
		bool is_planned;

		random = random * 6364136223846793005U + 1442695040888963407U;
		topic = (random >> 33) % 3;
		is_planned = (random >> 40) % 3 == 0;
		sec += 1 + (int)((random >> 48) % 60);
		if (topic < 2)
			index = add_presence(sec, is_lost[topic] ? "up" : "down", members[topic], is_planned ? "drained" : NULL);
		else if (is_lost[topic])
			index = add_state(sec, "degraded", "healthy", "quorum");
		else
			index = add_state(sec, "healthy", "degraded", is_planned ? "membership_changed" : "silence:a");
		if (is_lost[topic]) {
			assert_int_equal(confirm(index, sec), confirm(losses[topic], sec));
			counts[confirm(index, sec) == 0]++;
		}
		losses[topic] = index;
		is_lost[topic] = !is_lost[topic];
	}
	assert_true(counts[0] > 50 && counts[1] > 50);
}

static void an_old_loss_has_an_end_unless_that_precedes_the_upgrade(void **state)
{
	size_t loss = add_presence(0, "down", "a", "silence"), end = add_presence(200000, "up", "a", NULL);
	struct incident_source s = {.events = events, .self = "b", .has_quorum = true, .now = {EPOCH_SEC + 200001, 0}};
	struct incident x, y;

	(void)state;
	assert_true(incident_read(&s, loss, &x) && incident_read(&s, end, &y) && incident_has_same_topic(&x, &y));
	s.since = (wall_t){EPOCH_SEC + 100000, 0};
	assert_false(incident_read(&s, loss, &x));
	assert_true(incident_read(&s, end, &x));
	s.returns_since = s.now;
	assert_false(incident_read(&s, end, &x));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(a_quorum_lost_by_approvals_counts_only_if_it_lasts),
		TEST(planned_work_is_no_incident),
		TEST(a_member_is_lost_unless_it_returns_or_was_meant_to_go),
		TEST(a_node_that_is_cut_off_reports_only_the_members_that_stay_offline),
		TEST(the_downtime_of_this_node_does_not_count_against_a_member),
		TEST(a_flapping_member_is_reported_again_only_when_it_stays_offline),
		TEST(a_lease_fails_over_only_if_it_has_expired),
		TEST(exactly_the_reported_losses_have_a_reported_end),
		TEST(an_old_loss_has_an_end_unless_that_precedes_the_upgrade),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
