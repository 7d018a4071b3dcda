/* SPDX-License-Identifier: Apache-2.0 */
/* long_lived_cluster.c: ten years of a cluster. Each quarter rotates an admin key, while admins change the membership in parallel
 * under a fault. Servers are replaced, stay away, and are restored from old backups. The system key is replaced twice.
 * The calendar jumps over the quiet time. The invariants are:
 *
 * - no node accepts a key that it knows to be revoked or replaced, and all connected members learn of a revocation;
 * - no confirmed change is lost;
 * - a member that cannot catch up says so, and does after the documented remedy;
 * - connected members end with the same membership and description, although some messages lose the latter;
 * - the audit of each reaches the first snapshot.
 *
 * This follows the order of the guides. long_lived_any_order.h has a second scenario, which does not.
 * WATCH=63 prints the operators' steps. */
#include "proto/cluster/inspect.h"
#include "proto/trust/revocation.h"
#include "proto/trust/key_change.h"
#include "tests/lib/described.h"
#include "tests/lib/seeds.h"
#include "tests/sim/long_lived_any_order.h"
#include "tests/sim/long_lived_fixture.h"

#define SEEDS 4

static unsigned remedies; /* of all seeds */

/* ---- the admins ---- */

/* Some proofs expire before the next quarter. */
static void issue_proof(unsigned admin)
{
	const wall_t now = town_true_wall(c->t);
	struct admin_proof *p = &c->proofs[admin];

	*p = (struct admin_proof){.cluster_id = "town", .role = ADMIN_ROLE, .valid_from = wall_add_sec(now, -2 * DAY_SEC),
		.valid_to = wall_add_sec(now, (30 + draw(120)) * DAY_SEC)};
	key_pair_peer_id(&c->admins[admin], &p->peer);
	assert_ok(admin_proof_sign(p, &c->system));
}

static void add_admin(void)
{
	key_generate(&c->s->rng.rng, &c->admins[c->admin_count]);
	issue_proof(c->admin_count++);
}

/* As p2posctl does on that node, with that node's clock. */
static struct change *sign_change(unsigned node, unsigned admin, unsigned add, unsigned remove)
{
	const struct snapshot *base = get_held(node);
	struct change *next = &c->changes[c->change_count];
	wall_t at = town_wall(c->t, node);
	struct member_list members = {0};

	assert_true(c->change_count < CHANGES_MAX);
	next->parent = find_change(base);
	next->members = (c->changes[next->parent].members | add) & ~remove;
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (next->members >> i & 1)
			assert_ok(member_list_add(&members, &c->s->nodes[i].id));
	at = wall_add_ns(wall_cmp(at, base->issued_at) > 0 ? at : base->issued_at, c->change_count);
	assert_ok(snapshot_prepare(
		&next->snapshot, "town", at, &members, &c->proofs[admin], &c->proofs[admin].peer, NULL));
	described_seal_step(&next->snapshot, base, (unsigned)c->change_count, &c->admins[admin]);
	member_list_deinit(&members);
	snapshot_link(&next->snapshot, chain_after(base->hash, &base->chain), &c->admins[admin]);
	if (base->reset.number)
		assert_ok(snapshot_put_reset(&next->snapshot, &base->reset));
	TRACE("admin %u signs %d after %d on %u: members %#x", admin, c->change_count, next->parent, node, next->members);
	c->change_count++;
	return next;
}

static struct snapshot *prepare_submission(unsigned node, const struct snapshot *s)
{
	struct snapshot *copy = &c->servers[node].submitted;

	snapshot_deinit(copy);
	assert_ok(snapshot_parse(buf_bytes(&s->raw), copy, NULL));
	return copy;
}

/* member.publish checks the snapshot before it orders the change. */
static void submit(unsigned node, const struct snapshot *s, enum sequencer_mode mode)
{
	const struct snapshot_rules rules = {.cluster_id = "town", .source = SNAPSHOT_LOCAL,
		.system = core_select_system_key(town_core(c->t, node), s), .now = town_wall(c->t, node)};

	if (snapshot_check(s, &rules, NULL) == 0)
		sim_start_change(c->s, node, &c->servers[node].publisher, s, mode);
}

static bool may_change(unsigned node)
{
	return is_idle(node) && town_state(c->t, node) == CORE_HEALTHY;
}

