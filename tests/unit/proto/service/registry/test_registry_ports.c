/* SPDX-License-Identifier: Apache-2.0 */
/* Which ports the other members probe, how often, and what each server keeps of the results.
 * The first three nodes are candidates, and the others only vote. */
#include "proto/base/err.h"
#include "proto/base/evidence.h"
#include "tests/unit/proto/service/registry/registry_fixture.h"

#define CANDIDATES 3
#define VIP        "192.0.2.10"
#define HTTP       {.ip = VIP, .port = 80, .runs_everywhere = true}

static struct world {
	struct report_evidence evidence[CANDIDATES]; /* what each supervisor sends */
	size_t candidates, holder;
	uint64_t token;
	const char *definition;
	enum probe_outcome at_own[CANDIDATES], at_vip[CANDIDATES]; /* PROBE_PENDING: it accepts */
	uint16_t closed_port;                                      /* the two apply only to this one; 0: to all */
	bool is_unplugged[NODES], is_far[NODES];                   /* from the clients' network */
	mono_t sent[CANDIDATES][NODES][PROBE_BURST];               /* to port 80; the oldest first */
	unsigned count;
} w;

static void answer_probe(size_t from, const struct registry_decision *d)
{
	enum probe_outcome outcome = (d->probe.is_serving ? w.at_vip : w.at_own)[from];
	size_t by = 0;

	while (conns[from][by] != d->conn)
		by++;
	if (d->probe.target.port == 80) {
		mono_t *sent = w.sent[from][by];

		assert_true(!sent[0].ns || mono_since_ms(now, sent[0]) > 30000); /* or `ufw limit` would ban it */
		memmove(sent, sent + 1, (PROBE_BURST - 1) * sizeof(*sent));
		sent[PROBE_BURST - 1] = now;
	}
	w.count++;
	if (outcome == PROBE_PENDING || (w.closed_port && w.closed_port != d->probe.target.port))
		outcome = PROBE_ACCEPTED;
	if (w.is_unplugged[from] || w.is_unplugged[by] || w.is_far[by])
		outcome = PROBE_SILENT;
	registry_probed(nodes[from].r, d->name, d->probe.number, outcome, !w.is_far[by]);
}

static void report_all(void)
{
	set_lease(w.holder, w.token, 0);
	for (size_t i = 0; i < w.candidates; i++) {
		struct report report = {.state = w.is_unplugged[i] ? REPORT_NOT_READY : REPORT_STANDBY};

		if (i == w.holder)
			report = (struct report){.state = REPORT_RUNNING, .token = w.token};
		(void)snprintf(report.definition, sizeof(report.definition), "%s", w.definition);
		(void)snprintf(report.summary, sizeof(report.summary), "address " VIP "/24");
		assert_ok(registry_report(nodes[i].r, "web", &report, wall_of(i), now));
		(void)registry_set_evidence(nodes[i].r, "web", &w.evidence[i], wall_of(i), now);
	}
}

static void pass(int seconds)
{
	for (int i = 0; i < seconds; i++) {
		report_all();
		run_for(1000);
	}
}

static void move_to(size_t holder)
{
	w.holder = holder;
	w.token++;
	report_all();
}

static void prepare(size_t candidates, struct probe_target target)
{
	w = (struct world){.candidates = candidates, .token = 10, .definition = "a"};
	on_probe = answer_probe;
	link_all();
	for (size_t i = 0; i < candidates; i++)
		w.evidence[i] = (struct report_evidence){.ports = {{{.target = target}}, 1}, .learns_ports = true};
}

static struct port_proof port_of(size_t candidate, size_t index)
{
	const struct port_proofs *ports = &candidate_at(4, candidate).report->evidence.ports;

	assert_true(index < ports->count);
	return ports->at[index];
}

static bool is_green(void)
{
	return view_at(4).level == REGISTRY_LEVEL_OK;
}

static void a_sound_service_is_proven_and_causes_no_records(void **state)
{
	(void)state;
	prepare(3, (struct probe_target)HTTP);
	pass(2);
	assert_int_equal(view_at(4).reach, REGISTRY_REACH_REACHED);
	assert_int_equal(port_of(1, 0).standby.result, PROOF_PROVEN);
	assert_int_equal(port_of(1, 0).serving.result, PROOF_UNTESTED);
	messages = w.count = 0;
	pass(120);
	assert_int_equal(messages, 0);
	assert_in_range(w.count, 3 * 3 * 9, 3 * 3 * 11);
	assert_true(is_green());
	REPORT(0, .state = REPORT_STARTING, .token = w.token);
	report_all();
	assert_int_equal(view_at(0).reach, REGISTRY_REACH_PENDING);
}

