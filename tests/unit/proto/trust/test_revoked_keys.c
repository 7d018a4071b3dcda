/* SPDX-License-Identifier: Apache-2.0 */
/* The set of revoked keys, and the exchange that merges two of them. */
#include "proto/base/err.h"
#include "proto/base/rng.h"
#include "proto/trust/revocation_sync.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"
#include "tests/lib/seeds.h"

#define SYSTEM       1
#define OTHER_SYSTEM 2

static struct key_public system_key;
static const struct trust_anchor anchor = {"prod", &system_key};

static struct peer_id admin_id(size_t n)
{
	struct peer_id id;

	key_peer_id(&(struct key_public){{(uint8_t)n, (uint8_t)(n >> 8)}}, &id);
	return id;
}

static bool has_admin(const struct revoked_keys *set, size_t n)
{
	const struct peer_id id = admin_id(n);

	return revoked_keys_has(set, &id);
}

/* The reset names `count` consecutive admins. */
static struct reset make_reset(size_t number, size_t first, size_t count, const uint8_t *exempt, uint8_t signer)
{
	struct reset r =
		reset_after(&(struct reset){.number = (int64_t)number - 1}, at("2026-06-01T12:00:00Z"), exempt);
	const struct key_pair key = person(signer);

	for (size_t i = first; i < first + count; i++) {
		const struct peer_id id = admin_id(i);

		assert_true(reset_revoke(&r, &id));
	}
	reset_sign(&r, "prod", &key);
	return r;
}

static void revoke_admins(struct revoked_keys *set, size_t number, size_t first, size_t count)
{
	const struct reset r = make_reset(number, first, count, NULL, SYSTEM);

	assert_ok(revoked_keys_merge(set, &r, &anchor));
}

struct node {
	struct revoked_keys set;
	struct revocation_sync sync;
};

/* Carries one request and its response. Returns false if the client has nothing to ask. */
static bool exchange_page(struct node *client, struct node *server)
{
	struct buf request = BUF_INIT, response = BUF_INIT;

	if (client->sync.state != REVOCATION_SYNC_FETCHING && !revocation_sync_is_due(&client->sync, &client->set))
		return false;
	revocation_sync_request(&client->sync, &client->set, &request);
	assert_ok(revocation_sync_respond(&server->sync, &server->set, 1, buf_bytes(&request), &response));
	revocation_sync_receive(&client->sync, &client->set, &anchor, buf_bytes(&response));
	buf_deinit(&request);
	buf_deinit(&response);
	return true;
}

/* Returns the number of requests until both nodes are silent. */
static unsigned converge(struct node n[2])
{
	unsigned requests = 0, before;

	do {
		before = requests;
		requests += exchange_page(&n[0], &n[1]);
		requests += exchange_page(&n[1], &n[0]);
		assert_true(requests < 1000);
	} while (requests > before);
	return requests;
}

static void free_nodes(struct node n[2])
{
	revoked_keys_deinit(&n[0].set);
	revoked_keys_deinit(&n[1].set);
}

static void sets_that_change_during_the_exchange_end_as_their_union(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct revoked_keys all = {0};
		struct node n[2] = {0};
		struct rng_seeded r;

		rng_seed(&r, seed);
		for (unsigned step = 0; step < 150; step++) {
			size_t i = rng_below(&r.rng, 2), number = 1 + rng_below(&r.rng, 40);
			size_t first = rng_below(&r.rng, 600), count = 1 + rng_below(&r.rng, RESET_REVOKED_MAX);

			revoke_admins(&n[i].set, number, first, count);
			revoke_admins(&all, number, first, count);
			if (step > 140)
				(void)exchange_page(&n[!i], &n[i]);
		}
		(void)converge(n);
		for (size_t i = 0; i < 2; i++)
			if (n[i].set.count != all.count || !revoked_digest_eq(&n[i].set.digest, &all.digest))
				fail_msg("the sets differ: " SEEDS_AGAIN, SEEDS_AGAIN_OF(seed));
		revoked_keys_deinit(&all);
		free_nodes(n);
	}
}

