/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/service_sim.h"

#include <stdio.h>
#include <string.h>

#include "tests/lib/lease_sim_events.h"
#include "tests/lib/p2ptest.h"

#define MAC_OF(node) ((const uint8_t[TIEBREAKER_MAC_SIZE]){[5] = (uint8_t)((node) + 1)})

static mono_t read_clock(const struct service_sim *c, unsigned i)
{
	return sim_mono(c->s, &c->s->nodes[i]);
}

static bool answers(const struct service_sim *c, unsigned i, unsigned name)
{
	const struct sim_supervisor *v = &c->supervisors[i][name];

	return v->has_address && mono_before(read_clock(c, i), v->kill_at);
}

int service_sim_find_holder(const struct service_sim *c, unsigned name)
{
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (answers(c, i, name))
			return (int)i;
	return -1;
}

/* ---- actions ---- */

static void send_round(struct service_sim *c, unsigned i, unsigned name, const struct tiebreaker_decision *round)
{
	const struct sim_supervisor *v = &c->supervisors[i][name];
	struct tiebreaker *own = candidate_get_tiebreaker(v->candidate);
	bool is_repetition = round->kind == TIEBREAKER_ASK_AGAIN;

	for (unsigned k = 0; k < SIM_NODES && !is_repetition; k++) {
		const struct sim_supervisor *other = &c->supervisors[k][name];

		if (k != i && other->opts.has_tiebreaker)
			tiebreaker_hear_note(
				candidate_get_tiebreaker(other->candidate), MAC_OF(i), &round->note, read_clock(c, k));
		if (k != i && answers(c, k, name))
			tiebreaker_hear_owner(own, MAC_OF(k), read_clock(c, i));
	}
	if ((is_repetition || round->asks_tiebreaker) && !v->misses_tiebreaker)
		tiebreaker_hear_reply(own);
}

static void perform_action(struct service_sim *c, unsigned i, unsigned name, const struct candidate_action *a)
{
	struct sim_supervisor *v = &c->supervisors[i][name];

	if (a->kind == CANDIDATE_START && service_sim_find_holder(c, name) >= 0)
		sim_fail(c->s, "%s starts on n%u while it runs on n%d", sim_names[name], i,
			service_sim_find_holder(c, name));
	if (a->kind == CANDIDATE_START || a->kind == CANDIDATE_STOP) {
		v->has_address = a->kind == CANDIDATE_START;
		c->starts += v->has_address;
		sim_note(i, "%s the service %s", v->has_address ? "starts" : "stops", sim_names[name]);
		candidate_set_resource(v->candidate, 0, v->has_address ? RESOURCE_RUNNING : RESOURCE_STOPPED, true, "");
	} else if (a->kind == CANDIDATE_RUN_CHECK) {
		candidate_finish_check(
			v->candidate, a->index, false, v->fails_check || v->is_copy_behind ? "fault" : NULL);
	} else if (a->kind == CANDIDATE_SET_DEADLINES) {
		v->kill_at = a->grant.kill_at;
	} else if (a->kind == CANDIDATE_RELEASE) {
		if (a->text)
			c->s->nodes[i].clients[name].successor = c->s->nodes[a->text[0] - '0'].id;
		v->has_lease = false;
		sim_leave(c->s, i, name);
	} else if (a->kind == CANDIDATE_SEND_ROUND) {
		send_round(c, i, name, a->round);
	} else if (a->kind == CANDIDATE_REPORT_CLAIM) {
		v->has_reported &= strcmp(v->claim, a->text) == 0;
		(void)snprintf(v->claim, sizeof(v->claim), "%s", a->text);
	}
}

static void perform_actions(struct service_sim *c, unsigned i, unsigned name)
{
	struct candidate_action a;

	while (candidate_next(c->supervisors[i][name].candidate, read_clock(c, i), &a))
		perform_action(c, i, name, &a);
}

/* ---- facts from the daemon ---- */

static void update_view(struct service_sim *c, unsigned i, unsigned name, const struct registry *r)
{
	static struct candidate_view view;
	const mono_t now = read_clock(c, i);
	const bool has_summary = c->supervisors[i][name].opts.summary != NULL;
	struct registry_candidate peer;
	struct registry_view service;
	char loss[RESOURCE_LIST_LOSS_SIZE];

	if (!registry_get(r, sim_names[name], now, &service))
		return;
	view.policy.count = 0;
	view.policy.is_catching_up = !c->polls && registry_is_catching_up(r);
	view.policy.lacks_resources = has_summary && registry_find_loss(r, sim_names[name], &c->s->nodes[i].id, loss);
	view.policy.is_paused = service.is_paused;
	view.policy.order = (struct policy_order){service.order, service.restart_token, service.is_stopped};
	for (unsigned k = 0; k < SIM_NODES; k++) {
		if (k == i || !registry_find_candidate(r, sim_names[name], &c->s->nodes[k].id, now, &peer) ||
			!peer.is_online)
			continue;
		view.claims[view.policy.count] =
			json_string_value(json_object_get(peer.report->details, REPORT_CLAIM_KEY));
		view.policy.peers[view.policy.count++] = (struct policy_peer){.id = {(char)('0' + k)},
			.state = peer.state,
			.priority = (int)peer.report->priority,
			.ready_since = mono_add_ms(now, -peer.ready_ms),
			.is_holder = peer_id_eq(&peer.peer, &service.holder),
			.lacks_resources = has_summary && registry_find_loss(r, sim_names[name], &peer.peer, loss),
			.lacks_order = peer.report->order < service.order,
			.token = peer.report->token};
	}
	candidate_set_view(c->supervisors[i][name].candidate, &view, now);
}

