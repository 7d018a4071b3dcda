/* SPDX-License-Identifier: Apache-2.0 */
/* The system key revokes the stolen key of the golden admin. Each test has one core that holds a snapshot signed
 * with that key, and whose clock shows 13:00. */
#include "proto/p2pos/exchange.h"
#include "proto/cluster/trust.h"
#include "tests/lib/core_rig.h"

static struct snapshot good, evil, later; /* all are the golden admin's; `good` comes with `reset` */
static struct reset reset;

static int make(void **state)
{
	const struct reset none = {0};
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct peer_id thief = person_id(GOLDEN_ADMIN_SEED);

	(void)state;
	good = snapshot_of("2026-06-01T11:00:00Z", 4);
	evil = snapshot_of("2026-06-01T12:30:00Z", 3);
	later = snapshot_of("2026-06-01T12:59:00Z", 3);
	reset = reset_after(&none, good.issued_at, good.hash);
	(void)reset_revoke(&reset, &thief);
	reset_sign(&reset, "prod", &system);
	return snapshot_put_reset(&good, &reset);
}

static int drop(void **state)
{
	(void)state;
	snapshot_deinit(&good);
	snapshot_deinit(&evil);
	snapshot_deinit(&later);
	return 0;
}

static void hold(struct rig *r, const struct snapshot *s)
{
	struct core_memory m = {.snapshot = buf_bytes(&s->raw), .floor = snapshot_stamp(s)};

	rig_begin(r, 0);
	core_load(r->c, &m, r->wall, r->now);
	rig_look(r);
}

static void a_revoked_key_loses_its_snapshots_and_cannot_sign(void **state)
{
	struct rig r;

	(void)state;
	hold(&r, &evil);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_int_equal(rig_up(&r, 2, GOLDEN_ADMIN_SEED), CORE_ADMIN); /* the issuer of the current snapshot */
	core_snapshot_in(r.c, 1, SNAPSHOT_PUSHED, 1, buf_bytes(&good.raw), r.wall, r.now);
	rig_look(&r);
	assert_string_equal(r.alerts, "admin_revoked "); /* a revocation does not wait for the disk */
	core_stored(r.c, r.store_token, true, r.wall, r.now);
	rig_look(&r);
	assert_true(r.verdict.applied);
	assert_int_equal(core_snapshot(r.c)->member_count, 4);
	assert_false(core_holds_revoked_snapshot(r.c));
	assert_int_equal(core_conn_class(r.c, 2), CORE_GUEST);
	for (uint64_t conn = 0; conn < 3; conn++) {
		assert_int_equal(rig_push(&r, conn, &evil), SNAPSHOT_ISSUER_REVOKED);
		assert_int_equal(rig_push(&r, conn, &later), SNAPSHOT_ISSUER_REVOKED);
	}
	/* It is also rejected with the reset attached. */
	assert_ok(snapshot_put_reset(&later, &reset));
	assert_int_equal(rig_push(&r, 2, &later), SNAPSHOT_ISSUER_REVOKED);
	assert_int_equal(core_snapshot(r.c)->member_count, 4);
	assert_int_equal(rig_push(&r, 1, &good), SNAPSHOT_OK);
	assert_true(r.verdict.unchanged);
	rig_end(&r);
}

static int show_proof(struct rig *r, uint64_t conn, struct buf *answer)
{
	struct buf json = BUF_INIT;
	int err;

	assert_ok(admin_request_print(&json, &good.proof));
	buf_reset(answer);
	err = core_admin_in(r->c, conn, buf_bytes(&json), answer, r->wall, r->now);
	buf_deinit(&json);
	rig_look(r);
	return err;
}

