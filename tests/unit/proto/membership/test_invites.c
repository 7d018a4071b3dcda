/* SPDX-License-Identifier: Apache-2.0 */
/* Invitations. Keys 0x11 and 0x12 are members, and 0x11 creates the invitations. */
#include "proto/membership/invites.h"

#include <string.h>

#include "proto/p2pos/json.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static struct snapshot held;
static wall_t now;
static struct key_pair secret;

static int set_up(void **state)
{
	now = at("2026-06-01T12:00:00Z");
	held = snapshot_of("2026-05-01T00:00:00Z", 2);
	secret = person(0x31);
	*state = invites_new("prod");
	return 0;
}

static int tear_down(void **state)
{
	invites_free(*state);
	snapshot_deinit(&held);
	return 0;
}

/* Returns an invitation from `maker` that is valid for an hour and uses test key `key`. */
static struct invite made(uint8_t maker, uint8_t key, unsigned uses)
{
	struct key_pair k = person(maker);
	struct invite i = {.cluster_id = "prod", .key = person_public(key), .from = now, .until = wall_add_sec(now, 3600),
		.uses = uses};

	assert_ok(invite_sign(&i, &k));
	return i;
}

/* Submits a join request from `peer` with this invitation. */
static enum invites_verdict comes(struct invites *b, const struct invite *by, uint8_t peer)
{
	struct peer_id id = person_id(peer);
	struct invite i = *by;
	enum invites_verdict v;

	assert_ok(invite_request_sign(&i, &id, now, &secret));
	v = invites_add_request(b, &i, &id, &held, now);
	invite_deinit(&i);
	return v;
}

/* Processes all pending actions, and returns how many of them notify members. */
static unsigned told(struct invites *b)
{
	struct invites_action n;
	unsigned count = 0;

	while (invites_next(b, now, &n))
		count += n.tell != INVITES_NONE;
	return count;
}

static void let_in(struct invites *b, unsigned members)
{
	snapshot_deinit(&held);
	held = snapshot_of("2026-06-01T12:01:00Z", members);
	invites_set_membership(b, &held, now);
}

static void the_warning_of_an_expiry_is_relative_to_the_lifetime(void **state)
{
	static const struct {
		int lifetime_sec, warned_sec;
	} cases[] = {{3, 1}, {3600, 1200}, {86400, 28800}, {90 * 86400, 30 * 86400}, {INVITE_SEC_MAX, 30 * 86400}};

	(void)state;
	for (size_t n = 0; n < sizeof(cases) / sizeof(cases[0]); n++) {
		struct invite i = {.from = now, .until = wall_add_sec(now, cases[n].lifetime_sec), .uses = 1};

		assert_false(invites_is_expiring(&i, now));
		assert_false(invites_is_expiring(&i, wall_add_sec(i.until, -cases[n].warned_sec)));
		assert_true(invites_is_expiring(&i, wall_add_sec(i.until, 1 - cases[n].warned_sec)));
		assert_true(invites_is_expiring(&i, i.until));
		assert_false(invites_is_expiring(&i, wall_add_sec(i.until, 1)));
		i.revoked = true;
		assert_false(invites_is_expiring(&i, i.until));
	}
}

static void a_joining_node_cannot_change_its_role(void **state)
{
	struct invite i = made(0x11, 0x31, 2), altered, voting = made(0x11, 0x32, 1);
	struct peer_id peer = person_id(0x14);
	struct key_pair maker = person(0x11);

	i.is_non_voting = true;
	assert_ok(invite_sign(&i, &maker));
	altered = i;
	altered.is_non_voting = false;
	assert_int_equal(comes(*state, &altered, 0x14), INVITES_FORGED);
	assert_int_equal(comes(*state, &i, 0x13), INVITES_TAKEN);
	assert_false(invites_is_non_voting(*state, &peer));
	assert_int_equal(comes(*state, &altered, 0x14), INVITES_TAKEN); /* the stored invitation counts */
	assert_true(invites_is_non_voting(*state, &peer));
	secret = person(0x32);
	assert_int_equal(comes(*state, &voting, 0x14), INVITES_TAKEN);
	assert_true(invites_is_non_voting(*state, &peer));
	assert_true(invites_revoke(*state, &i));
	assert_false(invites_is_non_voting(*state, &peer));
	peer = person_id(0x13);
	assert_true(invites_is_non_voting(*state, &peer));
}

