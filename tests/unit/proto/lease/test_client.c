/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "proto/lease/client.h"

#define PROGRESS_MS 5000

static const struct leases_view waiting = {.state = LEASES_WAITING}, expired = {.state = LEASES_NOT_WANTED},
				held = {.state = LEASES_HELD, .hard_ms = 9000},
				ending = {.state = LEASES_ENDING, .hard_ms = 2000}, superseded = {.state = LEASES_ENDING};

static mono_t next;

static mono_t at(int64_t ms)
{
	return mono_add_ms((mono_t){NS_PER_SEC}, ms);
}

static enum lease_client_action decide(struct lease_client *c, const struct leases_view *v, int64_t ms)
{
	return lease_client_decide(c, v, at(ms), &next);
}

static struct lease_client holder(void)
{
	struct lease_client c;

	lease_client_init(&c, PROGRESS_MS, false, at(0));
	lease_client_note_progress(&c, &held, at(0));
	return c;
}

static void a_stalled_waiter_is_withdrawn(void **state)
{
	struct lease_client c;

	(void)state;
	lease_client_init(&c, PROGRESS_MS, false, at(0));
	lease_client_note_progress(&c, &waiting, at(1000));
	assert_int_equal(decide(&c, &waiting, 999 + LEASE_CLIENT_WAITING_MS), LEASE_CLIENT_WAIT);
	assert_int_equal(next.ns, at(1000 + LEASE_CLIENT_WAITING_MS).ns);
	assert_int_equal(decide(&c, &waiting, 1000 + LEASE_CLIENT_WAITING_MS), LEASE_CLIENT_RELEASE);
}

static void a_grant_that_is_not_read_is_passed_on(void **state)
{
	struct lease_client c;

	(void)state;
	lease_client_init(&c, PROGRESS_MS, false, at(0));
	assert_int_equal(decide(&c, &held, 100), LEASE_CLIENT_WAIT);
	assert_int_equal(decide(&c, &held, 100 + LEASE_CLIENT_ACCEPT_MS), LEASE_CLIENT_RELEASE);
}

static void a_stalled_holder_is_killed_before_its_lease_expires(void **state)
{
	struct lease_client c = holder();

	(void)state;
	assert_int_equal(decide(&c, &held, PROGRESS_MS - 1), LEASE_CLIENT_WAIT);
	assert_int_equal(decide(&c, &held, PROGRESS_MS), LEASE_CLIENT_STOP_RENEWING);
	assert_int_equal(decide(&c, &ending, 6000), LEASE_CLIENT_WAIT);
	assert_int_equal(next.ns, at(8000 - LEASE_CLIENT_KILL_MS).ns);
	assert_int_equal(decide(&c, &superseded, 8000), LEASE_CLIENT_KILL);
	assert_int_equal(decide(&c, &expired, 8020), LEASE_CLIENT_FORGET);
}

static void a_superseded_holder_is_killed_at_once(void **state)
{
	struct lease_client c = holder();

	(void)state;
	assert_int_equal(decide(&c, &superseded, 1), LEASE_CLIENT_KILL);
}

static void a_client_that_promised_no_progress_never_stalls(void **state)
{
	struct lease_client c;

	(void)state;
	lease_client_init(&c, 0, false, at(0));
	assert_int_equal(decide(&c, &held, 1000000), LEASE_CLIENT_WAIT);
	assert_true(mono_is_never(next));
	c.phase = LEASE_CLIENT_GONE;
	assert_int_equal(decide(&c, &held, 1000001), LEASE_CLIENT_EXPIRE);
}

static void only_a_holder_that_leaves_releases_the_lease(void **state)
{
	struct lease_client c = holder();

	(void)state;
	c.phase = LEASE_CLIENT_GONE;
	assert_int_equal(decide(&c, &held, 1), LEASE_CLIENT_EXPIRE);
	c.phase = LEASE_CLIENT_LEFT;
	assert_int_equal(decide(&c, &held, 1), LEASE_CLIENT_RELEASE);
}

static void a_resumption_is_not_released_while_its_work_may_run(void **state)
{
	struct lease_client c;

	(void)state;
	lease_client_init(&c, PROGRESS_MS, true, at(0));
	assert_int_equal(decide(&c, &waiting, PROGRESS_MS), LEASE_CLIENT_WAIT);
	c.phase = LEASE_CLIENT_GONE;
	assert_int_equal(decide(&c, &waiting, PROGRESS_MS), LEASE_CLIENT_KILL);
	assert_int_equal(decide(&c, &held, PROGRESS_MS), LEASE_CLIENT_EXPIRE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_stalled_waiter_is_withdrawn),
		cmocka_unit_test(a_grant_that_is_not_read_is_passed_on),
		cmocka_unit_test(a_stalled_holder_is_killed_before_its_lease_expires),
		cmocka_unit_test(a_superseded_holder_is_killed_at_once),
		cmocka_unit_test(a_client_that_promised_no_progress_never_stalls),
		cmocka_unit_test(only_a_holder_that_leaves_releases_the_lease),
		cmocka_unit_test(a_resumption_is_not_released_while_its_work_may_run),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
