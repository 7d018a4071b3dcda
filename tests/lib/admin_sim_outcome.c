/* SPDX-License-Identifier: Apache-2.0 */
/* admin_sim_outcome.c: what must hold once all servers run and are connected. */
#include "tests/lib/admin_sim.h"

#include "proto/cluster/inspect.h"
#include "proto/cluster/trust.h"
#include "proto/lease/problems.h"

#define SETTLE_MS    180000
#define STALL_MS     60000
#define POLL_MS      200
#define ATTEMPTS_MAX 40
#define PROBE_LEASE  1

void admin_sim_end_faults(struct admin_sim *a)
{
	ADMIN_TRACE(a, "%s", "the faults end");
	sim_heal(a->s);
	for (unsigned node = 0; node < a->size; node++) {
		a->s->nodes[node].wall_offset = a->s->nodes[node].disk_delay_ms = 0;
		sim_start(a->s, node);
	}
	admin_sim_run(a, 1);
}

static void print_nodes(const struct admin_sim *a)
{
	for (unsigned node = 0; node < a->size; node++) {
		struct leases_status status;

		leases_status(a->s->nodes[node].leases, &status);
		print_message("node %u: change %d, %s (%s), voter set %lld, %s, revoked %#llx\n", node,
			a->servers[node].held, core_state_name(town_state(a->t, node)), a->t->nodes[node].reason,
			status.epoch ? (long long)(status.epoch - a->first_epoch) : -1, leases_phase_name(status.phase),
			(unsigned long long)admin_sim_read_revoked(a, node));
	}
}

static void fail_outcome(struct admin_sim *a, const char *problem)
{
	print_nodes(a);
	town_broken(a->t, NULL, "%s", problem);
}

/* A node that reports a later system key gets it, as its remedy says. */
static void await(struct admin_sim *a, bool (*holds)(struct admin_sim *a), const char *problem)
{
	struct core_details details;

	for (int64_t ms = 0; !holds(a); ms += POLL_MS) {
		if (ms >= SETTLE_MS)
			fail_outcome(a, problem);
		admin_sim_run(a, POLL_MS);
		for (unsigned node = 0; node < a->size; node++) {
			core_inspect(town_core(a->t, node), town_now(a->t), &details);
			if (details.rejection->why == SNAPSHOT_PROOF_SIGNATURE)
				admin_sim_add_keys(a, node);
		}
	}
}

static bool are_all_idle(struct admin_sim *a)
{
	for (unsigned node = 0; node < a->size; node++)
		if (!admin_sim_is_idle(a, node))
			return false;
	return true;
}

/* ---- the membership ---- */

/* The remedy for each of these is another change. */
static bool says_why_it_differs(struct admin_sim *a, unsigned node)
{
	const struct core *core = town_core(a->t, node);
	struct core_details details;

	core_inspect(core, town_now(a->t), &details);
	return details.has_unconfirmed_snapshot || core_holds_revoked_snapshot(core);
}

static bool reports_rejection(struct admin_sim *a, unsigned node)
{
	struct core_details details;

	core_inspect(town_core(a->t, node), town_now(a->t), &details);
	return details.rejection->why != SNAPSHOT_OK &&
	       wall_diff_ms(town_wall(a->t, node), details.rejection->at) < SETTLE_MS;
}

/* A removed server can learn of its removal only from its voters. If all of them report that they cannot follow the
 * cluster, it learns with them, from the next change. */
static bool are_its_voters_outdated(struct admin_sim *a, unsigned node)
{
	const unsigned voters = a->changes[a->servers[node].held].roles.voters;

	for (unsigned voter = 0; voter < a->size; voter++)
		if (voters >> voter & 1 && strcmp(a->t->nodes[voter].reason, "membership_outdated") != 0)
			return false;
	return true;
}

static bool is_common(struct admin_sim *a, int change)
{
	if (!admin_sim_keeps(a, change, a->confirmed))
		return false;
	for (unsigned node = 0; node < a->size; node++) {
		const bool is_member = a->changes[change].roles.members >> node & 1;

		if (a->servers[node].held == change || says_why_it_differs(a, node))
			continue;
		if (is_member)
			return false;
		if (town_state(a->t, node) != CORE_HEALTHY)
			continue;
		if (!reports_rejection(a, node) && !are_its_voters_outdated(a, node))
			return false;
	}
	return true;
}

