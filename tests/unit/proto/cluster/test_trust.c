/* SPDX-License-Identifier: Apache-2.0 */
/* One core goes from the golden system key to a new one, or meets members that have left it behind. */
#include "proto/cluster/trust.h"

#include <stdlib.h>

#include "proto/trust/key_change.h"
#include "tests/unit/proto/cluster/accept_fixture.h"

#define OLD   GOLDEN_SYSTEM_SEED
#define NEW   0x71
#define ADMIN 0x72

static struct system_keys make_keys(uint8_t first, uint8_t second)
{
	return (struct system_keys){second ? 2 : 1, {person_public(first), person_public(second)}};
}

static enum trust_verdict set_keys(struct rig *r, uint8_t first, uint8_t second)
{
	struct core_opts o = rig_opts(r);
	enum trust_verdict verdict;

	o.system = make_keys(first, second);
	verdict = core_check_system_keys(r->c, &o.system);
	if (verdict == TRUST_ALLOWED)
		core_configure(r->c, &o, r->wall, r->now);
	rig_look(r);
	return verdict;
}

static struct snapshot sign_under(uint8_t system, const char *issued_at, int64_t reset_number)
{
	const struct key_pair key = person(system);
	struct snapshot s = issued_by(ADMIN, "2027-01-01T00:00:00Z", issued_at, 3);
	struct reset reset = {.number = reset_number, .from = s.issued_at, .until = s.issued_at};

	assert_ok(admin_proof_sign(&s.proof, &key));
	assert_ok(snapshot_put_chain(&s, &(struct chain){0})); /* prints it again */
	if (!reset_number)
		return s;
	reset_sign(&reset, "prod", &key);
	assert_ok(snapshot_put_reset(&s, &reset));
	return s;
}

static enum snapshot_reason offer(struct rig *r, struct snapshot take)
{
	enum snapshot_reason reason = rig_push(r, 0, &take);

	snapshot_deinit(&take);
	return reason;
}

static struct core_view get_view(const struct rig *r)
{
	struct core_view v;

	core_view(r->c, r->wall, r->now, &v);
	return v;
}

static void the_steps_work_only_in_their_order(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(offer(&r, sign_under(NEW, "2026-06-01T12:10:00Z", RESET_GENERATION_SIZE)), SNAPSHOT_PROOF_SIGNATURE);
	assert_int_equal(set_keys(&r, NEW, 0), TRUST_KEY_IS_CURRENT);
	assert_int_equal(set_keys(&r, OLD, NEW), TRUST_ALLOWED);
	assert_int_equal(set_keys(&r, NEW, 0), TRUST_KEY_IS_CURRENT);
	/* An ordinary change, or a recovery, with a proof from the new key. */
	assert_int_equal(offer(&r, sign_under(NEW, "2026-06-01T12:10:00Z", 0)), SNAPSHOT_PROOF_SIGNATURE);
	assert_int_equal(offer(&r, sign_under(NEW, "2026-06-01T12:10:00Z", 1)), SNAPSHOT_PROOF_SIGNATURE);
	assert_int_equal(offer(&r, sign_under(OLD, "2026-06-01T12:30:00Z", 0)), SNAPSHOT_OK);
	assert_int_equal(offer(&r, sign_under(NEW, "2026-06-01T12:20:00Z", RESET_GENERATION_SIZE)), SNAPSHOT_OK);
	assert_int_equal(offer(&r, sign_under(OLD, "2026-06-01T12:40:00Z", 0)), SNAPSHOT_PROOF_SIGNATURE);
	assert_int_equal(offer(&r, sign_under(OLD, "2026-06-01T12:40:00Z", RESET_NUMBER_MAX)), SNAPSHOT_PROOF_SIGNATURE);
	assert_int_equal(set_keys(&r, OLD, 0), TRUST_KEY_IS_CURRENT);
	assert_int_equal(set_keys(&r, NEW, 0), TRUST_ALLOWED);
	assert_int_equal(offer(&r, sign_under(NEW, "2026-06-01T12:50:00Z", 0)), SNAPSHOT_OK);
	rig_end(&r);
}