/* The invariant: only the repair ends the warning, and a closed port shows within the promised time. */
static void a_closed_port_outlasts_any_sequence(void **state)
{
	(void)state;
	prepare(3, (struct probe_target)HTTP);
	for (int round = 0; round < 60; round++) {
		const size_t broken = pick(3);

		pass(40 + (int)pick(60));
		assert_true(is_green());
		w.at_own[broken] = w.at_vip[broken] = pick(2) ? PROBE_SILENT : PROBE_REFUSED;
		pass(EVIDENCE_NOTICE_MS / 1000 - 4); /* here, a silent probe takes no time */
		for (int step = 0; step < 20; step++) {
			assert_non_null(candidate_at(4, broken).closed);
			assert_false(is_green());
			assert_int_equal(candidate_at(4, broken).is_last_choice, broken != w.holder);
			switch (pick(4)) {
			case 0: move_to(pick(3)); break;
			case 1: w.definition = pick(2) ? "a" : "b"; break;
			case 2: registry_detach(nodes[pick(3)].r, "web", now); break;
			default: /* a daemon that restarts forgets its last probes */
				pass(1);
				restart(pick(NODES), true);
				memset(w.sent, 0, sizeof(w.sent));
				break;
			}
			pass(1 + (int)(pick(3) * pick(20)));
		}
		w.at_own[broken] = w.at_vip[broken] = PROBE_PENDING;
		move_to(broken);
		pass(40);
		move_to(pick(3));
	}
}

static void a_failure_at_the_virtual_ip_ends_only_there_or_when_it_is_cleared(void **state)
{
	(void)state;
	prepare(2, (struct probe_target)HTTP);
	pass(2);
	w.at_vip[1] = PROBE_SILENT;
	move_to(1);
	assert_int_equal(view_at(1).reach, REGISTRY_REACH_PENDING);
	pass(5);
	assert_int_equal(view_at(4).reach, REGISTRY_REACH_UNREACHABLE);
	move_to(0);
	w.evidence[1].ports.at[0].target.port = 81; /* the check names another port for a while */
	pass(1);
	w.evidence[1].ports.at[0].target.port = 80;
	pass(100);
	assert_int_equal(port_of(1, 0).standby.result, PROOF_PROVEN);
	assert_true(candidate_at(4, 1).is_last_choice);
	assert_ok(registry_clear_failure(nodes[1].r, "web", now));
	assert_int_equal(registry_clear_failure(nodes[1].r, "web", now), P2P_ERR_EXISTS);
	pass(1);
	assert_true(is_green());
}

static void the_fault_of_a_standby_is_not_blamed_on_the_holder(void **state)
{
	(void)state;
	for (int has_witness = 0; has_witness < 2; has_witness++) {
		prepare(2, (struct probe_target)HTTP);
		w.is_far[2] = w.is_far[3] = w.is_far[4] = !has_witness;
		pass(40);
		assert_int_equal(port_of(0, 0).serving.result, PROOF_PROVEN);
		w.is_unplugged[1] = true;
		pass(30);
		assert_int_equal(port_of(0, 0).serving.result, PROOF_UNKNOWN);
		assert_null(candidate_at(4, 0).closed);
		assert_true(candidate_at(4, 1).is_last_choice);
		w.is_unplugged[1] = false;
		for (int i = 0; i < 40; i++) {
			pass(1);
			assert_null(candidate_at(4, 0).closed);
		}
		assert_true(is_green());
	}
}

static void a_port_that_no_server_ever_reached_is_untested(void **state)
{
	(void)state;
	prepare(2, (struct probe_target)HTTP);
	w.at_own[0] = w.at_own[1] = w.at_vip[0] = PROBE_SILENT;
	pass(60);
	assert_true(is_green());
	assert_int_equal(view_at(4).reach, REGISTRY_REACH_UNANSWERED);
	assert_int_equal(port_of(1, 0).standby.result, PROOF_UNTESTED);
}

static void an_explicit_port_fails_at_once_unless_no_observer_is_in_its_network(void **state)
{
	(void)state;
	prepare(2, (struct probe_target){.ip = VIP, .port = 80, .is_explicit = true});
	w.at_vip[0] = PROBE_REFUSED;
	memset(w.is_far, true, sizeof(w.is_far));
	pass(60);
	assert_true(is_green());
	w.is_far[1] = false;
	pass(30);
	assert_int_equal(view_at(4).reach, REGISTRY_REACH_UNREACHABLE);
}

static void a_drill_excuses_a_standby_whose_hook_opens_the_port(void **state)
{
	(void)state;
	prepare(2, (struct probe_target){.ip = VIP, .port = 80, .runs_everywhere = true, .opens_late = true});
	w.at_own[1] = PROBE_SILENT;
	pass(30);
	assert_true(candidate_at(4, 1).is_last_choice);
	move_to(1);
	pass(6);
	move_to(0);
	pass(100);
	assert_true(is_green());
}

