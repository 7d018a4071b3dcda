/* SPDX-License-Identifier: Apache-2.0 */
/* What the core reports when the node's state changes: the reason, the time, the offline members, and alerts about the
 * admin proof. */
#include <stdio.h>

#include "tests/lib/core_rig.h"

#define REVIEW_MS 15000

static struct rig r;

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

static struct core_view view(void)
{
	struct core_view v;

	core_view(r.c, r.wall, r.now, &v);
	return v;
}

/* Applies a snapshot whose members are the `count` persons from `first` on. */
static void apply(const char *issued_at, uint8_t first, unsigned count)
{
	struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct snapshot model = snapshot_of(issued_at, 1), s;
	struct member_list members = {0};

	for (unsigned i = 0; i < count; i++) {
		struct peer_id id = person_id((uint8_t)(first + i));

		assert_ok(member_list_add(&members, &id));
	}
	assert_ok(snapshot_build(&s, "prod", model.issued_at, &members, &model.proof, &admin, NULL));
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	member_list_deinit(&members);
	snapshot_deinit(&model);
	snapshot_deinit(&s);
}

static void the_loss_that_ended_quorum_remains_the_reason(void **state)
{
	struct peer_id third = person_id(THIRD);
	char id[PEER_ID_TEXT_SIZE], expected[CORE_REASON_SIZE];
	wall_t lost_at;

	(void)state;
	rig_begin(&r, 5);
	assert_string_equal(r.reason, "too_few_online");
	(void)rig_up(&r, 1, FRIEND);
	(void)rig_up(&r, 2, THIRD);
	rig_show_snapshot(&r, 1);
	rig_show_snapshot(&r, 2);
	rig_look(&r);
	assert_string_equal(r.reason, "quorum");

	rig_pass(&r, 10);
	lost_at = r.wall;
	core_conn_down(r.c, 2, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
	rig_look(&r);
	(void)snprintf(expected, sizeof(expected), "remote_close:%s", peer_id_text(&third, id));
	assert_string_equal(r.reason, expected);

	rig_pass(&r, 10);
	core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_STATE], 0);
	assert_string_equal(view().reason, expected);
	assert_int_equal(wall_cmp(view().state_since, lost_at), 0);
	assert_false(view().was_removed);
}

static void a_snapshot_is_the_reason_only_if_it_ended_quorum(void **state)
{
	(void)state;
	rig_begin(&r, 0);
	assert_string_equal(r.reason, "no_snapshot");
	apply("2026-06-01T12:10:00Z", SELF, 3);
	assert_string_equal(r.reason, "too_few_online");
	apply("2026-06-01T12:20:00Z", SELF, 1);
	assert_int_equal(r.state, CORE_HEALTHY);
	apply("2026-06-01T12:30:00Z", SELF, 2);
	assert_string_equal(r.reason, "membership_changed");
}

static void a_removal_remains_the_reason_until_the_node_is_added_again(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	apply("2026-06-01T12:10:00Z", FRIEND, 2);
	assert_int_equal(r.state, CORE_UNCONFIGURED);
	assert_non_null(strstr(r.reason, "removed_by "));
	assert_true(view().was_removed);
	apply("2026-06-01T12:20:00Z", FRIEND, 3);
	assert_non_null(strstr(view().reason, " at 2026-06-01T12:10:00Z"));
	assert_true(view().was_removed);
	apply("2026-06-01T12:30:00Z", SELF, 3);
	assert_string_equal(r.reason, "too_few_online");
	assert_false(view().was_removed);
}

static void a_node_that_was_never_listed_was_not_removed(void **state)
{
	(void)state;
	rig_begin(&r, 0);
	apply("2026-06-01T12:10:00Z", FRIEND, 2);
	assert_string_equal(r.reason, "not_a_member");
	assert_false(view().was_removed);
}

static void without_a_system_key_only_an_insecure_node_waits_for_a_snapshot(void **state)
{
	(void)state;
	rig_begin(&r, 0);
	for (int is_insecure = 0; is_insecure <= 1; is_insecure++) {
		struct core_opts o = rig_opts(&r);

		o.system.count = 0;
		o.insecure_accept_any_issuer = is_insecure;
		core_free(r.c);
		r.c = core_new(&o, r.wall, r.now);
		core_load(r.c, &(struct core_memory){0}, r.wall, r.now);
		rig_look(&r);
		assert_string_equal(r.reason, is_insecure ? "no_snapshot" : "no_system_pubkey");
	}
}

