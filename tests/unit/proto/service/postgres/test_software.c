/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <string.h>

#include "proto/service/postgres/status.h"
#include "tests/lib/p2ptest.h"

#define SCANNED ((struct pg_inventory){.reported.is_known = true})

static struct pg_status send_report(const struct pg_inventory *from)
{
	struct pg_status s = {.software = from->reported};
	char line[PG_STATUS_SIZE];

	pg_status_encode(&s, line);
	assert_true(pg_status_decode(line, &s));
	return s;
}

static uint64_t compare(const struct pg_inventory *standby, const struct pg_inventory *primary)
{
	struct pg_status s = send_report(primary);

	return pg_inventory_check(standby, &s.software);
}

static void a_missing_file_stops_a_move_only_if_the_primary_has_it(void **state)
{
	struct pg_inventory standby = SCANNED, primary = SCANNED, earlier = {0};

	(void)state;
	pg_inventory_add(&standby, PG_ITEM_MISSING, "old.so", true);
	assert_int_equal(compare(&standby, &primary), PG_BIT(PG_NEED_SAME_FILES));
	assert_int_equal(compare(&standby, &earlier), PG_BIT(PG_NEED_FILES));
	pg_inventory_add(&primary, PG_ITEM_MISSING, "old.so", true);
	assert_int_equal(compare(&standby, &primary), PG_BIT(PG_NEED_FILES));
	pg_inventory_add(&standby, PG_ITEM_MISSING, "hstore.so", true);
	assert_int_equal(compare(&standby, &primary), PG_BIT(PG_NEED_SAME_FILES));
}

static void only_a_library_that_a_database_uses_must_be_preloaded(void **state)
{
	struct pg_inventory standby = SCANNED, primary = SCANNED, unscanned = {0};

	(void)state;
	pg_inventory_add(&primary, PG_ITEM_PRELOAD, "auto_explain", false);
	pg_inventory_add(&standby, PG_ITEM_PRELOAD, "pg_prewarm", true);
	assert_int_equal(compare(&standby, &primary), 0);
	pg_inventory_add(&primary, PG_ITEM_PRELOAD, "pg_cron", true);
	assert_int_equal(compare(&standby, &primary), PG_BIT(PG_NEED_PRELOAD));
	assert_int_equal(compare(&unscanned, &primary), 0);
	pg_inventory_add(&standby, PG_ITEM_PRELOAD, "pg_cron", false); /* it has not replayed CREATE EXTENSION yet */
	assert_int_equal(compare(&standby, &primary), 0);
}

static void the_limits_invent_no_difference(void **state)
{
	struct pg_inventory standby = SCANNED, primary = SCANNED;
	char name[32];

	(void)state;
	for (int i = 0; i <= 2 * PG_PROVIDED_MAX; i++) {
		(void)snprintf(name, sizeof(name), "app.%d", i);
		pg_inventory_add(&primary, PG_ITEM_PRELOAD, name, true);
		(void)snprintf(name, sizeof(name), "app.%d", 2 * PG_PROVIDED_MAX - i);
		pg_inventory_add(&standby, PG_ITEM_PRELOAD, name, true);
	}
	assert_int_equal(strlen(primary.reported.tags), PG_TAGS_MAX * PG_TAG_LEN);
	assert_int_equal(compare(&standby, &primary), 0);
}

static void a_name_stays_one_word_with_the_same_tag_in_every_release(void **state)
{
	struct pg_inventory own = SCANNED;
	struct pg_status s;

	(void)state;
	pg_inventory_add(&own, PG_ITEM_MISSING, "a port=1\xff", true);
	s = send_report(&own);
	assert_int_equal(s.port, 0);
	assert_string_equal(s.software.missing, "a?port=1?");
	assert_string_equal(s.software.tags, "M4dj");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_missing_file_stops_a_move_only_if_the_primary_has_it),
		cmocka_unit_test(only_a_library_that_a_database_uses_must_be_preloaded),
		cmocka_unit_test(the_limits_invent_no_difference),
		cmocka_unit_test(a_name_stays_one_word_with_the_same_tag_in_every_release),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
