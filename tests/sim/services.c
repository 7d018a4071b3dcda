/* SPDX-License-Identifier: Apache-2.0 */
/* services.c: the failover policy on the real lease module, under random options and faults. Resources never run on two
 * nodes at once, and they start in order. If a candidate could run the service, it runs within the time that
 * failover-rules.md states. A working holder stops only for another node. A node that fails a required
 * check does not have the service. Each node has run its hook successfully for its present state, or says that
 * it has not. If that hook sets a role, a node whose application has restarted is no standby until it has run again.
 *
 * Three of four members are candidates. Each sees the others' reports late, and keeps stale ones during a partition. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/hook_sim.h"
#include "tests/lib/lease_sim_events.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#define SEEDS       100
#define FAULTS      40 /* in each cluster */
#define MEMBERS     4
#define CANDIDATES  3
#define RESOURCES   2
#define STEP_MS     20
#define OFFLINE_MS  3000 /* until a silent member is declared dead */
#define RECOVERY_MS (POLICY_BACKOFF_MS_MAX + 60000)
#define ACTION_MS   300  /* the longest start or stop of a resource */
#define CRASH_MS    1000 /* the longest life of a resource that crashes */
#define TURN_MS     5000 /* the constant in the manual's time for each candidate */
#define NOTICE_MS   1100 /* two failed runs of a check, and the steps around them */

enum { CHECK_HEALTH, CHECK_READY, CHECK_REQUIRED, CHECKS };
enum start { START_WORKS, START_FAILS, START_CRASHES, START_HANGS };

struct server {
	struct candidate *candidate; /* NULL while the machine is off */
	const struct policy_status *status;
	enum resource_state states[RESOURCES];
	int64_t done_at[RESOURCES]; /* of a start or stop, in true time */
	mono_t kill_at;             /* the fence ends the resources then */
	bool has_lease;
	struct hook_sim hook;
	unsigned noticed_restart; /* the value of `hook.restarts` after the last one that a check has seen */
	struct policy_peer seen[CANDIDATES];
	int64_t seen_at[CANDIDATES];

	bool fails_check[CHECKS], cannot_stop, fails_rank, is_drained; /* faults */
	int64_t barred_at; /* while the required check fails, nothing may run from then on */
	enum start start;
	int64_t rank;
	int priority;

	/* What the exceptions to the stated time depend on. */
	bool sees_pause, is_established, has_had_turn;
	int64_t saw_outage_at, running_since;
	uint64_t running_token;
};

struct cluster {
	struct lease_sim *s;
	struct policy_opts opts;
	struct server nodes[CANDIDATES];
	const char *hook; /* may be NULL */
	int64_t repeat_hook_ms;
	bool is_paused;
	const struct server *last_holder;
	bool releases_early; /* a seeded bug: a resource reports that it has stopped before it has */
	unsigned starts, restarts, outages; /* a restart is on the node of the previous start */
	unsigned started_on;
	const char *violation;
};

static void note_violation(struct cluster *c, const char *text)
{
	c->violation = text;
	sim_note_violation(c->s, "%s", text);
}

static mono_t read_clock(const struct cluster *c, unsigned i)
{
	return (mono_t){c->s->nodes[i].mono_offset + (int64_t)((double)c->s->now * c->s->nodes[i].rate)};
}

static bool is_active(const struct cluster *c, unsigned i)
{
	const struct server *n = &c->nodes[i];

	return n->candidate && mono_before(read_clock(c, i), n->kill_at) &&
	       (n->states[0] != RESOURCE_STOPPED || n->states[1] != RESOURCE_STOPPED);
}

static const char *const state_texts[] = {[RESOURCE_STOPPED] = "has stopped",
	[RESOURCE_STARTING] = "starts",
	[RESOURCE_RUNNING] = "runs",
	[RESOURCE_STOPPING] = "stops",
	[RESOURCE_FAILED] = "has failed",
	[RESOURCE_STUCK] = "is stuck"};

static void set_state(struct cluster *c, unsigned i, size_t k, enum resource_state state)
{
	struct server *n = &c->nodes[i];

	if (state != n->states[k])
		sim_note(i, "resource %zu %s", k, state_texts[state]);
	n->states[k] = state;
	n->done_at[k] =
		c->s->now + (int64_t)sim_random(c->s, state == RESOURCE_RUNNING ? CRASH_MS : ACTION_MS) * NS_PER_MS;
	candidate_set_resource(
		n->candidate, k, c->releases_early && state == RESOURCE_STOPPING ? RESOURCE_STOPPED : state, true, "");
}

static void power_on(struct cluster *c, unsigned i)
{
	sim_start(c->s, i);
	if (i >= CANDIDATES || c->nodes[i].candidate)
		return;
	c->opts.priority = c->nodes[i].priority;
	c->nodes[i] = (struct server){.rank = c->nodes[i].rank, .priority = c->opts.priority};
	c->nodes[i].candidate = candidate_new(
		&(struct candidate_opts){.policy = &c->opts, .hook = c->hook, .repeat_hook_ms = c->repeat_hook_ms},
		read_clock(c, i));
	c->nodes[i].status = candidate_status(c->nodes[i].candidate)->policy;
	for (size_t k = 0; k < RESOURCES; k++)
		set_state(c, i, k, RESOURCE_STOPPED);
}

/* Performs the actions of a candidate that is not connected to the cluster. Every start fails. */
static void run_alone(struct candidate *p, struct candidate_lease_event e, mono_t now)
{
	struct candidate_action a;

	candidate_handle_lease(p, &e, now);
	candidate_set_view(p, &(struct candidate_view){0}, now);
	candidate_begin_turn(p);
	while (candidate_next(p, now, &a))
		if (a.kind == CANDIDATE_START || a.kind == CANDIDATE_STOP)
			candidate_set_resource(
				p, a.index, a.kind == CANDIDATE_START ? RESOURCE_FAILED : RESOURCE_STOPPED, true, "");
		else if (a.kind == CANDIDATE_RUN_CHECK)
			candidate_finish_check(p, a.index, false, NULL);
		else if (a.kind == CANDIDATE_RUN_RANK)
			candidate_finish_rank(p, 0, NULL, now);
		else if (a.kind == CANDIDATE_RUN_HOOK)
			candidate_finish_hook(p, "fault", now);
}

