/* SPDX-License-Identifier: Apache-2.0 */
/* admin_sim_commands.c: the steps of the commands in cli/cmd/admin. */
#include "tests/lib/admin_sim.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/cluster/trust.h"
#include "proto/membership/recovery.h"
#include "proto/trust/revocation.h"
#include "proto/trust/key_change.h"
#include "tests/lib/described.h"

#define DAY_SEC INT64_C(86400)
#define SYNC_MS 300

static const struct snapshot *get_held(const struct admin_sim *a, unsigned node)
{
	return core_snapshot(town_core(a->t, node));
}

/* ---- keys ---- */

unsigned admin_sim_add_admin(struct admin_sim *a, bool is_approver)
{
	assert_true(a->admin_count < ADMIN_SIM_ADMINS);
	key_generate(&a->s->rng.rng, &a->admins[a->admin_count]);
	a->approvers |= (uint64_t)is_approver << a->admin_count;
	return a->admin_count++;
}

void admin_sim_add_keys(struct admin_sim *a, unsigned node)
{
	struct system_keys *keys = &a->t->nodes[node].system_keys;
	struct key_public key;

	if (keys->count == a->key_count)
		return;
	ADMIN_TRACE(a, "add system keys on %u", node);
	while (keys->count < a->key_count) {
		key_public_of(&a->keys[keys->count], &key);
		assert_ok(system_keys_add(keys, &key));
	}
	if (town_is_up(a->t, node))
		town_set_system_keys(a->t, node, keys);
}

static struct admin_proof issue_proof(const struct admin_sim *a, unsigned admin, unsigned key)
{
	const wall_t now = town_true_wall(a->t);
	struct admin_proof p = {.cluster_id = "town",
		.role = ADMIN_ROLE,
		.valid_from = wall_add_sec(now, -DAY_SEC),
		.valid_to = wall_add_sec(now, 90 * DAY_SEC)};

	if (a->approvers >> admin & 1)
		memcpy(p.role, ADMIN_ROLE_APPROVER, sizeof(ADMIN_ROLE_APPROVER));
	key_pair_peer_id(&a->admins[admin], &p.peer);
	assert_ok(admin_proof_sign(&p, &a->keys[key]));
	return p;
}

/* ---- signing and publishing ---- */

static struct signed_change *seal_change(
	struct admin_sim *a, struct snapshot *take_prepared, int base, const struct admin_order *order)
{
	const struct snapshot *parent = &a->changes[base].snapshot;
	struct signed_change *next = &a->changes[a->change_count];

	assert_true(a->change_count < ADMIN_SIM_CHANGES);
	*next = (struct signed_change){
		.snapshot = *take_prepared, .roles = order->roles, .parent = base, .admin = order->admin};
	if (next->snapshot.description.body) { /* a recovery has taken it over */
		json_decref(next->snapshot.description.body);
		next->snapshot.description.body = NULL;
	}
	/* A tool that signs no link is too old for descriptions. */
	if (order->omits_link)
		described_seal(&next->snapshot, NULL, &a->admins[order->admin]);
	else
		described_seal_step(&next->snapshot, parent, (unsigned)a->change_count, &a->admins[order->admin]);
	if (!order->omits_link)
		snapshot_link(&next->snapshot, chain_after(parent->hash, &parent->chain), &a->admins[order->admin]);
	ADMIN_TRACE(a, "%s %u signs %d after %d: members %#x, voters %#x, %lld s ahead%s",
		next->snapshot.basis ? "approver" : "admin", order->admin, a->change_count, base, order->roles.members,
		order->roles.voters, (long long)wall_diff_ms(next->snapshot.issued_at, town_true_wall(a->t)) / 1000,
		order->omits_link ? ", no link" : "");
	a->change_count++;
	return next;
}

static struct signed_change *sign_change(
	struct admin_sim *a, unsigned node, int base, const struct admin_order *order, unsigned key)
{
	const struct snapshot *parent = &a->changes[base].snapshot;
	const struct admin_proof proof = issue_proof(a, order->admin, key);
	wall_t at = wall_add_sec(town_wall(a->t, node), order->ahead_sec);
	struct member_list members = {0};
	struct snapshot s;

	for (unsigned i = 0; i < a->size; i++) {
		if (!(order->roles.members >> i & 1))
			continue;
		assert_ok(member_list_add(&members, &a->s->nodes[i].id));
		assert_ok(member_list_set_voting(&members, &a->s->nodes[i].id, order->roles.voters >> i & 1));
	}
	at = wall_add_ns(wall_cmp(at, parent->issued_at) > 0 ? at : parent->issued_at, a->change_count);
	assert_ok(snapshot_prepare(&s, "town", at, &members, &proof, &proof.peer, NULL));
	member_list_deinit(&members);
	assert_int_equal(snapshot_put_basis(&s, parent), SNAPSHOT_OK);
	return seal_change(a, &s, base, order);
}

