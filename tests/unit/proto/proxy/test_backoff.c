/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/proxy/backoff.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

#define HOUR_MS 3600000

/* Returns whether the dial has reached the proxy. */
static bool dial(struct proxy_backoff *b, uint64_t port, enum proxy_outcome outcome, int64_t ms)
{
	const struct proxy_target t = {.name = "x.test", .ip.port = (uint16_t)port};
	const mono_t now = mono_add_ms(MONO_ZERO, ms);

	if (!proxy_backoff_admit(b, &t, now))
		return false;
	proxy_backoff_note(b, &t, &(struct proxy_result){.outcome = outcome}, now);
	return true;
}

static void rejected_logins_are_rare_and_a_repair_is_noticed(void **state)
{
	(void)state;
	for (unsigned targets = 1; targets <= 2 * PROXY_REJECTED_MAX; targets++) {
		const unsigned first = targets < PROXY_REJECTED_MAX ? targets : PROXY_REJECTED_MAX;
		struct proxy_backoff b = {0};
		struct rng_seeded r;
		unsigned logins = 0;
		int64_t ms = 0;

		rng_seed(&r, targets);
		for (; ms < HOUR_MS; ms += (int64_t)rng_below(&r.rng, 1600)) {
			logins += dial(&b, rng_below(&r.rng, targets), PROXY_WRONG_CREDENTIALS, ms);
			assert_true(logins <= first + (ms < 60000 ? 3 : 16));
		}
		/* The one reachable destination is always dialled last. */
		ms += PROXY_BACKOFF_MS_MAX;
		for (unsigned i = 1; i < targets; i++)
			assert_true(dial(&b, i, PROXY_TARGET_FAILED, ms));
		assert_true(dial(&b, 0, PROXY_OPEN, ms));
		assert_false(proxy_backoff_reset(&b));
	}
}

static void a_rejection_for_one_destination_does_not_block_another(void **state)
{
	struct proxy_backoff b = {0};

	(void)state;
	assert_true(dial(&b, 4100, PROXY_WRONG_CREDENTIALS, 0));
	assert_true(dial(&b, 80, PROXY_FORBIDDEN, 0));
	assert_false(dial(&b, 4100, PROXY_WRONG_CREDENTIALS, PROXY_BACKOFF_MS_MIN - 1));
	assert_true(dial(&b, 443, PROXY_OPEN, PROXY_BACKOFF_MS_MIN - 1));
}

static void a_destination_that_has_opened_is_admitted_until_it_is_rejected(void **state)
{
	struct proxy_backoff b = {0};

	(void)state;
	assert_true(dial(&b, 443, PROXY_OPEN, 0));
	for (unsigned i = 1; i <= PROXY_REJECTED_MAX; i++)
		assert_true(dial(&b, i, PROXY_WRONG_CREDENTIALS, 0));
	assert_true(dial(&b, 443, PROXY_TARGET_FAILED, 1));
	assert_false(dial(&b, 1, PROXY_WRONG_CREDENTIALS, 1));
	assert_true(dial(&b, 443, PROXY_WRONG_CREDENTIALS, 2));
	assert_false(dial(&b, 443, PROXY_WRONG_CREDENTIALS, 3));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rejected_logins_are_rare_and_a_repair_is_noticed),
		cmocka_unit_test(a_rejection_for_one_destination_does_not_block_another),
		cmocka_unit_test(a_destination_that_has_opened_is_admitted_until_it_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