static void the_old_key_cannot_slip_in_while_the_new_snapshot_is_stored(void **state)
{
	struct snapshot next = sign_under(NEW, "2026-06-01T12:10:00Z", RESET_GENERATION_SIZE);
	struct snapshot thiefs = sign_under(OLD, "2026-06-01T12:20:00Z", RESET_NUMBER_MAX);
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(set_keys(&r, OLD, NEW), TRUST_ALLOWED);
	push(&r, 1, &next);
	push(&r, 2, &thiefs);
	assert_int_equal(set_keys(&r, OLD, 0), TRUST_KEY_IS_CURRENT);
	stored(&r);
	assert_false(core_is_storing_snapshot(r.c));
	assert_int_equal(snapshot_cmp(core_snapshot(r.c), &next), 0);
	snapshot_deinit(&next);
	snapshot_deinit(&thiefs);
	rig_end(&r);
}

static void a_new_key_ends_the_admin_sessions_of_the_old_one(void **state)
{
	const struct admin_proof proof = proof_for("prod", STRANGER, OLD, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct buf request = BUF_INIT, answer = BUF_INIT;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, STRANGER);
	assert_ok(admin_request_print(&request, &proof));
	assert_ok(core_admin_in(r.c, 1, buf_bytes(&request), &answer, r.wall, r.now));
	assert_int_equal(set_keys(&r, OLD, NEW), TRUST_ALLOWED);
	assert_true(core_conn_is_proven(r.c, 1, r.wall));
	assert_int_equal(offer(&r, sign_under(NEW, "2026-06-01T12:20:00Z", RESET_GENERATION_SIZE)), SNAPSHOT_OK);
	assert_false(core_conn_is_proven(r.c, 1, r.wall));
	assert_int_equal(core_conn_class(r.c, 1), CORE_GUEST);
	assert_err(core_admin_in(r.c, 1, buf_bytes(&request), &answer, r.wall, r.now), P2P_ERR_SIGNATURE);
	buf_deinit(&request);
	buf_deinit(&answer);
	rig_end(&r);
}

/* Applies the snapshot, and returns the number of further resets. */
static size_t rekey(struct rig *r, uint8_t system, const struct peer_id *revoked, size_t count, struct reset *resets)
{
	const struct key_pair key = person(system);
	const struct key_change k = {core_snapshot(r->c), *core_system_key(r->c), revoked, count, &key};
	struct snapshot next = sign_under(system, system == OLD ? "2026-06-01T12:10:00Z" : "2026-06-01T12:20:00Z", 0);
	size_t n = 0;

	assert_ok(key_change_sign_snapshot(&k, &next));
	while (key_change_sign_revocations(&k, &next, n, &resets[n]))
		n++;
	assert_int_equal(offer(r, next), SNAPSHOT_OK);
	return n;
}

static void all_revocations_are_signed_again_in_their_order(void **state)
{
	static const size_t counts[] = {0, 1, 8, 9, 16, 17, REVOKED_KEYS_CAPACITY};
	static struct peer_id revoked[REVOKED_KEYS_CAPACITY];
	static struct reset resets[KEY_CHANGE_RESETS_MAX];

	(void)state;
	for (size_t i = 0; i < REVOKED_KEYS_CAPACITY; i++)
		key_peer_id(&(struct key_public){{(uint8_t)i, (uint8_t)(i >> 8)}}, &revoked[i]);
	for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
		struct peer_id *listed;
		struct rig r;
		size_t n;

		rig_begin(&r, 3);
		assert_ok(core_add_revocations(r.c, resets, rekey(&r, OLD, revoked, counts[i], resets), r.wall, r.now));
		assert_int_equal(set_keys(&r, OLD, NEW), TRUST_ALLOWED);
		n = rekey(&r, NEW, revoked, counts[i], resets);
		assert_int_equal(set_keys(&r, NEW, 0), counts[i] > 8 ? TRUST_REVOCATIONS_ARE_OLD : TRUST_ALLOWED);
		assert_ok(core_add_revocations(r.c, resets, n, r.wall, r.now));
		assert_int_equal(set_keys(&r, NEW, 0), TRUST_ALLOWED);
		assert_int_equal(set_keys(&r, NEW, OLD), TRUST_KEY_WAS_REPLACED);
		assert_int_equal(core_revoked_keys(r.c)->count, counts[i]);
		listed = revoked_keys_list(core_revoked_keys(r.c));
		for (size_t k = 0; k < counts[i]; k++)
			assert_true(peer_id_eq(&listed[k], &revoked[k]));
		free(listed);
		rig_end(&r);
	}
}