static void pass_event(struct service_sim *c, unsigned i, unsigned name, struct candidate_lease_event e)
{
	candidate_handle_lease(c->supervisors[i][name].candidate, &e, read_clock(c, i));
	perform_actions(c, i, name);
}

static void update_lease(struct service_sim *c, unsigned i, unsigned name)
{
	const struct sim_client *client = &c->s->nodes[i].clients[name];
	bool is_granted = client->state == CLIENT_RUNNING || client->state == CLIENT_STOPPING;
	struct sim_supervisor *v = &c->supervisors[i][name];
	struct leases_view lease = sim_view(c->s, i, name);

	if (is_granted && lease.state == LEASES_HELD) {
		v->has_lease = true;
		v->lease_end = mono_add_ms(read_clock(c, i), lease.hard_ms);
		pass_event(c, i, name, sim_describe_grant(client, &lease, read_clock(c, i)));
		if (client->state == CLIENT_STOPPING)
			pass_event(c, i, name, sim_describe_handover(client, c->s->nodes[i].is_drained));
	} else if (client->state == CLIENT_RUNNING) { /* a restarted daemon is still resuming the lease */
		return;
	} else if (v->has_lease) {
		pass_event(c, i, name, sim_describe_loss(v->lease_end, read_clock(c, i)));
	} else if (is_granted) {
		sim_leave(c->s, i, name);
	} else if (client->state == CLIENT_WAITING && !c->polls) {
		pass_event(c, i, name, sim_describe_waiting(&lease));
	}
}

/* ---- requests to the daemon ---- */

static void request_lease(struct service_sim *c, unsigned i, unsigned name)
{
	const struct sim_supervisor *v = &c->supervisors[i][name];
	const struct sim_client *client = &c->s->nodes[i].clients[name];
	const struct leases_want want = {.term_ms = v->opts.term_ms,
		.margin_ms = lease_default_margin_ms(v->opts.term_ms),
		.priority = v->opts.priority};
	bool competes = candidate_status(v->candidate)->competes;

	if (competes && client->state == CLIENT_IDLE && !v->has_lease)
		sim_take(c->s, i, name, want, false);
	else if (!competes && client->state == CLIENT_WAITING)
		sim_leave(c->s, i, name);
}

static bool is_reported(const struct sim_supervisor *v, const struct candidate_status *s)
{
	return v->has_reported && s->policy->state == v->reported.state && s->policy->token == v->reported.token &&
	       s->policy->order == v->reported.order &&
	       s->tiebreaker.is_unreachable == v->reported_tiebreaker.is_unreachable &&
	       s->tiebreaker.has_rival == v->reported_tiebreaker.has_rival;
}

static json_t *describe_details(const struct sim_supervisor *v, const struct tiebreaker_status *t)
{
	if (v->copy[0])
		return json_pack("{s:s}", PG_STATUS_KEY, v->copy);
	if (!v->opts.has_tiebreaker)
		return NULL;
	return json_pack("{s:s, s:s*, s:s*, s:s*}", REPORT_TIEBREAKER_KEY, "192.0.2.1", REPORT_TIEBREAKER_SILENT_KEY,
		t->is_unreachable ? "true" : NULL, REPORT_CLAIM_KEY, v->claim[0] ? v->claim : NULL,
		REPORT_SERVED_BY_KEY, t->has_rival && !v->claim[0] ? "00:00:5e:00:53:01" : NULL);
}

