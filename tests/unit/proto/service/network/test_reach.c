/* SPDX-License-Identifier: Apache-2.0 */
/* Three candidates on a segment that can be split. A holder that is cut off hands over to the first ready standby, and
 * fails back to node 0 whenever that is ready, which is the worst case for moving back and forth. */
#include "proto/service/network/reach.h"

#include <stdio.h>
#include <string.h>

#include "proto/service/network/budget.h"
#include "tests/lib/p2ptest.h"

#define NODES   3
#define TICK_MS 20 /* also the delay of a report */
#define TICKS   64 /* more than any answer takes */

enum { GATEWAY, CLIENT, GUEST, HOSTS };

struct site {
	struct reach nodes[NODES];
	struct budget budgets[NODES];
	size_t sender;
	char reports[NODES][REACH_TEXT_SIZE];
	size_t count;
	bool is_old[NODES];
	int node_side[NODES], host_side[HOSTS]; /* only those with the same number hear each other */
	unsigned knows[NODES];                  /* a bit for each host in the node's tables */
	bool has_port_isolation, has_failback, is_changed;
	unsigned loss_percent, moves, probes;
	int64_t queue_ms[NODES];              /* of each node's port */
	bool answers[NODES][TICKS][HOSTS + 1]; /* by their time of arrival; the last is that of the virtual IP */
	size_t holder;
	uint64_t token, random;
	mono_t now;
};

static const char *const addresses[HOSTS] = {"192.0.2.1", "192.0.2.50", "192.0.2.60"};

static bool passes(struct site *s)
{
	s->random = s->random * 6364136223846793005U + 1442695040888963407U;
	return (s->random >> 33) % 100 >= s->loss_percent;
}

static bool is_answered(struct site *s, size_t node, int side)
{
	bool has_arrived = passes(s);

	s->probes++;
	return passes(s) && has_arrived && s->node_side[node] == side;
}

static bool *find_answers(struct site *s, size_t node, int64_t in_ms)
{
	return s->answers[node][(s->now.ns / NS_PER_MS + in_ms) / TICK_MS % TICKS];
}

static bool send_probe(void *arg, const char *address)
{
	struct site *s = arg;
	int64_t delay_ms = TICK_MS + s->queue_ms[s->sender];

	s->budgets[s->sender].addresses = 1;
	if (!budget_take(&s->budgets[s->sender], BUDGET_PROBE, s->now))
		return false;
	if (!address && is_answered(s, s->sender, s->node_side[s->holder]) && !s->has_port_isolation)
		find_answers(s, s->sender, delay_ms + s->queue_ms[s->holder])[HOSTS] = true;
	for (size_t h = 0; address && h < HOSTS; h++)
		if (strcmp(address, addresses[h]) == 0 && is_answered(s, s->sender, s->host_side[h]))
			find_answers(s, s->sender, delay_ms)[h] = true;
	return true;
}

static void step_node(struct site *s, size_t i)
{
	struct reach *r = &s->nodes[i];
	bool *answers = find_answers(s, i, 0);

	for (size_t h = 0; h <= HOSTS; h++) {
		if (answers[h])
			reach_note_answer(r, h < HOSTS ? addresses[h] : NULL);
		answers[h] = false;
	}
	if (reach_needs_neighbors(r, s->now)) {
		struct reach_host hosts[HOSTS] = {0};
		size_t count = 0;

		for (unsigned h = 0; h < HOSTS; h++)
			if (s->knows[i] & 1U << h) {
				hosts[count].is_gateway = h == GATEWAY;
				(void)snprintf(hosts[count++].address, REACH_HOST_SIZE, "%s", addresses[h]);
			}
		reach_set_neighbors(r, hosts, count, s->now);
	}
	s->sender = i;
	if (reach_step(r, s->now))
		reach_send_round(r, send_probe, s);
}

static void deliver_reports(struct site *s)
{
	for (size_t i = 0; i < s->count; i++) {
		s->is_changed |= strcmp(s->reports[i], s->nodes[i].message) != 0;
		memcpy(s->reports[i], s->nodes[i].message, REACH_TEXT_SIZE);
	}
	for (size_t i = 0; i < s->count && s->is_changed; i++) {
		struct reach_view v = {.role = i == s->holder ? REACH_HOLDER : REACH_STANDBY, .token = s->token};

		for (size_t k = 0; k < s->count; k++)
			if (k != i)
				v.messages[v.count++] = s->reports[k];
		if (!s->is_old[i])
			reach_set_view(&s->nodes[i], &v, s->now);
	}
	s->is_changed = false;
}