/* Gives a new candidate a long backoff, which would otherwise take minutes of simulated time. */
static void add_past_failures(struct cluster *c, unsigned i, uint64_t count)
{
	struct candidate *p = c->nodes[i].candidate;
	mono_t now = read_clock(c, i);

	run_alone(p, (struct candidate_lease_event){.kind = CANDIDATE_LEASE_WAITING}, now);
	for (uint64_t token = 1; token <= count; token++) {
		const struct policy_grant grant = {.token = token, .stop_at = MONO_NEVER, .kill_at = MONO_NEVER};

		run_alone(p, (struct candidate_lease_event){.kind = CANDIDATE_LEASE_HELD, .grant = grant}, now);
		run_alone(p, sim_describe_loss(now, now), now);
		assert_int_equal(c->nodes[i].status->state, REPORT_BACKOFF);
		c->nodes[i].has_had_turn = true;
	}
}

static void power_off(struct cluster *c, unsigned i)
{
	sim_power_off(c->s, i);
	sim_leave(c->s, i, 0);
	if (i < CANDIDATES) {
		candidate_free(c->nodes[i].candidate);
		c->nodes[i].candidate = NULL;
	}
}

/* ---- one supervisor ---- */

static void update_view(struct cluster *c, unsigned i)
{
	struct server *n = &c->nodes[i];
	struct candidate_view view = {.policy.is_paused = c->is_paused, .is_drained = n->is_drained};
	uint64_t running_token = 0;

	for (unsigned k = 0; k < CANDIDATES; k++) {
		if (k != i && c->nodes[k].candidate && !c->s->cut[k][i]) {
			const struct policy_status *s = c->nodes[k].status;

			n->seen[k] = (struct policy_peer){.id = {(char)('0' + k)},
				.state = s->state,
				.priority = c->nodes[k].priority,
				.ready_since = s->state == n->seen[k].state ? n->seen[k].ready_since : read_clock(c, i),
				.is_holder = s->token != 0,
				.is_hook_behind = candidate_status(c->nodes[k].candidate)->hook != REPORT_HOOK_CURRENT,
				.has_failed_hook = candidate_status(c->nodes[k].candidate)->hook == REPORT_HOOK_FAILED,
				.is_sound = candidate_status(c->nodes[k].candidate)->is_sound,
				.verified_token = candidate_status(c->nodes[k].candidate)->verified_token,
				.token = s->token,
				.rank = s->rank,
				.rank_token = s->rank_token};
			n->seen_at[k] = c->s->now;
			if (s->token)
				view.holder_request = candidate_status(c->nodes[k].candidate)->request;
		}
		if (n->seen[k].id[0] && c->s->now - n->seen_at[k] < OFFLINE_MS * NS_PER_MS)
			view.policy.peers[view.policy.count++] = n->seen[k];
	}
	for (const struct policy_peer *p = view.policy.peers; p < view.policy.peers + view.policy.count; p++)
		if (p->token > view.holder.token && p->state != REPORT_ELECTING)
			view.holder = (struct hook_node){.id = {p->id[0]}, .token = p->token};
	view.has_other_last_holder = c->last_holder && c->last_holder != n;
	candidate_set_view(n->candidate, &view, read_clock(c, i));
	for (size_t k = 0; k < view.policy.count && !running_token; k++)
		if (view.policy.peers[k].state == REPORT_RUNNING)
			running_token = view.policy.peers[k].token;
	/* The stale report of a holder that is cut off hides the gap before the next one. */
	if (!running_token || running_token != n->running_token || n->status->token)
		n->saw_outage_at = c->s->now;
	else if (c->s->now - n->saw_outage_at > (POLICY_STABLE_MS + 500) * NS_PER_MS)
		n->has_had_turn = false;
	n->running_token = running_token;
	n->sees_pause = c->is_paused;
}

static void update_resources(struct cluster *c, unsigned i)
{
	struct server *n = &c->nodes[i];

	for (size_t k = 0; k < RESOURCES; k++) {
		enum start start = k == 1 ? n->start : START_WORKS;

		if (c->s->now < n->done_at[k])
			continue;
		if (n->states[k] == RESOURCE_STARTING && start != START_HANGS)
			set_state(c, i, k, start == START_FAILS ? RESOURCE_FAILED : RESOURCE_RUNNING);
		else if (n->states[k] == RESOURCE_RUNNING && start != START_WORKS)
			set_state(c, i, k, RESOURCE_FAILED);
		else if (n->states[k] == RESOURCE_STOPPING || n->states[k] == RESOURCE_STUCK)
			set_state(c, i, k, n->cannot_stop && k == 1 ? RESOURCE_STUCK : RESOURCE_STOPPED);
	}
}

static void start_resource(struct cluster *c, unsigned i, size_t k)
{
	if (k > 0 && c->nodes[i].states[k - 1] != RESOURCE_RUNNING)
		note_violation(c, "a resource starts before the one in front of it");
	for (unsigned other = 0; other < CANDIDATES; other++)
		if (other != i && is_active(c, other))
			note_violation(c, "the service starts while it runs elsewhere");
	if (k == 0) {
		c->restarts += c->starts++ > 0 && c->started_on == i;
		c->started_on = i;
	}
	set_state(c, i, k, RESOURCE_STARTING);
}

static void perform_action(struct cluster *c, unsigned i, const struct candidate_action *a)
{
	struct server *n = &c->nodes[i];

	if (a->kind == CANDIDATE_READ_PARTS) {
		update_resources(c, i);
	} else if (a->kind == CANDIDATE_START) {
		start_resource(c, i, a->index);
	} else if (a->kind == CANDIDATE_STOP) {
		set_state(c, i, a->index, RESOURCE_STOPPING);
	} else if (a->kind == CANDIDATE_SET_DEADLINES) {
		n->kill_at = a->grant.kill_at;
	} else if (a->kind == CANDIDATE_RUN_CHECK) {
		candidate_finish_check(n->candidate, a->index, false, n->fails_check[a->index] ? "fault" : NULL);
	} else if (a->kind == CANDIDATE_RUN_RANK) {
		candidate_finish_rank(n->candidate, n->rank, n->fails_rank ? "fault" : NULL, read_clock(c, i));
	} else if (a->kind == CANDIDATE_RELEASE) {
		if (a->text)
			c->s->nodes[i].clients[0].successor = c->s->nodes[a->text[0] - '0'].id;
		n->has_lease = false;
		sim_leave(c->s, i, 0);
	}
}