static void a_full_set_is_exchanged_and_stored_and_evicts_nothing(void **state)
{
	struct buf stored = BUF_INIT;
	struct node n[2] = {0};

	(void)state;
	assert_int_equal(converge(n), 0);
	for (size_t i = 0; i + RESET_REVOKED_MAX < REVOKED_KEYS_CAPACITY; i++)
		revoke_admins(&n[0].set, i + 1, i, RESET_REVOKED_MAX);
	(void)converge(n);
	revoke_admins(&n[0].set, 5000, REVOKED_KEYS_CAPACITY - 1, 1);
	assert_true(converge(n) <= 4); /* one more key does not cost a full transfer */
	revoke_admins(&n[1].set, 5001, REVOKED_KEYS_CAPACITY, 1);
	assert_ok(buf_put_str(&stored, "{\"damaged\n"));
	revoked_keys_encode(&n[1].set, &stored);
	revoked_keys_deinit(&n[1].set);
	revoked_keys_load(&n[1].set, buf_bytes(&stored));
	assert_true(revoked_digest_eq(&n[0].set.digest, &n[1].set.digest));
	for (size_t i = 0; i <= REVOKED_KEYS_CAPACITY; i++)
		assert_int_equal(has_admin(&n[1].set, i), i < REVOKED_KEYS_CAPACITY);
	buf_deinit(&stored);
	free_nodes(n);
}

static void a_reset_of_another_system_key_is_kept_but_not_accepted_from_a_peer(void **state)
{
	const struct reset foreign = make_reset(9, 7, 1, NULL, OTHER_SYSTEM);
	struct buf stored = BUF_INIT;
	struct node n[2] = {0};

	(void)state;
	assert_err(revoked_keys_merge(&n[1].set, &foreign, &anchor), P2P_ERR_SIGNATURE);
	assert_ok(reset_print(&stored, &foreign));
	revoked_keys_load(&n[0].set, buf_bytes(&stored));
	revoke_admins(&n[0].set, 1, 8, 1);
	(void)converge(n);
	assert_true(has_admin(&n[0].set, 7));
	assert_false(has_admin(&n[1].set, 7));
	assert_true(has_admin(&n[1].set, 8));
	buf_deinit(&stored);
	free_nodes(n);
}

static void an_exchange_that_never_ends_fails_and_can_be_repeated(void **state)
{
	struct node n[2] = {0};
	size_t pages = 0;

	(void)state;
	for (size_t i = 0; i < (size_t)3 * REVOCATION_SYNC_PAGE; i++)
		revoke_admins(&n[1].set, 1, i, 1);
	assert_true(exchange_page(&n[1], &n[0]));
	while (exchange_page(&n[0], &n[1]))
		revoke_admins(&n[1].set, 2 + pages++, 0, 1);
	assert_int_equal(pages, REVOCATION_SYNC_PAGES_MAX);
	revocation_sync_retry(&n[0].sync);
	(void)converge(n);
	assert_true(revoked_digest_eq(&n[0].set.digest, &n[1].set.digest));
	free_nodes(n);
}

static void only_a_reset_that_names_the_issuer_exempts_a_snapshot(void **state)
{
	const uint8_t good[32] = {[31] = 1}, evil[32] = {[31] = 2};
	const struct reset revoking = make_reset(1, 0, 1, good, SYSTEM), unaware = make_reset(2, 1, 1, evil, SYSTEM);
	const struct peer_id thief = admin_id(0);
	struct revoked_keys set = {0};

	(void)state;
	assert_ok(revoked_keys_merge(&set, &revoking, &anchor));
	assert_ok(revoked_keys_merge(&set, &unaware, &anchor));
	assert_true(revoked_keys_refuses(&set, &thief, evil, &unaware));
	assert_false(revoked_keys_refuses(&set, &thief, good, &unaware));
	revoke_admins(&set, 3, 0, 1);
	assert_true(revoked_keys_refuses(&set, &thief, good, &unaware));
	revoked_keys_deinit(&set);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sets_that_change_during_the_exchange_end_as_their_union),
		cmocka_unit_test(a_full_set_is_exchanged_and_stored_and_evicts_nothing),
		cmocka_unit_test(a_reset_of_another_system_key_is_kept_but_not_accepted_from_a_peer),
		cmocka_unit_test(an_exchange_that_never_ends_fails_and_can_be_repeated),
		cmocka_unit_test(only_a_reset_that_names_the_issuer_exempts_a_snapshot),
	};

	system_key = person_public(SYSTEM);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
