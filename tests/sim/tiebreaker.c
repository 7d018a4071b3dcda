/* SPDX-License-Identifier: Apache-2.0 */
/* tiebreaker.c: the tiebreaker and the failover policy on real leases, on two networks that fail separately.
 * The clients' segment carries frames, and the cluster's network carries leases and reports.
 *
 * Checked after every step:
 * - A machine begins to answer beside another only if both networks have just failed between them.
 * - Two machines answer for the address only if both networks failed between them within the last term and a bit.
 * - A machine says that it serves only while its deadline or its lease lasts, or as it begins.
 * - A machine answers only under a lease, or within a term of a reply from the tiebreaker.
 * - A machine sends at most TIEBREAKER_PACKETS_MAX requests in any second.
 * The scenarios add limits for gaps. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/service/tiebreaker.h"
#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#define SEEDS    12
#define FAULTS   30 /* at each site */
#define MACHINES 3
#define TERM_MS  1000
#define STEP_MS  10 /* also the delay of a frame */
#define INBOX    64 /* a frozen supervisor's socket drops further frames */
#define NODE(i)  (1u << (i))

#define OFFLINE_MS   2000 /* a silent member still counts as online for so long */
#define RESEND_MS    250  /* at most: after a repair, reports flow later than leases */
#define DEAD_PORT(i) (2 + (i)) /* a side on which the machine is alone: its port has a carrier and passes nothing */

struct frame {
	enum { FRAME_NOTE, FRAME_OWNER, FRAME_REPLY } kind;
	uint8_t mac[TIEBREAKER_MAC_SIZE], note[TIEBREAKER_NOTE_SIZE];
	int64_t sent_ms;
};

struct sim_report {
	enum report_state state;
	uint64_t token;
	char claim[TIEBREAKER_CLAIM_SIZE];
};

/* What a daemon knows of another member. */
struct member {
	struct sim_report report;
	int64_t online_until_ms, flows_from_ms;
	bool has_sent_records; /* since it came online */
};

struct machine {
	struct policy *policy; /* NULL while the machine is off */
	struct tiebreaker *tiebreaker;
	int priority;
	bool has_lease, has_address;
	struct policy_order order;
	mono_t kill_at, lease_end;
	int64_t reply_ms;
	mono_t sent_at[TIEBREAKER_PACKETS_MAX]; /* newest first */
	struct frame inbox[INBOX];
	size_t frame_count;
	struct sim_report report; /* the last report that its daemon got */
	char claim[TIEBREAKER_CLAIM_SIZE];
	struct member members[MACHINES];
	bool has_answered; /* in the previous step */

	unsigned side;    /* fault: frames pass only within a side of the segment */
	bool fails_check; /* fault */
	int64_t asks_from_ms; /* fault: it does not ask for the lease before */
	bool is_old;      /* it sends no claims, like an earlier release */
	bool is_stalled;  /* fault: the supervisor is frozen, and its daemon is not */
};

static struct site {
	struct lease_sim *s;
	uint64_t seed;
	unsigned count;
	struct machine machines[MACHINES];
	int64_t now_ms;
	int64_t lost_ms[MACHINES][MACHINES], cut_ms[MACHINES][MACHINES]; /* the last failure of each network */
	int64_t gap_ms, overlap_ms; /* in total */
	unsigned starts, busy_rounds;
	bool shares_idle_rounds;

	unsigned sides_with_tiebreaker; /* fault: a mask */
	unsigned loss_percent;          /* fault */
	bool strips_notes;              /* fault */
} * w;

static mono_t read_clock(unsigned i)
{
	return sim_mono(w->s, &w->s->nodes[i]);
}

static bool answers(unsigned i)
{
	return w->machines[i].has_address && mono_before(read_clock(i), w->machines[i].kill_at);
}

/* Returns -1 unless exactly one machine answers. */
static int find_owner(void)
{
	int owner = -1, count = 0;

	for (unsigned i = 0; i < w->count; i++)
		if (answers(i)) {
			owner = (int)i;
			count++;
		}
	return count == 1 ? owner : -1;
}

/* ---- the segment ---- */

static bool is_lost(void)
{
	return w->loss_percent && sim_random(w->s, 100) < w->loss_percent;
}

static bool send_frame(unsigned from, unsigned to, struct frame f)
{
	struct machine *m = &w->machines[to];

	if (m->side != w->machines[from].side || is_lost()) {
		w->lost_ms[from][to] = w->lost_ms[to][from] = w->now_ms;
		return false;
	}
	f.mac[5] = (uint8_t)(from + 1);
	f.sent_ms = w->now_ms;
	if (m->policy && m->frame_count < INBOX)
		m->inbox[m->frame_count++] = f;
	return true;
}