/* Returns NULL if the node refuses at once. */
static const struct change *try_change(unsigned node, unsigned add, unsigned remove)
{
	const struct change *next;

	if (!may_change(node) || (remove >> node & 1))
		return NULL;
	next = sign_change(node, c->admin_count - 1 - draw(2), add, remove);
	submit(node, prepare_submission(node, &next->snapshot), SEQUENCER_ORDERED);
	return next;
}

static void make_change(unsigned add, unsigned remove)
{
	for (unsigned attempt = 0; attempt < 60; attempt++) {
		const struct change *next = try_change(draw_member(), add, remove);

		await_all(is_idle, "the change does not end");
		if (next && next->is_confirmed)
			return;
		run(1000);
	}
	town_fail(c->t, 0, "no change can be confirmed");
}

/* The node may be cut off, or years behind. */
static void try_revocation(unsigned node, unsigned admin)
{
	const struct revoked_keys *set = core_revoked_keys(town_core(c->t, node));
	struct revocation r = {.current = get_held(node), .admin = c->proofs[admin].peer,
		.history = &(struct revocation_entry){.is_voided = false}, .history_count = 1, .revoked_count = set->count};
	struct snapshot *standing;
	struct peer_id *revoked;

	if (!is_idle(node) || !has_current_key(node))
		return;
	TRACE("revoke admin %u on %u", admin, node);
	standing = prepare_submission(node, r.current);
	r.revoked = revoked = revoked_keys_list(set);
	assert_int_equal(revocation_sign(&r, &c->system, standing), REVOCATION_SIGNED);
	free(revoked);
	submit(node, standing, SEQUENCER_OVERRIDING);
	run(SEQUENCER_STEP_MS);
	c->revoked |= read_revoked(node);
}

/* `reset` may be NULL. */
static void assert_is_rejected(unsigned node, unsigned admin, const struct reset *reset)
{
	struct change *forged = sign_change(node, admin, 0, 0);
	enum admin_proof_reason why;
	struct town_verdict verdict;

	if (reset)
		assert_ok(snapshot_put_reset(&forged->snapshot, reset));
	verdict = town_verdict(c->t, town_publish(c->t, node, &forged->snapshot));
	if (!verdict.known || verdict.applied)
		town_fail(c->t, node, "it accepts a snapshot of a revoked or replaced key");
	if (core_check_proof(town_core(c->t, node), &c->proofs[admin], town_wall(c->t, node), &why) == 0)
		town_fail(c->t, node, "it accepts a proof of a revoked or replaced key");
	snapshot_deinit(&c->changes[--c->change_count].snapshot);
}

/* The key even has a new proof, so that only the revocation stands in its way. */
static void try_revoked_key(unsigned node)
{
	unsigned admin = draw(c->admin_count);

	if (!get_held(node) || !(read_revoked(node) >> admin & 1))
		return;
	issue_proof(admin);
	assert_is_rejected(node, admin, NULL);
}

/* ---- the system key ---- */

static bool try_keys(unsigned node, struct system_keys keys)
{
	if (core_check_system_keys(town_core(c->t, node), &keys) != TRUST_ALLOWED)
		return false;
	town_set_system_keys(c->t, node, &keys);
	return true;
}

static void add_key(unsigned node, struct key_public key)
{
	struct system_keys keys = c->t->nodes[node].system_keys;

	assert_ok(system_keys_add(&keys, &key));
	assert_true(try_keys(node, keys));
}

static bool remove_old_keys(unsigned node)
{
	const struct key_public key = get_public(&c->system);

	return c->t->nodes[node].system_keys.count == 1 || try_keys(node, system_keys_of(&key));
}

/* The other admin goes on with the old proof meanwhile. */
static bool try_rekey(unsigned node, bool has_fault)
{
	const struct revoked_keys *set = core_revoked_keys(town_core(c->t, node));
	struct peer_id *revoked = revoked_keys_list(set);
	const struct key_change k = {get_held(node), *core_system_key(town_core(c->t, node)), revoked, set->count, &c->system};
	struct change *next = sign_change(node, c->admin_count - 1, 0, 0);
	struct reset resets[ADMINS_MAX / RESET_REVOKED_MAX + 1];
	size_t count = 0;

	assert_ok(key_change_sign_snapshot(&k, &next->snapshot));
	while (key_change_sign_revocations(&k, &next->snapshot, count, &resets[count]))
		count++;
	free(revoked);
	submit(node, prepare_submission(node, &next->snapshot), SEQUENCER_ORDERED);
	(void)try_change(draw_member(), 0, 0);
	run(draw(80));
	if (has_fault)
		inject_fault();
	await_all(is_idle, "the change does not end");
	if (next->is_confirmed) {
		assert_ok(core_add_revocations(town_core(c->t, node), resets, count, NOW(c->t, &c->t->nodes[node])));
		town_drain(c->t, &c->t->nodes[node]);
	}
	end_faults();
	return next->is_confirmed;
}

