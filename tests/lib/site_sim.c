/* SPDX-License-Identifier: Apache-2.0 */
/* The supervisors, the power and the invariants. */
#include "tests/lib/site_sim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "tests/lib/lease_sim_events.h"
#include "tests/lib/p2ptest.h"

struct site *site;

mono_t site_read_clock(unsigned i)
{
	return sim_mono(site->s, &site->s->nodes[i]);
}

bool site_answers(unsigned i)
{
	return site->machines[i].has_address && mono_before(site_read_clock(i), site->machines[i].kill_at);
}

int site_find_owner(void)
{
	int owner = -1, count = 0;

	for (unsigned i = 0; i < site->count; i++)
		if (site_answers(i)) {
			owner = (int)i;
			count++;
		}
	return count == 1 ? owner : -1;
}

/* ---- one supervisor ---- */

/* As the registry does. */
static enum report_state correct_state(const struct sim_report *r, bool is_holder, uint64_t lease_token)
{
	if (!r->token || r->token > lease_token || r->state == REPORT_STOPPING)
		return r->state;
	return is_holder && r->token == lease_token ? r->state : REPORT_NOT_READY;
}

static void read_view(unsigned i, const struct leases_view *lease)
{
	static struct candidate_view whole;
	struct policy_view *view = &whole.policy;
	struct machine *m = &site->machines[i];

	view->count = 0;
	view->order = m->order;
	view->is_catching_up = true;
	for (unsigned k = 0; k < site->count; k++) {
		const struct member *known = &m->members[k];
		bool is_holder = peer_id_eq(&site->s->nodes[k].id, &lease->holder);

		if (site->now_ms >= known->online_until_ms)
			continue;
		view->is_catching_up &= !known->has_sent_records;
		whole.claims[view->count] = known->report.claim;
		view->peers[view->count++] = (struct policy_peer){.id = {(char)('0' + k)},
			.state = correct_state(&known->report, is_holder, lease->token),
			.priority = site->machines[k].priority,
			.is_holder = is_holder,
			.token = known->report.token};
	}
	candidate_set_view(m->candidate, &whole, site_read_clock(i));
}

static void send_report(unsigned i)
{
	struct machine *m = &site->machines[i];

	m->report.state = m->status->state;
	m->report.token = m->status->token;
	if (!m->omits_claims)
		memcpy(m->report.claim, m->claim, sizeof(m->claim));
}

static void release_lease(unsigned i)
{
	site->machines[i].has_lease = false;
	site->machines[i].lease_end = MONO_ZERO;
	sim_leave(site->s, i, 0);
}

static void check_note(unsigned i, const struct tiebreaker_note *note)
{
	const struct machine *m = &site->machines[i];

	if (note->role < TIEBREAKER_SERVING || !m->has_address)
		return;
	if (mono_reached(mono_max(m->kill_at, m->lease_end), site_read_clock(i)))
		sim_fail(site->s, "n%u announces a claim that has expired", i);
}

static void perform_action(unsigned i, const struct candidate_action *a)
{
	struct machine *m = &site->machines[i];

	if (a->kind == CANDIDATE_START || a->kind == CANDIDATE_STOP) {
		m->has_address = a->kind == CANDIDATE_START;
		site->starts += m->has_address;
		sim_note(i, "%s the address", m->has_address ? "adds" : "removes");
		candidate_set_resource(m->candidate, 0, m->has_address ? RESOURCE_RUNNING : RESOURCE_STOPPED, true, "");
	} else if (a->kind == CANDIDATE_SET_DEADLINES) {
		m->kill_at = a->grant.kill_at;
	} else if (a->kind == CANDIDATE_CONFIRM_DEADLINES && mono_before(m->lease_end, m->kill_at)) {
		sim_fail(site->s, "n%u confirms a deadline that its fence does not have", i);
	} else if (a->kind == CANDIDATE_RUN_CHECK) {
		candidate_finish_check(m->candidate, a->index, false, m->fails_check ? "fault" : NULL);
	} else if (a->kind == CANDIDATE_RELEASE) {
		release_lease(i);
	} else if (a->kind == CANDIDATE_SEND_ROUND && a->round->kind == TIEBREAKER_ASK_AGAIN) {
		site_ask_tiebreaker(i);
	} else if (a->kind == CANDIDATE_SEND_ROUND) {
		check_note(i, &a->round->note);
		site_send_round(i, a->round);
	} else if (a->kind == CANDIDATE_REPORT_CLAIM) {
		(void)snprintf(m->claim, sizeof(m->claim), "%s", a->text);
	}
}