static void run(struct site *s, int64_t ms)
{
	for (; ms > 0; ms -= TICK_MS) {
		size_t ready = 0;

		s->now = mono_add_ms(s->now, TICK_MS);
		deliver_reports(s);
		for (size_t i = 0; i < s->count; i++)
			step_node(s, i);
		while (ready < s->count && (ready == s->holder || s->nodes[ready].is_cut_off))
			ready++;
		if (ready < s->count && (s->nodes[s->holder].is_cut_off || (s->has_failback && ready == 0))) {
			s->holder = ready;
			s->token++;
			s->moves++;
			s->is_changed = true;
		}
	}
}

static struct site make_site(size_t count, unsigned knows)
{
	return (struct site){.count = count, .knows = {knows, knows, knows}, .token = 7, .is_changed = true};
}

static void assert_holder(const struct site *s, size_t holder, unsigned moves)
{
	assert_int_equal(s->holder, holder);
	assert_int_equal(s->moves, moves);
}

static void an_idle_standby_sends_one_probe_a_second_and_no_message(void **state)
{
	struct site s = make_site(2, 1 << GATEWAY);

	(void)state;
	run(&s, 60000);
	assert_int_equal(s.probes, 1 + 60); /* at once, and then at each full second */
	assert_string_equal(s.nodes[1].message, "");
	assert_int_equal(reach_deadline(&s.nodes[0]).ns, MONO_NEVER.ns);
}

static void a_holder_that_is_cut_off_hands_over_once_within_three_seconds(void **state)
{
	static const unsigned tables[] = {1 << GATEWAY, 1 << CLIENT, 1 << GATEWAY | 1 << GUEST, (1 << HOSTS) - 1};

	(void)state;
	for (size_t t = 0; t < sizeof(tables) / sizeof(tables[0]); t++)
		for (int64_t phase_ms = 0; phase_ms < REACH_PERIOD_MS; phase_ms += TICK_MS) {
			struct site s = make_site(2, tables[t]);

			s.has_failback = true;
			s.knows[1] = (tables[t] & 1 << GATEWAY) | 1 << GUEST;
			run(&s, 2000 + phase_ms);
			s.node_side[0] = s.host_side[GUEST] = 1;
			run(&s, 2800);
			assert_holder(&s, 1, 1);
			run(&s, 30000);
			assert_holder(&s, 1, 1);
			s.node_side[0] = 0;
			run(&s, 2000);
			assert_holder(&s, 0, 2);
		}
}

static void a_standby_that_is_cut_off_moves_nothing_and_is_not_ready(void **state)
{
	(void)state;
	for (unsigned knows = 0; knows < 1 << HOSTS; knows++) {
		struct site s = make_site(3, knows);

		run(&s, 2000);
		s.node_side[1] = s.host_side[GUEST] = 1;
		run(&s, 30000);
		assert_holder(&s, 0, 0);
		assert_int_equal(s.nodes[1].is_cut_off, (knows & 1 << GATEWAY) != 0);
		assert_false(s.nodes[2].is_cut_off);
		s.node_side[1] = 0;
		run(&s, 2000);
		assert_false(s.nodes[1].is_cut_off);
		assert_string_equal(s.nodes[0].message, "");
	}
}

static void the_service_goes_to_the_side_of_the_gateway(void **state)
{
	struct site s = make_site(3, 1 << GATEWAY | 1 << CLIENT);

	(void)state;
	run(&s, 2000);
	s.node_side[0] = s.node_side[1] = 1;
	run(&s, 30000);
	assert_holder(&s, 2, 1);
}

static void nothing_moves_when_the_whole_network_or_the_gateway_fails_and_returns(void **state)
{
	(void)state;
	for (int64_t outage_ms = 100; outage_ms < 5000; outage_ms += 60)
		for (int is_isolated = 0; is_isolated < 2; is_isolated++) {
			struct site s = make_site(2, 1 << GATEWAY);

			s.has_port_isolation = is_isolated;
			run(&s, 2000);
			s.host_side[GATEWAY] = 2;
			s.node_side[1] = !is_isolated;
			run(&s, outage_ms);
			s.host_side[GATEWAY] = s.node_side[1] = 0;
			run(&s, 5000);
			assert_holder(&s, 0, 0);
			assert_false(s.nodes[1].is_cut_off);
		}
}

static void packet_loss_moves_nothing_in_a_day(void **state)
{
	(void)state;
	for (int variant = 0; variant < 3; variant++) {
		struct site s = make_site(2, 1 << GATEWAY);

		s.loss_percent = 5;
		s.has_port_isolation = variant == 1;
		s.node_side[1] = variant == 2;
		run(&s, 8 * 3600 * 1000);
		assert_holder(&s, 0, 0);
	}
}