static struct snapshot *begin_command(struct admin_sim *a, unsigned node, const struct snapshot *s)
{
	struct admin_server *server = &a->servers[node];

	server->reset_count = 0;
	snapshot_deinit(&server->submitted);
	assert_ok(snapshot_parse(buf_bytes(&s->raw), &server->submitted, NULL));
	return &server->submitted;
}

static void publish(struct admin_sim *a, unsigned node, const struct snapshot *s)
{
	const char *refusal = sim_call_publish(a->s, node, &a->servers[node].publisher, begin_command(a, node, s));

	ADMIN_TRACE(a, "  publish on %u: %s", node, refusal ? refusal : "started");
}

static void sync_node(struct admin_sim *a, unsigned node)
{
	town_sync(a->t, node);
	admin_sim_run(a, SYNC_MS);
}

void admin_sim_change(struct admin_sim *a, unsigned node, const struct admin_order *order)
{
	publish(a, node, &sign_change(a, node, a->servers[node].held, order, admin_sim_find_key(a, node))->snapshot);
}

void admin_sim_reset_voters(struct admin_sim *a, unsigned node, unsigned admin)
{
	const int base = a->servers[node].held;
	const struct admin_order order = {.admin = admin, .roles = a->changes[base].roles};
	struct sim_node *n = &a->s->nodes[node];

	(void)town_publish(a->t, node, &sign_change(a, node, base, &order, admin_sim_find_key(a, node))->snapshot);
	admin_sim_run(a, SYNC_MS);
	ADMIN_TRACE(a, "reset the voters on %u", node);
	leases_force(n->leases, sim_wall(a->s, n), sim_mono(a->s, n));
	town_drain(a->t, &a->t->nodes[node]);
	a->may_start_chain = true;
	a->resets++;
}

void admin_sim_confirm(struct admin_sim *a, unsigned node)
{
	ADMIN_TRACE(a, "confirm on %u", node);
	(void)begin_command(a, node, get_held(a, node));
	sim_call_confirm(a->s, node, &a->servers[node].publisher);
}

void admin_sim_push(struct admin_sim *a, unsigned node, int base, const struct admin_order *order)
{
	struct signed_change *next = sign_change(a, node, base, order, admin_sim_find_key(a, node));

	ADMIN_TRACE(a, "  %s", "with a stolen key");
	next->is_stolen = true;
	publish(a, node, &next->snapshot);
}

/* ---- commands with the system key ---- */

/* Lists the snapshots that the node has accepted, newest first. Returns their number. */
static size_t list_history(const struct admin_sim *a, unsigned node, const struct snapshot *ret[ADMIN_SIM_CHANGES])
{
	size_t count = 0;

	for (int i = a->change_count - 1; i >= 0; i--)
		if (sim_history_find(&a->servers[node].history, a->changes[i].snapshot.hash).len > 0)
			ret[count++] = &a->changes[i].snapshot;
	return count;
}

static void revoke_key(struct admin_sim *a, unsigned node, unsigned admin, const struct revocation *r)
{
	const unsigned key = admin_sim_find_key(a, node);
	const struct reset reset = revocation_sign_key(r, &a->keys[key]);

	if (revocation_is_known(r))
		return;
	assert_ok(core_add_revocations(town_core(a->t, node), &reset, 1, NOW(a->t, &a->t->nodes[node])));
	town_drain(a->t, &a->t->nodes[node]);
	a->servers[node].revoked[key] |= UINT64_C(1) << admin;
}

static void attempt_revocation(struct admin_sim *a, unsigned node, unsigned admin)
{
	const struct revoked_keys *set = core_revoked_keys(town_core(a->t, node));
	struct revocation r = {.current = get_held(a, node), .keeps_current = true, .revoked_count = set->count};
	const struct snapshot *history[ADMIN_SIM_CHANGES];
	struct peer_id *revoked = revoked_keys_list(set);
	struct snapshot standing;

	key_pair_peer_id(&a->admins[admin], &r.admin);
	r.revoked = set->count > 0 ? revoked : NULL;
	r.history_count = list_history(a, node, history);
	r.history = xcalloc(r.history_count + 1, sizeof(*r.history));
	for (size_t i = 0; i < r.history_count; i++) {
		r.history[i].issuer = history[i]->issuer;
		r.history[i].issued_at = history[i]->issued_at;
		r.history[i].is_revoked =
			revoked_keys_refuses(set, &history[i]->issuer, history[i]->hash, &r.current->reset);
		memcpy(r.history[i].hash, history[i]->hash, SNAPSHOT_HASH_BYTES);
	}
	if (revocation_plan(&r) == REVOCATION_NEEDED) {
		assert_ok(snapshot_parse(
			sim_history_find(&a->servers[node].history, r.history[r.standing].hash), &standing, NULL));
		assert_int_equal(
			revocation_sign(&r, &a->keys[admin_sim_find_key(a, node)], &standing), REVOCATION_SIGNED);
		revoke_key(a, node, admin, &r);
		publish(a, node, &standing);
		snapshot_deinit(&standing);
	}
	free(r.history);
	free(revoked);
}

