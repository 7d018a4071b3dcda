/* SPDX-License-Identifier: Apache-2.0 */
#include <string.h>

#include "proto/service/postgres/host.h"
#include "proto/service/postgres/status.h"
#include "proto/service/report.h"
#include "tests/lib/p2ptest.h"

static void a_host_cannot_add_to_a_connection_string(void **state)
{
	static const char *const valid[] = {"db1", "DB-1.example.com.", "192.0.2.1", "2001:db8::1"};
	static const char *const invalid[] = {NULL, "", "a b", "a,b", "a'", "a\\", "a\n", "a=b", "/run", "@a", "db1:5432",
		"[::1]", "fe80::1%eth0", "192.0.2.1/24", "192.0.2", "0.0.0.0", "::", "*"};

	(void)state;
	for (size_t i = 0; i < sizeof(valid) / sizeof(valid[0]); i++)
		assert_true(pg_is_host(valid[i]));
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		assert_false(pg_is_host(invalid[i]));
}

static void the_longest_host_fits_a_report_with_the_longest_status(void **state)
{
	char host[PG_HOST_SIZE + 1] = "", status[PG_STATUS_SIZE] = "";
	json_t *report = json_object();

	(void)state;
	/* A full report omits those parts. */
	memset(status, 's', PG_STATUS_SIZE - sizeof(struct pg_software) - PG_STATUS_LOSS - PG_STATUS_ERROR_AT_SIZE);
	memset(host, 'h', PG_HOST_SIZE);
	assert_false(pg_is_host(host));
	host[PG_HOST_SIZE - 1] = '\0';
	assert_true(pg_is_host(host));
	assert_true(report_add_optional_detail(report, PG_HOST_KEY, json_string(host)));
	assert_true(report_add_optional_detail(report, PG_STATUS_KEY, json_string(status)));
	json_decref(report);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_host_cannot_add_to_a_connection_string),
		cmocka_unit_test(the_longest_host_fits_a_report_with_the_longest_status),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