static void a_port_of_the_clients_is_probed_on_a_standby_that_refuses_another(void **state)
{
	(void)state;
	prepare(2, (struct probe_target){.ip = VIP, .port = 80});
	w.evidence[0].ports.at[w.evidence[0].ports.count++].target =
		(struct probe_target){.ip = VIP, .port = 443, .is_seen = true};
	w.at_own[1] = PROBE_REFUSED; /* its application is stopped */
	pass(30);
	assert_true(is_green());
	w.closed_port = 443;
	w.at_own[1] = PROBE_SILENT;
	pass(40);
	assert_int_equal(candidate_at(4, 1).closed->target.port, 443);
	w.evidence[0].ports.count = 1; /* the holder's supervisor has restarted */
	pass(40);
	assert_true(candidate_at(4, 1).is_last_choice);
	assert_ok(registry_clear_failure(nodes[1].r, "web", now)); /* it does not need that port */
	pass(60);
	assert_true(is_green());
}

static void a_port_of_the_clients_must_open_on_the_next_holder_until_it_is_cleared(void **state)
{
	(void)state;
	prepare(2, (struct probe_target){.ip = VIP, .port = 80});
	w.evidence[0].ports.at[w.evidence[0].ports.count++].target =
		(struct probe_target){.ip = VIP, .port = 443, .is_seen = true};
	w.closed_port = 443;
	w.at_vip[1] = PROBE_REFUSED;
	pass(10);
	move_to(1);
	pass(60);
	assert_int_equal(view_at(4).reach, REGISTRY_REACH_UNREACHABLE);
	move_to(0);
	pass(60);
	assert_true(candidate_at(4, 1).is_last_choice);
	w.at_vip[0] = PROBE_REFUSED;
	w.evidence[0].ports.count = 1;
	pass(30);
	assert_int_equal(view_at(4).reach, REGISTRY_REACH_UNREACHABLE);
	assert_ok(registry_clear_failure(nodes[0].r, "web", now));
	pass(10);
	assert_true(is_green());
	assert_int_equal(candidate_at(4, 0).report->evidence.ports.count, 1);
	assert_int_equal(candidate_at(4, 1).report->evidence.ports.count, 1);
}

static void a_new_number_for_the_virtual_ip_repairs_nothing(void **state)
{
	(void)state;
	prepare(2, (struct probe_target){.ip = VIP, .port = 80});
	pass(2);
	w.at_vip[1] = PROBE_SILENT;
	move_to(1);
	pass(10);
	move_to(0);
	w.evidence[0].ports.at[0].target.ip[9] = w.evidence[1].ports.at[0].target.ip[9] = '1';
	pass(60);
	assert_string_equal(candidate_at(4, 1).closed->target.ip, "192.0.2.11");
}

static void the_limit_delays_no_move_of_a_sound_service(void **state)
{
	(void)state;
	prepare(2, (struct probe_target)HTTP);
	pass(2);
	for (size_t i = 1; i < 40; i++) {
		move_to(i % 2);
		run_for(200);
		assert_int_equal(view_at(4).reach, REGISTRY_REACH_REACHED);
	}
}

static void a_port_that_closes_just_after_a_start_shows_in_time(void **state)
{
	(void)state;
	prepare(2, (struct probe_target)HTTP);
	w.holder = NODES;
	for (int i = 0; i < 4; i++) {
		pass(1);
		REPORT(0, .state = REPORT_NOT_READY);
		run_for(100);
	}
	move_to(0);
	pass(1);
	w.at_own[0] = w.at_vip[0] = PROBE_SILENT;
	pass(15);
	assert_int_equal(view_at(4).reach, REGISTRY_REACH_UNREACHABLE);
}

static void an_observer_that_may_be_banned_pauses(void **state)
{
	struct probe_look look = {.asked_at = {NS_PER_SEC}};

	(void)state;
	probe_note(&look, PROBE_ACCEPTED, true);
	probe_note(&look, PROBE_REFUSED, true);
	assert_int_equal(look.result, PROBE_ACCEPTED);
	probe_note(&look, PROBE_REFUSED, true);
	assert_int_equal(look.result, PROBE_REFUSED);
	assert_true(mono_since_ms(probe_find_due(&look, EVIDENCE_PROBE_INTERVAL_MS), look.asked_at) > 30000);
}