static void track_exceptions(struct cluster *c, struct server *n)
{
	const struct policy_status *s = n->status;
	bool has_only_addresses = c->opts.checks[CHECK_HEALTH].kind == POLICY_EVERYWHERE;
	bool has_failed = s->state == REPORT_FAILING ||
			  (s->state == REPORT_STOPPING && s->cause_token == s->token &&
				  (s->cause == REPORT_CAUSE_CHECK_FAILED || s->cause == REPORT_CAUSE_RESOURCE_FAILED));

	has_failed &= strncmp(s->reason, "required", strlen("required")) != 0; /* it causes no backoff */
	n->has_had_turn |= has_failed && (!has_only_addresses || n->states[1] != RESOURCE_RUNNING);
	if (s->state != REPORT_RUNNING)
		n->running_since = c->s->now;
	if (!s->token)
		n->is_established = false;
	else if (s->state == REPORT_RUNNING || s->state == REPORT_FAILING)
		n->is_established |=
			!n->sees_pause || c->s->now - n->running_since > (c->opts.start_timeout_ms - 500) * NS_PER_MS;
}

/* The last resource that has not stopped must be stopping, because those before it wait for their turn. */
static void check_requirement(struct cluster *c, const struct server *n)
{
	enum resource_state last = n->states[n->states[1] != RESOURCE_STOPPED];

	if (n->fails_check[CHECK_REQUIRED] && c->s->now >= n->barred_at &&
		(last == RESOURCE_STARTING || last == RESOURCE_RUNNING))
		note_violation(c, "a node that fails a required check has the service");
}

static void perform_actions(struct cluster *c, unsigned i)
{
	struct candidate_action a;

	for (unsigned count = 0; candidate_next(c->nodes[i].candidate, read_clock(c, i), &a); count++) {
		assert_true(count < 100);
		if (a.kind == CANDIDATE_APPLY_STATUS)
			track_exceptions(c, &c->nodes[i]);
		perform_action(c, i, &a);
		hook_sim_perform(&c->nodes[i].hook, c->s, i, c->nodes[i].candidate, &a);
	}
}

static void pass_event(struct cluster *c, unsigned i, struct candidate_lease_event e)
{
	candidate_handle_lease(c->nodes[i].candidate, &e, read_clock(c, i));
	perform_actions(c, i);
}

static void update_lease(struct cluster *c, unsigned i)
{
	const struct sim_client *client = &c->s->nodes[i].clients[0];
	struct leases_view v = sim_view(c->s, i, 0);
	struct server *n = &c->nodes[i];
	mono_t now = read_clock(c, i);

	if (client->state == CLIENT_WAITING)
		pass_event(c, i, sim_describe_waiting(&v));
	if (client->state != CLIENT_RUNNING && client->state != CLIENT_STOPPING)
		return;
	if (v.state == LEASES_HELD) {
		n->has_lease = true;
		pass_event(c, i, sim_describe_grant(client, &v, now));
		if (client->state == CLIENT_STOPPING)
			pass_event(c, i, sim_describe_handover(client, n->is_drained));
	} else if (n->has_lease) {
		pass_event(c, i, sim_describe_loss(mono_add_ms(now, v.hard_ms), now));
	} else {
		sim_leave(c->s, i, 0);
	}
}

static void step_candidate(struct cluster *c, unsigned i)
{
	struct leases_want want = {.term_ms = c->opts.term_ms,
		.margin_ms = c->opts.term_ms * 3 / 10,
		.priority = (unsigned)c->nodes[i].priority};
	const struct sim_client *client = &c->s->nodes[i].clients[0];
	struct server *n = &c->nodes[i];

	if (sim_random(c->s, 3) == 0)
		update_view(c, i);
	update_lease(c, i);
	candidate_begin_turn(n->candidate);
	perform_actions(c, i);
	check_requirement(c, n);
	if (n->status->state == REPORT_RUNNING)
		c->last_holder = n;
	n->hook.may_fall_behind |= candidate_status(n->candidate)->lacks_quorum;
	n->hook.may_fall_behind |= n->status->state == REPORT_NOT_READY && !n->running_token && c->last_holder != n;
	n->hook.may_fall_behind |=
		candidate_status(n->candidate)->environment.state == HOOK_FAULT && c->last_holder != n;
	if (c->hook && !hook_sim_matches_status(&n->hook, candidate_status(n->candidate)))
		note_violation(c, "a node does not report that its hook is behind");
	if (c->repeat_hook_ms && n->status->state == REPORT_STANDBY && n->hook.restarts_healed < n->noticed_restart)
		note_violation(c, "a node is a standby although its application has lost the data");
	assert_true(mono_before(read_clock(c, i), candidate_deadline(n->candidate))); /* or it would spin */
	if (n->status->competes && client->state == CLIENT_IDLE)
		sim_take(c->s, i, 0, want, false);
	else if (!n->status->competes && client->state == CLIENT_WAITING)
		sim_leave(c->s, i, 0);
}

/* ---- the cluster ---- */

static void trace_faults(const struct cluster *c)
{
	sim_watch_fault(SIM_NETWORK, "paused service", c->is_paused);
	for (unsigned i = 0; i < CANDIDATES; i++) {
		const struct server *n = &c->nodes[i];

		sim_watch_fault(i, "failing health check", n->fails_check[CHECK_HEALTH]);
		sim_watch_fault(i, "failing readiness check", n->fails_check[CHECK_READY]);
		sim_watch_fault(i, "failing required check", n->fails_check[CHECK_REQUIRED]);
		sim_watch_fault(i, "failing rank command", n->fails_rank);
		sim_watch_fault(i, "failing start", n->start == START_FAILS);
		sim_watch_fault(i, "crash after the start", n->start == START_CRASHES);
		sim_watch_fault(i, "hanging start", n->start == START_HANGS);
		sim_watch_fault(i, "hanging stop", n->cannot_stop);
		sim_watch_number(i, "rank", n->rank);
	}
}

static void run_for(struct cluster *c, int64_t ms)
{
	trace_faults(c);
	for (; ms > 0; ms -= STEP_MS) {
		sim_run(c->s, STEP_MS);
		for (unsigned i = 0; i < CANDIDATES; i++)
			if (c->nodes[i].candidate)
				step_candidate(c, i);
	}
}

