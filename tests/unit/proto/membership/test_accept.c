/* SPDX-License-Identifier: Apache-2.0 */
/* The module without a core. tests/unit/proto/cluster has the cases that involve admission, resets and revocations. */
#include "proto/membership/accept.h"

#include "proto/membership/lost_change.h"
#include "proto/membership/spread.h"
#include "proto/membership/verify_limits.h"
#include "proto/p2pos/exchange.h"
#include "tests/lib/golden.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>

#define SELF  0x11 /* the first member of snapshot_of() */
#define CONNS 3
#define TOKEN 7

#define FIRST  "2026-06-01T12:00:00Z"
#define SECOND "2026-06-01T12:01:00Z"
#define THIRD  "2026-06-01T12:02:00Z"

struct node {
	struct key_public system;
	struct members members;
	struct membership_events events;
	struct spread spread;
	struct lost_change lost;
	struct verify_limits verify;
	struct accept a;
	wall_t wall;

	struct maddr remote;
	struct peer_id peer[CONNS];
	struct spread_conn spread_state[CONNS];
	struct verify_conn verify_state[CONNS];
	struct membership_conn conn[CONNS];

	/* Recorded by the last collect_events(). */
	unsigned count[MEMBERSHIP_EVENT_KINDS];
	struct membership_verdict verdict;
	char verdict_text[64];
	uint64_t store_token;
};

static void collect_events(struct node *n)
{
	struct membership_event *e;

	memset(n->count, 0, sizeof(n->count));
	while ((e = membership_events_next(&n->events))) {
		n->count[e->kind]++;
		if (e->kind == MEMBERSHIP_VERDICT) {
			n->verdict = e->u.verdict;
			(void)snprintf(n->verdict_text, sizeof(n->verdict_text), "%s", buf_cstr(&e->data));
		}
		if (e->kind == MEMBERSHIP_STORE_SNAPSHOT)
			n->store_token = e->u.store.token;
		membership_event_free(e);
	}
	accept_check(&n->a);
}

static void start_node(struct node *n, enum membership_role role)
{
	struct peer_id self = person_id(SELF);

	*n = (struct node){.system = person_public(GOLDEN_SYSTEM_SEED), .wall = at("2026-06-01T13:00:00Z")};
	membership_events_init(&n->events);
	spread_init(&n->spread, &n->members, &self, NULL, &n->events);
	lost_change_init(&n->lost, &n->members, NULL, &n->events);
	n->members.system = system_keys_of(&n->system);
	accept_init(&n->a, &(struct accept_opts){"prod", &n->members, &n->spread, &n->lost, &n->verify,
				   &n->events});
	for (uint8_t i = 0; i < CONNS; i++) {
		n->peer[i] = person_id(SELF + 1 + i);
		n->conn[i] = (struct membership_conn){.id = i + 1,
			.peer = &n->peer[i],
			.remote = &n->remote,
			.role = role,
			.is_identified = true,
			.speaks_pull = true,
			.spread = &n->spread_state[i],
			.verify = &n->verify_state[i]};
	}
}

static void stop_node(struct node *n)
{
	verify_limits_deinit(&n->verify);
	lost_change_deinit(&n->lost);
	membership_events_deinit(&n->events);
	members_deinit(&n->members);
}

static void load(struct node *n, const char *issued_at, unsigned members, const char *floor_at)
{
	struct snapshot s = snapshot_of(issued_at, members), floor = snapshot_of(floor_at, members);
	struct snapshot_stamp stamp = snapshot_stamp(&floor);

	accept_load(&n->a, &stamp, buf_bytes(&s.raw), n->wall);
	snapshot_deinit(&s);
	snapshot_deinit(&floor);
	collect_events(n);
}

static enum accept_result push_snapshot(struct node *n, struct snapshot take_s)
{
	enum accept_result result =
		accept_pushed(&n->a, TOKEN, SNAPSHOT_PUSHED, &n->conn[0], buf_bytes(&take_s.raw), n->wall, t0);