static void any_member_recognizes_an_invited_node(void **state)
{
	struct peer_id newcomer = person_id(0x13), other = person_id(0x14);
	struct invite i = made(0x11, 0x31, 1);
	struct invites_action n;

	assert_int_equal(comes(*state, &i, 0x13), INVITES_TAKEN);
	assert_non_null(invites_of(*state, &newcomer, NULL));
	assert_null(invites_of(*state, &other, NULL));
	assert_true(invites_next(*state, now, &n));
	assert_true(n.tell == INVITES_ALL && n.invite && peer_id_eq(&n.invite->requests[n.first_new].peer, &newcomer));
	assert_false(invites_next(*state, now, &n));
	assert_int_equal(comes(*state, &i, 0x13), INVITES_TAKEN); /* again: nothing new */
	assert_false(invites_next(*state, now, &n));
}

static void a_request_of_another_peer_cannot_be_replayed(void **state)
{
	struct peer_id thief = person_id(0x14), newcomer = person_id(0x13);
	struct invite i = made(0x11, 0x31, 1);

	assert_ok(invite_request_sign(&i, &newcomer, now, &secret));
	assert_int_equal(invites_add_request(*state, &i, &thief, &held, now), INVITES_FORGED);
	i.requests[0].peer = thief;
	assert_int_equal(invites_add_request(*state, &i, &thief, &held, now), INVITES_FORGED);
	assert_null(invites_of(*state, &thief, NULL));
	invite_deinit(&i);
}

static void only_members_invite_and_only_to_their_cluster(void **state)
{
	struct key_pair maker = person(0x11);
	struct invite i = made(0x13, 0x31, 1);

	assert_int_equal(comes(*state, &i, 0x14), INVITES_FORGED);
	i = made(0x11, 0x31, 1);
	i.uses = 2;
	assert_int_equal(comes(*state, &i, 0x14), INVITES_FORGED);
	(void)strcpy(i.cluster_id, "test");
	assert_ok(invite_sign(&i, &maker));
	assert_int_equal(comes(*state, &i, 0x14), INVITES_FOREIGN);
	assert_null(invites_at(*state, 0));
}

static void an_invitation_expires(void **state)
{
	struct invite i = made(0x11, 0x31, 2);
	struct peer_id newcomer = person_id(0x13);
	struct invites_action n;

	assert_int_equal(comes(*state, &i, 0x13), INVITES_TAKEN);
	now = i.until;
	assert_int_equal(comes(*state, &i, 0x14), INVITES_TAKEN); /* its last moment */
	now.sec++;
	assert_int_equal(comes(*state, &i, 0x15), INVITES_EXPIRED);
	assert_int_equal(comes(*state, &i, 0x13), INVITES_TAKEN); /* it came in time */
	assert_int_equal(invites_state(invites_at(*state, 0), now), INVITES_IS_EXPIRED);
	(void)told(*state);
	now = wall_add_sec(i.until, INVITES_KEPT_SEC);
	assert_non_null(invites_of(*state, &newcomer, NULL));
	now.sec++;
	assert_true(invites_next(*state, now, &n));
	assert_null(n.invite); /* its database row is deleted too */
	assert_null(invites_of(*state, &newcomer, NULL));
	assert_int_equal(comes(*state, &i, 0x13), INVITES_EXPIRED);
}

static void an_approved_request_consumes_a_use_permanently(void **state)
{
	struct invite i = made(0x11, 0x31, 1);
	struct peer_id newcomer = person_id(0x13);

	assert_int_equal(comes(*state, &i, 0x13), INVITES_TAKEN);
	(void)told(*state);
	let_in(*state, 3);
	assert_int_equal(told(*state), 0); /* each member detects the expiry itself */
	assert_int_equal(invites_state(invites_at(*state, 0), now), INVITES_IS_USED_UP);
	assert_int_equal(comes(*state, &i, 0x14), INVITES_USED_UP);
	let_in(*state, 2);
	assert_null(invites_of(*state, &newcomer, NULL));
	assert_int_equal(comes(*state, &i, 0x13), INVITES_USED_UP);
}

static void a_stolen_invitation_is_visible_and_displaces_no_request(void **state)
{
	struct invite i = made(0x11, 0x31, 1);

	for (uint8_t n = 0; n <= INVITES_EXTRA; n++)
		assert_int_equal(comes(*state, &i, (uint8_t)(0x40 + n)), INVITES_TAKEN);
	assert_int_equal(comes(*state, &i, 0x50), INVITES_CROWDED);
	assert_int_equal(invites_at(*state, 0)->request_count, 1 + INVITES_EXTRA);
}

