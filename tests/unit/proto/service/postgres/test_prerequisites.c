/* SPDX-License-Identifier: Apache-2.0 */
#include <string.h>

#include "proto/service/postgres/restart.h"
#include "proto/service/postgres/rules.h"
#include "tests/lib/p2ptest.h"

static uint64_t check(const struct pg_site *site, const char *name, const char *value)
{
	struct pg_checks c = {0};

	pg_check_setting(&c, site, name, value);
	return c.unmet | c.absent;
}

static void values_are_read_as_postgresql_reads_them(void **state)
{
	static const struct {
		enum pg_need need;
		const char *good, *bad;
	} cases[] = {
		{PG_NEED_COMMIT, "ON", "off"},
		{PG_NEED_COMMIT, "Remote_Apply", "remote_write"},
		{PG_NEED_COMMIT, "true", "local"},
		{PG_NEED_HINTS, "y", "of"},
		{PG_NEED_SSL, "1", "0"},
		{PG_NEED_KEPT_WAL, "0.5GB", "0 MB"},
		{PG_NEED_NO_DELAY, "0min", "1"},
		{PG_NEED_SENDERS, "3", "2"},
		{PG_NEED_ARCHIVING, "always", "no"},
		{PG_NEED_NO_TRIGGER, "", "go"},
		{PG_NEED_NO_SLOT_NAME, "p2pos_a", "mine"},
		{PG_NEED_CONNINFO, "user=repl", ""},
		{PG_NEED_CONNINFO, "user = 'a b'", "postgresql://repl@db1"},
		{PG_NEED_LISTEN, "localhost, db1", " localhost,"},
	};
	const struct pg_site site = {.is_synchronous = true, .copy_count = 3}, other = {.has_checksums = true};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const char *name = pg_prerequisite(cases[i].need)->setting;

		assert_that(check(&site, name, cases[i].good) == 0, cases[i].good);
		assert_that(check(&site, name, cases[i].bad) == PG_BIT(cases[i].need), cases[i].bad);
	}
	assert_int_equal(check(&other, "synchronous_commit", "off") | check(&other, "wal_log_hints", "off"), 0);
	assert_int_equal(check(&other, "synchronous_standby_names", "*"), PG_BIT(PG_NEED_NO_NAMES));
}

static void every_virtual_ip_needs_a_socket(void **state)
{
	struct pg_virtual_ip ips[] = {{"192.0.2.10/24@eth0:1", false}, {"2001:db8::10", false}};
	const struct pg_site site = {.ips = ips, .ip_count = 2};

	(void)state;
	assert_false(check(&site, "listen_addresses", "*"));
	assert_false(check(&site, "listen_addresses", "0.0.0.0, ::"));
	assert_true(check(&site, "listen_addresses", "0.0.0.0"));
	assert_true(check(&site, "listen_addresses", "192.0.2.10,::"));
	ips[0].is_bindable = true;
	assert_false(check(&site, "listen_addresses", "192.0.2.10,::"));
	assert_true(check(&site, "listen_addresses", "192.0.2.100,::"));
}

static uint64_t change(const struct pg_site *site, const char *name, const char *from, const char *to)
{
	struct pg_setting_facts running = {0}, next = {0};

	pg_note_setting(&running, site, name, from);
	pg_note_setting(&next, site, name, to);
	return pg_find_regressions(&running, &next);
}

static void a_restart_may_not_break_what_clients_or_standbys_need(void **state)
{
	const struct pg_virtual_ip ip = {"192.0.2.10/24", false};
	const struct pg_site site = {.copy_count = 2}, with_ip = {.ips = &ip, .ip_count = 1};

	(void)state;
	assert_int_equal(change(&with_ip, "listen_addresses", "*", "192.0.2.1"), PG_BIT(PG_NEED_VIRTUAL_IP));
	assert_int_equal(change(&with_ip, "listen_addresses", "192.0.2.1", "192.0.2.2"), 0);
	assert_int_equal(change(&with_ip, "listen_addresses", "localhost", "*"), 0);
	assert_int_equal(change(&site, "listen_addresses", "*", "127.0.0.1, ::1"), PG_BIT(PG_NEED_LISTEN));
	assert_int_equal(change(&site, "listen_addresses", "*", "127.0.0.1, db1"), 0);
	assert_int_equal(change(&site, "max_wal_senders", "10", "1"), PG_BIT(PG_NEED_SENDERS));
	assert_int_equal(change(&site, "wal_level", "replica", "minimal"), PG_BIT(PG_NEED_WAL_LEVEL));
	assert_int_equal(change(&site, "hot_standby", "on", "off"), PG_BIT(PG_NEED_HOT_STANDBY));
	assert_int_equal(change(&site, "wal_log_hints", "on", "off"), PG_BIT(PG_NEED_HINTS));
	assert_int_equal(change(&site, "fsync", "on", "off"), 0);
}