	snapshot_deinit(&take_s);
	collect_events(n);
	return result;
}

static enum accept_result push(struct node *n, const char *issued_at, unsigned members)
{
	return push_snapshot(n, snapshot_of(issued_at, members));
}

static void review(struct node *n, size_t dials, bool time_is_up)
{
	struct snapshot_sources sources = {.conns = n->conn, .count = CONNS, .dials = dials, .known = CONNS};

	assert_true(accept_needs_sources(&n->a));
	accept_review(&n->a, &sources, time_is_up, t0);
	collect_events(n);
}

static void pull(struct node *n, unsigned from, const char *issued_at)
{
	struct snapshot s = snapshot_of(issued_at, 4);
	struct buf json = BUF_INIT;

	assert_ok(pull_answer_print(&json, &s, NULL));
	spread_sync_with(&n->spread, &n->conn[from], 1, true);
	assert_false(spread_pull_done(&n->spread, &n->conn[from], 0, t0));
	(void)accept_pulled(&n->a, &n->conn[from], buf_bytes(&json), n->wall, t0);
	buf_deinit(&json);
	snapshot_deinit(&s);
	collect_events(n);
}

/* Returns the number of members in the previous snapshot. */
static size_t finish_store(struct node *n)
{
	size_t before;

	assert_true(accept_is_storing(&n->a, n->store_token));
	assert_false(accept_is_storing(&n->a, n->store_token + 1));
	before = accept_stored(&n->a, n->wall)->member_count;
	accept_applied(&n->a, t0);
	collect_events(n);
	return before;
}

static void success_is_reported_only_after_the_snapshot_is_stored(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_MEMBER);
	load(&n, FIRST, 3, FIRST);
	assert_int_equal(push(&n, SECOND, 4), ACCEPT_READ);
	assert_int_equal(n.count[MEMBERSHIP_STORE_SNAPSHOT], 1);
	assert_int_equal(n.count[MEMBERSHIP_VERDICT] + n.count[MEMBERSHIP_SENDER_IS_ADMIN], 0);
	assert_int_equal(n.members.held.member_count, 3);
	assert_int_equal(finish_store(&n), 3);
	assert_true(n.verdict.token == TOKEN && n.verdict.applied && !n.verdict.unchanged);
	assert_true(spread_has_current(&n.spread, &n.spread_state[0]));
	assert_int_equal(push(&n, SECOND, 4), ACCEPT_UNREAD);
	assert_true(n.verdict.applied && n.verdict.unchanged);
	(void)push(&n, FIRST, 3);
	assert_int_equal(n.verdict.reason, SNAPSHOT_STALE);
	stop_node(&n);
}

static void a_failed_write_changes_nothing_and_the_next_snapshot_proceeds(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_MEMBER);
	load(&n, FIRST, 3, FIRST);
	(void)push(&n, SECOND, 4);
	(void)push(&n, THIRD, 5);
	assert_int_equal(n.count[MEMBERSHIP_STORE_SNAPSHOT], 0); /* one at a time */
	accept_store_failed(&n.a, t0);
	collect_events(&n);
	assert_true(n.count[MEMBERSHIP_VERDICT] == 1 && !n.verdict.applied);
	assert_int_equal(finish_store(&n), 3);
	assert_int_equal(n.members.held.member_count, 5);
	stop_node(&n);
}

static void a_stored_snapshot_below_the_floor_is_dropped(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_OPEN);
	load(&n, FIRST, 3, SECOND);
	assert_int_equal(n.count[MEMBERSHIP_ALERT], 1);
	assert_false(n.members.has_held);
	stop_node(&n);
}