static void count_packet(unsigned i)
{
	mono_t *sent_at = w->machines[i].sent_at, oldest = sent_at[TIEBREAKER_PACKETS_MAX - 1];

	if (oldest.ns && mono_since_ms(read_clock(i), oldest) < 1000)
		fail_msg("SEED=%llu, %lld ms: %u exceeds the packet budget", (unsigned long long)w->seed,
			(long long)w->now_ms, i);
	memmove(sent_at + 1, sent_at, (TIEBREAKER_PACKETS_MAX - 1) * sizeof(*sent_at));
	sent_at[0] = read_clock(i);
}

static void ask_tiebreaker(unsigned i)
{
	count_packet(i);
	if ((w->sides_with_tiebreaker & NODE(w->machines[i].side)) &&
		send_frame(i, i, (struct frame){.kind = FRAME_REPLY}))
		w->machines[i].reply_ms = w->now_ms;
}

/* Another service may send an idle round, which then has the same answers but no note. */
static void send_round(unsigned i, const struct tiebreaker_decision *d)
{
	struct frame f = {.kind = FRAME_NOTE};

	if (w->s->traces)
		printf("%lld ms: %u sends role %d%s%s\n", (long long)w->now_ms, i, d->note.role,
			d->is_idle ? ", idle" : "", d->asks_tiebreaker ? ", asks" : "");
	if (!w->strips_notes && !(d->is_idle && w->shares_idle_rounds))
		tiebreaker_encode_note(&d->note, f.note);
	count_packet(i);
	w->busy_rounds += !d->is_idle;
	for (unsigned k = 0; k < w->count; k++)
		if (k != i && send_frame(i, k, f) && answers(k))
			(void)send_frame(k, i, (struct frame){.kind = FRAME_OWNER});
	if (d->asks_tiebreaker)
		ask_tiebreaker(i);
}

static void receive_frames(unsigned i)
{
	struct machine *m = &w->machines[i];
	struct tiebreaker_note note;
	size_t n = 0;

	for (const struct frame *f = m->inbox; n < m->frame_count && f->sent_ms < w->now_ms; n++, f++)
		if (f->kind == FRAME_REPLY)
			tiebreaker_hear_reply(m->tiebreaker);
		else if (f->kind == FRAME_OWNER)
			tiebreaker_hear_owner(m->tiebreaker, f->mac, read_clock(i));
		else if (tiebreaker_decode_note(f->note, &note))
			tiebreaker_hear_note(m->tiebreaker, f->mac, &note, read_clock(i));
	m->frame_count -= n;
	memmove(m->inbox, m->inbox + n, m->frame_count * sizeof(m->inbox[0]));
}

/* ---- the cluster's network ---- */

static bool has_working_daemon(unsigned i)
{
	return w->s->nodes[i].leases && !w->s->nodes[i].is_frozen;
}

static void carry_report(unsigned from, unsigned to)
{
	struct member *known = &w->machines[to].members[from];

	if (has_working_daemon(from) && has_working_daemon(to) && !w->s->cut[from][to])
		known->online_until_ms = w->now_ms + OFFLINE_MS;
	else
		known->flows_from_ms = w->now_ms + STEP_MS + (int64_t)sim_random(w->s, RESEND_MS);
	if (!w->s->nodes[to].leases)
		known->online_until_ms = 0;
	if (w->now_ms >= known->online_until_ms)
		known->has_sent_records = false;
	if (w->now_ms < known->flows_from_ms) {
		w->cut_ms[from][to] = w->cut_ms[to][from] = w->now_ms;
		return;
	}
	known->report = w->machines[from].report;
	known->has_sent_records = true;
}

static void carry_reports(void)
{
	for (unsigned from = 0; from < w->count; from++)
		for (unsigned to = 0; to < w->count; to++)
			if (from != to)
				carry_report(from, to);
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
	static struct policy_view view;
	const char *claims[MACHINES];
	struct machine *m = &w->machines[i];

	view.count = 0;
	view.order = m->order;
	view.is_catching_up = true;
	for (unsigned k = 0; k < w->count; k++) {
		const struct member *known = &m->members[k];
		bool is_holder = peer_id_eq(&w->s->nodes[k].id, &lease->holder);

		if (w->now_ms >= known->online_until_ms)
			continue;
		view.is_catching_up &= !known->has_sent_records;
		claims[view.count] = known->report.claim;
		view.peers[view.count++] = (struct policy_peer){.id = {(char)('0' + k)},
			.state = correct_state(&known->report, is_holder, lease->token),
			.is_holder = is_holder,
			.token = known->report.token};
	}
	tiebreaker_set_view(m->tiebreaker, &view, claims, read_clock(i));
}

static void send_report(unsigned i)
{
	struct machine *m = &w->machines[i];

	m->report.state = policy_status(m->policy)->state;
	m->report.token = policy_status(m->policy)->token;
	if (!m->is_old)
		memcpy(m->report.claim, m->claim, sizeof(m->claim));
}

