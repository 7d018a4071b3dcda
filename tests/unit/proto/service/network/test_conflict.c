/* SPDX-License-Identifier: Apache-2.0 */
/* The evidence about one address, and the conflict check that reads it. */
#include "proto/service/network/conflict.h"

#include "tests/lib/p2ptest.h"

static const uint8_t port1[MAC_SIZE] = {2, 1}, port2[MAC_SIZE] = {2, 2}, foreign[MAC_SIZE] = {2, 3};

struct check {
	struct conflict conflict;
	struct evidence evidence;
	struct conflict_holder holder;
	mono_t now;
	unsigned probes;
};

/* Each probe is answered by the hosts that are not NULL. */
static void run(struct check *c, int rounds, const uint8_t *one, const uint8_t *other)
{
	while (rounds-- > 0) {
		c->now = mono_add_ms(c->now, CONFLICT_INTERVAL_MS);
		if (!conflict_step(&c->conflict, &c->evidence, &c->holder, c->now))
			continue;
		c->probes++;
		evidence_note_request(&c->evidence, c->now);
		if (one)
			evidence_note_claim(&c->evidence, one, true, c->now);
		if (other)
			evidence_note_claim(&c->evidence, other, true, c->now);
	}
}

static void an_address_is_unused_once_the_last_probe_has_had_its_time(void **state)
{
	struct check c = {0};

	(void)state;
	run(&c, CONFLICT_PROBES, NULL, NULL);
	assert_false(c.conflict.is_unused);
	run(&c, 1, NULL, NULL);
	assert_true(c.conflict.is_unused);
	assert_int_equal(c.probes, CONFLICT_PROBES);
}

static void a_foreign_host_is_named_and_probed_slowly_until_it_leaves(void **state)
{
	struct check c = {0};

	(void)state;
	run(&c, 200, foreign, NULL);
	assert_false(c.conflict.is_unused);
	assert_int_equal(c.conflict.foreign_answers, 2);
	assert_memory_equal(c.conflict.answerer, foreign, MAC_SIZE);
	assert_true(c.probes <= 40);
	run(&c, 12, NULL, NULL);
	assert_true(c.conflict.is_unused);
}

static void the_addresses_of_the_holder_are_not_probed(void **state)
{
	struct check same = {.holder.has_all = true}, listed = {.conflict.is_listed = true};

	(void)state;
	run(&same, 1, port1, NULL);
	run(&listed, 1, port1, NULL);
	assert_true(same.conflict.is_unused && listed.conflict.is_unused);
	assert_int_equal(same.probes + listed.probes, 0);
}

static void a_holder_with_a_cut_summary_is_recognized_on_either_port(void **state)
{
	struct check held = {.holder.is_summary_cut = true}, contested;

	(void)state;
	mac_set_add(&held.holder.macs, port1);
	mac_set_add(&held.holder.macs, port2);
	contested = held;
	run(&held, 3, port2, port1);
	assert_true(held.conflict.is_unused);
	run(&contested, 20, port1, foreign);
	assert_false(contested.conflict.is_unused);
	assert_memory_equal(contested.conflict.answerer, foreign, MAC_SIZE);
}

static void only_a_shared_request_is_answered_by_the_owners_reply_about_another_address(void **state)
{
	const mono_t first = mono_add_ms(MONO_ZERO, 1000), second = mono_add_ms(first, 1000);
	const mono_t third = mono_add_ms(second, 1000);
	struct evidence e = {0};

	(void)state;
	evidence_note_claim(&e, port1, true, first);
	evidence_note_request(&e, second);
	assert_false(evidence_note_other_reply(&e, port1, second));
	assert_false(evidence_is_answered(&e, second));

	evidence_share_request(&e, third);
	assert_false(evidence_note_other_reply(&e, foreign, third));
	assert_false(evidence_is_answered(&e, third));
	assert_true(evidence_note_other_reply(&e, port1, third));
	assert_true(evidence_is_answered(&e, third));

	evidence_note_claim(&e, foreign, false, third); /* a new holder announces the address */
	assert_false(evidence_note_other_reply(&e, port1, third));
	assert_false(evidence_is_answered(&e, third));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_address_is_unused_once_the_last_probe_has_had_its_time),
		cmocka_unit_test(a_foreign_host_is_named_and_probed_slowly_until_it_leaves),
		cmocka_unit_test(the_addresses_of_the_holder_are_not_probed),
		cmocka_unit_test(a_holder_with_a_cut_summary_is_recognized_on_either_port),
		cmocka_unit_test(only_a_shared_request_is_answered_by_the_owners_reply_about_another_address),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