/* Returns -1 if the servers differ. */
static int find_common_change(struct admin_sim *a)
{
	for (unsigned node = 0; node < a->size; node++)
		if (is_common(a, a->servers[node].held))
			return a->servers[node].held;
	return -1;
}

static bool have_converged(struct admin_sim *a)
{
	return find_common_change(a) >= 0;
}

static bool have_signed_description(struct admin_sim *a)
{
	for (unsigned node = 0; node < a->size; node++) {
		const struct core *core = town_core(a->t, node);
		const struct snapshot *held = core ? core_snapshot(core) : NULL;
		const struct snapshot *signed_one = held ? &a->changes[a->servers[node].held].snapshot : NULL;

		if (!held || town_state(a->t, node) != CORE_HEALTHY || !signed_one->description.body)
			continue;
		if (!json_equal(held->description.body, signed_one->description.body))
			return false;
		if (!held->is_kept && !json_equal(held->granted, signed_one->granted))
			return false;
	}
	return true;
}

static bool is_voter_ready(const struct admin_sim *a, unsigned node)
{
	struct voters_message *record;
	bool is_ready;

	if (a->s->nodes[node].origin != LEASES_ORIGIN_STORED)
		return false;
	if (voters_message_parse(sim_read_record(a->s, node), &record))
		return false;
	is_ready = record->standing == VOTER_KNOWN && !record->has_amnesia;
	voters_message_free(record);
	return is_ready;
}

static bool have_confirmed_membership(struct admin_sim *a)
{
	const struct roles roles = a->changes[a->confirmed].roles;

	for (unsigned node = 0; node < a->size; node++) {
		if (!(roles.members >> node & 1))
			continue;
		if (a->servers[node].held != a->confirmed || town_state(a->t, node) != CORE_HEALTHY)
			return false;
		if (sim_phase(a->s, node) != LEASES_PHASE_AGREED)
			return false;
		if (roles.voters >> node & 1 && !is_voter_ready(a, node))
			return false;
	}
	return true;
}

/* The error asks for the interrupted revocation, recovery or rekey to be repeated. */
static void repeat_key_work(struct admin_sim *a, unsigned node, unsigned admin)
{
	for (unsigned i = 0; i < a->admin_count && admin_sim_is_idle(a, node); i++)
		if (a->revoked >> i & 1)
			admin_sim_revoke(a, node, i);
	if (admin_sim_is_idle(a, node))
		admin_sim_recover(a, node, admin);
	await(a, are_all_idle, "a command does not end");
	if (admin_sim_find_key(a, node) + 1 == a->key_count)
		return;
	for (unsigned i = 0; i < a->size; i++)
		admin_sim_add_keys(a, i);
	admin_sim_rekey(a, node, admin);
}

/* A new admin signs the same members. */
static void confirm_another_change(struct admin_sim *a)
{
	const unsigned admin = admin_sim_add_admin(a, false);

	for (unsigned attempt = 0; attempt < ATTEMPTS_MAX * a->size; attempt++) {
		const unsigned node = attempt % a->size;
		const struct admin_server *server = &a->servers[node];

		if (town_state(a->t, node) == CORE_HEALTHY) {
			if (server->publisher.sequencer.outcome == SEQUENCER_KEY_CHANGE)
				repeat_key_work(a, node, admin);
			await(a, are_all_idle, "a command does not end");
			admin_sim_change(a, node,
				&(struct admin_order){.admin = admin, .roles = a->changes[server->held].roles});
			await(a, are_all_idle, "a command does not end");
			if (a->confirmed == a->change_count - 1)
				return;
		}
		admin_sim_run(a, 500);
	}
	fail_outcome(a, "no change can be confirmed");
}

/* ---- leases and revocations ---- */

static bool is_probe_granted(struct admin_sim *a)
{
	return sim_holder(a->s, PROBE_LEASE) >= 0;
}

/* A restore can erase the last member's record of voters that a change has removed. A removed server could name any
 * voters, while the true ones still renew a lease behind a partition. So the members must wait for the operator. */