static void read_daemon(unsigned i)
{
	const struct sim_client *client = &w->s->nodes[i].clients[0];
	struct machine *m = &w->machines[i];
	struct leases_view lease = sim_view(w->s, i, 0);
	mono_t now = read_clock(i);

	read_view(i, &lease);
	if (client->state == CLIENT_RUNNING && lease.state == LEASES_HELD) {
		m->has_lease = true;
		m->lease_end = mono_add_ms(now, lease.hard_ms);
		tiebreaker_hold_lease(m->tiebreaker, &(struct policy_grant){.token = client->want.token,
							     .stop_at = mono_add_ms(now, lease.left_ms),
							     .kill_at = m->lease_end});
	} else if (client->state == CLIENT_WAITING) {
		tiebreaker_await_lease(m->tiebreaker, mono_add_ms(now, lease.left_ms), lease.why == LEASES_WHY_DRAINED,
			lease.why == LEASES_WHY_MAJORITY);
	} else if (client->state != CLIENT_RUNNING && m->has_lease) {
		tiebreaker_lose_lease(m->tiebreaker, m->lease_end, now);
	} else if (client->state == CLIENT_STOPPING) {
		sim_leave(w->s, i, 0);
	}
}

static void release_lease(unsigned i)
{
	w->machines[i].has_lease = false;
	w->machines[i].lease_end = MONO_ZERO;
	sim_leave(w->s, i, 0);
}

static void check_note(unsigned i, const struct tiebreaker_note *note)
{
	const struct machine *m = &w->machines[i];

	if (note->role < TIEBREAKER_SERVING || !m->has_address)
		return;
	if (mono_reached(mono_max(m->kill_at, m->lease_end), read_clock(i)))
		fail_msg("SEED=%llu, %lld ms: %u announces a claim that has expired", (unsigned long long)w->seed,
			(long long)w->now_ms, i);
}

static bool apply_tiebreaker(unsigned i)
{
	struct machine *m = &w->machines[i];
	struct tiebreaker_decision d;
	unsigned count = 0;

	for (; tiebreaker_next(m->tiebreaker, read_clock(i), &d); count++) {
		assert_true(count < 20);
		if (d.kind == TIEBREAKER_SEND_ROUND) {
			check_note(i, &d.note);
			send_round(i, &d);
			(void)snprintf(m->claim, sizeof(m->claim), "%s", d.claim);
		} else if (d.kind == TIEBREAKER_REPORT_CLAIM) {
			(void)snprintf(m->claim, sizeof(m->claim), "%s", d.claim);
		} else if (d.kind == TIEBREAKER_ASK_AGAIN) {
			ask_tiebreaker(i);
		} else if (d.kind == TIEBREAKER_SET_DEADLINES) {
			m->kill_at = d.grant.kill_at;
		} else if (d.kind == TIEBREAKER_RELEASE_LEASE) {
			release_lease(i);
		}
	}
	assert_true(mono_before(read_clock(i), tiebreaker_deadline(m->tiebreaker)));
	return count > 0;
}

static void execute_decision(unsigned i, const struct policy_decision *d)
{
	struct machine *m = &w->machines[i];

	if (d->kind == POLICY_START || d->kind == POLICY_STOP) {
		m->has_address = d->kind == POLICY_START;
		w->starts += m->has_address;
		policy_set_resource(m->policy, 0, m->has_address ? RESOURCE_RUNNING : RESOURCE_STOPPED, true, "");
	} else if (d->kind == POLICY_RUN_CHECK) {
		policy_finish_check(m->policy, d->index, !m->fails_check, "fault");
	} else if (d->kind == POLICY_RELEASE) {
		release_lease(i);
		tiebreaker_finish_release(m->tiebreaker, read_clock(i));
	}
}

static void step_machine(unsigned i)
{
	struct machine *m = &w->machines[i];
	const struct sim_client *client = &w->s->nodes[i].clients[0];
	struct policy_decision d;
	bool competes;

	if (w->s->nodes[i].leases)
		read_daemon(i);
	else
		tiebreaker_set_view(m->tiebreaker, &(struct policy_view){0}, NULL, read_clock(i));
	receive_frames(i);
	(void)apply_tiebreaker(i);
	do
		while (policy_next(m->policy, read_clock(i), &d))
			execute_decision(i, &d);
	while (apply_tiebreaker(i));
	if (w->s->nodes[i].leases)
		send_report(i);
	competes = policy_status(m->policy)->competes && !tiebreaker_status(m->tiebreaker)->abstains &&
		   w->now_ms >= m->asks_from_ms;
	if (competes && w->s->nodes[i].leases && client->state == CLIENT_IDLE && !m->has_lease)
		sim_take(w->s, i, 0, (struct leases_want){.term_ms = TERM_MS, .margin_ms = 10}, false);
	else if (!competes && client->state == CLIENT_WAITING)
		sim_leave(w->s, i, 0);
}

/* ---- the site ---- */

/* For how long has one of the networks worked between the two? */
static int64_t measure_contact_ms(unsigned i, unsigned k)
{
	int64_t segment_ms = w->strips_notes ? 0 : w->now_ms - w->lost_ms[i][k];
	int64_t cluster_ms = w->now_ms - w->cut_ms[i][k];

	return segment_ms > cluster_ms ? segment_ms : cluster_ms;
}

