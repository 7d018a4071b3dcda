/* SPDX-License-Identifier: Apache-2.0 */
/* Users who pause or stop a service on servers that have not heard of each other's request yet. */
#include "proto/base/text.h"
#include "tests/unit/proto/service/registry/registry_fixture.h"

static const char *const users[NODES] = {"by ann", "by bob", "by cy", "by dee", "by eve"};

/* Empty unless the service is paused, or stopped. */
static struct author_list read_users(size_t node, bool is_stop)
{
	const struct registry_view v = view_at(node);
	const struct record *record = is_stop ? v.stop : v.pause;
	struct author_list list = {""};

	if (record)
		(void)text_copy(list.text, sizeof(list.text), bytes_str(record->author));
	return list;
}

/* As service.pause and its relatives do. */
static void request(size_t node, const char *user, bool is_stop, bool on)
{
	struct author_list list = read_users(node, is_stop);
	const bool ends = !on && author_list_leave(&list, user, false) == AUTHOR_LEAVE_ENDS;

	if (ends)
		list.text[0] = '\0';
	if (on || ends)
		assert_true(author_list_join(&list, user, &nodes[node].id));
	if (is_stop)
		assert_ok(registry_order(nodes[node].r, "web", !ends, 0, list.text, wall_of(node), now));
	else
		(void)registry_pause(nodes[node].r, "web", !ends, list.text, wall_of(node), now);
}

static void assert_users(bool is_stop, unsigned expected)
{
	for (size_t node = 0; node < NODES; node++) {
		const struct author_list list = read_users(node, is_stop);

		for (size_t user = 0; user < NODES; user++)
			assert_int_equal(author_list_has(&list, users[user]), expected >> user & 1);
	}
}

static void every_user_stays_until_that_user_leaves(void **state)
{
	for (unsigned seed = 1; seed <= 200; seed++) {
		const bool is_stop = seed & 1;
		unsigned expected = 0;

		(void)tear_down(state);
		(void)set_up(state);
		random_state = seed;
		for (size_t i = 0; i < NODES; i++)
			nodes[i].skew_ms = pick(200);
		start_service();
		loss_percent = 30;
		for (unsigned n = 2 + pick(8); n > 0; n--) {
			const unsigned user = pick(NODES);

			request(pick(NODES), users[user], is_stop, true);
			expected |= 1U << user;
			if (pick(2))
				run_for(pick(200));
		}
		loss_percent = 0;
		run_for(30000);
		for (unsigned user = 0; user < NODES; user++) {
			assert_users(is_stop, expected);
			if (expected >> user & 1)
				request(pick(NODES), users[user], is_stop, false);
			expected &= ~(1U << user);
			run_for(1000);
		}
		assert_users(is_stop, 0);
	}
}

static void a_pause_outlasts_an_end_that_has_not_seen_it_but_a_stop_does_not(void **state)
{
	(void)state;
	start_service();
	nodes[1].skew_ms = 50;
	for (int is_stop = 0; is_stop <= 1; is_stop++) {
		request(1, users[1], is_stop, true);
		run_for(1000);
		request(0, users[0], is_stop, true);
		request(1, users[1], is_stop, false);
		run_for(1000);
		assert_users(is_stop, is_stop ? 0 : 1);
	}
}

static void a_server_that_has_missed_the_end_brings_no_user_back(void **state)
{
	(void)state;
	start_service();
	request(2, users[2], false, true);
	run_for(1000);
	for (size_t i = 0; i < NODES; i++)
		conns[2][i] = conns[i][2] = 0;
	announce_members();
	assert_ok(registry_pause(nodes[0].r, "web", false, users[0], wall_of(0), now)); /* with --force */
	run_for(1000);
	request(1, users[1], false, true);
	run_for(1000);
	link_all();
	run_for(1000);
	assert_users(false, 1 << 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(every_user_stays_until_that_user_leaves),
		TEST(a_pause_outlasts_an_end_that_has_not_seen_it_but_a_stop_does_not),
		TEST(a_server_that_has_missed_the_end_brings_no_user_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
