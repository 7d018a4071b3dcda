/* SPDX-License-Identifier: Apache-2.0 */
/* One voter that receives requests from members: what it promises, to which node, and until when. */
#include "proto/lease/leases.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>
#include <string.h>

#define MEMBERS 20 /* the first is the voter */
#define TERM    LEASE_TERM_MS

enum disk { DISK_QUICK, DISK_SLOW, DISK_BROKEN };

static struct leases *voter;
static struct snapshot list, other_list;
static struct peer_id ids[MEMBERS + 1]; /* the last is not a member */
static struct rng_seeded rng;
static enum disk disk;
static struct leases_kept kept[LEASES_NAMES_MAX]; /* the contents of the disk */
static size_t kept_count;
static uint64_t stores[LEASES_LATER_MAX + 8]; /* writes in progress on a slow disk */
static size_t store_count, store_told, syncs, yes; /* counters */
static int64_t ms, set_ms;                         /* `set_ms` is the step of the wall clock */
static uint64_t refs;

static mono_t now(void)
{
	return mono_add_ms(t0, ms);
}

static wall_t wall(void)
{
	return wall_add_ns(at("2026-06-01T13:00:00Z"), (ms + set_ms) * NS_PER_MS);
}

static void store_record(const struct leases_kept *k)
{
	size_t i = 0;

	while (i < kept_count && strcmp(kept[i].name, k->name) != 0)
		i++;
	assert_true(i < LEASES_NAMES_MAX);
	kept[i] = *k;
	kept_count += i == kept_count;
	if (k->token == 0) /* the record is deleted */
		kept[i] = kept[--kept_count];
}

/* Processes all output of the voter. Returns true if the request `ref` was answered. */
static bool hear(uint64_t ref, struct lease_answer *ret)
{
	struct leases_decision d;
	bool answered = false;

	while (leases_next(voter, &d)) {
		if (d.kind == LEASES_ANSWER && d.id == ref) {
			*ret = d.answer;
			answered = true;
		}
		syncs += d.kind == LEASES_SYNC;
		yes += d.kind == LEASES_ANSWER && d.answer.vote == LEASE_YES;
		if (d.kind != LEASES_STORE)
			continue;
		store_told++;
		if (disk == DISK_SLOW) {
			stores[store_count++] = d.id;
			continue;
		}
		if (disk == DISK_QUICK)
			store_record(&d.kept);
		leases_stored(voter, d.id, disk == DISK_QUICK, wall(), now());
	}
	return answered;
}

static bool try_ask(unsigned from, const struct lease_ask *a, struct lease_answer *ret)
{
	struct lease_ask full = *a;

	if (!full.name[0])
		strcpy(full.name, "db");
	if (full.client == 0)
		full.client = 1 + from;
	if (full.list.issued_at.sec == 0)
		full.list = lease_list_of(&list);
	if (full.term_ms == 0 && full.what != LEASE_GIVE)
		full.term_ms = TERM;
	leases_asked(voter, ++refs, &ids[from], &full, wall(), now());
	return hear(refs, ret);
}

static struct lease_answer ask(unsigned from, const struct lease_ask *a)
{
	struct lease_answer answer = {0};

	assert_true(try_ask(from, a, &answer));
	return answer;
}

#define TAKE(from, ...) ask(from, &(struct lease_ask){.what = LEASE_TAKE, __VA_ARGS__})
#define LOOK(from, ...) ask(from, &(struct lease_ask){.what = LEASE_LOOK, __VA_ARGS__})
#define GIVE(from, ...) ((void)ask(from, &(struct lease_ask){.what = LEASE_GIVE, __VA_ARGS__}))

static void assert_held_by(struct lease_answer a, unsigned who, int64_t left_ms)
{
	assert_int_equal(a.vote, LEASE_HELD);
	assert_true(peer_id_eq(&a.holder, &ids[who]));
	assert_int_equal(a.left_ms, left_ms);
}