static void no_key_follows_the_last_generation(void **state)
{
	const struct key_pair key = person(NEW);
	struct snapshot s = sign_under(OLD, "2026-06-01T12:10:00Z", RESET_NUMBER_MAX);

	(void)state;
	assert_err(key_change_sign_snapshot(&(struct key_change){.current = &s, .system = &key}, &s), P2P_ERR_FULL);
	snapshot_deinit(&s);
}

static struct snapshot make_unacceptable(bool is_expired)
{
	if (is_expired)
		return expired_of("2026-06-01T12:30:00Z", 4);
	return sign_under(NEW, "2026-06-01T12:30:00Z", RESET_GENERATION_SIZE);
}

/* A single member can take away only its own vote. */
static void a_member_with_an_unacceptable_snapshot_does_not_count(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 4; i++) {
		const unsigned peers = 1 + i / 2;
		struct snapshot s = make_unacceptable(i % 2);
		struct rig r;

		rig_begin(&r, 3);
		ask(&r, peers);
		assert_int_equal(get_view(&r).state, CORE_DEGRADED); /* it has compared no snapshot yet */
		if (peers == 2)
			give(&r, 2, core_snapshot(r.c));
		give(&r, 1, &s);
		assert_string_equal(r.alerts, "");
		assert_int_equal(get_view(&r).outdated, i % 2 ? CORE_OUTDATED_PROOF : CORE_OUTDATED_KEY);
		assert_int_equal(get_view(&r).state, peers == 1 ? CORE_DEGRADED : CORE_HEALTHY);
		assert_string_equal(get_view(&r).reason, peers == 1 ? "membership_outdated" : "quorum");
		core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "", r.wall, r.now);
		assert_int_equal(get_view(&r).outdated, CORE_UP_TO_DATE);
		snapshot_deinit(&s);
		rig_end(&r);
	}
}

static void an_outdated_node_says_so_also_without_a_majority(void **state)
{
	struct snapshot s = expired_of("2026-06-01T12:30:00Z", 4);
	struct rig r;

	(void)state;
	rig_begin(&r, 5);
	ask(&r, 1);
	give(&r, 1, &s);
	assert_string_equal(get_view(&r).reason, "membership_outdated");
	snapshot_deinit(&s);
	rig_end(&r);
}

static void a_voter_that_shows_no_snapshot_counts_after_five_seconds(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	rig_pass_responding(&r, 4000, 1);
	assert_true(core_is_comparing_snapshots(r.c));
	rig_pass_responding(&r, 2000, 1);
	assert_int_equal(get_view(&r).state, CORE_HEALTHY);
	rig_end(&r);
}

static void connect_and_pull(struct rig *r, uint64_t conn, unsigned member)
{
	(void)rig_up(r, conn, MEMBER(member));
	core_protocols(r->c, conn, CORE_SPEAKS_PULL, r->wall, r->now);
	core_sync_now(r->c, r->wall, r->now);
	rig_look(r);
}

static void an_outdated_node_counts_a_voter_only_when_it_knows_its_snapshot(void **state)
{
	(void)state;
	for (unsigned is_expired = 0; is_expired < 2; is_expired++) {
		struct snapshot s = make_unacceptable(is_expired);
		struct rig r;

		rig_begin(&r, 3);
		ask(&r, 1);
		give(&r, 1, &s);
		connect_and_pull(&r, 2, 2);
		assert_int_equal(get_view(&r).voters_online, 3);
		assert_string_equal(get_view(&r).reason, "membership_outdated");
		give(&r, 2, core_snapshot(r.c));
		assert_int_equal(get_view(&r).state, CORE_HEALTHY);
		snapshot_deinit(&s);
		rig_end(&r);
	}
}

/* All other voters have the new key. They connect, answer and disconnect at random, until none is online. */
static void an_outdated_node_stays_degraded_while_connections_change(void **state)
{
	struct snapshot s = make_unacceptable(false);

	(void)state;
	for (uint64_t seed = 1; seed <= 100; seed++) {
		const unsigned voters = seed % 2 ? 3 : 5;
		uint64_t conns[5] = {[1] = 1};
		struct rng_seeded seeded;
		struct rig r;

		rng_seed(&seeded, seed);
		rig_begin(&r, voters);
		ask(&r, 1);
		give(&r, 1, &s);
		for (uint64_t step = 2; step < 14 && get_view(&r).voters_online > 1; step++) {
			const unsigned member = 1 + (unsigned)rng_below(&seeded.rng, voters - 1);

			assert_string_equal(get_view(&r).reason, "membership_outdated");
			if (!conns[member]) {
				conns[member] = step;
				connect_and_pull(&r, step, member);
			} else if (rng_below(&seeded.rng, 2)) {
				give(&r, conns[member], &s);
			} else {
				const enum core_down why =
					rng_below(&seeded.rng, 2) ? CORE_DOWN_REMOTE : CORE_DOWN_ERROR;

				core_conn_down(r.c, conns[member], why, "", r.wall, r.now);
				conns[member] = 0;
			}
			assert_int_equal(get_view(&r).state, CORE_DEGRADED);
		}
		rig_end(&r);
	}
	snapshot_deinit(&s);
}