static void the_number_of_requests_is_limited(void **state)
{
	for (unsigned n = 0; n <= INVITES_PENDING_MAX; n++) {
		uint8_t which = (uint8_t)(n / 64);
		struct invite i = made(0x11, (uint8_t)(0x31 + which), 64);

		secret = person((uint8_t)(0x31 + which));
		assert_int_equal(comes(*state, &i, (uint8_t)(0x40 + n % 64)),
			n < INVITES_PENDING_MAX ? INVITES_TAKEN : INVITES_CROWDED);
	}
}

static void a_wrong_clock_is_reported(void **state)
{
	struct invite i = made(0x11, 0x31, 1);

	now.sec += INVITES_CLOCK_SEC + 1;
	for (int64_t off = -2; off <= 1; off++) { /* too slow, just right, just right, too fast */
		struct peer_id id = person_id((uint8_t)(0x42 + off));
		struct invite x = i;
		wall_t said = off < 0 ? wall_add_sec(i.from, -INVITES_CLOCK_SEC + 1 + off)
				      : wall_add_sec(now, INVITES_CLOCK_SEC + off);

		assert_ok(invite_request_sign(&x, &id, said, &secret));
		assert_int_equal(invites_add_request(*state, &x, &id, &held, now),
			off == -2 || off == 1 ? INVITES_CLOCK : INVITES_TAKEN);
		invite_deinit(&x);
	}
}

static void invitations_of_a_removed_member_are_invalid(void **state)
{
	struct invite i = made(0x12, 0x31, 1);

	assert_int_equal(comes(*state, &i, 0x13), INVITES_TAKEN);
	let_in(*state, 1);
	assert_int_equal(comes(*state, &i, 0x14), INVITES_REVOKED);
}

/* Sends the invitations of one node to another. */
static void tell(struct invites *from, struct invites *to)
{
	for (size_t i = 0; invites_at(from, i); i++)
		invites_merge(to, invites_at(from, i), &held, now);
}

static void members_exchange_their_invitations(void **state)
{
	struct invites *other = invites_new("prod");
	struct invite i = made(0x11, 0x31, 1);
	struct peer_id newcomer = person_id(0x13);

	assert_ok(invites_add(*state, &i, now));
	assert_int_equal(comes(other, &i, 0x13), INVITES_TAKEN);
	assert_true(invites_revoke(*state, &i));
	assert_false(invites_revoke(*state, &i));
	assert_int_equal(told(*state), 1);
	tell(other, *state);
	assert_int_equal(told(*state), 1); /* the other node did not know of the revocation */
	assert_int_equal(invites_at(*state, 0)->request_count, 1);
	tell(*state, other);
	assert_null(invites_of(other, &newcomer, NULL));
	assert_int_equal(comes(other, &i, 0x13), INVITES_REVOKED);
	(void)told(other);
	tell(*state, other);
	tell(other, *state);
	assert_int_equal(told(other) + told(*state), 0); /* and the exchange ends */
	invites_free(other);
}

static void members_cannot_forge_requests(void **state)
{
	struct invite i = made(0x13, 0x31, 1);
	struct peer_id id = person_id(0x14);
	struct invites_action n;

	invites_merge(*state, &i, &held, now); /* its creator is not a member */
	assert_null(invites_at(*state, 0));
	i = made(0x11, 0x31, 1);
	assert_ok(invite_request_sign(&i, &id, now, &secret));
	i.requests[0].peer = person_id(0x15);
	invites_merge(*state, &i, &held, now);
	assert_int_equal(invites_at(*state, 0)->request_count, 0);
	assert_true(invites_next(*state, now, &n));
	assert_int_equal(n.tell, INVITES_FEW); /* the sender has notified all others */
	invite_deinit(&i);
}

static void only_open_invitations_count_against_the_limit(void **state)
{
	struct invite i, last = {0};

	for (uint8_t n = 0; n < INVITES_MAX; n++) {
		i = made(0x11, (uint8_t)(0x40 + n), 1);
		assert_ok(invites_add(*state, &i, now));
	}
	last = made(0x11, 0x31, 1);
	assert_err(invites_add(*state, &last, now), P2P_ERR_FULL);
	assert_int_equal(comes(*state, &last, 0x13), INVITES_CROWDED);
	assert_true(invites_revoke(*state, &i));
	assert_ok(invites_add(*state, &last, now));
	assert_true(invites_at(*state, INVITES_MAX - 1)->revoked);
	assert_false(invites_revoke(*state, &i));
}

static void loading_an_invitation_causes_no_action(void **state)
{
	struct invites *again = invites_new("prod");
	struct invite i = made(0x11, 0x31, 1);
	struct peer_id newcomer = person_id(0x13);
	struct invites_action n;

	assert_int_equal(comes(*state, &i, 0x13), INVITES_TAKEN);
	invites_load(again, invites_at(*state, 0), now);
	assert_false(invites_next(again, now, &n));
	assert_non_null(invites_of(again, &newcomer, NULL));
	invites_free(again);
}