static void start(void)
{
	struct key_pair key = person(0x40);
	struct leases_opts o = {.identity = &key, .rng = &rng.rng, .kept = kept, .kept_count = kept_count};

	rng_seed(&rng, 1);
	voter = leases_new(&o, wall(), now());
	leases_list(voter, &list, wall(), now());
}

static struct snapshot list_of(const char *issued_at)
{
	struct key_pair admin = person(9);
	struct admin_proof proof = proof_for("prod", 9, 8, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct member_list m = {0};
	struct snapshot s;

	for (unsigned i = 0; i < MEMBERS; i++)
		assert_ok(member_list_add(&m, &ids[i]));
	assert_ok(snapshot_build(&s, "prod", at(issued_at), &m, &proof, &admin, NULL));
	member_list_deinit(&m);
	return s;
}

static int set_up(void **state)
{
	(void)state;
	for (unsigned i = 0; i <= MEMBERS; i++)
		ids[i] = person_id((uint8_t)(0x40 + i));
	list = list_of("2026-06-01T12:00:00Z");
	other_list = list_of("2026-06-01T12:30:00Z");
	ms = set_ms = 0;
	disk = DISK_QUICK;
	kept_count = store_count = store_told = syncs = yes = 0;
	start();
	ms = TERM;
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	leases_free(voter);
	snapshot_deinit(&list);
	snapshot_deinit(&other_list);
	return 0;
}

static void after_a_start_it_does_not_vote_for_one_term(void **state)
{
	struct lease_answer a;

	(void)state;
	ms = TERM - 1;
	a = TAKE(1, .token = 5);
	assert_int_equal(a.vote, LEASE_FRESH);
	assert_int_equal(a.left_ms, 2);
	assert_int_equal(LOOK(1).vote, LEASE_FRESH);
	ms = TERM;
	assert_int_equal(LOOK(1).vote, LEASE_YES);
	a = TAKE(1, .token = 5);
	assert_int_equal(a.vote, LEASE_YES);
	assert_int_equal(a.token, 5);
}

static void a_promise_is_exclusive_for_its_term(void **state)
{
	struct leases_view v;

	(void)state;
	assert_int_equal(TAKE(1, .token = 5, .holding = true).vote, LEASE_YES);
	ms += 1000;
	assert_held_by(TAKE(2, .token = 6), 1, TERM - 1000 + 1);
	assert_held_by(LOOK(2), 1, TERM - 1000 + 1);
	assert_int_equal(LOOK(1).vote, LEASE_YES);
	assert_int_equal(TAKE(1, .token = 5, .term_ms = LEASE_TERM_MS_MIN).vote, LEASE_YES); /* does not shorten it */
	assert_held_by(TAKE(2, .token = 6), 1, TERM - 1000 + 1);
	assert_true(leases_get(voter, "db", now(), &v));
	assert_int_equal(v.left_ms, TERM - 1000);
	ms += TERM - 1000 - 1;
	assert_held_by(TAKE(2, .token = 6), 1, 2);
	ms++;
	assert_int_equal(TAKE(2, .token = 6).vote, LEASE_YES);
	assert_held_by(TAKE(1, .token = 7), 2, TERM + 1);
}

static void two_nodes_never_get_the_same_token(void **state)
{
	(void)state;
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_YES);
	assert_int_equal(TAKE(1, .token = 4).vote, LEASE_TOKEN);
	ms += TERM;
	assert_int_equal(TAKE(2, .token = 4).vote, LEASE_TOKEN);
	assert_int_equal(TAKE(2, .token = 5).vote, LEASE_TOKEN); /* the token belongs to node 1 */
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_YES);   /* which may keep using it */
	ms += TERM;
	assert_int_equal(TAKE(2, .token = 6).vote, LEASE_YES);
}

static void a_released_lease_is_free_at_once(void **state)
{
	(void)state;
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_YES);
	GIVE(2, .token = 5); /* node 2 is not the holder */
	GIVE(1, .token = 4); /* an outdated token */
	assert_int_equal(TAKE(2, .token = 6).vote, LEASE_HELD);
	GIVE(1, .token = 5);
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_TOKEN); /* a renewal that the release has overtaken */
	assert_int_equal(TAKE(2, .token = 6).vote, LEASE_YES);
	GIVE(1, .token = 7); /* a very late release */
	assert_held_by(LOOK(3), 2, TERM + 1);
}