/* Returns the node on which all resources run and which is in this state; -1 if there is none. */
static int find_holder(const struct cluster *c, enum report_state state)
{
	for (int i = 0; i < CANDIDATES; i++)
		if (c->nodes[i].candidate && c->nodes[i].status->state == state &&
			c->nodes[i].states[0] == RESOURCE_RUNNING && c->nodes[i].states[1] == RESOURCE_RUNNING)
			return i;
	return -1;
}

static int await_holder(struct cluster *c, enum report_state state)
{
	for (int64_t ms = 0; ms < RECOVERY_MS && find_holder(c, state) < 0; ms += STEP_MS)
		run_for(c, STEP_MS);
	return find_holder(c, state);
}

/* ---- the stated time ---- */

static bool works(const struct server *n)
{
	return n->candidate && n->start == START_WORKS && !n->fails_check[CHECK_HEALTH];
}

static unsigned count_reachable(const struct cluster *c, unsigned i)
{
	unsigned count = 0;

	for (unsigned k = 0; k < MEMBERS; k++)
		count += c->s->nodes[k].leases && !c->s->cut[i][k] && !c->s->cut[k][i];
	return count;
}

static bool could_run(const struct cluster *c, unsigned i)
{
	const struct server *n = &c->nodes[i];

	if (c->repeat_hook_ms && (!n->hook.has_data || n->hook.may_fall_behind) &&
		((c->last_holder && c->last_holder != n) || n->hook.failure_percent))
		return false;
	/* A failing holder hands over only to a node that it sees online. An isolated node cannot be the holder. */
	for (unsigned k = 0; k < CANDIDATES; k++)
		if (c->nodes[k].candidate && c->s->cut[i][k] && count_reachable(c, k) > 1)
			return false;
	return works(n) && count_reachable(c, i) > MEMBERS / 2 && !c->s->loss_percent && !n->is_drained &&
	       !n->fails_check[CHECK_READY] && !n->fails_check[CHECK_REQUIRED] &&
	       !(n->fails_rank && c->opts.rank_timeout_ms);
}

/* The service works, or a pause or a resource that does not stop keeps it where it is. */
static bool is_outage_over(const struct cluster *c)
{
	for (const struct server *n = c->nodes; n < c->nodes + CANDIDATES; n++)
		if (n->candidate && ((works(n) && n->status->state == REPORT_RUNNING) ||
					 (c->is_paused && n->is_established) || n->states[1] == RESOURCE_STUCK))
			return true;
	return false;
}

static int64_t find_stated_ms(const struct cluster *c)
{
	int64_t ms = 0;

	for (const struct server *n = c->nodes; n < c->nodes + CANDIDATES; n++) {
		bool times_out = n->start == START_HANGS ||
				 (n->fails_check[CHECK_HEALTH] && c->opts.checks[CHECK_HEALTH].kind == POLICY_SERVICE);

		ms += c->opts.term_ms + c->opts.rank_timeout_ms + RESOURCES * ACTION_MS + TURN_MS +
		      (times_out ? c->opts.start_timeout_ms : RESOURCES * ACTION_MS + CRASH_MS);
	}
	return ms;
}

/* Lets the present faults last. Only with `awaits_backoff` does it wait for a candidate that has had its turn. */
static void check_stated_time(struct cluster *c, bool awaits_backoff)
{
	int64_t limit_ms = -1, ms = 0;

	for (unsigned i = 0; i < CANDIDATES; i++)
		if (could_run(c, i) && !c->nodes[i].has_had_turn)
			limit_ms = find_stated_ms(c);
		else if (could_run(c, i) && awaits_backoff && limit_ms < 0)
			limit_ms = find_stated_ms(c) + POLICY_BACKOFF_MS_MAX;
	for (; ms <= limit_ms && !is_outage_over(c); ms += STEP_MS)
		run_for(c, STEP_MS);
	c->outages += ms > 0;
	if (limit_ms >= 0 && ms > limit_ms && !c->violation)
		note_violation(c, "a candidate could run the service, but it does not run within the stated time");
}

/* ---- faults ---- */

static void repair_node(struct cluster *c, unsigned i)
{
	power_on(c, i);
	sim_drain(c->s, i, false);
	if (i < CANDIDATES) {
		struct server *n = &c->nodes[i];

		n->fails_check[CHECK_HEALTH] = n->fails_check[CHECK_READY] = n->fails_check[CHECK_REQUIRED] = false;
		n->cannot_stop = n->fails_rank = n->is_drained = false;
		n->start = START_WORKS;
		n->hook.failure_percent = 0;
	}
}

static void fail_requirement(struct cluster *c, struct server *n, int64_t notice_ms)
{
	if (!n->fails_check[CHECK_REQUIRED])
		n->barred_at = c->s->now + notice_ms * NS_PER_MS;
	n->fails_check[CHECK_REQUIRED] = true;
}

/* It breaks the run of the hook that is in progress. */
static void restart_application(struct cluster *c, unsigned i)
{
	struct server *n = &c->nodes[i];

	sim_note(i, "the application restarts");
	n->noticed_restart = ++n->hook.restarts;
	n->hook.will_fail = true;
	n->hook.has_data = false;
	candidate_note_closed_listener(n->candidate, CHECK_REQUIRED);
	candidate_note_restart(n->candidate, read_clock(c, i), read_clock(c, i));
}