static void check_two_owners(unsigned i, unsigned k)
{
	bool is_new = !w->machines[i].has_answered || !w->machines[k].has_answered;
	int64_t contact_ms = measure_contact_ms(i, k);

	if (contact_ms > (is_new ? TERM_MS * 4 / 10 : TERM_MS * 13 / 10))
		fail_msg("SEED=%llu, %lld ms: %u and %u %s, and have been in contact for %lld ms",
			(unsigned long long)w->seed, (long long)w->now_ms, k, i,
			is_new ? "begin to answer together" : "still answer", (long long)contact_ms);
}

static void check_invariants(void)
{
	unsigned owners = 0;

	for (unsigned i = 0; i < w->count; i++) {
		const struct machine *m = &w->machines[i];

		if (!answers(i))
			continue;
		owners++;
		if (mono_reached(m->lease_end, read_clock(i)) && w->now_ms - m->reply_ms > TERM_MS)
			fail_msg("%lld ms: %u answers without a lease and without the tiebreaker", (long long)w->now_ms,
				i);
		for (unsigned k = 0; k < i; k++)
			if (answers(k))
				check_two_owners(i, k);
	}
	for (unsigned i = 0; i < w->count; i++)
		w->machines[i].has_answered = answers(i);
	w->gap_ms += owners == 0 ? STEP_MS : 0;
	w->overlap_ms += owners > 1 ? STEP_MS : 0;
	assert_string_equal(w->s->violation, "");
}

static void run_for(int64_t ms)
{
	for (; ms > 0; ms -= STEP_MS) {
		sim_run(w->s, STEP_MS);
		w->now_ms += STEP_MS;
		carry_reports();
		for (unsigned i = 0; i < w->count; i++)
			if (w->machines[i].policy && !w->s->nodes[i].is_frozen && !w->machines[i].is_stalled)
				step_machine(i);
		check_invariants();
	}
}

static void power_on(unsigned i)
{
	struct machine *m = &w->machines[i];

	w->s->nodes[i].is_frozen = m->is_stalled = false;
	sim_start(w->s, i);
	w->s->nodes[i].clients[0].is_external = true;
	if (m->policy)
		return;
	m->policy = policy_new(&(struct policy_opts){.resources = {{POLICY_ADDRESS, "address"}},
		.checks = {{POLICY_EVERYWHERE, "check"}},
		.resource_count = 1,
		.check_count = 1,
		.health = {100, 2, 2},
		.term_ms = TERM_MS,
		.start_timeout_ms = 3000,
		.priority = m->priority});
	policy_set_resource(m->policy, 0, RESOURCE_STOPPED, true, "");
	m->tiebreaker = tiebreaker_new(m->policy, TERM_MS, m->priority, read_clock(i));
	tiebreaker_set_mac(m->tiebreaker, (const uint8_t[TIEBREAKER_MAC_SIZE]){[5] = (uint8_t)(i + 1)});
}

static void power_off(unsigned i)
{
	struct machine *m = &w->machines[i];

	w->s->nodes[i].is_frozen = false;
	sim_power_off(w->s, i);
	sim_leave(w->s, i, 0);
	tiebreaker_free(m->tiebreaker);
	policy_free(m->policy);
	*m = (struct machine){.priority = m->priority, .side = m->side};
}

static int end_site(void **state)
{
	(void)state;
	if (!w)
		return 0;
	for (unsigned i = 0; i < w->count; i++) {
		tiebreaker_free(w->machines[i].tiebreaker);
		policy_free(w->machines[i].policy);
	}
	sim_free(w->s);
	free(w);
	w = NULL;
	return 0;
}

static void reset_counts(void)
{
	w->gap_ms = w->overlap_ms = 0;
	w->starts = w->busy_rounds = 0;
}

static void expect_undisturbed_service(void)
{
	if (w->gap_ms || w->overlap_ms || w->starts)
		fail_msg("SEED=%llu: a gap of %lld ms, two owners for %lld ms, and %u starts",
			(unsigned long long)w->seed, (long long)w->gap_ms, (long long)w->overlap_ms, w->starts);
}

static void expect_leased_owner(void)
{
	assert_true(find_owner() >= 0);
	assert_true(policy_status(w->machines[find_owner()].policy)->token != 0);
}

/* Returns the owner. The priority of a machine is its number times `priority_step`. */
static unsigned start_site(uint64_t seed, unsigned count, int priority_step)
{
	(void)end_site(NULL);
	w = xcalloc(1, sizeof(*w));
	w->s = sim_new(seed, NODE(count) - 1);
	w->seed = seed;
	w->count = count;
	w->shares_idle_rounds = sim_random(w->s, 2);
	w->sides_with_tiebreaker = NODE(0);
	sim_run(w->s, 3000);
	for (unsigned i = 0; i < count; i++) {
		w->machines[i].priority = (int)i * priority_step;
		power_on(i);
	}
	run_for(2000 + (int64_t)sim_random(w->s, 1000));
	expect_leased_owner();
	reset_counts();
	return (unsigned)find_owner();
}