void admin_sim_revoke(struct admin_sim *a, unsigned node, unsigned admin)
{
	enum admin_proof_reason why;
	struct admin_proof proof;
	struct core_view view;

	sync_node(a, node);
	core_view(town_core(a->t, node), NOW(a->t, &a->t->nodes[node]), &view);
	if (view.state == CORE_UNCONFIGURED || strcmp(view.reason, "membership_outdated") == 0)
		return;
	ADMIN_TRACE(a, "revoke admin %u on %u", admin, node);
	a->revoked |= UINT64_C(1) << admin;
	attempt_revocation(a, node, admin);
	proof = issue_proof(a, admin, admin_sim_find_key(a, node));
	why = core_describe_proof(town_core(a->t, node), &proof, town_wall(a->t, node));
	if (why != ADMIN_PROOF_REVOKED)
		town_fail(a->t, node, "the revocation has no effect");
}

static struct snapshot_stamp fetch_reserved(struct admin_sim *a, unsigned node, bool asks_voters)
{
	const struct sequencer *sequencer = &a->servers[node].publisher.sequencer;
	const struct snapshot_stamp *reserved;

	if (asks_voters)
		admin_sim_confirm(a, node);
	while (!admin_sim_is_idle(a, node))
		admin_sim_run(a, SEQUENCER_STEP_MS);
	reserved = sequencer_find_recoverable(sequencer, get_held(a, node), town_wall(a->t, node));
	return reserved ? *reserved : (struct snapshot_stamp){0};
}

static struct recovery_poll poll_voters(struct admin_sim *a, unsigned node)
{
	struct recovery_poll poll = {0};
	struct core_member m;

	sync_node(a, node);
	for (size_t i = 0; core_member_at(town_core(a->t, node), i, NOW(a->t, &a->t->nodes[node]), &m); i++) {
		if (m.self || m.is_non_voting || !m.online)
			continue;
		poll.same += m.has_snapshot;
		poll.different += m.has_other;
	}
	return poll;
}

void admin_sim_recover(struct admin_sim *a, unsigned node, unsigned admin)
{
	struct recovery r = {.current = get_held(a, node), .now = town_wall(a->t, node)};
	const struct snapshot *history[ADMIN_SIM_CHANGES];
	struct snapshot_stamp stamps[ADMIN_SIM_CHANGES];
	struct admin_order order = {.admin = admin};
	struct recovery_poll poll;
	struct admin_proof proof;
	struct snapshot fresh;
	unsigned key;

	r.reserved = fetch_reserved(a, node, !recovery_is_needed(&r));
	poll = poll_voters(a, node);
	r.current = get_held(a, node);
	if (!recovery_is_needed(&r) || !recovery_may_start_here(&poll))
		return;
	ADMIN_TRACE(a, "recover on %u", node);
	r.history = stamps;
	r.history_count = list_history(a, node, history);
	for (size_t i = 0; i < r.history_count; i++)
		stamps[i] = snapshot_stamp(history[i]);
	key = admin_sim_find_key(a, node);
	proof = issue_proof(a, admin, key);
	assert_int_equal(recovery_prepare(&r, &a->keys[key], &proof, &proof.peer, &fresh), SNAPSHOT_OK);
	order.roles = a->changes[a->servers[node].held].roles;
	publish(a, node, &seal_change(a, &fresh, a->servers[node].held, &order)->snapshot);
}

void admin_sim_rekey(struct admin_sim *a, unsigned node, unsigned admin)
{
	struct admin_server *server = &a->servers[node];
	const struct core *core = town_core(a->t, node);
	const struct revoked_keys *set = core_revoked_keys(core);
	const struct admin_order order = {.admin = admin, .roles = a->changes[server->held].roles};
	struct peer_id *revoked = revoked_keys_list(set);
	const struct key_change k = {
		core_snapshot(core), *core_system_key(core), revoked, set->count, &a->keys[a->key_count - 1]};
	struct signed_change *next = sign_change(a, node, server->held, &order, a->key_count - 1);

	ADMIN_TRACE(a, "  with system key %u", a->key_count - 1);
	assert_ok(key_change_sign_snapshot(&k, &next->snapshot));
	publish(a, node, &next->snapshot);
	while (key_change_sign_revocations(
		&k, &next->snapshot, server->reset_count, &server->resets[server->reset_count]))
		server->reset_count++;
	free(revoked);
}