static void a_named_successor_has_precedence_for_a_second(void **state)
{
	(void)state;
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_YES);
	GIVE(1, .token = 5, .next = ids[2]);
	assert_held_by(TAKE(3, .token = 6), 2, 1001);
	ms += 999;
	assert_held_by(TAKE(3, .token = 6), 2, 2);
	assert_int_equal(LOOK(2).vote, LEASE_YES);
	ms++;
	assert_int_equal(TAKE(3, .token = 6).vote, LEASE_YES);
	GIVE(3, .token = 6, .next = ids[2]);
	assert_int_equal(TAKE(2, .token = 7).vote, LEASE_YES);
	GIVE(2, .token = 7); /* now no node has precedence */
	assert_int_equal(TAKE(1, .token = 8).vote, LEASE_YES);
}

static void the_longest_waiter_comes_first(void **state)
{
	(void)state;
	assert_int_equal(LOOK(1, .waited_ms = 100).ahead, 0);
	assert_int_equal(LOOK(2, .waited_ms = 200).ahead, 0);
	assert_int_equal(LOOK(3, .waited_ms = 150).ahead, 1);
	assert_int_equal(LOOK(4).ahead, 3);
	assert_int_equal(LOOK(5, .prefer = true).ahead, 0);
	assert_int_equal(LOOK(2, .waited_ms = 200).ahead, 1); /* the requester itself does not count */
	/* Of two simultaneous waiters, the one with the smaller id is first. */
	assert_int_equal(LOOK(6).ahead + LOOK(4).ahead, peer_id_cmp(&ids[4], &ids[6]) < 0 ? 5 + 4 : 4 + 5);
	/* A node leaves the queue when it acquires the lease, or after a term of silence. */
	assert_int_equal(TAKE(5, .token = 5).vote, LEASE_YES);
	assert_int_equal(LOOK(4).ahead, 3);
	ms += TERM - 1;
	assert_int_equal(LOOK(7).ahead, 5);
	ms++;
	assert_int_equal(LOOK(8).ahead, 1);
}

static void the_queue_of_waiters_is_limited_and_visible(void **state)
{
	struct leases_view v;
	struct peer_id id;

	(void)state;
	for (unsigned i = 1; i < MEMBERS; i++)
		assert_int_equal(LOOK(i, .waited_ms = MEMBERS - i).ahead,
			i <= LEASES_WAITERS_MAX ? i - 1 : LEASES_WAITERS_MAX);
	assert_true(leases_get(voter, "db", now(), &v));
	assert_int_equal(v.waiting, LEASES_WAITERS_MAX); /* there is no room for more */
	assert_true(leases_waiter_at(voter, "db", 0, now(), &id));
	assert_true(peer_id_eq(&id, &ids[1]));
	assert_false(leases_waiter_at(voter, "db", LEASES_WAITERS_MAX, now(), &id));
}

static void non_members_and_duplicates_get_no_vote(void **state)
{
	(void)state;
	assert_int_equal(TAKE(MEMBERS, .token = 5).vote, LEASE_NO_VOTE);
	assert_int_equal(TAKE(1, .token = 5, .list = lease_list_of(&other_list)).vote, LEASE_LIST);
	assert_int_equal(syncs, 1);
	leases_set_duplicate(voter, &ids[2], true, wall(), now());
	assert_int_equal(TAKE(2, .token = 5).vote, LEASE_NO_VOTE);
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_YES);
	leases_set_duplicate(voter, &ids[0], true, wall(), now()); /* the voter itself */
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_NO_VOTE);
	leases_list(voter, NULL, wall(), now());
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_NO_VOTE);
}

/* ---- the disk ---- */