static void an_invitation_is_kept_while_one_of_its_servers_is_a_member(void **state)
{
	struct peer_id member = person_id(0x13), waiting = person_id(0x14);
	struct invites *restarted = invites_new("prod"), *added = invites_new("prod");
	struct invite i = made(0x11, 0x31, 2);

	assert_int_equal(comes(*state, &i, 0x13), INVITES_TAKEN);
	assert_int_equal(comes(*state, &i, 0x14), INVITES_TAKEN);
	let_in(*state, 3);
	now = wall_add_sec(i.until, INVITES_KEPT_SEC + 1);
	(void)told(*state);
	assert_null(invites_of(*state, &waiting, NULL));
	invites_load(restarted, invites_at(*state, 0), now);
	(void)told(restarted);
	tell(restarted, added);
	(void)told(added);
	assert_non_null(invites_find_admission(added, &member, NULL));
	assert_true(invites_digest(added) == invites_digest(*state));
	let_in(added, 2);
	assert_null(invites_at(added, 0));
	invites_free(restarted);
	invites_free(added);
}

static void a_new_member_learns_the_admissions_of_a_removed_inviter(void **state)
{
	struct invite i = made(0x13, 0x31, 1);
	struct peer_id member = person_id(0x12);

	i.revoked = true;
	assert_int_equal(comes(*state, &i, 0x14), INVITES_FORGED);
	assert_ok(invite_request_sign(&i, &member, now, &secret));
	invites_merge(*state, &i, &held, now);
	assert_non_null(invites_find_admission(*state, &member, NULL));
	invite_deinit(&i);
}

static void a_member_that_missed_an_admission_does_not_offer_the_server_again(void **state)
{
	struct invites *offline = invites_new("prod");
	struct invite i = made(0x11, 0x31, 5);
	struct peer_id server = person_id(0x13);

	(void)invites_set_membership(offline, &held, now);
	assert_false(invites_set_membership(offline, &held, now));
	assert_int_equal(comes(offline, &i, 0x13), INVITES_TAKEN);
	tell(offline, *state);
	let_in(*state, 3);
	let_in(*state, 2);
	assert_true(invites_digest(offline) != invites_digest(*state));
	invites_set_syncing(offline, invites_set_membership(offline, &held, now));
	assert_null(invites_of(offline, &server, NULL));
	tell(offline, *state);
	tell(*state, offline);
	invites_set_syncing(offline, false);
	assert_null(invites_of(offline, &server, NULL));
	assert_null(invites_of(*state, &server, NULL));
	invites_free(offline);
}

#define TABLES  3
#define SERVERS 5

static bool is_offered(const struct invites *b, unsigned server)
{
	struct peer_id id = person_id((uint8_t)(0x13 + server));

	return invites_of(b, &id, NULL) != NULL;
}

static void exchange_all(struct invites **tables)
{
	for (size_t t = 1; t < TABLES; t++)
		tell(tables[t], tables[0]);
	for (size_t t = 1; t < TABLES; t++)
		tell(tables[0], tables[t]);
}

/* Each step reaches one random table, so the others miss requests and snapshots. */
static void check_random_history(uint64_t seed)
{
	struct invites *tables[TABLES] = {invites_new("prod"), invites_new("prod"), invites_new("prod")};
	struct invite i = made(0x11, 0x31, SERVERS);
	bool has_asked[SERVERS] = {0}, was_admitted[SERVERS] = {0};
	struct rng_seeded random;

	rng_seed(&random, seed);
	let_in(tables[0], 2);
	for (int step = 0; step < 16; step++) {
		struct invites *b = tables[rng_below(&random.rng, TABLES)];
		unsigned server = (unsigned)rng_below(&random.rng, SERVERS);

		if (rng_below(&random.rng, 2)) {
			has_asked[server] |= comes(b, &i, (uint8_t)(0x13 + server)) == INVITES_TAKEN;
		} else if (rng_below(&random.rng, 2)) {
			tell(b, tables[b == tables[0]]);
		} else { /* the servers below `server` are added and removed */
			for (unsigned s = 0; s < server; s++)
				was_admitted[s] |= is_offered(b, s);
			let_in(b, 2 + server);
			let_in(b, 2);
		}
	}
	exchange_all(tables);
	for (size_t t = TABLES; t-- > 0;) {
		assert_int_equal(invites_digest(tables[t]), invites_digest(tables[0]));
		for (unsigned s = 0; s < SERVERS; s++)
			assert_int_equal(is_offered(tables[t], s), has_asked[s] && !was_admitted[s]);
		invites_free(tables[t]);
	}
}