static void cut_cluster(void)
{
	for (unsigned i = 0; i < w->count; i++)
		sim_partition(w->s, NODE(i));
}

static void repair_cluster(void)
{
	sim_heal(w->s);
	w->s->loss_percent = 0;
	for (unsigned i = 0; i < w->count; i++)
		power_on(i);
}

static void repair_site(void)
{
	repair_cluster();
	w->loss_percent = 0;
	w->sides_with_tiebreaker = NODE(0);
	for (unsigned i = 0; i < w->count; i++) {
		w->machines[i].side = 0;
		w->machines[i].fails_check = false;
	}
}

#define FOR_SEEDS(n) for (uint64_t seed = seeds_first(); seed < seeds_end(n); seed++)

/* ---- random faults ---- */

static void inject_fault(bool spares_segment)
{
	int owner = find_owner();
	unsigned i = owner >= 0 && sim_random(w->s, 2) ? (unsigned)owner : (unsigned)sim_random(w->s, w->count);
	uint64_t kind = sim_random(w->s, spares_segment ? 11 : 17);

	if (w->s->traces)
		printf("%lld ms: fault %llu on %u\n", (long long)w->now_ms, (unsigned long long)kind, i);
	switch (kind) {
	case 0: power_off(i); break;
	case 1: sim_stop(w->s, i); break;
	case 2: w->s->nodes[i].is_frozen = w->s->nodes[i].leases != NULL; break;
	case 3: sim_partition(w->s, NODE(i)); break;
	case 4: cut_cluster(); break;
	case 5: w->machines[i].fails_check = true; break;
	case 6: w->sides_with_tiebreaker = 0; break;
	case 7: power_on(i); break;
	case 8: sim_heal(w->s); break;
	case 11:
	case 12: w->machines[i].side = 1; break;
	case 13: w->sides_with_tiebreaker = NODE(0) | NODE(1); break;
	case 14: w->loss_percent = 20; break;
	case 15:
	case 16: w->machines[i].side = DEAD_PORT(i); break;
	default: repair_site(); break;
	}
}

static void two_owners_need_lost_frames_and_a_lease_returns_after_the_faults(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS)
	{
		bool spares_segment = seed % 2;

		(void)start_site(seed, 2 + seed / 2 % 2, (int)(seed / 4 % 2));
		for (int k = 0; k < FAULTS; k++) {
			inject_fault(spares_segment);
			run_for((int64_t)sim_random(w->s, sim_random(w->s, 2) ? 3000 : 300));
		}
		if (spares_segment && w->overlap_ms)
			fail_msg("SEED=%llu: two owners for %lld ms", (unsigned long long)seed,
				(long long)w->overlap_ms);
		repair_site();
		run_for(15000);
		expect_leased_owner();
	}
}

static void a_pair_has_no_gap_whatever_happens_to_the_standby_and_the_cluster(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned owner = start_site(seed, 2, 1), standby = 1 - owner;

		for (int k = 0; k < FAULTS; k++) {
			uint64_t kind = sim_random(w->s, 8);

			if (w->s->traces)
				printf("%lld ms: fault %llu\n", (long long)w->now_ms, (unsigned long long)kind);
			switch (kind) {
			case 0: power_off(standby); break;
			case 1: sim_stop(w->s, (unsigned)sim_random(w->s, 2)); break;
			case 2: cut_cluster(); break;
			case 3: w->s->nodes[standby].is_frozen = w->s->nodes[standby].leases != NULL; break;
			case 4: w->machines[standby].fails_check = true; break;
			default: repair_site(); break;
			}
			run_for((int64_t)sim_random(w->s, 3000));
		}
		repair_site();
		run_for(8000);
		expect_leased_owner();
		if (find_owner() != (int)owner || w->gap_ms || w->overlap_ms || w->starts)
			fail_msg("SEED=%llu: a gap of %lld ms", (unsigned long long)seed, (long long)w->gap_ms);
	}
}

/* The segment stays broken for most of the time, so that the cluster's network has to keep the machines apart. */
static void machines_that_talk_only_in_the_cluster_have_one_owner(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS)
	{
		(void)start_site(seed, 2 + seed % 2, (int)(seed / 2 % 2));
		w->sides_with_tiebreaker = NODE(0) | NODE(1);
		for (int k = 0; k < FAULTS; k++) {
			unsigned i = (unsigned)sim_random(w->s, w->count);
			uint64_t kind = sim_random(w->s, 12);

			if (w->s->traces)
				printf("%lld ms: fault %u on %u\n", (long long)w->now_ms, (unsigned)kind, i);
			switch (kind) {
			case 0: power_off(i); break;
			case 1: sim_stop(w->s, i); break;
			case 2: w->s->nodes[i].is_frozen = w->s->nodes[i].leases != NULL; break;
			case 3: sim_partition(w->s, NODE(i)); break;
			case 4: w->machines[i].side = DEAD_PORT(i); break;
			case 5:
			case 6: w->machines[i].side = i % 2; break;
			case 7: w->s->loss_percent = 100; break; /* of the leases' messages alone */
			default: repair_cluster(); break;
			}
			run_for((int64_t)sim_random(w->s, sim_random(w->s, 2) ? 4000 : 400));
		}
		repair_site();
		run_for(15000);
		expect_leased_owner();
	}
}