static void a_grant_waits_for_the_disk(void **state)
{
	const struct lease_ask take = {.what = LEASE_TAKE, .token = 5}, again = {.what = LEASE_TAKE, .token = 6};
	struct lease_answer a;

	(void)state;
	disk = DISK_SLOW;
	assert_false(try_ask(1, &take, &a));
	assert_int_equal(store_count, 1);
	assert_int_equal(LOOK(2).vote, LEASE_HELD); /* a refusal does not */
	assert_false(try_ask(1, &take, &a));        /* a repeated request needs no second write */
	assert_int_equal(store_count, 1);
	assert_false(try_ask(1, &again, &a));
	assert_int_equal(store_count, 2);
	assert_int_equal(yes, 0);
	leases_stored(voter, stores[0], true, wall(), now());
	assert_false(hear(refs, &a));
	assert_int_equal(yes, 1); /* only the newer of the two requests */
	leases_stored(voter, stores[1], true, wall(), now());
	assert_true(hear(refs, &a));
	assert_int_equal(yes, 2);
	assert_int_equal(TAKE(1, .token = 6).vote, LEASE_YES); /* already stored, so it is granted at once */
	assert_int_equal(store_count, 2);
}

static void a_failed_write_prevents_a_grant(void **state)
{
	struct lease_answer a;

	(void)state;
	disk = DISK_BROKEN;
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_BUSY);
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_BUSY); /* it is tried again */
	assert_int_equal(store_told, 2);
	disk = DISK_SLOW;
	for (unsigned i = 0; i < LEASES_LATER_MAX; i++)
		assert_false(try_ask(1, &(struct lease_ask){.what = LEASE_TAKE, .token = 6, .term_ms = TERM - i}, &a));
	/* The table of pending answers is full. */
	assert_int_equal(TAKE(1, .token = 6, .term_ms = TERM - LEASES_LATER_MAX).vote, LEASE_BUSY);
	assert_int_equal(store_count, 1);
}

static void a_delayed_request_cannot_undo_an_extension(void **state)
{
	struct lease_ask renew = {.what = LEASE_TAKE, .token = 5, .term_ms = 1000,
		.client = 1, .holding = true};
	struct lease_ask extend = renew, shorten = renew;

	(void)state;
	extend.term_ms = LEASE_EXTENSION_MS;
	shorten.shorten = true;
	shorten.promise = ask(1, &extend).promise;
	assert_int_equal(ask(1, &extend).vote, LEASE_YES); /* for a second restart, at the same instant */
	shorten.promise = ask(1, &shorten).promise;
	assert_int_equal(ask(1, &renew).vote, LEASE_YES);
	assert_true(LOOK(2).left_ms >= LEASE_EXTENSION_MS);
	assert_int_equal(ask(1, &shorten).vote, LEASE_YES); /* now with the newest receipt */
	assert_in_range(LOOK(2).left_ms, 1000, 1001);
}

static void a_long_term_is_known_after_the_next_start(void **state)
{
	struct lease_answer a;

	(void)state;
	a = TAKE(1, .token = 5, .term_ms = 60000);
	assert_int_equal(a.vote, LEASE_YES);
	assert_int_equal(a.longest_ms, 60000);
	assert_int_equal(TAKE(1, .token = 5, .term_ms = 30000).longest_ms, 60000);
	assert_int_equal(TAKE(2, .token = 1, .name = "ip").longest_ms, 60000);
	leases_free(voter);
	ms += 1000;
	start();
	ms += 59999;
	a = TAKE(2, .token = 6);
	assert_int_equal(a.vote, LEASE_FRESH);
	assert_int_equal(a.longest_ms, 60000);
	ms++;
	/* After it has been unused for as long, it is deleted, also from the disk. */
	assert_int_equal(leases_deadline(voter).ns, now().ns);
	leases_tick(voter, wall(), now());
	(void)hear(0, &a);
	assert_true(kept[0].term_ms == 0 && kept[0].promised_ms == 0);
	assert_int_equal(TAKE(2, .token = 5).vote, LEASE_TOKEN);
	a = TAKE(2, .token = 6);
	assert_int_equal(a.vote, LEASE_YES);
	assert_int_equal(a.longest_ms, TERM);
}