static void a_failed_check_explains_a_port_that_has_just_closed(void **state)
{
	(void)state;
	for (int round = 0; round < 3; round++) {
		const bool has_worked = round != 1, has_passed_since = round == 2;

		prepare(2, (struct probe_target)HTTP);
		w.evidence[0].check_interval_ms = has_passed_since ? 1000 : 20000;
		(void)registry_clear_failure(nodes[0].r, "web", now);
		w.token += 10 * (uint64_t)round;
		w.at_vip[0] = has_worked ? PROBE_PENDING : PROBE_REFUSED;
		pass(5);
		w.at_vip[0] = PROBE_REFUSED;
		pass(18);
		assert_false(is_green());
		REPORT(0, .state = REPORT_FAILING, .token = w.token);
		move_to(1);
		pass(40);
		assert_int_equal(is_green(), has_worked && !has_passed_since);
	}
}

static void a_standby_that_was_always_closed_fails_unless_its_port_may_open_late(void **state)
{
	(void)state;
	for (int i = 0; i < 4; i++) {
		const bool opens_late = i & 1, listens_only_on_virtual_ip = i & 2;

		prepare(2, (struct probe_target){.ip = VIP, .port = (uint16_t)(81 + i), .opens_late = opens_late});
		w.token += (uint64_t)i;
		w.at_own[0] = listens_only_on_virtual_ip ? PROBE_REFUSED : PROBE_ACCEPTED;
		w.at_own[1] = PROBE_SILENT;
		pass(30);
		assert_int_equal(is_green(), opens_late);
		(void)registry_clear_failure(nodes[1].r, "web", now);
	}
}

static void a_port_that_the_holder_only_refuses_is_not_expected_on_a_standby(void **state)
{
	(void)state;
	prepare(2, (struct probe_target){.ip = VIP, .port = 80});
	w.at_own[0] = w.at_vip[0] = PROBE_REFUSED;
	w.at_own[1] = PROBE_SILENT;
	pass(60);
	assert_true(is_green());
}

static void one_observer_that_gets_through_ends_a_failure(void **state)
{
	(void)state;
	prepare(2, (struct probe_target)HTTP);
	pass(2);
	w.at_own[1] = PROBE_SILENT;
	pass(30);
	assert_true(candidate_at(4, 1).is_last_choice);
	w.is_unplugged[2] = true;
	move_to(1);
	pass(30);
	assert_int_equal(port_of(1, 0).serving.result, PROOF_UNKNOWN);
	assert_null(candidate_at(4, 1).closed);
}

static void a_service_that_is_added_again_is_probed_anew(void **state)
{
	(void)state;
	prepare(2, (struct probe_target)HTTP);
	pass(2);
	for (size_t i = 0; i < 2; i++) {
		registry_detach(nodes[i].r, "web", now);
		assert_ok(registry_forget(nodes[i].r, "web", NULL, wall_of(i), now));
		run_for(100);
	}
	w.at_own[0] = w.at_own[1] = w.at_vip[0] = PROBE_SILENT;
	w.token++;
	pass(60);
	assert_true(is_green());
}

static void the_holder_of_a_paused_service_may_close_its_port(void **state)
{
	(void)state;
	prepare(2, (struct probe_target)HTTP);
	pass(2);
	assert_ok(registry_pause(nodes[4].r, "web", true, NULL, wall_of(4), now));
	w.at_own[0] = w.at_vip[0] = PROBE_REFUSED;
	pass(60);
	assert_null(candidate_at(4, 0).closed);
	assert_ok(registry_pause(nodes[4].r, "web", false, NULL, wall_of(4), now));
	pass(30);
	assert_int_equal(view_at(4).reach, REGISTRY_REACH_UNREACHABLE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_sound_service_is_proven_and_causes_no_records),
		TEST(a_closed_port_outlasts_any_sequence),
		TEST(a_failure_at_the_virtual_ip_ends_only_there_or_when_it_is_cleared),
		TEST(the_fault_of_a_standby_is_not_blamed_on_the_holder),
		TEST(a_port_that_no_server_ever_reached_is_untested),
		TEST(an_explicit_port_fails_at_once_unless_no_observer_is_in_its_network),
		TEST(a_drill_excuses_a_standby_whose_hook_opens_the_port),
		TEST(a_port_of_the_clients_is_probed_on_a_standby_that_refuses_another),
		TEST(a_port_of_the_clients_must_open_on_the_next_holder_until_it_is_cleared),
		TEST(a_new_number_for_the_virtual_ip_repairs_nothing),
		TEST(the_limit_delays_no_move_of_a_sound_service),
		TEST(a_port_that_closes_just_after_a_start_shows_in_time),
		TEST(an_observer_that_may_be_banned_pauses),
		TEST(a_failed_check_explains_a_port_that_has_just_closed),
		TEST(a_standby_that_was_always_closed_fails_unless_its_port_may_open_late),
		TEST(a_port_that_the_holder_only_refuses_is_not_expected_on_a_standby),
		TEST(one_observer_that_gets_through_ends_a_failure),
		TEST(a_service_that_is_added_again_is_probed_anew),
		TEST(the_holder_of_a_paused_service_may_close_its_port),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
