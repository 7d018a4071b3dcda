/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/authority.h"

#include "proto/membership/spread.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define CONNS_MAX 8

enum outcome { WAITS, TAKES_JOIN, TAKES_LATE };

/* Each letter of `conns` is a connection. It has answered with the snapshot in `late` (l), the one in `join` (j) or
 * neither (o), or without a snapshot (n), or is still being asked (p), or is not identified yet (u) or after the
 * timeout (t). An upper-case letter is a member. */
static const struct row {
	const char *what;
	unsigned held_members; /* 0: the node is joining */
	bool has_join, has_late, time_is_up;
	const char *conns;
	size_t known;
	enum outcome outcome;
	bool single_source;
} rows[] = {
	{"the only source", 0, true, false, false, "j", 1, TAKES_JOIN, true},
	{"two sources", 0, true, false, false, "jj", 2, TAKES_JOIN, false},
	{"a pull is in progress", 0, true, false, false, "jjp", 3, WAITS, false},
	{"a peer is not identified", 0, true, false, false, "ju", 2, WAITS, false},
	{"a peer was not identified in time", 0, true, false, false, "jt", 2, TAKES_JOIN, true},
	{"responses without a snapshot", 0, true, false, false, "jnnp", 4, WAITS, false},
	{"three responses", 0, true, false, false, "joop", 4, TAKES_JOIN, true},
	{"a slow source", 0, true, false, true, "jp", 2, TAKES_JOIN, true},
	{"expired, before the timeout", 0, false, true, false, "ll", 2, WAITS, false},
	{"expired, unanimous", 0, false, true, true, "ll", 2, TAKES_LATE, false},
	{"expired, one dissents", 0, false, true, true, "llo", 3, WAITS, false},
	{"expired, one of two known", 0, false, true, true, "l", 2, WAITS, false},
	{"expired, the only one known", 0, false, true, true, "l", 1, TAKES_LATE, true},
	{"expired, newer than the valid one", 0, true, true, true, "ll", 2, TAKES_LATE, false},
	{"expired, the valid one has a source", 0, true, true, true, "llj", 3, TAKES_JOIN, true},
	{"most members", 5, false, true, false, "LLO", 4, TAKES_LATE, false},
	{"half of the members", 5, false, true, false, "LLOO", 4, WAITS, false},
	{"one member and a guest", 3, false, true, false, "Ll", 2, WAITS, false},
	{"the other member of two", 2, false, true, false, "L", 1, TAKES_LATE, false},
};

static struct judged *pulled(const char *issued_at)
{
	struct snapshot s = snapshot_of(issued_at, 3);

	return judged_new(&s, SNAPSHOT_PULLED, NULL, 0);
}

static void check_row(const struct row *r)
{
	struct judged *join = r->has_join ? pulled("2026-06-01T12:01:00Z") : NULL;
	struct judged *late = r->has_late ? pulled("2026-06-01T12:02:00Z") : NULL;
	struct members m = {.join = join, .late = late, .has_held = r->held_members > 0};
	struct spread_conn state[CONNS_MAX] = {0};
	struct membership_conn conns[CONNS_MAX];
	struct peer_id peers[CONNS_MAX];
	struct snapshot_sources from = {.conns = conns, .count = strlen(r->conns), .known = r->known};
	struct judged *taken;

	if (m.has_held)
		m.held = snapshot_of("2026-06-01T12:00:00Z", r->held_members);
	for (size_t i = 0; i < from.count; i++) {
		int letter = r->conns[i] | 0x20;
		const struct judged *has = letter == 'l' ? late : letter == 'j' ? join : NULL;

		state[i].pulling = letter == 'p';
		state[i].has_stamp = has || letter == 'o';
		state[i].pull_done = state[i].has_stamp || letter == 'n';
		if (has)
			state[i].has = snapshot_stamp(&has->s);
		peers[i] = person_id((uint8_t)(letter == r->conns[i] ? 1 + i : 0x11 + i));
		conns[i] = (struct membership_conn){.peer = &peers[i],
			.spread = &state[i],
			.role = letter == r->conns[i] ? MEMBERSHIP_ROLE_GUEST : MEMBERSHIP_ROLE_MEMBER,
			.is_identified = letter != 'u' && letter != 't',
			.up = letter == 't' ? mono_add_ms(t0, -MEMBERS_JOIN_MS) : t0};
	}
	taken = authority_take(&m, &from, r->time_is_up, t0);
	assert_that(taken == (r->outcome == TAKES_JOIN ? join : r->outcome == TAKES_LATE ? late : NULL), r->what);
	assert_that(!taken || (taken != m.join && taken != m.late), r->what);
	assert_that(m.single_source == r->single_source, r->what);
	judged_free(taken);
	members_deinit(&m);
}

static void a_snapshot_is_taken_when_enough_sources_agree(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		check_row(&rows[i]);
}

/* The agreed voters are the persons from 1, and none is a member. The three voters of the current snapshot are A to C.
 * Each character of `holders` is a connection to one of those, or to person 9, that has the waiting snapshot. */
static bool follows_agreed_voters(size_t voter_count, const char *holders, bool is_superseded)
{
	struct members m = {.late = pulled("2026-06-01T12:02:00Z"), .has_held = true, .agreed_count = voter_count};
	struct spread_conn state = {.has_stamp = true, .has = snapshot_stamp(&m.late->s)};
	struct peer_id peers[CONNS_MAX];
	struct membership_conn conns[CONNS_MAX];
	struct snapshot_sources from = {.conns = conns, .count = strlen(holders)};
	struct judged *taken;
	bool follows;

	m.held = snapshot_of("2026-06-01T12:00:00Z", 3);
	m.late->s.chain = chain_after(NULL, NULL);
	if (is_superseded)
		memcpy(m.premature.hashes[0], m.late->s.hash, SNAPSHOT_HASH_BYTES);
	for (size_t i = 0; i < voter_count; i++)
		m.agreed[i] = person_id((uint8_t)(1 + i));
	for (size_t i = 0; i < from.count; i++) {
		peers[i] = person_id((uint8_t)(holders[i] - '0'));
		conns[i] = (struct membership_conn){.peer = &peers[i], .spread = &state, .role = MEMBERSHIP_ROLE_GUEST};
	}
	taken = authority_take(&m, &from, false, t0);
	follows = taken != NULL;
	judged_free(taken);
	members_deinit(&m);
	return follows;
}

static void a_quorum_of_the_agreed_voters_settles_a_superseded_snapshot(void **state)
{
	(void)state;
	assert_true(follows_agreed_voters(3, "13", true));
	assert_true(follows_agreed_voters(1, "1", true));
	assert_false(follows_agreed_voters(4, "13", true));
	assert_false(follows_agreed_voters(3, "11", true)); /* two connections to one voter */
	assert_false(follows_agreed_voters(3, "19", true));
	assert_false(follows_agreed_voters(0, "123", true));
	assert_false(follows_agreed_voters(3, "123", false)); /* it waits for another reason */
}

static void each_voter_counts_once_whatever_the_role_of_its_connection(void **state)
{
	(void)state;
	assert_true(follows_agreed_voters(0, "AB", true));
	assert_false(follows_agreed_voters(0, "AA", true));
	assert_false(follows_agreed_voters(0, "A9", true));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_snapshot_is_taken_when_enough_sources_agree),
		cmocka_unit_test(a_quorum_of_the_agreed_voters_settles_a_superseded_snapshot),
		cmocka_unit_test(each_voter_counts_once_whatever_the_role_of_its_connection),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