static void a_voter_learns_forgotten_terms_from_requests(void **state)
{
	(void)state;
	leases_free(voter);
	ms += 1000;
	start();
	ms += TERM;
	assert_int_equal(LOOK(1, .longest_ms = 30000).vote, LEASE_FRESH);
	ms += 30000 - TERM - 1;
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_FRESH);
	ms++;
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_YES);
}

/* ---- after a start ---- */

/* The previous release stored neither the holder nor the term of a promise. */
static void start_after_upgrade(void)
{
	for (size_t i = 0; i < kept_count; i++) {
		struct leases_kept old = {.token = kept[i].token, .term_ms = kept[i].term_ms};

		memcpy(old.name, kept[i].name, sizeof(old.name));
		kept[i] = old;
	}
	start();
}

static void a_restarted_voter_renews_a_presented_promise(void **state)
{
	struct lease_promise promise = TAKE(1, .token = 5).promise, wrong = promise;

	(void)state;
	wrong.at[LEASE_PROMISE_BYTES - 1] ^= 1;
	leases_free(voter);
	ms += 1000;
	start_after_upgrade();
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_FRESH);
	assert_int_equal(TAKE(1, .token = 5, .promise = wrong).vote, LEASE_FRESH);
	assert_int_equal(TAKE(1, .token = 6, .promise = promise).vote, LEASE_FRESH);
	assert_int_equal(TAKE(2, .token = 5, .promise = promise).vote, LEASE_FRESH);
	assert_int_equal(TAKE(1, .token = 5, .name = "dc", .promise = promise).vote, LEASE_FRESH);
	assert_int_equal(TAKE(1, .token = 5, .promise = promise).vote, LEASE_YES);
	assert_held_by(LOOK(2), 1, TERM + 1);
}

static void an_expired_promise_is_ignored(void **state)
{
	struct lease_promise promise = TAKE(1, .token = 5).promise;

	(void)state;
	for (unsigned left = 0; left <= 1; left++) {
		leases_free(voter);
		ms = 2 * TERM - left;
		start_after_upgrade();
		assert_int_equal(TAKE(1, .token = 5, .promise = promise).vote, left ? LEASE_YES : LEASE_FRESH);
	}
}

static void a_promise_from_before_a_clock_step_is_ignored(void **state)
{
	static const struct {
		int64_t set_ms;
		enum lease_vote vote;
	} rows[] = {{1000, LEASE_YES}, {-1000, LEASE_YES}, {1001, LEASE_FRESH}, {-1001, LEASE_FRESH}};
	struct lease_promise promise = TAKE(1, .token = 5).promise;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		leases_free(voter);
		set_ms = rows[i].set_ms;
		start_after_upgrade();
		assert_int_equal(TAKE(1, .token = 5, .promise = promise).vote, rows[i].vote);
	}
}

static void a_new_snapshot_ends_no_promise(void **state)
{
	const struct lease_ask look = {.what = LEASE_LOOK, .list = lease_list_of(&other_list)};

	(void)state;
	assert_int_equal(TAKE(1, .token = 5).vote, LEASE_YES);
	leases_list(voter, &other_list, wall(), now());
	assert_held_by(ask(2, &look), 1, TERM + 1);
}

static void a_released_promise_stays_released(void **state)
{
	struct lease_promise promise = TAKE(1, .token = 5).promise;

	(void)state;
	GIVE(1, .token = 5);
	assert_int_equal(TAKE(1, .token = 5, .promise = promise).vote, LEASE_TOKEN);
	assert_int_equal(TAKE(2, .token = 6).vote, LEASE_YES);
}

/* ---- many names ---- */