static void a_joining_node_takes_the_newest_snapshot_of_its_sources(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_OPEN);
	assert_false(accept_needs_sources(&n.a));
	pull(&n, 0, SECOND);
	pull(&n, 1, FIRST);
	review(&n, 1, false); /* a dial may still bring a newer one */
	assert_int_equal(n.count[MEMBERSHIP_STORE_SNAPSHOT], 0);
	review(&n, 1, true);
	assert_int_equal(finish_store(&n), 0);
	assert_int_equal(wall_cmp(n.members.held.issued_at, at(SECOND)), 0);
	assert_true(n.members.single_source);
	pull(&n, 0, SECOND);
	assert_int_equal(n.count[MEMBERSHIP_CONFIRMED], 0);
	pull(&n, 2, FIRST);
	assert_int_equal(n.count[MEMBERSHIP_CONFIRMED], 0);
	pull(&n, 2, SECOND);
	assert_int_equal(n.count[MEMBERSHIP_CONFIRMED], 1);
	stop_node(&n);
}

static void an_expired_proof_needs_most_connected_members(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_MEMBER);
	load(&n, FIRST, 4, FIRST);
	n.wall = at("2027-06-01T00:00:00Z");
	n.peer[2] = person_id(1);
	n.conn[2].role = MEMBERSHIP_ROLE_GUEST;
	pull(&n, 0, SECOND);
	pull(&n, 2, SECOND);
	review(&n, 0, true);
	assert_int_equal(n.count[MEMBERSHIP_STORE_SNAPSHOT], 0);
	pull(&n, 1, SECOND);
	review(&n, 0, false);
	assert_int_equal(n.count[MEMBERSHIP_STORE_SNAPSHOT], 1);
	stop_node(&n);
}

static void a_guest_can_prove_that_it_was_a_member_once(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_GUEST);
	load(&n, THIRD, 1, THIRD);
	n.conn[0].speaks_push = true;
	(void)push(&n, FIRST, 1);
	assert_int_equal(n.count[MEMBERSHIP_SENDER_WAS_MEMBER] + n.count[MEMBERSHIP_PUSH], 0);
	(void)push(&n, SECOND, 2);
	assert_int_equal(n.count[MEMBERSHIP_SENDER_WAS_MEMBER], 1);
	assert_int_equal(n.count[MEMBERSHIP_PUSH], 1);
	(void)push(&n, SECOND, 2);
	assert_int_equal(n.count[MEMBERSHIP_SENDER_WAS_MEMBER], 0);
	stop_node(&n);
}

static void the_issuer_of_a_new_snapshot_is_reported_as_an_admin(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_GUEST);
	n.peer[0] = person_id(GOLDEN_ADMIN_SEED);
	(void)push(&n, FIRST, 3);
	assert_int_equal(n.count[MEMBERSHIP_SENDER_IS_ADMIN], 1);
	(void)push(&n, FIRST, 4); /* the same time, other content */
	assert_int_equal(n.count[MEMBERSHIP_EQUIVOCATION], 1);
	stop_node(&n);
}

static void a_rejected_snapshot_shows_whether_its_sender_excludes_this_node(void **state)
{
	struct peer_id outsider = person_id(0x60);
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_MEMBER);
	load(&n, FIRST, 3, FIRST);
	assert_int_equal(push(&n, "2026-06-01T14:00:00Z", 3), ACCEPT_READ);
	assert_int_equal(accept_last_rejection(&n.a)->why, SNAPSHOT_FUTURE);
	spread_init(&n.spread, &n.members, &outsider, NULL, &n.events);
	assert_int_equal(push(&n, "2026-06-01T14:00:00Z", 3), ACCEPT_EXCLUDES_US);
	stop_node(&n);
}

static void each_request_for_one_snapshot_gets_one_verdict(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_MEMBER);
	(void)push(&n, FIRST, 3);
	(void)push(&n, FIRST, 3);
	(void)finish_store(&n);
	assert_true(n.count[MEMBERSHIP_VERDICT] == 2 && n.verdict.unchanged);
	(void)push(&n, FIRST, 3);
	assert_int_equal(n.count[MEMBERSHIP_VERDICT], 1);
	stop_node(&n);
}

