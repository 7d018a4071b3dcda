/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/challenges.h"

#include "tests/lib/p2ptest.h"

static mono_t at(int64_t ms)
{
	return mono_add_ms((mono_t){1000 * NS_PER_SEC}, ms);
}

static void a_challenge_counts_once_from_when_it_was_sent(void **state)
{
	uint8_t nonces[CHALLENGES_MAX + 1][CHALLENGE_NONCE_BYTES] = {{0}};
	struct challenges c = {0};
	struct rng_seeded rng;

	(void)state;
	rng_seed(&rng, 1);
	assert_null(challenges_find(&c, nonces[0])); /* an unused slot does not match a nonce of zeros */
	for (unsigned i = 0; i <= CHALLENGES_MAX; i++)
		challenges_add(&c, &rng.rng, at(i), nonces[i]);
	assert_null(challenges_find(&c, nonces[0]));
	for (unsigned i = 1; i <= CHALLENGES_MAX; i++) {
		struct challenge *found = challenges_find(&c, nonces[i]);

		assert_non_null(found);
		assert_int_equal(challenge_complete(found, at(5000)).ns, at(i).ns);
		assert_null(challenges_find(&c, nonces[i]));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_challenge_counts_once_from_when_it_was_sent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
