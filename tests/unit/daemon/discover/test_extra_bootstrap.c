/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/discover/extra_bootstrap.h"

#include "tests/lib/p2ptest.h"

#include <stdio.h>

static const struct config config = {.bootstrap_count = 1, .bootstrap = {{.type = BOOTSTRAP_DNS, .name = "c.example"}}};

/* `expected` is the record that must be stored; NULL if nothing may change. */
static int set_entry(struct extra_bootstrap *a, const char *address, bool on, const char *expected)
{
	struct buf record = BUF_INIT;
	bool changed;
	int err = extra_bootstrap_set(a, &config, bytes_str(address), on, &record, &changed);

	assert_int_equal(changed, expected != NULL);
	if (expected)
		assert_non_null(strstr(buf_cstr(&record), expected));
	buf_deinit(&record);
	return err;
}

static void a_stored_record_keeps_its_format(void **state)
{
	struct extra_bootstrap a = {0};

	(void)state;
	extra_bootstrap_load(&a, BYTES_LIT("-a.example\n+not an address\n\n+b.example"));
	assert_string_equal(extra_bootstrap_at(&a, false, 0)->name, "a.example");
	assert_string_equal(extra_bootstrap_at(&a, true, 0)->name, "b.example");
	assert_null(extra_bootstrap_at(&a, true, 1));
	assert_ok(set_entry(&a, "a.example", true, "+a.example\n+b.example\n"));
	assert_ok(set_entry(&a, "b.example", false, "+a.example\n-b.example\n"));
	assert_ok(set_entry(&a, "b.example", false, NULL));
	extra_bootstrap_deinit(&a);
}

static void only_added_entries_can_be_disabled(void **state)
{
	struct extra_bootstrap a = {0};

	(void)state;
	assert_ok(set_entry(&a, "c.example", true, NULL));
	assert_err(set_entry(&a, "c.example", false, NULL), P2P_ERR_DENIED);
	assert_err(set_entry(&a, "d.example", false, NULL), P2P_ERR_NOT_FOUND);
	assert_err(set_entry(&a, "not an address", true, NULL), P2P_ERR_INVALID);
	extra_bootstrap_deinit(&a);
}

static void a_full_table_reuses_a_disabled_entry(void **state)
{
	struct extra_bootstrap a = {0};
	char name[32];

	(void)state;
	for (int i = 0; i < EXTRA_BOOTSTRAP_MAX; i++) {
		(void)snprintf(name, sizeof(name), "n%d.example", i);
		assert_ok(set_entry(&a, name, true, name));
	}
	assert_err(set_entry(&a, "a.example", true, NULL), P2P_ERR_FULL);
	assert_ok(set_entry(&a, "n1.example", false, "-n1.example\n"));
	assert_ok(set_entry(&a, "a.example", true, "+n0.example\n+a.example\n+n2.example\n"));
	assert_null(extra_bootstrap_at(&a, false, 0));
	extra_bootstrap_deinit(&a);
}

static void an_entry_that_does_not_fit_the_record_is_not_added(void **state)
{
	struct extra_bootstrap a = {0};
	struct buf record = BUF_WITH_MAX(8);
	bool changed;

	(void)state;
	assert_err(extra_bootstrap_set(&a, &config, BYTES_LIT("a.example"), true, &record, &changed), P2P_ERR_FULL);
	assert_false(changed);
	assert_int_equal(a.count, 0);
	buf_deinit(&record);
	extra_bootstrap_deinit(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_stored_record_keeps_its_format),
		cmocka_unit_test(only_added_entries_can_be_disabled),
		cmocka_unit_test(a_full_table_reuses_a_disabled_entry),
		cmocka_unit_test(an_entry_that_does_not_fit_the_record_is_not_added),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