static void perform_actions(unsigned i)
{
	const mono_t now = site_read_clock(i);
	struct candidate_action a;

	for (unsigned count = 0; candidate_next(site->machines[i].candidate, now, &a); count++) {
		assert_true(count < 100);
		perform_action(i, &a);
	}
}

static void pass_event(unsigned i, struct candidate_lease_event e)
{
	candidate_handle_lease(site->machines[i].candidate, &e, site_read_clock(i));
	perform_actions(i);
}

static void read_daemon(unsigned i)
{
	const struct sim_client *client = &site->s->nodes[i].clients[0];
	struct machine *m = &site->machines[i];
	struct leases_view lease = sim_view(site->s, i, 0);
	mono_t now = site_read_clock(i);

	read_view(i, &lease);
	if (client->state == CLIENT_RUNNING && lease.state == LEASES_HELD) {
		m->has_lease = true;
		m->lease_end = mono_add_ms(now, lease.hard_ms);
		pass_event(i, sim_describe_grant(client, &lease, now));
	} else if (client->state == CLIENT_WAITING) {
		pass_event(i, sim_describe_waiting(&lease));
	} else if (client->state != CLIENT_RUNNING && m->has_lease) {
		pass_event(i, sim_describe_loss(m->lease_end, now));
	} else if (client->state == CLIENT_STOPPING) {
		sim_leave(site->s, i, 0);
	}
}

static void step_machine(unsigned i)
{
	struct machine *m = &site->machines[i];
	const struct sim_client *client = &site->s->nodes[i].clients[0];
	bool competes;

	if (site->s->nodes[i].leases)
		read_daemon(i);
	else
		pass_event(i, (struct candidate_lease_event){.kind = CANDIDATE_LEASE_DISCONNECTED});
	site_receive_frames(i);
	candidate_begin_turn(m->candidate);
	perform_actions(i);
	assert_true(mono_before(site_read_clock(i), candidate_deadline(m->candidate)));
	if (site->s->nodes[i].leases)
		send_report(i);
	competes = candidate_status(m->candidate)->competes && site->now_ms >= m->asks_from_ms;
	if (competes && site->s->nodes[i].leases && client->state == CLIENT_IDLE && !m->has_lease)
		sim_take(site->s, i, 0, (struct leases_want){.term_ms = TERM_MS, .margin_ms = 10}, false);
	else if (!competes && client->state == CLIENT_WAITING)
		sim_leave(site->s, i, 0);
}

/* ---- the site ---- */

static void check_two_owners(unsigned i, unsigned k)
{
	bool is_new = !site->machines[i].has_answered || !site->machines[k].has_answered;
	int64_t contact_ms = site_measure_contact_ms(i, k);

	if (contact_ms > (is_new ? TERM_MS * 4 / 10 : TERM_MS * 13 / 10))
		sim_fail(site->s, "n%u and n%u %s, and have been in contact for %lld ms", k, i,
			is_new ? "begin to answer together" : "still answer", (long long)contact_ms);
}

static void check_invariants(void)
{
	unsigned owners = 0;

	for (unsigned i = 0; i < site->count; i++) {
		const struct machine *m = &site->machines[i];

		if (!site_answers(i))
			continue;
		owners++;
		if (mono_reached(m->lease_end, site_read_clock(i)) && site->now_ms - m->reply_ms > TERM_MS)
			sim_fail(site->s, "n%u answers without a lease and without the tiebreaker", i);
		for (unsigned k = 0; k < i; k++)
			if (site_answers(k))
				check_two_owners(i, k);
	}
	for (unsigned i = 0; i < site->count; i++)
		site->machines[i].has_answered = site_answers(i);
	site->gap_ms += owners == 0 ? STEP_MS : 0;
	site->overlap_ms += owners > 1 ? STEP_MS : 0;
	assert_string_equal(site->s->violation, "");
}

static void trace_faults(void)
{
	static const char *const dead[PORTS] = {"dead port", "dead second port", "dead backend port"};
	static const char *const sides[PORTS] = {"side of the port", "side of the second port", "side of the backend port"};

	sim_watch_number(SIM_NETWORK, "frame loss in percent", site->loss_percent);
	sim_watch_number(SIM_NETWORK, "mask of the sides that reach the tiebreaker", site->sides_with_tiebreaker);
	sim_watch_number(SIM_NETWORK, "requests for the tiebreaker that will be lost", site->lost_requests);
	sim_watch_fault(SIM_NETWORK, "the switch strips notes", site->strips_notes);
	for (unsigned i = 0; i < site->count; i++) {
		const struct machine *m = &site->machines[i];

		sim_watch_fault(i, "failing check", m->fails_check);
		sim_watch_fault(i, "stalled supervisor", m->is_stalled);
		for (unsigned k = 0; k < PORTS; k++) {
			sim_watch_fault(i, dead[k], m->ports[k].is_dead);
			sim_watch_number(i, sides[k], m->ports[k].side);
		}
	}
}