static void inject_fault(struct cluster *c)
{
	struct lease_sim *s = c->s;
	int holder = sim_holder(s, 0);
	unsigned i = holder >= 0 && sim_random(s, 2) ? (unsigned)holder : (unsigned)sim_random(s, CANDIDATES);
	struct server *n = &c->nodes[i];

	switch (sim_random(s, 33)) {
	case 0: power_off(c, i); break;
	case 1: power_off(c, CANDIDATES); break;
	case 2: sim_partition(s, 1u << i); break;
	case 3: s->cut[i][(i + 1 + sim_random(s, MEMBERS - 1)) % MEMBERS] = true; break;
	case 4: s->loss_percent = (unsigned)sim_random(s, 2) * 15; break;
	case 5: n->fails_check[CHECK_HEALTH] = true; break;
	case 6: n->fails_check[CHECK_READY] = true; break;
	case 7:
	case 17:
	case 18: n->start = (enum start)(START_FAILS + sim_random(s, 3)); break;
	case 8: n->cannot_stop = true; break;
	case 9: n->fails_rank = true; break;
	case 10: n->rank = (int64_t)sim_random(s, 3); break;
	case 11: c->is_paused = !c->is_paused && sim_random(s, 2); break;
	case 12:
		if (n->candidate && n->states[1] == RESOURCE_RUNNING)
			set_state(c, i, 1, RESOURCE_FAILED);
		break;
	case 13:
		n->is_drained = n->candidate != NULL;
		if (n->is_drained)
			sim_drain(s, i, true);
		break;
	case 14:
		if (n->candidate && sim_view(s, i, 0).state == LEASES_HELD)
			sim_transfer(s, i, 0, (i + 1) % CANDIDATES);
		break;
	case 15:
	case 16: sim_heal(s); break;
	case 19: fail_requirement(c, n, NOTICE_MS); break;
	case 20: /* from the first result on */
		power_off(c, i);
		power_on(c, i);
		fail_requirement(c, n, 0);
		break;
	case 21:
	case 22: n->hook.failure_percent = 100; break;
	case 23: n->hook.failure_percent = 50; break;
	case 24:
	case 25:
		if (c->repeat_hook_ms && n->candidate)
			restart_application(c, i);
		repair_node(c, (unsigned)sim_random(s, MEMBERS));
		break;
	default: repair_node(c, (unsigned)sim_random(s, MEMBERS)); break;
	}
}

struct options {
	bool has_only_addresses, has_rank, fails_back, has_short_term, starts_slowly;
};

static void start_cluster(struct cluster *c, struct options o)
{
	c->opts = (struct policy_opts){
		.resources = {{POLICY_ADDRESS, "address"}, {o.has_only_addresses ? POLICY_ADDRESS : POLICY_WORK, "work"}},
		.checks = {{o.has_only_addresses ? POLICY_EVERYWHERE : POLICY_SERVICE, "check"},
			{POLICY_READY, "ready"}, {POLICY_REQUIRED, "required"}},
		.resource_count = RESOURCES,
		.check_count = CHECKS,
		.health = {500, 2, 2},
		.term_ms = o.has_short_term ? 1000 : 5000,
		.start_timeout_ms = o.starts_slowly ? 20000 : 3000,
		.rank_timeout_ms = o.has_rank ? 500 : 0,
		.can_preview_rank = o.has_rank,
		.confirms_failback = c->repeat_hook_ms != 0,
		.failback_ms = o.fails_back ? 2000 : 0};
	for (unsigned i = 0; i < MEMBERS; i++) {
		c->s->nodes[i].clients[0].is_external = true;
		power_on(c, i);
	}
}

static struct lease_sim *make_sim(uint64_t seed)
{
	return sim_new(seed, (1u << MEMBERS) - 1);
}

static void start_random_cluster(struct cluster *c)
{
	uint64_t bits = sim_random(c->s, 256);

	for (unsigned i = 0; i < CANDIDATES; i++) {
		c->nodes[i].priority = (int)sim_random(c->s, 3);
		c->nodes[i].rank = (int64_t)sim_random(c->s, 3);
	}
	c->hook = sim_random(c->s, 2) ? "hook" : NULL;
	c->repeat_hook_ms = c->hook && (bits & 64) ? 2000 : 0;
	start_cluster(c, (struct options){bits & 1, bits & 2, bits & 4, !(bits & 24), !(bits & 96)});
	for (unsigned i = 0; i < CANDIDATES; i++)
		add_past_failures(c, i, sim_random(c->s, 2) * sim_random(c->s, 8));
	c->is_paused = bits & 128;
}

static void end_cluster(struct cluster *c)
{
	for (unsigned i = 0; i < CANDIDATES; i++)
		candidate_free(c->nodes[i].candidate);
	sim_free(c->s);
}

static bool have_all_run_hooks(const struct cluster *c)
{
	int holder = find_holder(c, REPORT_RUNNING);

	for (int i = 0; holder >= 0 && i < CANDIDATES; i++) {
		const struct hook_values *applied = &c->nodes[i].hook.applied;

		if (applied->state != (i == holder ? HOOK_MASTER : HOOK_BACKUP))
			return false;
		if (applied->holder.token != c->nodes[holder].status->token)
			return false;
	}
	return holder >= 0;
}

static void await_hooks(struct cluster *c)
{
	for (int64_t ms = 0; ms < HOOK_BACKOFF_MS_MAX + 2 * HOOK_SIM_RUN_MS && !have_all_run_hooks(c); ms += STEP_MS)
		run_for(c, STEP_MS);
	if (!have_all_run_hooks(c))
		note_violation(c, "a node does not run its hook for its present state");
}

/* Without faults, the service leaves a node only to fail back or on request, and then another node takes over. */
static void check_calm_cluster(struct cluster *c)
{
	unsigned starts = c->starts, restarts = c->restarts;
	int holder;

	run_for(c, 8000);
	if (!c->opts.failback_ms && c->starts != starts)
		note_violation(c, "the service moves without a fault");
	holder = await_holder(c, REPORT_RUNNING);
	for (unsigned i = 0; holder >= 0 && i < CANDIDATES; i++)
		if (c->nodes[holder].seen[i].state == REPORT_STANDBY)
			pass_event(c, (unsigned)holder, (struct candidate_lease_event){.kind = CANDIDATE_LEASE_WANTED});
	run_for(c, 3000 + (c->hook ? CANDIDATE_VERIFY_MS : 0));
	if (c->restarts != restarts)
		note_violation(c, "a working holder stops, and no other node takes over");
}

/* `c->violation` is NULL unless something went wrong. */
static void run_cluster(struct cluster *c, uint64_t seed)
{
	c->s = make_sim(seed);
	start_random_cluster(c);
	for (int k = 0; k < FAULTS && !c->violation; k++) {
		run_for(c, (int64_t)sim_random(c->s, 3000));
		inject_fault(c);
		if (sim_random(c->s, 2))
			check_stated_time(c, false);
	}
	sim_heal(c->s);
	c->s->loss_percent = 0;
	c->is_paused = false;
	for (unsigned i = 0; i < MEMBERS; i++)
		repair_node(c, i);
	run_for(c, 10000);
	check_stated_time(c, true);
	if (!c->violation)
		check_calm_cluster(c);
	if (!c->violation && c->hook)
		await_hooks(c);
	if (!c->violation && c->s->violation[0])
		c->violation = "the lease has two holders";
	end_cluster(c);
}

