/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/admin_record.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define DAY   86400
#define START 1800000000
#define NODES 4

/* The first byte of a signature stands for the system key, and this is the set of trusted ones. */
enum { OLD_KEY = 1, NEW_KEY = 2 };
static unsigned trusted;

static enum admin_proof_reason check(void *arg, const struct admin_proof *proof, wall_t when)
{
	(void)arg;
	(void)when;
	return proof->sig.at[0] & trusted ? ADMIN_PROOF_OK : ADMIN_PROOF_SIGNATURE;
}

static void add(struct admin_record *r, uint8_t admin, uint8_t system, int64_t days)
{
	const struct admin_proof proof = {.cluster_id = "prod", .peer = person_id(admin), .role = ADMIN_ROLE,
		.valid_from = {START, 0}, .valid_to = {START + days * DAY, 0},
		.sig = {.form = SIGNATURE_GIVEN, .at = {system}}};

	admin_record_add(r, &proof);
}

/* Returns whether a request was due. */
static bool exchange(struct admin_push *push, struct admin_record *from, struct admin_record *to, bool is_lost)
{
	struct buf request = BUF_INIT, response = BUF_INIT;

	if (!admin_push_request(push, from, &request))
		return false;
	if (!is_lost)
		assert_ok(admin_record_respond(to, buf_bytes(&request), &response));
	assert_int_equal(admin_push_receive(push, from, buf_bytes(&response)) != 0, is_lost);
	buf_deinit(&request);
	buf_deinit(&response);
	return true;
}

static void run_ring(struct rng *rng)
{
	struct admin_record all = {.check = check}, nodes[NODES] = {all, all, all, all};
	struct admin_push pushes[NODES] = {{0}};

	for (int step = 0; step < 150; step++) {
		size_t n = rng_below(rng, NODES);
		uint8_t admin = (uint8_t)rng_below(rng, 20), system = rng_below(rng, 2) ? OLD_KEY : NEW_KEY;

		if (rng_below(rng, 2)) {
			add(&all, admin, system, 1 + step % 5);
			add(&nodes[n], admin, system, 1 + step % 5);
		} else {
			(void)exchange(&pushes[n], &nodes[n], &nodes[(n + 1) % NODES], rng_below(rng, 3) == 0);
		}
	}
	for (size_t i = 0; i < 400; i++)
		(void)exchange(&pushes[i % NODES], &nodes[i % NODES], &nodes[(i + 1) % NODES], rng_below(rng, 3) == 0);
	for (size_t n = 0; n < NODES; n++) {
		assert_false(exchange(&pushes[n], &nodes[n], &all, false));
		assert_int_equal(nodes[n].count, all.count);
		assert_int_equal(nodes[n].digest, all.digest);
		admin_record_deinit(&nodes[n]);
	}
	admin_record_deinit(&all);
}

static void members_converge_on_the_union_despite_lost_requests(void **state)
{
	struct rng_seeded random;

	(void)state;
	trusted = NEW_KEY;
	rng_seed(&random, 1);
	for (int i = 0; i < 20; i++)
		run_ring(&random.rng);
}

static void assert_summary(const struct admin_record *r, int64_t day, enum admin_state state, int64_t expiry_day)
{
	const wall_t now = {START + day * DAY, 0};
	struct admin_summary summary;

	assert_true(admin_record_next(r, &(size_t){0}, now, &summary));
	assert_int_equal(summary.state, state);
	assert_int_equal(summary.valid_to.sec, START + expiry_day * DAY);
	assert_int_equal(admin_record_next_expiring(r, &(size_t){0}, now, &summary), state == ADMIN_EXPIRING);
}

static void a_summary_follows_the_clock_renewals_and_the_trusted_keys(void **state)
{
	struct admin_record r = {.check = check};

	(void)state;
	trusted = OLD_KEY | NEW_KEY;
	add(&r, 1, NEW_KEY, 9);
	assert_summary(&r, -1, ADMIN_NOT_YET_VALID, 9);
	assert_summary(&r, 6, ADMIN_VALID, 9);
	assert_summary(&r, 7, ADMIN_EXPIRING, 9);
	add(&r, 1, OLD_KEY, 365);
	assert_summary(&r, 7, ADMIN_VALID, 365);
	assert_summary(&r, 335, ADMIN_VALID, 365);
	assert_summary(&r, 336, ADMIN_EXPIRING, 365);
	trusted = NEW_KEY;
	assert_summary(&r, 7, ADMIN_EXPIRING, 9);
	assert_summary(&r, 336, ADMIN_EXPIRED, 9);
	trusted = 0;
	assert_summary(&r, 7, ADMIN_UNTRUSTED, 365);
	admin_record_deinit(&r);
}

static void a_full_record_keeps_the_verified_proofs_that_expire_last(void **state)
{
	struct admin_record r = {.check = check}, peer = r;
	struct admin_push push = {0};
	size_t requests = 0;

	(void)state;
	trusted = NEW_KEY;
	for (int64_t days = ADMIN_RECORD_MAX + 1; days > 1; days--)
		add(&r, 1, NEW_KEY, days);
	add(&peer, 2, OLD_KEY, 9000);
	add(&peer, 2, NEW_KEY, 1);
	while (exchange(&push, &r, &peer, false))
		requests++;
	assert_int_equal(requests, 1 + ADMIN_RECORD_MAX / ADMIN_RECORD_PAGE);
	assert_int_equal(peer.count, ADMIN_RECORD_MAX);
	assert_int_equal(peer.digest, r.digest);
	admin_record_deinit(&r);
	admin_record_deinit(&peer);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(members_converge_on_the_union_despite_lost_requests),
		cmocka_unit_test(a_summary_follows_the_clock_renewals_and_the_trusted_keys),
		cmocka_unit_test(a_full_record_keeps_the_verified_proofs_that_expire_last),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
