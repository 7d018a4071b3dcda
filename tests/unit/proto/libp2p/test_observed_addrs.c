/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/observed_addrs.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

/* A report over QUIC, or over TCP if `port` is 0. */
static bool report(struct observed_addrs *o, uint8_t by, uint8_t family, uint8_t host, uint16_t port)
{
	const struct maddr_ip ip = {.family = family, .ip = {45, 9, 1, host}, .port = port ? port : 50000};
	const struct peer_id peer = person_id(by);
	struct maddr addr;

	if (port)
		maddr_from_ip_quic(&ip, &addr);
	else
		maddr_from_ip_tcp(&ip, &addr);
	return observed_addrs_note(o, &peer, &addr);
}

static void one_report_of_a_renumbering_drops_the_former_address(void **state)
{
	struct observed_addrs o = {0};
	struct rng_seeded rng;
	uint8_t host = 0;

	(void)state;
	rng_seed(&rng, 1);
	for (uint8_t by = 1; by <= 3; by++)
		assert_int_equal(report(&o, by, 4, host, 0), by == 1);
	for (int i = 0; i < 100; i++) {
		uint16_t port = rng_below(&rng.rng, 2) ? 4100 : 0;
		uint8_t former = host;

		host = (uint8_t)((host + 1 + rng_below(&rng.rng, 2)) % 3);
		assert_true(report(&o, (uint8_t)(1 + rng_below(&rng.rng, 3)), 4, host, port));
		assert_int_equal(o.count, 1);
		assert_int_equal(o.at[0].ip.ip[3], host);
		assert_int_equal(o.at[0].ip.port, port);
		assert_int_equal(o.former.ip[3], former);
		for (uint8_t by = 1; by <= 3; by++)
			assert_false(report(&o, by, 4, host, port));
	}
}

static void peers_may_see_different_addresses(void **state)
{
	struct observed_addrs o = {0};

	(void)state;
	assert_true(report(&o, 1, 4, 1, 4100));
	assert_true(report(&o, 1, 4, 2, 4100));
	assert_true(report(&o, 2, 4, 1, 4100));
	assert_int_equal(o.former.family, 0);
	assert_false(report(&o, 1, 4, 2, 4100));
	assert_false(report(&o, 2, 4, 1, 4100));
	assert_int_equal(o.count, 2);
}

static void only_quic_changes_the_port(void **state)
{
	struct observed_addrs o = {0};

	(void)state;
	assert_true(report(&o, 1, 4, 1, 4100));
	assert_true(report(&o, 1, 4, 1, 4101));
	assert_false(report(&o, 1, 4, 1, 0));
	assert_int_equal(o.count, 1);
	assert_int_equal(o.at[0].ip.port, 4101);
}

static void many_reports_do_not_displace_the_other_family(void **state)
{
	struct observed_addrs o = {0};

	(void)state;
	assert_true(report(&o, 1, 6, 1, 4100));
	for (uint8_t by = 1; by < 3 * OBSERVED_ADDRS_MAX; by++)
		assert_int_equal(report(&o, by, 4, 1, 4100 + by), by == 1);
	assert_int_equal(o.count, OBSERVED_ADDRS_MAX);
	assert_int_equal(o.at[OBSERVED_ADDRS_MAX - 1].ip.family, 6);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_report_of_a_renumbering_drops_the_former_address),
		cmocka_unit_test(peers_may_see_different_addresses),
		cmocka_unit_test(only_quic_changes_the_port),
		cmocka_unit_test(many_reports_do_not_displace_the_other_family),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
