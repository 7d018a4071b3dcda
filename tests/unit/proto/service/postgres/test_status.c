/* SPDX-License-Identifier: Apache-2.0 */
#include <string.h>

#include "proto/service/postgres/status.h"
#include "tests/lib/p2ptest.h"

#define LINE "standby t=3 lag=4096 sync=1 p=2 set=100,8,10,0,64"

static struct pg_status decode(const char *line)
{
	struct pg_status s = {0};

	assert_true(pg_status_decode(line, &s));
	return s;
}

static void the_additions_of_a_later_release_are_skipped(void **state)
{
	struct pg_status s = decode("standby slot=x t=3 lag=4096 sync=1 p=1073741826 set=100,8,10,0,64,7 more");
	char line[PG_STATUS_SIZE];

	(void)state;
	assert_true(s.has_problem[PG_PROBLEM_REPLAY_STOPPED]);
	pg_status_encode(&s, line);
	assert_string_equal(line, LINE);
}

static void the_longest_line_fits(void **state)
{
	struct pg_status s = {.role = PG_STATUS_UNAVAILABLE,
		.has_local_slots = true,
		.syncs_slots = true,
		.is_joining = true,
		.ignores_reloads = true,
		.misses_virtual_ip = true,
		.regressions = PG_BIT(PG_NEED_SAME_PORT),
		.checks = {true, PG_BIT(PG_NEEDS) - 1, PG_BIT(PG_NEEDS) - 1, UINT32_MAX},
		.mode = {true, UINT8_MAX, true, true, UINT8_MAX, UINT8_MAX, true, true},
		.timeline = UINT32_MAX,
		.port = UINT16_MAX,
		.has_lag = true,
		.lag = UINT64_MAX};
	char line[PG_STATUS_SIZE];

	(void)state;
	s.software.is_known = true;
	memset(s.software.tags, 'M', sizeof(s.software.tags) - 1);
	memset(s.software.missing, 'x', sizeof(s.software.missing) - 1);
	memset(s.software.differences, 'x', sizeof(s.software.differences) - 1);
	memset(s.software.collations, 'x', sizeof(s.software.collations) - 1);
	memset(s.error_at, 'x', sizeof(s.error_at) - 1);
	s.software.profile = UINT32_MAX;
	memset(s.settings, 0xff, sizeof(s.settings));
	s.has_problem[PG_PROBLEM_COUNT - 1] = true;
	for (size_t i = 0; i <= PG_STATUS_UNREACHABLE_MAX; i++)
		pg_status_add_unreachable(&s, "12D3KooWx7Kq2M");
	pg_status_encode(&s, line);
	s = decode(line);
	assert_int_equal(s.settings[PG_STATUS_SETTINGS - 1], UINT32_MAX);
	assert_int_equal(s.lag, (UINT64_C(1) << 53) - 1);
	assert_int_equal(s.port, UINT16_MAX);
	assert_true(s.is_joining && s.ignores_reloads && s.misses_virtual_ip);
	assert_int_equal(s.regressions, PG_BIT(PG_NEED_SAME_PORT));
	assert_int_equal(strlen(s.error_at), sizeof(s.error_at) - 1);
	assert_int_equal(s.unreachable_count, PG_STATUS_UNREACHABLE_MAX);
}

static void an_unreachable_node_is_named_by_the_end_of_its_peer_id(void **state)
{
	struct pg_status s = decode("primary unreachable=x7Kq2M,,toolong1,9fTzAb other=1,AAAAAA");

	(void)state;
	assert_int_equal(s.unreachable_count, 2);
	assert_true(pg_status_is_unreachable(&s, "12D3KooWx7Kq2M"));
	assert_true(pg_status_is_unreachable(&s, "12D3KooW9fTzAb"));
	assert_false(pg_status_is_unreachable(&s, "12D3KooWx7Kq2m"));
	assert_false(pg_status_is_unreachable(&s, ""));
	assert_int_equal(decode("primary unreachable=").unreachable_count, 0);
}

static void a_malformed_line_is_refused(void **state)
{
	static const char *const lines[] = {NULL, "", "stand", "standbys", "standby t=", "standby t=-1", "standby t=1x",
		"standby t=4294967296", "standby lag=99999999999999999999999", "standby set=1,2", "standby set=1,",
		"standby port=65536"};
	struct pg_status s;

	(void)state;
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
		assert_false(pg_status_decode(lines[i], &s));
}

static void only_a_new_lag_waits(void **state)
{
	const mono_t at = {5 * NS_PER_MS};
	struct pg_status old = decode(LINE), s = old;

	(void)state;
	assert_true(mono_is_never(pg_status_due(&old, at, &s)));
	s.lag = 0;
	assert_int_equal(mono_since_ms(pg_status_due(&old, at, &s), at), PG_STATUS_LAG_MS);
	s.has_problem[PG_PROBLEM_WAL_MISSING] = true;
	assert_int_equal(pg_status_due(&old, at, &s).ns, at.ns);
}

static void settings_differ_only_if_both_are_known(void **state)
{
	struct pg_status s = decode(LINE), same = s, unknown = decode("primary");
	struct pg_status other = decode("primary set=100,8,10,5,64");

	(void)state;
	pg_status_compare(&s, &other);
	assert_true(s.has_problem[PG_PROBLEM_SETTINGS_DIFFER]);
	pg_status_compare(&s, &same);
	assert_false(s.has_problem[PG_PROBLEM_SETTINGS_DIFFER]);
	pg_status_compare(&s, &unknown);
	assert_false(s.has_problem[PG_PROBLEM_SETTINGS_DIFFER]);
	pg_status_compare(&unknown, &s);
	assert_false(unknown.has_problem[PG_PROBLEM_SETTINGS_DIFFER]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_additions_of_a_later_release_are_skipped),
		cmocka_unit_test(the_longest_line_fits),
		cmocka_unit_test(an_unreachable_node_is_named_by_the_end_of_its_peer_id),
		cmocka_unit_test(a_malformed_line_is_refused),
		cmocka_unit_test(only_a_new_lag_waits),
		cmocka_unit_test(settings_differ_only_if_both_are_known),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