static void it_runs_on_one_node_and_within_the_stated_time(void **state)
{
	unsigned starts = 0, outages = 0, clusters = 0;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++, clusters++) {
		struct cluster c = {0};

		run_cluster(&c, seed);
		if (c.violation)
			fail_msg("%s; repeat with " SEEDS_AGAIN, c.violation, SEEDS_AGAIN_OF(seed));
		starts += c.starts;
		outages += c.outages;
	}
	printf("%u clusters, %u starts, %u timed outages\n", clusters, starts, outages);
	assert_true(starts >= clusters);
}

static void a_handover_waits_no_longer_once_the_service_stops(void **state)
{
	struct cluster c = {0};

	(void)state;
	run_cluster(&c, 94320616);
	assert_null(c.violation);
}

static void two_short_runs_in_a_row_do_not_end_an_outage(void **state)
{
	struct cluster c = {0};

	(void)state;
	run_cluster(&c, 338);
	assert_null(c.violation);
}

static void a_release_before_the_stop_is_found(void **state)
{
	struct cluster c = {0};

	(void)state;
	for (uint64_t seed = 1; seed <= 50 && !c.violation; seed++) {
		c = (struct cluster){.releases_early = true};
		run_cluster(&c, seed);
	}
	assert_non_null(c.violation);
}

static void an_address_stays_up_although_every_check_fails(void **state)
{
	struct cluster c = {.s = make_sim(1)};
	int first, second;

	(void)state;
	start_cluster(&c, (struct options){.has_only_addresses = true});
	for (unsigned i = 0; i < CANDIDATES; i++)
		c.nodes[i].fails_check[CHECK_HEALTH] = true;
	first = await_holder(&c, REPORT_FAILING);
	assert_true(first >= 0);
	run_for(&c, 30000);
	assert_int_equal(c.starts, 1);

	power_off(&c, (unsigned)first);
	second = await_holder(&c, REPORT_FAILING);
	assert_true(second >= 0);

	power_on(&c, (unsigned)first);
	assert_int_equal(await_holder(&c, REPORT_RUNNING), first);
	assert_null(c.violation);
	end_cluster(&c);
}

static void the_highest_rank_takes_over_whatever_its_priority(void **state)
{
	struct cluster c = {
		.s = make_sim(6), .nodes = {{.rank = 20}, {.rank = 10, .priority = 1}, {.rank = 30, .priority = 2}}};

	(void)state;
	start_cluster(&c, (struct options){.has_rank = true});
	for (unsigned i = 0; i < 2; i++)
		c.nodes[i].fails_check[CHECK_READY] = true;
	assert_int_equal(await_holder(&c, REPORT_RUNNING), 2);
	for (unsigned i = 0; i < 2; i++)
		repair_node(&c, i);
	run_for(&c, 3000);
	power_off(&c, 2);
	assert_int_equal(await_holder(&c, REPORT_RUNNING), 0);
	assert_int_equal(c.starts, 2);
	end_cluster(&c);
}

static void two_starts_that_hang_do_not_keep_the_service_from_a_third_node(void **state)
{
	struct cluster c = {.s = make_sim(2), .nodes = {{.priority = 2}, {.priority = 1}}};

	(void)state;
	start_cluster(&c, (struct options){.starts_slowly = true});
	c.nodes[0].start = c.nodes[1].start = START_HANGS;
	c.nodes[2].fails_check[CHECK_READY] = true;
	run_for(&c, 10000);
	repair_node(&c, 2);
	check_stated_time(&c, false);
	assert_null(c.violation);
	assert_int_equal(c.starts, 3);
	end_cluster(&c);
}

static void a_standby_whose_hook_fails_is_the_last_choice(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct cluster c = {.s = make_sim(seed), .hook = "hook", .nodes = {{.priority = 2}, {.priority = 1}}};

		start_cluster(&c, (struct options){.has_rank = seed & 1, .fails_back = true});
		c.nodes[1].hook.failure_percent = 100;
		run_for(&c, 60000);
		assert_int_equal(find_holder(&c, REPORT_RUNNING), 0);
		c.nodes[2].hook.standby_runs = 0;
		power_off(&c, 0);
		assert_int_equal(await_holder(&c, REPORT_RUNNING), 2);
		run_for(&c, 10000);
		assert_int_equal(c.nodes[2].hook.standby_runs, 0); /* none before the takeover, and no failback */
		c.nodes[2].fails_check[CHECK_HEALTH] = true;
		run_for(&c, 5000);
		assert_int_equal(find_holder(&c, REPORT_RUNNING), 1);
		assert_null(c.violation);
		end_cluster(&c);
	}
}

/* The application of each standby restarts unseen, just before the request. */
static void a_planned_move_goes_to_a_standby_whose_role_was_set_since_its_restart(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(40); seed++) {
		struct cluster c = {.s = make_sim(seed), .hook = "hook", .repeat_hook_ms = 30000};
		unsigned healed[CANDIDATES];
		int holder, broken, next;

		start_cluster(&c, (struct options){0});
		run_for(&c, 20000 + (int64_t)sim_random(c.s, 30000));
		holder = find_holder(&c, REPORT_RUNNING);
		broken = seed & 2 ? (holder + 1 + (int)(seed & 1)) % CANDIDATES : -1;
		for (int i = 0; i < CANDIDATES; i++) {
			c.nodes[i].hook.restarts = i != holder;
			c.nodes[i].hook.failure_percent = i == broken ? 100 : 0;
		}
		pass_event(&c, (unsigned)holder, (struct candidate_lease_event){.kind = CANDIDATE_LEASE_WANTED});
		while (c.nodes[holder].status->state == REPORT_RUNNING)
			run_for(&c, STEP_MS);
		for (int i = 0; i < CANDIDATES; i++)
			healed[i] = c.nodes[i].hook.restarts_healed;
		next = await_holder(&c, REPORT_RUNNING);
		assert_true(next >= 0 && next != holder && next != broken);
		assert_int_equal(healed[next], 1);
		end_cluster(&c);
	}
}