static void a_limit_is_raised_on_the_standbys_first(void **state)
{
	const struct pg_setting_facts low = {.limits = {100, 8}}, high = {.limits = {100, 9}};
	struct pg_status copy = {.role = PG_STATUS_STANDBY, .settings = {100, 8}};
	char cause[PG_RESTART_TEXT_SIZE];

	(void)state;
	assert_true(pg_would_exceed_limits(&low, &high, &copy));
	assert_false(pg_would_exceed_limits(&high, &high, &copy));
	copy.settings[1] = 9;
	assert_false(pg_would_exceed_limits(&low, &high, &copy));

	/* After a reboot, the copy is a standby, which may have higher limits. */
	copy.checks.unmet = PG_BIT(PG_NEED_STANDBY_LIMITS);
	assert_true(pg_explain_restart_failure(&copy, true, cause));
	assert_false(pg_explain_restart_failure(&copy, false, cause));
}

static void a_standby_is_compared_only_with_a_primary_that_reports_its_checks(void **state)
{
	const struct pg_checks standby = {true, 0, PG_BIT(PG_NEED_SSL) | PG_BIT(PG_NEED_LOGICAL), 9}, earlier = {0};
	struct pg_checks primary = {true, 0, PG_BIT(PG_NEED_LOGICAL) | PG_BIT(PG_NEED_ARCHIVING), 0};
	const uint64_t unmet = PG_BIT(PG_NEED_VIRTUAL_IP) | PG_BIT(PG_NEED_LOGIN);

	(void)state;
	assert_int_equal(pg_compare_checks(&standby, &earlier), 0);
	assert_int_equal(pg_compare_checks(&standby, &primary), PG_BIT(PG_NEED_SSL));
	primary = (struct pg_checks){true, 0, standby.absent, 8};
	assert_int_equal(pg_compare_checks(&standby, &primary), PG_BIT(PG_NEED_SLOTS));

	assert_int_equal(pg_select_unfit(unmet | PG_BIT(PG_NEED_COMMIT), &primary), unmet);
	assert_int_equal(pg_select_unfit(unmet, &earlier), PG_BIT(PG_NEED_LOGIN));
	primary.unmet = unmet;
	assert_int_equal(pg_select_unfit(unmet, &primary), PG_BIT(PG_NEED_LOGIN));
}

static void each_one_reaches_the_other_nodes_even_if_they_do_not_know_it(void **state)
{
	(void)state;
	for (enum pg_need need = 0; need <= PG_NEEDS; need++) {
		struct pg_status s = {.checks.unmet = PG_BIT(need), .has_problem[PG_PROBLEM_PREREQUISITE] = true};
		const char *text, *fix = NULL;
		char line[PG_STATUS_SIZE];
		json_t *copy;

		pg_status_encode(&s, line);
		assert_true(pg_status_decode(line, &s));
		copy = pg_status_describe(&s, &s);
		assert_int_equal(json_unpack(copy, "{s:[{s:s, s:s}!]}", "problems", "text", &text, "fix", &fix), 0);
		if (need < PG_NEEDS) {
			assert_non_null(strstr(text, pg_prerequisite(need)->problem));
			assert_non_null(fix);
		}
		json_decref(copy);
	}
}

static void only_the_recorded_quorum_and_standbys_cover_a_commit(void **state)
{
	static const char *const others[] = {"", "*", "a", "ANY 1 (a,b)", "ANY 2 (a,x)", "ANY 2 (*)", "ANY 2 (a,b",
		"ANY 2 (", "FIRST 2 (a,b)", "ANY 2 (a,a_name_that_is_much_too_long)"};
	const struct pg_record r = {.quorum = 2, .standbys = {{{"a"}, {"b"}, {"c"}}, 3}};

	(void)state;
	assert_true(pg_sync_is_covered(&r, "ANY 2 (c,a)"));
	assert_true(pg_sync_is_covered(&r, "ANY 2 (p2pos_none)"));
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		assert_that(!pg_sync_is_covered(&r, others[i]), others[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_are_read_as_postgresql_reads_them),
		cmocka_unit_test(every_virtual_ip_needs_a_socket),
		cmocka_unit_test(a_restart_may_not_break_what_clients_or_standbys_need),
		cmocka_unit_test(a_limit_is_raised_on_the_standbys_first),
		cmocka_unit_test(a_standby_is_compared_only_with_a_primary_that_reports_its_checks),
		cmocka_unit_test(each_one_reaches_the_other_nodes_even_if_they_do_not_know_it),
		cmocka_unit_test(only_the_recorded_quorum_and_standbys_cover_a_commit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
