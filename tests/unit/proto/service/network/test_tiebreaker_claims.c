/* SPDX-License-Identifier: Apache-2.0 */
#include <string.h>

#include "proto/service/network/tiebreaker_claims.h"
#include "tests/lib/p2ptest.h"

#define TERM_MS 1000

static struct rivals rivals;
static mono_t now;

static int set_up(void **state)
{
	(void)state;
	rivals = (struct rivals){.term_ms = TERM_MS};
	now = mono_add_ms(MONO_ZERO, 5000);
	return 0;
}

static void see_report(int64_t after_ms, enum report_state state, const char *text)
{
	static struct policy_view view;

	now = mono_add_ms(now, after_ms);
	view.peers[0] = (struct policy_peer){.id = "a", .state = state};
	view.count = 1;
	rivals_set_view(&rivals, &view, &text, now);
}

static void see_claim(int64_t after_ms, uint16_t serial)
{
	char text[TIEBREAKER_CLAIM_SIZE];

	claim_encode(&(struct claim){.role = TIEBREAKER_SERVING}, serial, text);
	see_report(after_ms, REPORT_RUNNING, text);
}

static void see_no_peer(int64_t after_ms)
{
	static const struct policy_view view;

	now = mono_add_ms(now, after_ms);
	rivals_set_view(&rivals, &view, NULL, now);
}

static enum rival_state read_state(void)
{
	if (rivals_find_first(&rivals, RIVAL_CONFIRMED, TIEBREAKER_LEASED))
		return RIVAL_CONFIRMED;
	return rivals_find_first(&rivals, RIVAL_SEEN, TIEBREAKER_LEASED) ? RIVAL_SEEN : RIVAL_EXPIRED;
}

static void a_claim_has_a_fixed_encoding(void **state)
{
	const struct claim sent = {TIEBREAKER_SERVING, 1000, {1, 2, 3, 4, 5, 0xfe}};
	char text[TIEBREAKER_CLAIM_SIZE];
	const struct claim *read;

	(void)state;
	claim_encode(&sent, 0x1234, text);
	assert_string_equal(text, "0403e80102030405fe1234");
	see_report(0, REPORT_RUNNING, text);
	read = rivals_find_first(&rivals, RIVAL_SEEN, TIEBREAKER_SERVING);
	assert_non_null(read);
	assert_false(claim_comes_before(read, &sent) || claim_comes_before(&sent, read));
	assert_false(rivals.has_unclaimed_serving);
}

static void a_running_node_with_an_invalid_claim_still_counts_as_serving(void **state)
{
	static const char *const texts[] = {NULL, "", "04", "0403e80102030405fe123456", "0403e80102030405fe12zz",
		"0203e80102030405fe1234", "0603e80102030405fe1234", "0403e90102030405fe1234"};

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		see_report(1, REPORT_RUNNING, texts[i]);
		assert_int_equal(read_state(), RIVAL_EXPIRED);
		assert_true(rivals.has_unclaimed_serving);
	}
}

static void only_a_later_change_confirms_a_claim(void **state)
{
	(void)state;
	see_claim(0, 1);
	see_claim(1, 2);
	see_claim(TERM_MS / 2, 2);
	assert_int_equal(read_state(), RIVAL_SEEN);
	see_claim(0, 3);
	assert_int_equal(read_state(), RIVAL_CONFIRMED);
	see_claim(TERM_MS, 3);
	assert_int_equal(read_state(), RIVAL_EXPIRED);
	see_claim(1, 4);
	assert_int_equal(read_state(), RIVAL_SEEN);
	see_report(1, REPORT_STANDBY, NULL);
	assert_int_equal(read_state(), RIVAL_EXPIRED);
}

static void the_claim_of_a_node_that_is_gone_lasts_for_its_term(void **state)
{
	(void)state;
	see_claim(0, 1);
	see_report(1, REPORT_STOPPED, NULL);
	see_no_peer(TERM_MS - 2);
	assert_int_equal(read_state(), RIVAL_SEEN);
	assert_int_equal(mono_since_ms(rivals_expire(&rivals, now), now), 1);
	see_no_peer(1);
	assert_int_equal(read_state(), RIVAL_EXPIRED);
	see_claim(1, 1); /* a lone survivor does not change its serial number */
	assert_int_equal(read_state(), RIVAL_SEEN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_claim_has_a_fixed_encoding, set_up),
		cmocka_unit_test_setup(a_running_node_with_an_invalid_claim_still_counts_as_serving, set_up),
		cmocka_unit_test_setup(only_a_later_change_confirms_a_claim, set_up),
		cmocka_unit_test_setup(the_claim_of_a_node_that_is_gone_lasts_for_its_term, set_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