static void a_revoked_proof_neither_opens_nor_keeps_a_session(void **state)
{
	struct key_pair other = person(0x33);
	struct admin_proof proof = proof_for("prod", 0x33, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct buf answer = BUF_INIT;
	struct member_list members;
	struct snapshot by_other;
	struct rig r;

	(void)state;
	member_list_from_snapshot(&members, &evil, NULL);
	assert_ok(snapshot_build(&by_other, "prod", at("2026-06-01T12:45:00Z"), &members, &proof, &other, NULL));
	member_list_deinit(&members);
	hold(&r, &by_other);
	assert_int_equal(rig_up(&r, 2, GOLDEN_ADMIN_SEED), CORE_GUEST);
	assert_ok(show_proof(&r, 2, &answer));
	assert_int_equal(core_conn_class(r.c, 2), CORE_ADMIN);
	assert_true(core_conn_is_proven(r.c, 2, r.wall));
	/* The current snapshot is newer and has another issuer, so it stays and the reset is attached to it. */
	assert_int_equal(rig_push(&r, 0, &good), SNAPSHOT_OK);
	assert_memory_equal(core_snapshot(r.c)->hash, by_other.hash, sizeof(by_other.hash));
	assert_int_equal(core_snapshot(r.c)->reset.number, 1);
	assert_int_equal(core_conn_class(r.c, 2), CORE_GUEST);
	assert_false(core_conn_is_proven(r.c, 2, r.wall));
	assert_err(show_proof(&r, 2, &answer), P2P_ERR_REFUSED);
	assert_non_null(strstr(buf_cstr(&answer), "the admin has been revoked"));
	assert_int_equal(core_conn_class(r.c, 2), CORE_GUEST);
	buf_deinit(&answer);
	snapshot_deinit(&by_other);
	rig_end(&r);
}

static void a_proven_admin_need_not_be_the_issuer(void **state)
{
	struct admin_proof proof = proof_for("prod", 0x33, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct key_pair other = person(0x33);
	struct buf answer = BUF_INIT;
	struct member_list members;
	struct snapshot by_other;
	struct rig r;

	(void)state;
	member_list_from_snapshot(&members, &evil, NULL);
	assert_ok(snapshot_build(&by_other, "prod", at("2026-06-01T12:45:00Z"), &members, &proof, &other, NULL));
	member_list_deinit(&members);
	for (int shown = 0; shown < 2; shown++) {
		hold(&r, &evil);
		assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
		assert_int_equal(rig_up(&r, 2, GOLDEN_ADMIN_SEED), CORE_ADMIN); /* the issuer of the current snapshot */
		if (shown)
			assert_ok(show_proof(&r, 2, &answer));
		assert_int_equal(rig_push(&r, 1, &by_other), SNAPSHOT_OK);
		assert_int_equal(core_conn_class(r.c, 2), shown ? CORE_ADMIN : CORE_GUEST);
		rig_end(&r);
	}
	buf_deinit(&answer);
	snapshot_deinit(&by_other);
}

/* A release without revocations has stored it. The node keeps it, because having no snapshot would be worse. */
static void a_stored_revoked_snapshot_stays_until_the_next(void **state)
{
	struct rig r;

	(void)state;
	assert_ok(snapshot_put_reset(&later, &reset));
	hold(&r, &later);
	assert_string_equal(r.alerts, "admin_revoked ");
	assert_int_equal(core_snapshot(r.c)->member_count, 3);
	rig_end(&r);
}

/* Attaches a reset whose signer revokes another admin, and does not know of `reset`. */
static void attach_concurrent_reset(struct snapshot *s)
{
	struct reset other = reset_after(&(struct reset){0}, s->issued_at, s->hash);
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct peer_id admin = person_id(0x33);

	assert_true(reset_revoke(&other, &admin));
	reset_sign(&other, "prod", &system);
	assert_ok(snapshot_put_reset(s, &other));
}

static void a_concurrent_revocation_does_not_revive_a_snapshot(void **state)
{
	struct rig r;

	(void)state;
	attach_concurrent_reset(&evil);
	hold(&r, &good);
	assert_int_equal(rig_push(&r, 0, &evil), SNAPSHOT_ISSUER_REVOKED);
	assert_int_equal(core_revoked_keys(r.c)->count, 2);
	rig_end(&r);
}

static void a_revocation_counts_even_if_its_snapshot_is_stale(void **state)
{
	struct rig r;

	(void)state;
	attach_concurrent_reset(&evil);
	hold(&r, &evil);
	assert_int_equal(rig_up(&r, 2, GOLDEN_ADMIN_SEED), CORE_ADMIN);
	assert_int_equal(rig_push(&r, 0, &good), SNAPSHOT_STALE);
	assert_int_equal(core_conn_class(r.c, 2), CORE_GUEST);
	assert_int_equal(rig_push(&r, 2, &later), SNAPSHOT_ISSUER_REVOKED);
	rig_pass(&r, 15000);
	rig_look(&r);
	assert_string_equal(r.alerts, "admin_revoked "); /* the current snapshot is affected */
	assert_true(core_holds_revoked_snapshot(r.c));
	rig_end(&r);
}

static void a_snapshot_that_waits_for_the_disk_is_dropped_by_a_revocation(void **state)
{
	struct snapshot first = snapshot_of("2026-06-01T12:40:00Z", 3);
	struct rig r;

	(void)state;
	attach_concurrent_reset(&evil);
	hold(&r, &evil);
	core_snapshot_in(r.c, 0, SNAPSHOT_LOCAL, 0, buf_bytes(&first.raw), r.wall, r.now);
	core_snapshot_in(r.c, 7, SNAPSHOT_LOCAL, 0, buf_bytes(&later.raw), r.wall, r.now);
	core_snapshot_in(r.c, 0, SNAPSHOT_LOCAL, 0, buf_bytes(&good.raw), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_ISSUER_REVOKED);
	snapshot_deinit(&first);
	rig_end(&r);
}

static void the_revocations_of_an_earlier_release_are_stored_until_that_succeeds(void **state)
{
	struct rig r;

	(void)state;
	hold(&r, &good);
	for (int attempt = 0; attempt < 2; attempt++) {
		assert_int_equal(r.said[CORE_STORE_REVOCATIONS], 1);
		core_revocations_stored(r.c, attempt == 1);
		rig_pass(&r, 15000);
		rig_look(&r);
	}
	assert_int_equal(r.said[CORE_STORE_REVOCATIONS], 0);
	rig_end(&r);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, make, drop)
	const struct CMUnitTest tests[] = {
		CASE(a_revoked_key_loses_its_snapshots_and_cannot_sign),
		CASE(a_revoked_proof_neither_opens_nor_keeps_a_session),
		CASE(a_proven_admin_need_not_be_the_issuer),
		CASE(a_stored_revoked_snapshot_stays_until_the_next),
		CASE(a_concurrent_revocation_does_not_revive_a_snapshot),
		CASE(a_revocation_counts_even_if_its_snapshot_is_stale),
		CASE(a_snapshot_that_waits_for_the_disk_is_dropped_by_a_revocation),
		CASE(the_revocations_of_an_earlier_release_are_stored_until_that_succeeds),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