/* ---- scenarios ---- */

static void the_survivor_keeps_serving_when_its_peer_returns_with_a_dead_port(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS)
	{
		unsigned first = start_site(seed, 2, 1), survivor = 1 - first;

		w->machines[first].side = DEAD_PORT(first);
		if (seed % 2)
			power_off(first);
		else
			cut_cluster();
		run_for(1500 + (int64_t)sim_random(w->s, 2000));
		assert_int_equal(find_owner(), survivor);
		reset_counts();
		for (int k = 0; k < 4; k++) { /* more often than a node gives the lease back in a row */
			repair_cluster();
			run_for(2500);
			expect_leased_owner();
			cut_cluster();
			run_for(1200);
		}
		assert_int_equal(find_owner(), survivor);
		expect_undisturbed_service();
	}
}

static void a_survivor_that_sends_no_claims_gets_the_lease_too(void **state)
{
	unsigned first = start_site(seeds_first(), 2, 1), survivor = 1 - first;

	(void)state;
	w->machines[survivor].is_old = true;
	w->machines[first].side = DEAD_PORT(first);
	power_off(first);
	run_for(3000);
	reset_counts();
	sim_leave(w->s, survivor, 0);
	w->machines[survivor].asks_from_ms = w->now_ms + 2000;
	repair_cluster();
	run_for(8000);
	expect_leased_owner();
	expect_undisturbed_service();
}

static void a_lease_evicts_through_the_cluster_a_node_that_never_gets_it(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned first = start_site(seed, 2, (int)(seed % 2)), survivor = 1 - first;

		w->sides_with_tiebreaker = NODE(0) | NODE(1);
		w->machines[first].side = 1;
		power_off(first);
		run_for(3000);
		reset_counts();
		sim_leave(w->s, survivor, 0);
		w->machines[survivor].asks_from_ms = INT64_MAX;
		repair_cluster();
		run_for(12000);
		expect_leased_owner();
		assert_int_equal(find_owner(), first);
		assert_int_equal(w->overlap_ms, 0);
		assert_true(w->gap_ms <= 3 * STEP_MS);
	}
}

static void a_split_segment_has_one_owner_while_reports_pass_and_leases_do_not(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned owner = start_site(seed, 3, (int)(seed % 2));

		w->sides_with_tiebreaker = NODE(0) | NODE(1);
		w->machines[(owner + 1) % 3].side = 1;
		w->s->loss_percent = 100;
		run_for(4000);
		expect_undisturbed_service();
		power_off(owner);
		run_for(TERM_MS * 3 / 2);
		assert_true(find_owner() >= 0);
		assert_int_equal(w->starts, 1);
	}
}

/* The daemon keeps the last report of a stalled supervisor, and repeats it over each new connection. */
static void the_report_of_a_stalled_supervisor_neither_blocks_nor_evicts(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned owner = start_site(seed, 2, (int)(seed % 2));

		w->s->loss_percent = 100;
		run_for(3000);
		w->machines[owner].is_stalled = true;
		run_for(TERM_MS * 9 / 4);
		assert_int_equal(find_owner(), 1 - owner);
		reset_counts();
		cut_cluster();
		run_for(2 * OFFLINE_MS);
		sim_heal(w->s);
		w->s->loss_percent = 100;
		run_for(3000);
		expect_undisturbed_service();
	}
}

static void a_machine_that_wakes_does_not_disturb_its_successor(void **state)
{
	(void)state;
	(void)start_site(seeds_first(), 2, 0);
	cut_cluster();
	for (int k = 0; k < 2; k++) { /* one of the two outranks its successor */
		int owner = find_owner();

		assert_true(owner >= 0);
		w->s->nodes[owner].is_frozen = true;
		run_for(4000);
		reset_counts();
		w->s->nodes[owner].is_frozen = false;
		run_for(3000);
		assert_int_equal(find_owner(), 1 - owner);
		expect_undisturbed_service();
	}
}

static void the_standby_of_a_pair_takes_over_after_one_term(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned owner = start_site(seed, 2, 0);

		if (seed % 2) {
			power_off(owner);
		} else { /* it runs on, but its cable leads nowhere */
			cut_cluster();
			w->machines[owner].side = 1;
		}
		run_for(TERM_MS - 2 * STEP_MS);
		assert_false(answers(1 - owner));
		run_for(TERM_MS / 4 + 6 * STEP_MS);
		assert_int_equal(find_owner(), 1 - owner);
		assert_int_equal(policy_status(w->machines[1 - owner].policy)->token, 0);
		assert_int_equal(w->overlap_ms, 0);
	}
}