static void an_unconfirmed_snapshot_waits_until_a_newer_one_is_applied(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_MEMBER);
	n.wall = at("2027-06-01T00:00:00Z");
	pull(&n, 1, SECOND);
	n.wall = at("2026-06-01T13:00:00Z");
	(void)push(&n, FIRST, 3);
	(void)finish_store(&n);
	assert_true(accept_needs_sources(&n.a));
	(void)push(&n, THIRD, 3);
	(void)finish_store(&n);
	assert_false(accept_needs_sources(&n.a));
	stop_node(&n);
}

static void an_admin_proof_is_valid_only_for_its_holder(void **state)
{
	struct admin_proof proof =
		proof_for("prod", GOLDEN_ADMIN_SEED, GOLDEN_SYSTEM_SEED, FIRST, "2026-07-01T00:00:00Z");
	enum admin_proof_reason reason;
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_GUEST);
	assert_ok(accept_check_proof(&n.a, &proof, &proof.peer, n.wall, &reason));
	assert_err(accept_check_proof(&n.a, &proof, &n.peer[0], n.wall, &reason), P2P_ERR_REFUSED);
	stop_node(&n);
}

static void the_time_until_a_retry_is_rounded_up(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, MEMBERSHIP_ROLE_OPEN);
	for (unsigned i = 0; i <= VERIFY_SOURCE_BURST; i++)
		(void)push(&n, "2026-06-01T14:00:00Z", 3);
	assert_string_equal(n.verdict_text, "busy, try again in 1 s");
	stop_node(&n);
}

/* Pushes one more new snapshot than a connection may forge, each with a chain that this key has signed. */
static bool is_blocked_after_chains_of(uint8_t signer)
{
	struct key_pair key = person(signer);
	bool is_blocked;
	struct node n;

	start_node(&n, MEMBERSHIP_ROLE_OPEN);
	for (unsigned i = 0; i <= VERIFY_FORGED_BURST; i++) {
		char issued_at[32];
		struct snapshot s;

		(void)snprintf(issued_at, sizeof(issued_at), "2026-06-01T12:00:%02uZ", i);
		s = snapshot_of(issued_at, 3);
		snapshot_link(&s, chain_after(NULL, NULL), &key);
		(void)push_snapshot(&n, s);
	}
	is_blocked = n.verdict.reason == SNAPSHOT_RATE_LIMITED;
	stop_node(&n);
	return is_blocked;
}

static void a_forged_chain_counts_against_its_sender(void **state)
{
	(void)state;
	assert_false(is_blocked_after_chains_of(GOLDEN_ADMIN_SEED));
	assert_true(is_blocked_after_chains_of(0x60));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(success_is_reported_only_after_the_snapshot_is_stored),
		cmocka_unit_test(a_failed_write_changes_nothing_and_the_next_snapshot_proceeds),
		cmocka_unit_test(a_stored_snapshot_below_the_floor_is_dropped),
		cmocka_unit_test(a_joining_node_takes_the_newest_snapshot_of_its_sources),
		cmocka_unit_test(an_expired_proof_needs_most_connected_members),
		cmocka_unit_test(a_guest_can_prove_that_it_was_a_member_once),
		cmocka_unit_test(the_issuer_of_a_new_snapshot_is_reported_as_an_admin),
		cmocka_unit_test(a_rejected_snapshot_shows_whether_its_sender_excludes_this_node),
		cmocka_unit_test(each_request_for_one_snapshot_gets_one_verdict),
		cmocka_unit_test(an_unconfirmed_snapshot_waits_until_a_newer_one_is_applied),
		cmocka_unit_test(an_admin_proof_is_valid_only_for_its_holder),
		cmocka_unit_test(the_time_until_a_retry_is_rounded_up),
		cmocka_unit_test(a_forged_chain_counts_against_its_sender),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