static void replace_system_key(void)
{
	struct reset thiefs = {.number = RESET_NUMBER_MAX, .from = town_true_wall(c->t), .until = town_true_wall(c->t)};
	unsigned node, attempt = 0;

	reset_sign(&thiefs, "town", &c->system);
	key_generate(&c->s->rng.rng, &c->system);
	for (node = 0; node < SIM_NODES; node++) {
		if (!is_present(node))
			continue;
		add_key(node, get_public(&c->system));
		if (remove_old_keys(node))
			town_fail(c->t, node, "it gives up its current key");
	}
	do {
		if (++attempt > 60)
			town_fail(c->t, 0, "the new key cannot be confirmed");
		run(1000);
		issue_proof(c->admin_count - 1);
		node = draw_member();
	} while (!may_change(node) || !try_rekey(node, attempt < 3));
	await_all(has_current_key, "the new key does not become current");
	assert_is_rejected(draw_member(), c->admin_count - 2, &thiefs);
	issue_proof(c->admin_count - 2);
}

/* ---- repairs ---- */

static bool is_up_to_date(unsigned node)
{
	return get_held(node) && descends_from(find_change(get_held(node)), c->confirmed);
}

static bool is_up_to_date_or_says_why(unsigned node)
{
	struct core_details details;
	struct core_view view;

	if (is_up_to_date(node))
		return true;
	core_view(town_core(c->t, node), town_wall(c->t, node), town_now(c->t), &view);
	core_inspect(town_core(c->t, node), town_now(c->t), &details);
	if (view.state == CORE_HEALTHY)
		return false;
	return view.outdated != CORE_UP_TO_DATE || details.rejection->has_later_key ||
	       details.rejection->why == SNAPSHOT_PROOF_EXPIRED;
}

static void apply_remedies(void)
{
	await_all(is_up_to_date_or_says_why, "it is outdated, and does not say so");
	for (unsigned node = 0; node < SIM_NODES; node++) {
		if (!is_present(node) || is_up_to_date(node))
			continue;
		remedies++;
		add_key(node, get_public(&c->system));
	}
	make_change(0, 0);
}

static bool is_settled(unsigned node)
{
	if (!town_holds(c->t, node, &c->changes[c->confirmed].snapshot) || town_state(c->t, node) != CORE_HEALTHY)
		return false;
	return sim_phase(c->s, node) == LEASES_PHASE_AGREED;
}

static bool has_description(unsigned node)
{
	return json_equal(get_held(node)->granted, c->changes[c->confirmed].snapshot.granted);
}

static bool knows_all_revocations(unsigned node)
{
	return read_revoked(node) == c->revoked;
}

static bool has_whole_history(unsigned node)
{
	return memcmp(c->servers[node].history.complete, get_held(node)->hash, SNAPSHOT_HASH_BYTES) == 0;
}

static void settle(void)
{
	await_all(is_idle, "the change does not end");
	apply_remedies();
	await_all(is_settled, "it does not reach the confirmed membership");
	await_all(has_description, "it lacks the confirmed description");
	await_all(knows_all_revocations, "it lacks a revocation");
	await_all(has_whole_history, "it lacks a part of the history");
	await_all(remove_old_keys, "it cannot remove the old system key");
}

/* The simulator has few identities, so a new server has that of an earlier one, with an empty disk. */
static void replace_server(void)
{
	const struct key_public key = get_public(&c->system);
	unsigned old = draw_member(), new;

	while (is_member(new = draw(SIM_NODES)))
		continue;
	sim_wipe(c->s, new);
	sim_history_deinit(&c->servers[new].history);
	c->t->nodes[new].system_keys = system_keys_of(&key);
	start_server(new);
	make_change(1u << new, 0);
	settle();
	back_up(new);
	make_change(0, 1u << old);
	stop_server(old);
}

/* ---- the years ---- */

static void audit(unsigned node)
{
	const struct key_public key = get_public(&c->system);

	if (sim_history_audit(&c->servers[node].history, &key).end != SNAPSHOT_LOG_COMPLETE)
		town_fail(c->t, node, "the audit fails");
}