static void nothing_runs_without_quorum_and_without_the_tiebreaker(void **state)
{
	unsigned owner = start_site(seeds_first(), 2, 0);

	(void)state;
	w->sides_with_tiebreaker = 0;
	run_for(3000);
	assert_int_equal(w->gap_ms, 0); /* the lease does not need it */
	assert_true(tiebreaker_status(w->machines[owner].tiebreaker)->is_unreachable);
	cut_cluster();
	run_for(TERM_MS);
	reset_counts();
	run_for(5000);
	assert_int_equal(w->gap_ms, 5000);
}

static void priority_and_then_the_mac_address_order_the_standbys(void **state)
{
	(void)state;
	for (int step = 0; step < 2; step++) {
		unsigned owner = start_site(seeds_first(), 3, step);

		cut_cluster();
		power_off(owner);
		run_for(3000);
		assert_int_equal(find_owner(), step ? (owner == 2 ? 1 : 2) : (owner == 0 ? 1 : 0));
		assert_int_equal(w->starts, 1);
	}
}

static void a_split_segment_has_two_owners_until_it_heals(void **state)
{
	(void)state;
	for (int step = 0; step < 2; step++) {
		(void)start_site(seeds_first(), 2, step);
		cut_cluster();
		w->machines[1].side = 1;
		w->sides_with_tiebreaker = NODE(0) | NODE(1);
		run_for(3000);
		assert_true(answers(0) && answers(1));
		w->machines[1].side = 0;
		run_for(TERM_MS / 4 + 3 * STEP_MS);
		assert_int_equal(find_owner(), step);
		run_for(3000);
		assert_int_equal(find_owner(), step);
		assert_int_equal(w->gap_ms, 0);
	}
}

static void a_lease_wins_against_a_higher_priority(void **state)
{
	unsigned owner = start_site(seeds_first(), 3, 1), cut_off = owner == 2 ? 1 : 2;

	(void)state;
	sim_partition(w->s, NODE(cut_off));
	w->machines[cut_off].side = 1;
	w->sides_with_tiebreaker = NODE(0) | NODE(1);
	run_for(3000);
	assert_true(answers(owner) && answers(cut_off));
	w->machines[cut_off].side = 0;
	run_for(TERM_MS / 4 + 3 * STEP_MS);
	assert_int_equal(find_owner(), owner);
}

static void a_lease_wins_through_the_cluster_even_if_its_holder_sends_no_claims(void **state)
{
	unsigned owner = start_site(seeds_first(), 3, 1), cut_off = owner == 2 ? 1 : 2;

	(void)state;
	w->machines[owner].is_old = true;
	sim_partition(w->s, NODE(cut_off));
	w->machines[cut_off].side = 1;
	w->sides_with_tiebreaker = NODE(0) | NODE(1);
	run_for(3000);
	assert_true(answers(owner) && answers(cut_off));
	repair_cluster();
	run_for(TERM_MS);
	assert_int_equal(find_owner(), owner);
	run_for(3000);
	assert_int_equal(w->starts, 1);
}

static void the_majority_takes_over_from_a_holder_that_stays_cut_off(void **state)
{
	unsigned owner = start_site(seeds_first(), 3, 0);

	(void)state;
	sim_partition(w->s, NODE(owner));
	run_for(9000);
	expect_leased_owner();
	assert_int_not_equal(find_owner(), owner);
	assert_int_equal(w->overlap_ms, 0);
	assert_true(w->gap_ms <= 3 * STEP_MS);
}

static void a_standby_that_hears_renewals_does_not_take_a_silent_address(void **state)
{
	unsigned owner = start_site(seeds_first(), 2, 0);

	(void)state;
	w->machines[owner].side = 1;
	run_for(5000);
	assert_int_equal(w->starts, 0);
}

static void a_failed_check_moves_the_address_only_to_a_healthy_standby(void **state)
{
	unsigned owner = start_site(seeds_first(), 2, 0);

	(void)state;
	cut_cluster();
	w->machines[1 - owner].fails_check = true;
	run_for(2000);
	w->machines[owner].fails_check = true;
	run_for(3000);
	assert_int_equal(w->gap_ms, 0);
	w->machines[1 - owner].fails_check = false;
	run_for(2000);
	assert_int_equal(find_owner(), 1 - owner);
	power_off(1 - owner);
	run_for(1500);
	assert_int_equal(find_owner(), owner); /* as a last resort */
	assert_int_equal(w->overlap_ms, 0);
}