static void the_oldest_free_name_is_evicted(void **state)
{
	struct lease_answer a;
	char name[LEASE_NAME_SIZE];
	struct leases_view v;

	(void)state;
	for (unsigned i = 0; i < LEASES_NAMES_MAX; i++) {
		struct lease_ask take = {.what = LEASE_TAKE, .token = 1000 - i, .holding = true};

		(void)snprintf(take.name, sizeof(take.name), "n%u", i * 7 % LEASES_NAMES_MAX);
		a = ask(1, &take);
		assert_int_equal(a.vote, LEASE_YES);
	}
	assert_int_equal(TAKE(1, .token = 5, .name = "one-more").vote, LEASE_FULL);
	for (unsigned i = 0; i < LEASES_NAMES_MAX; i++) {
		(void)snprintf(name, sizeof(name), "n%u", i * 7 % LEASES_NAMES_MAX);
		assert_true(leases_get(voter, name, now(), &v)); /* each is found again */
		assert_int_equal(v.token, 1000 - i);
	}
	ms += TERM;
	assert_int_equal(LOOK(2, .name = "n249").vote, LEASE_YES); /* the oldest, 745: a node waits for it */
	/* The evicted name's token, 746, becomes the floor. */
	assert_int_equal(TAKE(1, .token = 746, .name = "one-more").vote, LEASE_TOKEN);
	assert_int_equal(TAKE(1, .token = 747, .name = "one-more").vote, LEASE_YES);
	(void)leases_get(voter, "n249", now(), &v);
	assert_int_equal(v.token, 745);
	(void)leases_get(voter, "n242", now(), &v); /* the next oldest was evicted, also from the disk */
	assert_int_equal(v.token, 0);
	assert_int_equal(kept_count, LEASES_NAMES_MAX);
	for (size_t i = 0; i < kept_count; i++)
		assert_string_not_equal(kept[i].name, "n242");
}

static void a_name_without_a_grant_is_not_stored(void **state)
{
	(void)state;
	for (unsigned i = 0; i < LEASES_NAMES_MAX; i++) {
		struct lease_ask look = {.what = LEASE_LOOK};

		(void)snprintf(look.name, sizeof(look.name), "n%u", i);
		assert_int_equal(ask(1, &look).vote, LEASE_YES);
	}
	ms += TERM;
	assert_int_equal(LOOK(1, .name = "one-more").vote, LEASE_YES);
	assert_int_equal(store_told, 0);
}

static void an_invalid_stored_name_is_ignored(void **state)
{
	struct leases_view v;

	(void)state;
	leases_free(voter);
	kept[0] = (struct leases_kept){.name = "no name", .token = 5};
	kept[1] = (struct leases_kept){.name = "db", .token = 6};
	kept_count = 2;
	start();
	(void)leases_get(voter, "no name", now(), &v);
	assert_int_equal(v.token, 0);
	(void)leases_get(voter, "db", now(), &v);
	assert_int_equal(v.token, 6);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(after_a_start_it_does_not_vote_for_one_term),
		TEST(a_promise_is_exclusive_for_its_term),
		TEST(two_nodes_never_get_the_same_token),
		TEST(a_released_lease_is_free_at_once),
		TEST(a_named_successor_has_precedence_for_a_second),
		TEST(the_longest_waiter_comes_first),
		TEST(the_queue_of_waiters_is_limited_and_visible),
		TEST(non_members_and_duplicates_get_no_vote),
		TEST(a_grant_waits_for_the_disk),
		TEST(a_failed_write_prevents_a_grant),
		TEST(a_delayed_request_cannot_undo_an_extension),
		TEST(a_long_term_is_known_after_the_next_start),
		TEST(a_voter_learns_forgotten_terms_from_requests),
		TEST(a_restarted_voter_renews_a_presented_promise),
		TEST(an_expired_promise_is_ignored),
		TEST(a_promise_from_before_a_clock_step_is_ignored),
		TEST(a_new_snapshot_ends_no_promise),
		TEST(a_released_promise_stays_released),
		TEST(the_oldest_free_name_is_evicted),
		TEST(a_name_without_a_grant_is_not_stored),
		TEST(an_invalid_stored_name_is_ignored),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
