/* SPDX-License-Identifier: Apache-2.0 */
/* A node gets its first snapshot, which names only the most recently revoked keys. */
#include "proto/cluster/trust.h"
#include "proto/trust/revocation_sync.h"
#include "tests/unit/proto/cluster/accept_fixture.h"

#define THIEF 0x80 /* was revoked before the keys with the following numbers */

static struct reset revoke_keys(uint8_t first, unsigned count)
{
	const struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct reset r = {.number = first, .from = at("2026-06-01T11:00:00Z"), .until = at("2026-06-01T11:00:00Z")};

	for (unsigned i = 0; i < count; i++) {
		const struct peer_id id = person_id((uint8_t)(first + i));

		assert_true(reset_revoke(&r, &id));
	}
	reset_sign(&r, "prod", &system);
	return r;
}

static void restart(struct rig *r, const struct core_memory *m)
{
	const struct core_opts o = rig_opts(r);

	core_free(r->c);
	r->c = core_new(&o, r->wall, r->now);
	core_load(r->c, m, r->wall, r->now);
}

static void join_and_restart(struct rig *r, unsigned members, unsigned revoked)
{
	const struct reset reset = revoke_keys(THIEF + 1, revoked);
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", members);
	struct buf text = BUF_INIT;
	struct core_decision d;

	assert_ok(snapshot_put_reset(&s, &reset));
	rig_begin(r, 0);
	core_snapshot_in(r->c, 1, SNAPSHOT_LOCAL, 0, buf_bytes(&s.raw), r->wall, r->now);
	while (core_next(r->c, &d))
		if (d.kind == CORE_STORE_REVOCATIONS)
			assert_ok(buf_put(&text, d.json));
	restart(r, &(struct core_memory){.snapshot = buf_bytes(&s.raw),
			   .notes = &(struct core_note){CORE_REVOCATIONS_NOTE, buf_bytes(&text)},
			   .note_count = 1});
	buf_deinit(&text);
	snapshot_deinit(&s);
}

static int log_in(struct rig *r, uint8_t who)
{
	const struct admin_proof proof =
		proof_for("prod", who, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	const uint64_t conn = 1000 + (uint64_t)who;
	struct buf request = BUF_INIT, answer = BUF_INIT;
	int err;

	if (core_conn_class(r->c, conn) == CORE_REFUSED)
		(void)rig_up(r, conn, who);
	assert_ok(admin_request_print(&request, &proof));
	err = core_admin_in(r->c, conn, buf_bytes(&request), &answer, r->wall, r->now);
	assert_int_equal(core_conn_class(r->c, conn) == CORE_ADMIN, !err);
	buf_deinit(&request);
	buf_deinit(&answer);
	return err;
}

static void no_admin_is_accepted_before_a_voter_has_sent_the_older_keys(void **state)
{
	const struct reset older = revoke_keys(THIEF, 1);
	struct snapshot stolen = issued_by(THIEF, "2027-01-01T00:00:00Z", "2026-06-01T12:30:00Z", 1);
	struct revoked_keys theirs = {0};
	struct buf response = BUF_INIT;
	struct core_decision d;
	struct core_round round;
	struct rig r;

	(void)state;
	join_and_restart(&r, 3, RESET_REVOKED_MAX);
	round = core_begin_catch_up(r.c, r.now);
	rig_pass(&r, 60000);
	assert_false(core_is_caught_up(r.c, round, r.now));
	assert_err(log_in(&r, GOLDEN_ADMIN_SEED), P2P_ERR_FULL);
	assert_err(log_in(&r, THIEF), P2P_ERR_FULL);
	assert_int_equal(rig_push(&r, 1000 + THIEF, &stolen), SNAPSHOT_RATE_LIMITED);
	assert_ok(revoked_keys_merge(&theirs, &older, &(struct trust_anchor){"prod", &r.system}));
	(void)rig_up(&r, 1, FRIEND);
	core_protocols(r.c, 1, CORE_SPEAKS_REVOCATIONS, r.wall, r.now);
	while (core_next(r.c, &d))
		if (d.kind == CORE_SYNC_REVOCATIONS)
			assert_ok(revocation_sync_respond(&(struct revocation_sync){0}, &theirs, 0, d.json, &response));
	core_revocations_response(r.c, 1, buf_bytes(&response), r.wall, r.now);
	assert_true(core_is_caught_up(r.c, round, r.now));
	assert_ok(log_in(&r, GOLDEN_ADMIN_SEED));
	assert_err(log_in(&r, THIEF), P2P_ERR_REFUSED);
	revoked_keys_deinit(&theirs);
	buf_deinit(&response);
	snapshot_deinit(&stolen);
	rig_end(&r);
}

static void a_quorum_of_an_earlier_release_ends_the_wait(void **state)
{
	struct rig r;

	(void)state;
	join_and_restart(&r, 3, RESET_REVOKED_MAX);
	ask(&r, 1);
	give(&r, 1, core_snapshot(r.c));
	rig_pass_responding(&r, 20000, 1);
	assert_ok(log_in(&r, GOLDEN_ADMIN_SEED));
	rig_end(&r);
}

static void a_cluster_of_one_and_a_snapshot_with_fewer_keys_need_no_wait(void **state)
{
	struct rig r;

	(void)state;
	for (unsigned fewer = 0; fewer < 2; fewer++) {
		join_and_restart(&r, fewer ? 3 : 1, RESET_REVOKED_MAX - fewer);
		assert_ok(log_in(&r, GOLDEN_ADMIN_SEED));
		rig_end(&r);
	}
}

static void a_node_that_has_lost_its_revocations_accepts_no_admin(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	restart(&r, &(struct core_memory){.floor = {.reset = 1, .issued_at = r.wall}});
	assert_err(log_in(&r, THIEF), P2P_ERR_FULL);
	rig_end(&r);
}

static void a_set_that_an_admin_gives_to_a_node_without_a_snapshot_is_stored_as_partial(void **state)
{
	const struct reset reset = revoke_keys(THIEF + 1, RESET_REVOKED_MAX);
	struct core_decision d;
	unsigned writes = 0;
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	assert_ok(core_add_revocations(r.c, &reset, 1, r.wall, r.now));
	while (core_next(r.c, &d))
		if (d.kind == CORE_STORE_REVOCATIONS) {
			assert_true(bytes_starts(d.json, BYTES_LIT("partial\n")));
			writes++;
		}
	assert_int_equal(writes, 1);
	rig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_set_that_an_admin_gives_to_a_node_without_a_snapshot_is_stored_as_partial),
		cmocka_unit_test(no_admin_is_accepted_before_a_voter_has_sent_the_older_keys),
		cmocka_unit_test(a_quorum_of_an_earlier_release_ends_the_wait),
		cmocka_unit_test(a_cluster_of_one_and_a_snapshot_with_fewer_keys_need_no_wait),
		cmocka_unit_test(a_node_that_has_lost_its_revocations_accepts_no_admin),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