static void a_standby_that_missed_a_stop_hears_of_it_on_the_segment(void **state)
{
	unsigned owner = start_site(seeds_first(), 2, 0);

	(void)state;
	cut_cluster();
	run_for(2000);
	w->machines[owner].order = (struct policy_order){.number = 1, .is_stopped = true};
	run_for(10000);
	assert_true(find_owner() < 0);
	assert_int_equal(w->starts, 0);
	w->machines[1 - owner].order = (struct policy_order){.number = 2}; /* a start that the other one misses */
	run_for(3000);
	assert_int_equal(find_owner(), 1 - owner);
}

static void a_drained_standby_does_not_take_over(void **state)
{
	unsigned owner = start_site(seeds_first(), 2, 0);

	(void)state;
	sim_drain(w->s, 1 - owner, true);
	run_for(2000);
	power_off(owner);
	run_for(4000);
	assert_int_equal(w->starts, 0);
}

static void candidates_whose_notes_are_stripped_settle_on_one_owner(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		(void)start_site(seed, 2, 0);
		w->strips_notes = true;
		cut_cluster();
		w->machines[1].side = 1;
		w->sides_with_tiebreaker = NODE(0) | NODE(1);
		run_for(3000);
		w->machines[1].side = 0;
		reset_counts();
		run_for(8000);
		assert_true(find_owner() >= 0);
		assert_true(w->overlap_ms < TERM_MS);
	}
}

static void every_round_is_idle_while_the_lease_decides_alone(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		(void)start_site(seed, 2 + seed % 2, 1);
		run_for(2000);
		reset_counts();
		run_for(5000);
		assert_int_equal(w->busy_rounds, 0);
		w->sides_with_tiebreaker = 0;
		run_for(2 * TERM_MS);
		assert_true(w->busy_rounds <= 4 * w->count); /* the standbys say that they are unfit */
		reset_counts();
		run_for(5000);
		assert_int_equal(w->busy_rounds, 0);
	}
}

static void a_note_has_a_fixed_encoding(void **state)
{
	uint8_t bytes[TIEBREAKER_NOTE_SIZE];
	struct tiebreaker_note note;

	(void)state;
	tiebreaker_encode_note(&(struct tiebreaker_note){TIEBREAKER_SERVING, true, 1000, 0x010203040506, true}, bytes);
	assert_memory_equal(bytes, "p2TB\x04\x03\x03\xe8\1\2\3\4\5\6", sizeof(bytes));
	assert_true(tiebreaker_decode_note(bytes, &note) && note.is_failing && note.priority == 1000);
	assert_int_equal(note.stop, 0x010203040506);
	assert_true(note.misses_tiebreaker);
	assert_false(tiebreaker_decode_note((const uint8_t *)"p2TB\x06\x00\x00\x00\0\0\0\0\0", &note));
	assert_false(tiebreaker_decode_note((const uint8_t *)"p2TB\x04\x00\x03\xe9\0\0\0\0\0", &note));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(two_owners_need_lost_frames_and_a_lease_returns_after_the_faults),
		cmocka_unit_test(a_pair_has_no_gap_whatever_happens_to_the_standby_and_the_cluster),
		cmocka_unit_test(machines_that_talk_only_in_the_cluster_have_one_owner),
		cmocka_unit_test(the_survivor_keeps_serving_when_its_peer_returns_with_a_dead_port),
		cmocka_unit_test(a_survivor_that_sends_no_claims_gets_the_lease_too),
		cmocka_unit_test(a_lease_evicts_through_the_cluster_a_node_that_never_gets_it),
		cmocka_unit_test(a_split_segment_has_one_owner_while_reports_pass_and_leases_do_not),
		cmocka_unit_test(the_report_of_a_stalled_supervisor_neither_blocks_nor_evicts),
		cmocka_unit_test(a_machine_that_wakes_does_not_disturb_its_successor),
		cmocka_unit_test(the_standby_of_a_pair_takes_over_after_one_term),
		cmocka_unit_test(nothing_runs_without_quorum_and_without_the_tiebreaker),
		cmocka_unit_test(priority_and_then_the_mac_address_order_the_standbys),
		cmocka_unit_test(a_split_segment_has_two_owners_until_it_heals),
		cmocka_unit_test(a_lease_wins_against_a_higher_priority),
		cmocka_unit_test(a_lease_wins_through_the_cluster_even_if_its_holder_sends_no_claims),
		cmocka_unit_test(the_majority_takes_over_from_a_holder_that_stays_cut_off),
		cmocka_unit_test(a_standby_that_hears_renewals_does_not_take_a_silent_address),
		cmocka_unit_test(a_failed_check_moves_the_address_only_to_a_healthy_standby),
		cmocka_unit_test(a_standby_that_missed_a_stop_hears_of_it_on_the_segment),
		cmocka_unit_test(a_drained_standby_does_not_take_over),
		cmocka_unit_test(candidates_whose_notes_are_stripped_settle_on_one_owner),
		cmocka_unit_test(every_round_is_idle_while_the_lease_decides_alone),
		cmocka_unit_test(a_note_has_a_fixed_encoding),
	};

	return cmocka_run_group_tests(tests, NULL, end_site);
}
