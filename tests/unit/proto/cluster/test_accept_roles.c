/* SPDX-License-Identifier: Apache-2.0 */
/* Snapshots with non-voting members, and those that a limited key has signed. */
#include "tests/unit/proto/cluster/accept_fixture.h"

#include "proto/p2pos/draft.h"
#include "proto/p2pos/snapshot_inside.h"

#define APPROVER 0x55

static struct snapshot made[8];
static size_t made_count;
static struct rig r;

static int set_up(void **state)
{
	(void)state;
	rig_begin(&r, 0);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	while (made_count > 0)
		snapshot_deinit(&made[--made_count]);
	rig_end(&r);
	return 0;
}

/* `roles` has a letter for each member: v votes, and n does not. */
static struct snapshot *prepare(uint8_t who, int64_t minute, const char *roles)
{
	struct admin_proof proof = proof_for("prod", who, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct member_list members = {0};

	if (who == APPROVER)
		memcpy(proof.role, ADMIN_ROLE_APPROVER, sizeof(ADMIN_ROLE_APPROVER));
	assert_ok(admin_proof_sign(&proof, &system));
	for (unsigned i = 0; roles[i]; i++) {
		struct peer_id id = person_id(MEMBER(i));

		assert_ok(member_list_add(&members, &id));
		assert_ok(member_list_set_voting(&members, &id, roles[i] == 'v'));
	}
	assert_ok(snapshot_prepare(&made[made_count], "prod", wall_add_sec(at("2026-06-01T12:00:00Z"), 60 * minute), &members,
		&proof, &proof.peer, NULL));
	member_list_deinit(&members);
	return &made[made_count++];
}

static struct snapshot *seal(struct snapshot *s, uint8_t who)
{
	struct key_pair key = person(who);
	struct buf text = BUF_INIT;
	struct signature sig;

	snapshot_hash(s);
	assert_ok(snapshot_signed_text(&text, s));
	signature_make(&key, buf_bytes(&text), &sig);
	assert_ok(snapshot_seal(s, sig.at));
	buf_deinit(&text);
	return s;
}

static struct snapshot *full(int64_t minute, const char *roles)
{
	return seal(prepare(GOLDEN_ADMIN_SEED, minute, roles), GOLDEN_ADMIN_SEED);
}

static struct snapshot *limited(int64_t minute, const char *roles, const struct snapshot *base)
{
	struct snapshot *s = prepare(APPROVER, minute, roles);

	assert_int_equal(snapshot_put_basis(s, base), SNAPSHOT_OK);
	return seal(s, APPROVER);
}

static enum core_state read_state(void)
{
	struct core_view v;