/* One server at a time is offline or has lost its votes, and only a cluster of five can spare one for months. */
static void disturb_a_server(bool may_stay_away)
{
	if (c->away != NO_NODE && (!may_stay_away || draw(3) == 0)) {
		TRACE("%u returns", c->away);
		start_server(c->away);
		c->away = NO_NODE;
	} else if (c->away == NO_NODE && may_stay_away && draw(4) == 0) {
		stop_server(c->away = draw_member());
	} else if (c->away == NO_NODE && draw(2) == 0) {
		restore(draw_member());
	}
}

static void work_in_parallel(unsigned retired)
{
	for (unsigned step = 0; step < 12; step++) {
		switch (draw(8)) {
		case 0: inject_fault(); break;
		case 1: end_faults(); break;
		case 2: try_revoked_key(draw_member()); break;
		case 3:
		case 4: try_revocation(draw_member(), retired); break;
		default: (void)try_change(draw_member(), 0, 0); break;
		}
		run(draw(2) ? draw(60) : draw(3000));
	}
	end_faults();
}

static void run_quarter(unsigned quarter, unsigned size)
{
	const unsigned retired = c->admin_count - 2;

	TRACE("quarter %u", quarter);
	c->t->calendar_sec += 92 * DAY_SEC;
	disturb_a_server(size == 5 && quarter + 1 < QUARTERS);
	if (retired > 0 && draw(4) == 0) /* while the current proof may be expired */
		try_revocation(draw_member(), retired - 1);
	issue_proof(retired + 1);
	add_admin();
	if (draw(2))
		apply_remedies();
	else
		make_change(0, 0); /* the guide has the successor sign before the revocation */
	work_in_parallel(retired);
	settle();
	if (!(c->revoked >> retired & 1))
		try_revocation(draw_member(), retired);
	if (quarter == 13 || quarter == 27)
		replace_system_key();
	else if (draw(3) == 0)
		replace_server();
	settle();
	try_revoked_key(draw_member());
	if (draw(4) == 0)
		back_up(draw_member());
	if (draw(8) == 0)
		audit(draw_member());
}

static void start_cluster(uint64_t seed, unsigned size)
{
	c = xcalloc(1, sizeof(*c));
	c->changes[0] = (struct change){.members = (1u << size) - 1, .parent = -1};
	c->change_count = 1;
	c->away = NO_NODE;
	c->s = sim_new_with_cores(seed, c->changes[0].members, seed & 2);
	c->s->on_membership_value = on_value;
	c->s->on_core_decision = on_core_decision;
	c->t = c->s->town;
	c->system = c->t->system;
	assert_ok(snapshot_parse(buf_bytes(&c->s->lists[0].raw), &c->changes[0].snapshot, NULL));
	for (unsigned node = 0; node < size; node++) {
		sim_history_put(&c->servers[node].history, &c->changes[0].snapshot);
		start_server(node);
		back_up(node);
	}
	add_admin();
	add_admin();
	run(15000);
}

static int end_cluster(void **state)
{
	(void)state;
	if (!c)
		return 0;
	sim_free(c->s);
	while (c->change_count > 0)
		snapshot_deinit(&c->changes[--c->change_count].snapshot);
	for (struct server *server = c->servers; server < c->servers + SIM_NODES; server++) {
		snapshot_deinit(&server->submitted);
		backfill_deinit(&server->backfill);
		sim_history_deinit(&server->history);
		sim_history_deinit(&server->backup.history);
		buf_deinit(&server->backup.snapshot);
		buf_deinit(&server->backup.revocations);
	}
	free(c);
	c = NULL;
	return 0;
}

static void trust_lasts_for_ten_years(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		const unsigned size = seed % 2 ? 5 : 3;

		start_cluster(seed, size);
		for (unsigned quarter = 0; quarter < QUARTERS; quarter++)
			run_quarter(quarter, size);
		assert_int_equal(c->revoked, (UINT64_C(1) << QUARTERS) - 1);
		for (unsigned node = 0; node < SIM_NODES; node++)
			if (is_member(node))
				audit(node);
		(void)end_cluster(state);
	}
	assert_true(remedies > 0 || getenv("SEED"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(any_order_of_commands_is_safe, end_any_order),
		cmocka_unit_test_teardown(a_restore_during_a_change_is_safe, end_any_order),
		cmocka_unit_test_teardown(trust_lasts_for_ten_years, end_cluster),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