static void report_status(struct service_sim *c, unsigned i, unsigned name)
{
	struct sim_supervisor *v = &c->supervisors[i][name];
	const struct candidate_status *status = candidate_status(v->candidate);
	struct report report;

	if (is_reported(v, status))
		return;
	v->has_reported = true;
	v->reported = *status->policy;
	v->reported_tiebreaker = status->tiebreaker;
	report = (struct report){.state = v->reported.state,
		.priority = (uint64_t)v->opts.priority,
		.term_ms = (uint64_t)v->opts.term_ms,
		.token = v->reported.token,
		.has_order = true,
		.order = v->reported.order,
		.cause = v->reported.cause,
		.cause_token = v->reported.cause_token,
		.details = describe_details(v, &status->tiebreaker)};
	memcpy(report.reason, v->reported.reason, sizeof(report.reason));
	(void)snprintf(report.summary, sizeof(report.summary), "%s", v->opts.summary ? v->opts.summary : "");
	memcpy(report.definition, report.summary, sizeof(report.definition) - 1); /* in place of a hash */
	sim_report(c->s, i, name, &report);
	json_decref(report.details);
	c->s->nodes[i].has_registry_changed = true; /* the reply to a report is a view */
}

/* ---- machines ---- */

static void end_supervisor(struct service_sim *c, unsigned i, unsigned name)
{
	sim_leave(c->s, i, name);
	if (c->s->nodes[i].registry)
		registry_detach(c->s->nodes[i].registry, sim_names[name], read_clock(c, i));
	c->s->nodes[i].is_registry_due = true;
	candidate_free(c->supervisors[i][name].candidate);
	c->supervisors[i][name] = (struct sim_supervisor){0};
}

static void step_machine(struct service_sim *c, unsigned i)
{
	struct sim_node *n = &c->s->nodes[i];
	const struct registry *r = n->registry;
	bool has_news;

	if (r && (c->polls || n->is_registry_due))
		(void)sim_read_registry(c->s, i);
	has_news = c->polls || n->has_registry_changed;
	n->has_registry_changed = false;
	for (unsigned name = 0; name < c->count; name++) {
		const struct sim_supervisor *v = &c->supervisors[i][name];

		if (!v->candidate)
			continue;
		if (r && has_news)
			update_view(c, i, name, r);
		if (r)
			update_lease(c, i, name);
		candidate_begin_turn(v->candidate);
		perform_actions(c, i, name);
		if (r) {
			request_lease(c, i, name);
			report_status(c, i, name);
		}
		if (v->is_exiting && candidate_status(v->candidate)->policy->state == REPORT_STOPPED)
			end_supervisor(c, i, name);
	}
}

void service_sim_step(struct service_sim *c)
{
	sim_run(c->s, SERVICE_SIM_STEP_MS);
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (!c->s->nodes[i].is_frozen)
			step_machine(c, i);
	if (c->s->violation[0])
		fail();
}

void service_sim_start_daemon(struct service_sim *c, unsigned node)
{
	if (c->s->nodes[node].leases)
		return;
	sim_start(c->s, node);
	for (unsigned name = 0; name < c->count; name++)
		c->supervisors[node][name].has_reported = false; /* it repeats its report when it reconnects */
}

void service_sim_start_supervisor(
	struct service_sim *c, unsigned node, unsigned name, const struct sim_supervisor_opts *o)
{
	struct sim_supervisor *v = &c->supervisors[node][name];
	const struct policy_opts policy = {.resources = {{POLICY_ADDRESS, "address"}},
		.checks = {{o->check, "check"}},
		.resource_count = 1,
		.check_count = 1,
		.health = {500, 2, 2},
		.term_ms = o->term_ms,
		.priority = o->priority,
		.start_timeout_ms = 3000};

	if (v->candidate)
		return;
	v->opts = *o;
	v->candidate = candidate_new(
		&(struct candidate_opts){.policy = &policy, .has_tiebreaker = o->has_tiebreaker}, read_clock(c, node));
	candidate_set_resource(v->candidate, 0, RESOURCE_STOPPED, true, "");
	if (o->has_tiebreaker)
		tiebreaker_set_mac(candidate_get_tiebreaker(v->candidate), MAC_OF(node));
	c->s->nodes[node].clients[name].is_external = true;
}

void service_sim_stop_supervisor(struct service_sim *c, unsigned node, unsigned name)
{
	struct sim_supervisor *v = &c->supervisors[node][name];

	if (!v->candidate)
		return;
	sim_note(node, "stops the supervisor of %s", sim_names[name]);
	v->is_exiting = true;
	candidate_shut_down(v->candidate);
}

void service_sim_power_off(struct service_sim *c, unsigned node)
{
	sim_power_off(c->s, node);
	for (unsigned name = 0; name < c->count; name++)
		end_supervisor(c, node, name);
}

void service_sim_set_copy(struct sim_supervisor *v, const struct pg_status *status, bool is_behind)
{
	char line[PG_STATUS_SIZE] = "";

	pg_status_encode(status, line);
	v->has_reported &= strcmp(line, v->copy) == 0;
	memcpy(v->copy, line, sizeof(line));
	v->is_copy_behind = is_behind;
}

void service_sim_deinit(struct service_sim *c)
{
	for (unsigned i = 0; i < SIM_NODES; i++)
		for (unsigned name = 0; name < c->count; name++)
			candidate_free(c->supervisors[i][name].candidate);
}