	rig_look(&r);
	core_view(r.c, r.wall, r.now, &v);
	return v.state;
}

static void only_voters_count_for_healthy(void **state)
{
	(void)state;
	assert_int_equal(rig_push(&r, 0, full(1, "nnnnvvv")), SNAPSHOT_OK);
	for (unsigned i = 1; i <= 4; i++) {
		assert_int_equal(rig_up(&r, i, MEMBER(i)), CORE_MEMBER);
		rig_show_snapshot(&r, i);
	}
	assert_int_equal(read_state(), CORE_DEGRADED);
	assert_int_equal(rig_push(&r, 0, full(2, "nnnvvvnnnnnnnn")), SNAPSHOT_OK);
	assert_int_equal(read_state(), CORE_HEALTHY);
}

static void a_role_cannot_be_removed_in_transit(void **state)
{
	struct snapshot *s = full(1, "vvn");

	(void)state;
	memset(memmem(s->raw.data, s->raw.len, MEMBER_NON_VOTING, strlen(MEMBER_NON_VOTING)), ' ', strlen(MEMBER_NON_VOTING));
	assert_int_equal(rig_push(&r, 0, s), SNAPSHOT_SIGNATURE);
}

static void a_member_has_one_role_and_a_cluster_has_a_voter(void **state)
{
	struct snapshot *twice = prepare(GOLDEN_ADMIN_SEED, 1, "vn"), *none = prepare(GOLDEN_ADMIN_SEED, 1, "vn");
	size_t voter = twice->members[0].is_non_voting;

	(void)state;
	twice->members[voter].text = twice->members[1 - voter].text;
	assert_int_equal(rig_push(&r, 0, seal(twice, GOLDEN_ADMIN_SEED)), SNAPSHOT_MEMBER_INVALID);
	none->members[voter] = none->members[1 - voter];
	assert_int_equal(rig_push(&r, 0, seal(none, GOLDEN_ADMIN_SEED)), SNAPSHOT_NO_VOTER);
}

static void a_lost_change_of_roles_is_found(void **state)
{
	struct member_diff d;

	(void)state;
	member_diff_missing(full(1, "vvn"), full(2, "vnv"), full(3, "vvnn"), &d);
	assert_true(d.promoted.count == 1 && d.demoted.count == 1 && d.added.count == 0);
	assert_int_equal(d.voters_after, 2);
	member_diff_deinit(&d);
}

static void a_node_without_a_snapshot_checks_the_voters_of_a_limited_key(void **state)
{
	struct snapshot *base = full(1, "vvv"), *good = limited(2, "vvvn", base);
	struct snapshot *bare = seal(prepare(APPROVER, 3, "vvvv"), APPROVER), *other = prepare(APPROVER, 4, "vvnv");
	struct snapshot *forged = full(1, "vvvv");

	(void)state;
	assert_int_equal(rig_push(&r, 0, bare), SNAPSHOT_PROOF_LIMITED);
	assert_int_equal(rig_push(&r, 0, limited(5, "vvvv", bare)), SNAPSHOT_BASIS);
	forged->sig = base->sig;
	assert_int_equal(rig_push(&r, 0, limited(5, "vvvv", forged)), SNAPSHOT_BASIS);
	assert_int_equal(snapshot_put_basis(other, base), SNAPSHOT_PROOF_LIMITED);
	other->basis = good->basis;
	(void)seal(other, APPROVER);
	other->basis = NULL;
	assert_int_equal(rig_push(&r, 0, other), SNAPSHOT_PROOF_LIMITED);
	assert_int_equal(rig_push(&r, 0, good), SNAPSHOT_OK);
	assert_int_equal(rig_up(&r, 1, APPROVER), CORE_GUEST);
}

static void a_node_that_skipped_snapshots_follows_a_limited_key(void **state)
{
	struct snapshot *base = full(1, "vvv");

	(void)state;
	assert_int_equal(rig_push(&r, 0, base), SNAPSHOT_OK);
	ask(&r, 1);
	give(&r, 1, limited(2, "vvvn", base)); /* it contains the snapshot that this node holds */
	assert_int_equal(taken(&r), 4);
	assert_int_equal(rig_push(&r, 1, limited(5, "vvnvnn", limited(4, "vvnvn", full(3, "vvnv")))), SNAPSHOT_OK);
}

static void an_old_basis_needs_a_quorum_of_the_voters(void **state)
{
	struct snapshot *old = limited(3, "vvvnnnnn", full(1, "vvv"));

	(void)state;
	assert_int_equal(rig_push(&r, 0, full(2, "vnnvvvv")), SNAPSHOT_OK);
	assert_int_equal(rig_push(&r, 0, old), SNAPSHOT_BASIS);
	ask(&r, 5);
	for (uint64_t conn = 1; conn <= 5; conn++) {
		(void)rig_push(&r, conn, old); /* which starts a pull */
		give(&r, conn, old);
		(void)taken(&r);
		assert_int_equal(core_snapshot(r.c)->member_count, conn < 5 ? 7 : 8);
	}
}

static void a_joining_node_prefers_the_newer_basis(void **state)
{
	struct snapshot *old = limited(3, "vvvnn", full(1, "vvv"));

	(void)state;
	ask(&r, 3);
	give(&r, 1, old);
	give(&r, 2, full(2, "vvnv"));
	give(&r, 3, old);
	assert_int_equal(taken(&r), 4);
}

static void a_basis_of_a_revoked_admin_is_refused(void **state)
{
	struct snapshot *standing = full(1, "vvv");
	struct reset reset = reset_after(&(struct reset){0}, standing->issued_at, standing->hash);
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);

	(void)state;
	assert_true(reset_revoke(&reset, &standing->issuer));
	reset_sign(&reset, "prod", &system);
	assert_ok(snapshot_put_reset(standing, &reset));
	assert_int_equal(rig_push(&r, 0, standing), SNAPSHOT_OK);
	assert_int_equal(rig_push(&r, 0, limited(3, "vnnn", full(2, "vnn"))), SNAPSHOT_BASIS);
	assert_int_equal(rig_push(&r, 0, limited(4, "vvvn", standing)), SNAPSHOT_OK);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_voters_count_for_healthy),
		TEST(a_role_cannot_be_removed_in_transit),
		TEST(a_member_has_one_role_and_a_cluster_has_a_voter),
		TEST(a_lost_change_of_roles_is_found),
		TEST(a_node_without_a_snapshot_checks_the_voters_of_a_limited_key),
		TEST(a_node_that_skipped_snapshots_follows_a_limited_key),
		TEST(an_old_basis_needs_a_quorum_of_the_voters),
		TEST(a_joining_node_prefers_the_newer_basis),
		TEST(a_basis_of_a_revoked_admin_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