static bool do_only_removed_servers_know_voters(struct admin_sim *a)
{
	const int change = find_common_change(a);
	struct leases_status status;

	if (change < 0 || a->epoch_count == 0)
		return false;
	if (!(a->voter_sets[a->epoch_count - 1] & ~a->changes[change].roles.members))
		return false;
	for (unsigned node = 0; node < a->size; node++) {
		leases_status(a->s->nodes[node].leases, &status);
		if (a->changes[change].roles.members >> node & 1 && status.epoch >= a->first_epoch)
			return false;
	}
	return true;
}

static bool is_probe_granted_or_impossible(struct admin_sim *a)
{
	return is_probe_granted(a) || do_only_removed_servers_know_voters(a);
}

static bool asks_for_reset(struct admin_sim *a, unsigned node)
{
	const struct sim_node *n = &a->s->nodes[node];
	struct lease_problems problems = {0};
	struct lease_problem_event event;
	bool is_online[SIM_NODES];
	const char *fix;

	memset(is_online, true, sizeof(is_online));
	for (int i = 0; i < 2; i++) {
		lease_problems_update(&problems, n->leases, is_online, 0, sim_mono(a->s, n));
		while (lease_problems_next(&problems, &event))
			continue;
		admin_sim_run(a, LEASE_OUTAGE_AFTER_MS + POLL_MS);
	}
	fix = lease_problems_fix(&problems, n->leases);
	lease_problems_deinit(&problems);
	return fix && strstr(fix, "shut down the removed servers") && strstr(fix, "member re-sign --force");
}

/* The invariants are checked throughout. The removed servers return afterwards, which must do no harm. */
static void end_stall(struct admin_sim *a)
{
	const struct roles roles = a->changes[find_common_change(a)].roles;

	ADMIN_TRACE(a, "%s", "only removed servers know the voters");
	for (unsigned node = 0; node < a->size; node++)
		if (roles.voters >> node & 1 && !asks_for_reset(a, node))
			fail_outcome(a, "no member knows the voters, and the status does not ask for a reset");
	for (unsigned node = 0; node < a->size; node++)
		if (!(roles.members >> node & 1))
			admin_sim_power_off(a, node);
	admin_sim_reset_voters(a, admin_sim_draw_node(a, roles.voters), admin_sim_add_admin(a, false));
	admin_sim_run(a, STALL_MS);
	admin_sim_end_faults(a);
}

static void probe_leases(struct admin_sim *a)
{
	for (unsigned node = 0; node < a->size; node++)
		sim_take(a->s, node, PROBE_LEASE, (struct leases_want){.term_ms = 5000, .margin_ms = 500}, true);
	await(a, is_probe_granted_or_impossible, "leases are unavailable");
	if (!is_probe_granted(a))
		admin_sim_run(a, STALL_MS);
	if (!is_probe_granted(a) && do_only_removed_servers_know_voters(a))
		end_stall(a);
	await(a, is_probe_granted, "leases are unavailable");
	for (unsigned node = 0; node < a->size; node++)
		sim_leave(a->s, node, PROBE_LEASE);
}

/* A replaced system key can revoke nothing, and its admins can sign nothing. A removed server informs no member. */
static bool have_all_revocations(struct admin_sim *a)
{
	const unsigned members = a->changes[a->confirmed].roles.members;

	for (unsigned node = 0; node < a->size; node++) {
		if (!(members >> node & 1))
			continue;
		for (unsigned origin = 0; origin < a->size; origin++)
			if (members >> origin & 1 && a->servers[origin].revoked[admin_sim_find_key(a, node)] &
							     ~admin_sim_read_revoked(a, node))
				return false;
	}
	return true;
}

static void pass_future_dates(struct admin_sim *a)
{
	for (int i = 0; i < a->change_count; i++)
		if (wall_cmp(a->changes[i].snapshot.issued_at, town_true_wall(a->t)) > 0)
			a->t->calendar_sec += 3600;
}

void admin_sim_settle(struct admin_sim *a)
{
	admin_sim_end_faults(a);
	await(a, are_all_idle, "a command does not end");
	ADMIN_TRACE(a, "%s", "settle");
	pass_future_dates(a);
	await(a, have_converged, "the members differ, and do not say why");
	probe_leases(a);
	confirm_another_change(a);
	await(a, have_confirmed_membership, "a member does not follow the confirmed membership");
	await(a, have_signed_description, "a member lacks the description of its snapshot");
	await(a, have_converged, "a removed server stays healthy, and does not say why");
	await(a, have_all_revocations, "a revocation does not reach all members");
	a->may_start_chain = false;
}