static void a_full_port_is_not_cut_off(void **state)
{
	(void)state;
	for (unsigned knows = 1; knows < 1 << HOSTS; knows++)
		for (size_t node = 0; node < 2; node++) {
			struct site s = make_site(3, knows);

			s.loss_percent = 2;
			for (int second = 0; second < 1800; second++) {
				if (second % 10 == 2)
					s.queue_ms[node] = (int64_t)(s.random >> 40) % 6 * 100;
				run(&s, 1000);
				assert_holder(&s, 0, 0);
				assert_false(s.nodes[1].is_cut_off);
			}
		}
}

static void a_full_port_costs_no_probes_and_hides_a_dead_link_for_one_second(void **state)
{
	(void)state;
	for (int64_t queue_ms = 100; queue_ms <= 500; queue_ms += TICK_MS) {
		struct site s = make_site(2, 1 << GATEWAY);

		s.queue_ms[0] = queue_ms;
		run(&s, 5000);
		s.probes = 0;
		run(&s, 60000);
		assert_int_equal(s.probes, 60);
		s.node_side[0] = 1;
		run(&s, 3800);
		assert_holder(&s, 1, 1);
	}
}

static void an_earlier_release_on_either_side_moves_nothing(void **state)
{
	(void)state;
	for (size_t old = 0; old < 2; old++) {
		struct site s = make_site(2, 1 << GATEWAY);

		s.is_old[old] = true;
		run(&s, 2000);
		s.node_side[1] = 1;
		run(&s, 30000);
		assert_holder(&s, 0, 0);
		assert_false(s.nodes[1].is_cut_off);
	}
}

static void a_standby_on_another_segment_stays_ready(void **state)
{
	struct site s = make_site(2, 1 << GATEWAY);

	(void)state;
	s.node_side[1] = 1;
	run(&s, 30000);
	assert_false(s.nodes[1].is_cut_off);
}

static void a_node_that_is_cut_off_is_the_last_resort(void **state)
{
	struct site s = make_site(2, 1 << GATEWAY);
	struct reach *r = &s.nodes[1];

	(void)state;
	run(&s, 2000);
	s.node_side[1] = 1;
	run(&s, 5000);
	reach_set_view(r, &(struct reach_view){.role = REACH_IDLE, .is_held = true}, s.now);
	s.now = mono_add_ms(s.now, 60000); /* a slow handover */
	assert_false(reach_step(r, s.now));
	reach_set_view(r, &(struct reach_view){.role = REACH_IDLE}, s.now);
	assert_false(reach_step(r, mono_add_ms(s.now, REACH_VACANT_MS - 1)));
	assert_true(r->is_cut_off);
	assert_false(reach_step(r, mono_add_ms(s.now, REACH_VACANT_MS)));
	assert_false(r->is_cut_off);
}

static size_t count_asked(const char *message)
{
	struct reach r = {0};

	reach_set_view(&r, &(struct reach_view){REACH_STANDBY, 7, true, {message}, 1}, MONO_ZERO);
	return r.asked_count;
}

static void malformed_and_outdated_messages_are_ignored(void **state)
{
	static const char *const bad[] = {"", "lost", "lost 6 192.0.2.1", "lost 7 ", "lost 7 *", "lost 7 eth0!", "lose 7 ::1",
		"lost 7 1111111111111111111111111111111111111111111111"};

	(void)state;
	assert_int_equal(count_asked("lost 7 *192.0.2.1 fe80::1"), 2);
	assert_int_equal(count_asked("works 7 ::1 ::1 ::2 ::3 ::4 ::5"), REACH_HOSTS_MAX);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_int_equal(count_asked(bad[i]), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_idle_standby_sends_one_probe_a_second_and_no_message),
		cmocka_unit_test(a_holder_that_is_cut_off_hands_over_once_within_three_seconds),
		cmocka_unit_test(a_standby_that_is_cut_off_moves_nothing_and_is_not_ready),
		cmocka_unit_test(the_service_goes_to_the_side_of_the_gateway),
		cmocka_unit_test(nothing_moves_when_the_whole_network_or_the_gateway_fails_and_returns),
		cmocka_unit_test(packet_loss_moves_nothing_in_a_day),
		cmocka_unit_test(a_full_port_is_not_cut_off),
		cmocka_unit_test(a_full_port_costs_no_probes_and_hides_a_dead_link_for_one_second),
		cmocka_unit_test(an_earlier_release_on_either_side_moves_nothing),
		cmocka_unit_test(a_standby_on_another_segment_stays_ready),
		cmocka_unit_test(a_node_that_is_cut_off_is_the_last_resort),
		cmocka_unit_test(malformed_and_outdated_messages_are_ignored),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