static void a_later_reset_still_names_the_former_key(void **state)
{
	const struct key_public former = {{7}};
	struct reset reset = reset_after(&(struct reset){0}, WALL_ZERO, NULL);
	struct key_public found;

	(void)state;
	reset_put_former_key(&reset, &former);
	reset = reset_after(&reset, WALL_ZERO, NULL);
	assert_true(reset_get_former_key(&reset, &found));
	assert_memory_equal(&found, &former, sizeof(found));
}

static void a_reset_from_an_outdated_node_does_not_undo_a_snapshot_with_an_expired_proof(void **state)
{
	struct snapshot held = expired_of("2026-06-01T12:30:00Z", 4), older = sign_under(OLD, "2026-06-01T12:10:00Z", 1);
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	core_load(r.c, &(struct core_memory){.snapshot = buf_bytes(&held.raw)}, r.wall, r.now);
	ask(&r, 1);
	give(&r, 1, &older);
	assert_int_equal(taken(&r), 4);
	assert_int_equal(core_snapshot(r.c)->reset.number, 1);
	snapshot_deinit(&held);
	snapshot_deinit(&older);
	rig_end(&r);
}

static void a_list_of_keys_has_a_limit_and_no_empty_entry(void **state)
{
	char text[SYSTEM_KEYS_TEXT_SIZE];
	struct system_keys keys = {0}, read;
	struct buf longer = BUF_INIT;

	(void)state;
	for (uint8_t i = 1; i <= SYSTEM_KEYS_MAX; i++) {
		const struct key_public key = person_public(NEW + i);

		assert_ok(system_keys_add(&keys, &key));
		assert_ok(system_keys_add(&keys, &key));
		assert_ok(system_keys_parse(bytes_str(system_keys_text(&keys, text)), &read));
		assert_memory_equal(&read, &keys, sizeof(keys));
		assert_int_equal(system_keys_decode(system_keys_encode(&keys)).count, i);
	}
	assert_int_equal(system_keys_decode(bytes_of(text, 33)).count, 0);
	assert_int_equal(system_keys_decode(bytes_of(text, 160)).count, 0);
	assert_ok(buf_printf(&longer, "%s,", text));
	assert_err(system_keys_parse(buf_bytes(&longer), &read), P2P_ERR_INVALID);
	assert_ok(buf_put_str(&longer, " " GOLDEN_SYSTEM_PUB));
	assert_err(system_keys_parse(buf_bytes(&longer), &read), P2P_ERR_FULL);
	buf_deinit(&longer);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_steps_work_only_in_their_order),
		cmocka_unit_test(the_old_key_cannot_slip_in_while_the_new_snapshot_is_stored),
		cmocka_unit_test(a_new_key_ends_the_admin_sessions_of_the_old_one),
		cmocka_unit_test(all_revocations_are_signed_again_in_their_order),
		cmocka_unit_test(no_key_follows_the_last_generation),
		cmocka_unit_test(a_member_with_an_unacceptable_snapshot_does_not_count),
		cmocka_unit_test(a_voter_that_shows_no_snapshot_counts_after_five_seconds),
		cmocka_unit_test(an_outdated_node_says_so_also_without_a_majority),
		cmocka_unit_test(an_outdated_node_counts_a_voter_only_when_it_knows_its_snapshot),
		cmocka_unit_test(an_outdated_node_stays_degraded_while_connections_change),
		cmocka_unit_test(a_later_reset_still_names_the_former_key),
		cmocka_unit_test(a_reset_from_an_outdated_node_does_not_undo_a_snapshot_with_an_expired_proof),
		cmocka_unit_test(a_list_of_keys_has_a_limit_and_no_empty_entry),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