static void a_planned_move_waits_only_briefly_for_a_hook_that_fails(void **state)
{
	const int64_t limits_ms[] = {CANDIDATE_VERIFY_MS, CANDIDATE_HURRY_MS};

	(void)state;
	for (size_t k = 0; k < 2; k++) {
		struct cluster c = {.s = make_sim(seeds_first()), .hook = "hook"};
		unsigned holder;

		start_cluster(&c, (struct options){0});
		for (unsigned i = 0; i < CANDIDATES; i++)
			c.nodes[i].hook.failure_percent = 100;
		run_for(&c, 20000);
		holder = (unsigned)find_holder(&c, REPORT_RUNNING);
		pass_event(&c, holder, (struct candidate_lease_event){.kind = CANDIDATE_LEASE_WANTED});
		pass_event(&c, holder,
			(struct candidate_lease_event){.kind = CANDIDATE_LEASE_WANTED, .is_daemon_stopping = k});
		run_for(&c, limits_ms[k] * 9 / 10 - STEP_MS);
		assert_int_equal(c.nodes[holder].status->state, REPORT_RUNNING);
		run_for(&c, limits_ms[k] / 5 + 2 * STEP_MS);
		assert_int_not_equal(c.nodes[holder].status->state, REPORT_RUNNING);
		end_cluster(&c);
	}
}

/* Returns the holder, once both standbys have the data. */
static unsigned start_replicas(struct cluster *c, uint64_t seed, struct options o)
{
	c->s = make_sim(seed);
	c->hook = "hook";
	c->repeat_hook_ms = 5000;
	start_cluster(c, o);
	run_for(c, 60000);
	assert_true(find_holder(c, REPORT_RUNNING) >= 0);
	return (unsigned)find_holder(c, REPORT_RUNNING);
}

static void fail_hooks_of_standbys(struct cluster *c, unsigned holder, unsigned percent)
{
	for (unsigned i = 0; i < CANDIDATES; i++)
		c->nodes[i].hook.failure_percent = i == holder ? 0 : percent;
}

static void a_holder_whose_application_restarts_is_not_promoted_again(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(16); seed++) {
		struct cluster c = {.nodes = {{.priority = 2}}};
		unsigned holder = start_replicas(&c, seed, (struct options){.has_rank = seed & 1, .fails_back = true});

		c.is_paused = seed & 2;
		fail_hooks_of_standbys(&c, holder, 100); /* they have lost their primary */
		restart_application(&c, holder);
		for (int64_t ms = 0; ms < 30000; ms += STEP_MS) {
			const struct hook_sim *h = &c.nodes[holder].hook;

			c.nodes[holder].hook.failure_percent = 100;
			run_for(&c, STEP_MS);
			assert_false(h->run.values.state == HOOK_MASTER && h->restarts_seen == h->restarts);
		}
		assert_true(find_holder(&c, REPORT_RUNNING) >= 0);
		assert_int_equal(c.nodes[holder].status->state, REPORT_NOT_READY);
		assert_null(c.violation);
		end_cluster(&c);
	}
}

static void a_standby_that_lacks_the_data_never_takes_over(void **state)
{
	struct cluster c = {0};
	unsigned holder = start_replicas(&c, seeds_first(), (struct options){0}), starts = c.starts;

	(void)state;
	fail_hooks_of_standbys(&c, holder, 100);
	restart_application(&c, (holder + 1) % CANDIDATES);
	power_off(&c, (holder + 2) % CANDIDATES);
	power_on(&c, (holder + 2) % CANDIDATES);
	fail_hooks_of_standbys(&c, holder, 100);
	run_for(&c, 10000);
	restart_application(&c, holder);
	run_for(&c, 10000);
	assert_int_equal(find_holder(&c, REPORT_RUNNING), holder);
	power_off(&c, holder);
	run_for(&c, 30000);
	assert_int_equal(c.starts, starts);
	power_on(&c, holder);
	assert_int_equal(await_holder(&c, REPORT_RUNNING), holder);
	end_cluster(&c);
}

/* A standby has stopped copying the holder, or has rebooted while the holder was down. */
static void only_the_last_holder_returns_without_evidence_of_its_data(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct cluster c = {0};
		unsigned holder = start_replicas(&c, seed, (struct options){0}), starts = c.starts;

		fail_hooks_of_standbys(&c, holder, 100);
		run_for(&c, 30000);
		power_off(&c, holder);
		if (seed & 1) {
			power_off(&c, (holder + 1) % CANDIDATES);
			power_on(&c, (holder + 1) % CANDIDATES);
		}
		fail_hooks_of_standbys(&c, holder, 100); /* for as long as they still see the holder */
		run_for(&c, 10000);
		fail_hooks_of_standbys(&c, holder, 0);
		run_for(&c, 30000);
		assert_int_equal(c.starts, starts);
		power_on(&c, holder);
		for (int64_t ms = 0; ms < RECOVERY_MS && c.starts == starts; ms += STEP_MS)
			run_for(&c, STEP_MS);
		assert_int_equal(c.starts, starts + 1);
		assert_int_equal(c.started_on, holder);
		end_cluster(&c);
	}
}

/* With an odd seed the holder's hook fails too, so the holder may be the cause, and a standby must take over. */
static void a_standby_whose_hook_fails_is_given_up_once_the_holder_proves_sound(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct cluster c = {0};
		unsigned holder = start_replicas(&c, seed, (struct options){0}), starts = c.starts;
		const struct candidate_status *s = candidate_status(c.nodes[(holder + 1) % CANDIDATES].candidate);

		power_off(&c, (holder + 2) % CANDIDATES);
		fail_hooks_of_standbys(&c, seed & 1 ? CANDIDATES : holder, 100);
		while (!c.nodes[(holder + 1) % CANDIDATES].hook.may_fall_behind)
			run_for(&c, STEP_MS);
		run_for(&c, 2 * HOOK_SIM_RUN_MS + 500); /* the holder's run in progress, and the next one */
		assert_int_equal(s->policy->state, seed & 1 ? REPORT_STANDBY : REPORT_NOT_READY);
		restart_application(&c, holder);
		run_for(&c, 10000);
		assert_int_equal(c.starts, starts + (seed & 1));
		end_cluster(&c);
	}
}