/* Returns the number of offline members that are named when FRIEND's connection ends quorum. */
static size_t count_missing(unsigned members)
{
	const struct peer_id self = person_id(SELF), guest = person_id(0xf0);
	struct core_decision d;
	size_t count = 0;

	rig_begin(&r, members);
	(void)rig_up(&r, 999, 0xf0);
	for (unsigned i = 1; i <= members / 2; i++) {
		(void)rig_up(&r, i, (uint8_t)(SELF + i));
		rig_show_snapshot(&r, i);
	}
	rig_look(&r);
	core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
	while (core_next(r.c, &d))
		for (size_t i = 0; d.kind == CORE_STATE && i < d.u.state.missing_count; i++, count++)
			assert_false(peer_id_eq(&d.u.state.missing[i], &self) || peer_id_eq(&d.u.state.missing[i], &guest));
	return count;
}

static void a_change_names_a_limited_number_of_offline_members(void **state)
{
	(void)state;
	assert_int_equal(count_missing(5), 3);
	rig_end(&r);
	assert_int_equal(count_missing(2 * CORE_MISSING_MAX + 3), CORE_MISSING_MAX);
}

/* Runs one review at the given time, and returns the text of its alert, or "". */
static const char *review_at(const char *time)
{
	static char text[256];
	struct core_decision d;

	r.wall = wall_add_sec(at(time), -REVIEW_MS / 1000);
	rig_pass(&r, REVIEW_MS);
	text[0] = '\0';
	while (core_next(r.c, &d))
		if (d.kind == CORE_ALERT)
			(void)snprintf(text, sizeof(text), "%s", d.text);
	return text;
}

#define EXPIRES "the admin proof of the current snapshot expires within "

static void an_expiring_proof_raises_three_warnings(void **state)
{
	(void)state;
	rig_begin(&r, 1); /* the proof is valid until the end of 2026 */
	assert_string_equal(review_at("2026-12-01T23:59:59Z"), "");
	assert_string_equal(review_at("2026-12-02T00:00:00Z"), EXPIRES "30 days");
	assert_string_equal(review_at("2026-12-24T00:00:00Z"), "");
	assert_string_equal(review_at("2026-12-25T00:00:00Z"), EXPIRES "7 days");
	assert_string_equal(review_at("2026-12-31T00:00:00Z"), EXPIRES "1 day");
	assert_string_equal(review_at("2026-12-31T12:00:00Z"), "");
}

static void an_expired_proof_changes_the_reason_but_not_the_state(void **state)
{
	wall_t started_at;

	(void)state;
	rig_begin(&r, 1);
	started_at = r.wall;
	assert_string_equal(review_at("2027-01-01T00:00:00Z"), "");
	assert_non_null(strstr(review_at("2027-01-02T00:00:00Z"), "has expired"));
	assert_int_equal(view().state, CORE_HEALTHY);
	assert_string_equal(view().reason, "admin_proof_expired");
	assert_int_equal(wall_cmp(view().state_since, started_at), 0);
	assert_string_equal(review_at("2027-01-03T00:00:00Z"), "");
}

static void a_node_without_a_snapshot_has_no_proof_to_warn_of(void **state)
{
	(void)state;
	rig_begin(&r, 0);
	assert_string_equal(review_at("2027-01-02T00:00:00Z"), "");
}

#define TEST(f) cmocka_unit_test_teardown(f, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_loss_that_ended_quorum_remains_the_reason),
		TEST(a_snapshot_is_the_reason_only_if_it_ended_quorum),
		TEST(a_removal_remains_the_reason_until_the_node_is_added_again),
		TEST(a_node_that_was_never_listed_was_not_removed),
		TEST(without_a_system_key_only_an_insecure_node_waits_for_a_snapshot),
		TEST(a_change_names_a_limited_number_of_offline_members),
		TEST(an_expiring_proof_raises_three_warnings),
		TEST(an_expired_proof_changes_the_reason_but_not_the_state),
		TEST(a_node_without_a_snapshot_has_no_proof_to_warn_of),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