static void compared_tables_offer_exactly_the_servers_that_were_never_admitted(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 50; seed++)
		check_random_history(seed);
}

/* Merges an invitation that `count` former members have used up. */
static void merge_used_up(struct invites *b, unsigned number, unsigned count)
{
	struct key_pair maker = person(0x11);
	struct invite i = {.cluster_id = "prod", .from = now, .until = wall_add_sec(now, 60 + number), .uses = count};
	static struct invite_request requests[INVITE_USES_MAX];

	memcpy(i.key.at, &number, sizeof(number));
	assert_ok(invite_sign(&i, &maker));
	for (unsigned k = 0; k < count; k++) {
		requests[k] = (struct invite_request){.peer = i.by, .at = now, .sig = i.sig, .admitted = true};
		memcpy(&requests[k].peer.at[10], &k, sizeof(k));
		memset(requests[k].name, 'n', NODE_NAME_SIZE - 1);
	}
	i.requests = requests;
	i.request_count = count;
	invites_merge(b, &i, &held, now);
}

static void a_full_table_fits_a_message_and_makes_room_without_reopening(void **state)
{
	const struct invite *all[INVITES_STORED_MAX];
	struct invite i = made(0x11, 0x31, INVITE_USES_MAX);
	struct buf text = BUF_INIT;
	unsigned open = 0;
	json_t *o;

	for (unsigned n = 0; n < INVITES_STORED_MAX; n++)
		merge_used_up(*state, n, INVITES_REQUESTS_MAX / INVITES_STORED_MAX);
	for (unsigned n = 0; n < INVITES_STORED_MAX; n++)
		all[n] = invites_at(*state, n);
	assert_ok(invite_list_print(&text, all, INVITES_STORED_MAX));
	assert_ok(message_load(buf_bytes(&text), &INVITE_TABLE_LIMITS, &o));
	json_decref(o);
	buf_deinit(&text);
	for (uint8_t n = 0; n < 30; n++)
		assert_int_equal(comes(*state, &i, 0x40 + n), INVITES_TAKEN);
	assert_null(invites_at(*state, INVITES_STORED_MAX));
	for (unsigned n = 0; n < INVITES_STORED_MAX; n++)
		open += invites_state(invites_at(*state, n), now) == INVITES_OPEN;
	assert_int_equal(open, 1);
}

static void an_invitation_records_the_maximum_of_uses(void **state)
{
	merge_used_up(*state, 1, INVITE_USES_MAX);
	assert_int_equal(invites_used(invites_at(*state, 0)), INVITE_USES_MAX);
}

static void every_verdict_has_a_name(void **state)
{
	(void)state;
	for (unsigned v = 0; v < INVITES_VERDICT_COUNT; v++)
		assert_int_equal(
			invites_verdict_of(bytes_str(invites_verdict_name((enum invites_verdict)v))), v);
	assert_int_equal(invites_verdict_of(BYTES_LIT("maybe")), INVITES_VERDICT_COUNT);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(any_member_recognizes_an_invited_node),
		CASE(a_request_of_another_peer_cannot_be_replayed),
		CASE(only_members_invite_and_only_to_their_cluster),
		CASE(a_joining_node_cannot_change_its_role),
		CASE(an_invitation_expires),
		CASE(the_warning_of_an_expiry_is_relative_to_the_lifetime),
		CASE(an_approved_request_consumes_a_use_permanently),
		CASE(a_stolen_invitation_is_visible_and_displaces_no_request),
		CASE(the_number_of_requests_is_limited),
		CASE(a_wrong_clock_is_reported),
		CASE(invitations_of_a_removed_member_are_invalid),
		CASE(members_exchange_their_invitations),
		CASE(members_cannot_forge_requests),
		CASE(only_open_invitations_count_against_the_limit),
		CASE(loading_an_invitation_causes_no_action),
		CASE(an_invitation_is_kept_while_one_of_its_servers_is_a_member),
		CASE(a_new_member_learns_the_admissions_of_a_removed_inviter),
		CASE(a_member_that_missed_an_admission_does_not_offer_the_server_again),
		CASE(compared_tables_offer_exactly_the_servers_that_were_never_admitted),
		CASE(a_full_table_fits_a_message_and_makes_room_without_reopening),
		CASE(an_invitation_records_the_maximum_of_uses),
		CASE(every_verdict_has_a_name),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