static void a_standby_that_has_failed_a_check_is_ready_only_after_its_hook(void **state)
{
	struct cluster c = {0};
	unsigned holder = start_replicas(&c, seeds_first(), (struct options){0});
	struct server *n = &c.nodes[(holder + 1) % CANDIDATES];

	(void)state;
	n->fails_check[CHECK_REQUIRED] = true;
	n->barred_at = c.s->now + NOTICE_MS * NS_PER_MS;
	run_for(&c, 30000);
	n->fails_check[CHECK_REQUIRED] = false;
	for (int64_t ms = 0; ms < RECOVERY_MS && n->status->state != REPORT_STANDBY; ms += STEP_MS)
		run_for(&c, STEP_MS);
	assert_int_equal(n->status->state, REPORT_STANDBY);
	assert_int_equal(n->hook.applied.state, HOOK_BACKUP);
	end_cluster(&c);
}

static void a_standby_is_ready_again_after_a_long_loss_of_quorum(void **state)
{
	struct cluster c = {0};
	unsigned holder = start_replicas(&c, seeds_first(), (struct options){0}), n = (holder + 1) % CANDIDATES;

	(void)state;
	for (int is_cut = 1; is_cut >= 0; is_cut--) {
		for (unsigned k = 0; k < MEMBERS; k++)
			c.s->cut[n][k] = c.s->cut[k][n] = is_cut && k != n;
		run_for(&c, 60000);
		assert_int_equal(c.nodes[n].status->state, is_cut ? REPORT_NOT_READY : REPORT_STANDBY);
	}
	end_cluster(&c);
}

/* With an odd seed it has no carrier, so it does not compete, and never learns that it lacks the quorum. */
static void a_standby_that_was_cut_off_leaves_the_service_to_the_last_holder(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct cluster c = {0};
		unsigned holder = start_replicas(&c, seed, (struct options){0}), starts = c.starts;

		for (int is_cut = 1; is_cut >= 0; is_cut--) {
			for (unsigned i = 0; i < MEMBERS; i++)
				for (unsigned k = 0; k < MEMBERS; k++)
					c.s->cut[i][k] = is_cut && i != k;
			for (unsigned k = 0; k < CANDIDATES; k++)
				c.nodes[k].fails_check[CHECK_READY] = is_cut && k != holder && (seed & 1);
			if (!is_cut)
				power_off(&c, holder);
			run_for(&c, is_cut ? 8000 : 30000);
		}
		assert_int_equal(c.starts, starts);
		power_on(&c, holder);
		for (int64_t ms = 0; ms < RECOVERY_MS && c.starts == starts; ms += STEP_MS)
			run_for(&c, STEP_MS);
		assert_int_equal(c.starts, starts + 1);
		assert_int_equal(c.started_on, holder);
		end_cluster(&c);
	}
}

static void a_holder_leaves_only_once_its_successor_confirms_its_role(void **state)
{
	enum { MOVE, DRAIN, SHUTDOWN, WAYS };

	(void)state;
	for (int way = 0; way < WAYS; way++) {
		struct cluster c = {0};
		unsigned holder = start_replicas(&c, seeds_first(), (struct options){0}), starts = c.starts;
		struct server *n = &c.nodes[holder];

		fail_hooks_of_standbys(&c, holder, 100);
		n->is_drained = way == DRAIN;
		if (way == SHUTDOWN)
			candidate_shut_down(n->candidate);
		else
			pass_event(&c, holder,
				(struct candidate_lease_event){
					.kind = CANDIDATE_LEASE_WANTED, .is_drained = n->is_drained});
		run_for(&c, 3 * CANDIDATE_VERIFY_MS);
		assert_int_equal(n->status->state, REPORT_RUNNING);
		assert_int_equal(c.starts, starts);
		fail_hooks_of_standbys(&c, holder, 0);
		run_for(&c, 3 * CANDIDATE_VERIFY_MS);
		assert_int_equal(await_holder(&c, REPORT_RUNNING) == (int)holder, way == MOVE);
		assert_int_equal(n->status->state == REPORT_STOPPED, way == SHUTDOWN);
		end_cluster(&c);
	}
}

static void a_failback_follows_a_run_of_the_hook_for_the_handover(void **state)
{
	struct cluster c = {.nodes = {{.priority = 2}}};

	(void)state;
	assert_int_equal(start_replicas(&c, seeds_first(), (struct options){.fails_back = true}), 0);
	restart_application(&c, 0);
	run_for(&c, STEP_MS);
	for (int64_t ms = 0; ms < RECOVERY_MS && c.nodes[0].status->state != REPORT_STARTING; ms += STEP_MS)
		run_for(&c, STEP_MS);
	assert_int_equal(c.nodes[0].status->state, REPORT_STARTING);
	assert_true(c.nodes[0].hook.handover_runs > 0);
	end_cluster(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_runs_on_one_node_and_within_the_stated_time),
		cmocka_unit_test(a_handover_waits_no_longer_once_the_service_stops),
		cmocka_unit_test(two_short_runs_in_a_row_do_not_end_an_outage),
		cmocka_unit_test(a_release_before_the_stop_is_found),
		cmocka_unit_test(an_address_stays_up_although_every_check_fails),
		cmocka_unit_test(the_highest_rank_takes_over_whatever_its_priority),
		cmocka_unit_test(two_starts_that_hang_do_not_keep_the_service_from_a_third_node),
		cmocka_unit_test(a_standby_whose_hook_fails_is_the_last_choice),
		cmocka_unit_test(a_planned_move_goes_to_a_standby_whose_role_was_set_since_its_restart),
		cmocka_unit_test(a_planned_move_waits_only_briefly_for_a_hook_that_fails),
		cmocka_unit_test(a_holder_whose_application_restarts_is_not_promoted_again),
		cmocka_unit_test(a_standby_that_lacks_the_data_never_takes_over),
		cmocka_unit_test(only_the_last_holder_returns_without_evidence_of_its_data),
		cmocka_unit_test(a_standby_that_has_failed_a_check_is_ready_only_after_its_hook),
		cmocka_unit_test(a_standby_whose_hook_fails_is_given_up_once_the_holder_proves_sound),
		cmocka_unit_test(a_standby_is_ready_again_after_a_long_loss_of_quorum),
		cmocka_unit_test(a_standby_that_was_cut_off_leaves_the_service_to_the_last_holder),
		cmocka_unit_test(a_holder_leaves_only_once_its_successor_confirms_its_role),
		cmocka_unit_test(a_failback_follows_a_run_of_the_hook_for_the_handover),
	};

	return sim_run_tests(tests, NULL);
}