void site_run(int64_t ms)
{
	trace_faults();
	for (; ms > 0; ms -= STEP_MS) {
		site_update_links();
		sim_run(site->s, STEP_MS);
		site->now_ms += STEP_MS;
		site_carry_reports();
		for (unsigned i = 0; i < site->count; i++)
			if (site->machines[i].candidate && !site->s->nodes[i].is_frozen &&
				!site->machines[i].is_stalled)
				step_machine(i);
		check_invariants();
	}
}

void site_power_on(unsigned i)
{
	struct machine *m = &site->machines[i];
	struct policy_opts o;

	site->s->nodes[i].is_frozen = m->is_stalled = false;
	sim_start(site->s, i);
	site->s->nodes[i].clients[0].is_external = true;
	if (m->candidate)
		return;
	o = (struct policy_opts){.resources = {{POLICY_ADDRESS, "address"}},
		.checks = {{POLICY_EVERYWHERE, "check"}},
		.resource_count = 1,
		.check_count = 1,
		.health = {100, 2, 2},
		.term_ms = TERM_MS,
		.start_timeout_ms = 3000,
		.failback_ms = site->has_failback ? FAILBACK_MS : 0,
		.priority = m->priority};
	m->candidate =
		candidate_new(&(struct candidate_opts){.policy = &o, .has_tiebreaker = true}, site_read_clock(i));
	m->status = candidate_status(m->candidate)->policy;
	m->tiebreaker = candidate_get_tiebreaker(m->candidate);
	candidate_set_resource(m->candidate, 0, RESOURCE_STOPPED, true, "");
	tiebreaker_set_mac(m->tiebreaker, (const uint8_t[TIEBREAKER_MAC_SIZE]){[5] = (uint8_t)(i + 1)});
}

void site_power_off(unsigned i)
{
	struct machine *m = &site->machines[i];

	site->s->nodes[i].is_frozen = false;
	sim_power_off(site->s, i);
	sim_leave(site->s, i, 0);
	candidate_free(m->candidate);
	*m = (struct machine){.priority = m->priority,
		.ports = {m->ports[PORT_ADDRESS], m->ports[PORT_SECOND], m->ports[PORT_BACKEND]},
		.has_second_port = m->has_second_port};
}

int site_end(void **state)
{
	(void)state;
	if (!site)
		return 0;
	for (unsigned i = 0; i < site->count; i++)
		candidate_free(site->machines[i].candidate);
	sim_free(site->s);
	free(site);
	site = NULL;
	return 0;
}

void site_reset_counts(void)
{
	site->gap_ms = site->overlap_ms = 0;
	site->starts = site->busy_rounds = 0;
}

void site_expect_undisturbed_service(void)
{
	if (site->gap_ms || site->overlap_ms || site->starts)
		sim_fail(site->s, "the service was disturbed: a gap of %lld ms, two owners for %lld ms, and %u starts",
			(long long)site->gap_ms, (long long)site->overlap_ms, site->starts);
}

void site_expect_leased_owner(void)
{
	assert_true(site_find_owner() >= 0);
	assert_true(site->machines[site_find_owner()].status->token != 0);
}

unsigned site_start(uint64_t seed, unsigned count, int priority_step)
{
	(void)site_end(NULL);
	site = xcalloc(1, sizeof(*site));
	site->s = sim_new(seed, NODE(count) - 1);
	site->count = count;
	site->cluster_segments = 1u << SEGMENT_BACKEND;
	site->shares_idle_rounds = sim_random(site->s, 2);
	site->sides_with_tiebreaker = NODE(0);
	sim_run(site->s, 3000);
	for (unsigned i = 0; i < count; i++) {
		site->machines[i].priority = (int)i * priority_step;
		site_power_on(i);
	}
	site_run(2000 + (int64_t)sim_random(site->s, 1000));
	site_expect_leased_owner();
	site_reset_counts();
	return (unsigned)site_find_owner();
}

void site_cut_cluster(void)
{
	for (unsigned i = 0; i < site->count; i++)
		site_partition(NODE(i));
}

void site_repair_cluster(void)
{
	site_heal();
	site->s->loss_percent = 0;
	for (unsigned i = 0; i < site->count; i++)
		site_power_on(i);
}

void site_repair(void)
{
	site_repair_cluster();
	site->loss_percent = 0;
	site->sides_with_tiebreaker = NODE(0);
	for (unsigned i = 0; i < site->count; i++) {
		memset(site->machines[i].ports, 0, sizeof(site->machines[i].ports));
		site->machines[i].fails_check = false;
	}
}
