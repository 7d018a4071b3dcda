/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/incident.h"

#include "tests/lib/p2ptest.h"

static json_t *make_loss(const char *time)
{
	return json_pack("{s:s+, s:s, s:s}", "at", "2027-01-04T03:", time, "from", "healthy", "to", "degraded");
}

static json_t *make_unknown_run(int token)
{
	return json_pack("{s:s, s:s, s:s, s:i}", "at", "2027-01-04T03:00:00Z", "outcome", "unknown", "subject",
		"backup", "token", token);
}

/* The decision of node b, which reaches one other node. */
static enum incident_duty elect(json_t *take_ours, const char *other, int ahead_ms, json_t *take_theirs)
{
	json_t *nodes = json_pack("[{s:s, s:[o]}, {s:s, s:i, s:[o]}]", "peer_id", "b", "events", take_ours, "peer_id",
		other, "clock_ahead_ms", ahead_ms, "events", take_theirs);
	enum incident_duty duty = incident_elect(take_ours, "b", nodes);

	json_decref(nodes);
	return duty;
}

static void the_lowest_node_that_lost_quorum_at_that_time_reports_it(void **state)
{
	(void)state;
	assert_int_equal(elect(make_loss("00:00Z"), "a", 0, make_loss("00:02Z")), INCIDENT_SKIP);
	assert_int_equal(elect(make_loss("00:00Z"), "c", 0, make_loss("00:02Z")), INCIDENT_SEND);
	assert_int_equal(elect(make_loss("00:00Z"), "a", 0, make_loss("01:00Z")), INCIDENT_SEND);
	assert_int_equal(elect(make_loss("00:00Z"), "a", 60000, make_loss("01:00Z")), INCIDENT_SKIP);
	assert_int_equal(elect(make_loss("00:00Z"), "a", 0, make_unknown_run(1)), INCIDENT_SEND);
}

static void the_lowest_node_that_recorded_a_run_without_a_result_reports_it(void **state)
{
	(void)state;
	assert_int_equal(elect(make_unknown_run(1), "a", 0, make_unknown_run(1)), INCIDENT_SKIP);
	assert_int_equal(elect(make_unknown_run(2), "a", 0, make_unknown_run(1)), INCIDENT_SEND);
}

static void only_the_new_holder_of_an_expired_lease_reports_a_failover(void **state)
{
	json_t *e = json_pack("{s:s, s:s, s:s}", "what", "lease_moved", "peer_id", "b", "cause", "expired");

	(void)state;
	assert_int_equal(incident_classify(e, "b"), INCIDENT_FAILOVER);
	assert_int_equal(incident_classify(e, "a"), INCIDENT_NONE);
	json_object_set_new(e, "cause", json_string("released"));
	assert_int_equal(incident_classify(e, "b"), INCIDENT_NONE);
	json_decref(e);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_lowest_node_that_lost_quorum_at_that_time_reports_it),
		cmocka_unit_test(the_lowest_node_that_recorded_a_run_without_a_result_reports_it),
		cmocka_unit_test(only_the_new_holder_of_an_expired_lease_reports_a_failover),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
