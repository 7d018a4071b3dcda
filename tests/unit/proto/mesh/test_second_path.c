/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/second_path.h"

#include "tests/lib/p2ptest.h"

#define TCP        "/ip4/10.0.0.1/tcp/4100"
#define OTHER_PORT "/ip4/10.0.0.1/tcp/4200"
#define QUIC       "/ip4/10.0.0.1/udp/4100/quic-v1"
#define OTHER_HOST "/ip4/10.0.0.2/udp/4100/quic-v1"
#define DIAL       1

static struct maddr add(struct addrs *as, const char *text)
{
	struct maddr a;

	assert_ok(maddr_parse(bytes_str(text), &a));
	assert_true(addrs_add(as, &a, CORE_ADDR_RECORD, t0));
	return a;
}

static void an_upgrade_needs_a_quic_address_on_the_same_host(void **state)
{
	struct upgrade u = {0};
	struct addrs as = {0};
	struct maddr tcp = add(&as, TCP), quic;

	(void)state;
	(void)add(&as, OTHER_HOST);
	assert_true(mono_is_never(upgrade_due_at(&u, &as, &tcp, t0, true)));
	quic = add(&as, QUIC);
	assert_int_equal(mono_since_ms(upgrade_due_at(&u, &as, &tcp, t0, true), t0), 6000);
	assert_int_equal(mono_since_ms(upgrade_due_at(&u, &as, &tcp, t0, false), t0), 12000);
	assert_true(mono_is_never(upgrade_due_at(&u, &as, &quic, t0, true)));
	addrs_deinit(&as);
}

static void upgrades_back_off_until_one_succeeds(void **state)
{
	static const int64_t wait_ms[] = {24000, 96000, 384000, 1536000, 1536000};
	struct upgrade u = {0};
	struct addrs as = {0};
	struct maddr tcp = add(&as, TCP), quic = add(&as, QUIC), taken;
	mono_t now = t0;

	(void)state;
	for (size_t i = 0; i < sizeof(wait_ms) / sizeof(wait_ms[0]); i++) {
		now = upgrade_due_at(&u, &as, &tcp, t0, true);
		upgrade_take(&u, &as, &tcp, DIAL, &taken, now);
		assert_true(maddr_eq(&taken, &quic) && addrs_busy(&as) == 1);
		addrs_release(&as, DIAL);
		assert_int_equal(mono_since_ms(upgrade_due_at(&u, &as, &tcp, t0, true), now), wait_ms[i]);
	}
	upgrade_note_success(&u);
	assert_int_equal(mono_since_ms(upgrade_due_at(&u, &as, &tcp, t0, true), now), 6000);
	addrs_deinit(&as);
}

static void a_backup_takes_another_transport_or_host(void **state)
{
	struct addrs as = {0};
	struct maddr tcp = add(&as, TCP), quic, other, taken[4];
	mono_t later = mono_add_ms(t0, 60000);

	(void)state;
	(void)add(&as, OTHER_PORT);
	assert_true(mono_is_never(backup_due_at(&as, &tcp, t0)));
	quic = add(&as, QUIC);
	other = add(&as, OTHER_HOST);
	addrs_find(&as, &other)->free_at = later;
	assert_int_equal(mono_since_ms(backup_due_at(&as, &tcp, t0), t0), 6000);
	assert_int_equal(backup_take(&as, &tcp, DIAL, taken, 4, mono_add_ms(t0, 6000)), 1);
	assert_true(maddr_eq(&taken[0], &quic));
	assert_int_equal(backup_due_at(&as, &tcp, t0).ns, later.ns);
	addrs_release(&as, DIAL);
	assert_int_equal(backup_take(&as, &tcp, DIAL, taken, 1, later), 1);
	assert_int_equal(addrs_busy(&as), 1);
	addrs_deinit(&as);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_upgrade_needs_a_quic_address_on_the_same_host),
		cmocka_unit_test(upgrades_back_off_until_one_succeeds),
		cmocka_unit_test(a_backup_takes_another_transport_or_host),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
