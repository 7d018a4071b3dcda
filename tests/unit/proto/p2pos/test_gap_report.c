/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/gap_report.h"

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static void the_largest_report_fits_into_a_record_without_tags(void **state)
{
	const struct key_pair key = person(200);
	struct buf encoded = BUF_INIT, sealed = BUF_INIT;
	struct metadata record = {.peer = person_id(200), .seq = 1, .name = BYTES_LIT("web1")};
	struct gap_report report = {.is_split = true}, decoded;
	struct peer_id ids[GAP_REPORT_ENTRIES_MAX], relays[GAP_ENTRY_RELAYS_MAX];
	size_t count;

	(void)state;
	for (size_t i = 0; i < GAP_REPORT_ENTRIES_MAX; i++)
		ids[i] = person_id((uint8_t)i);
	for (size_t i = 0; i < GAP_REPORT_ENTRIES_MAX; i++)
		assert_ok(gap_report_add(&report, &ids[i], &ids[i % 7], i % 3));
	gap_report_encode(&encoded, &report);
	assert_ok(metadata_seal_with_gaps(&sealed, &key, &record, buf_bytes(&encoded)));
	assert_ok(metadata_open(buf_bytes(&sealed), &record));
	assert_ok(gap_report_decode(metadata_read_gaps(buf_bytes(&sealed)), &decoded));
	assert_true(decoded.is_split);
	assert_int_equal(decoded.relay_count, GAP_REPORT_RELAYS_MAX);
	for (size_t i = 0; i < GAP_REPORT_ENTRIES_MAX; i++) {
		assert_true(gap_report_find(&decoded, &ids[i], relays, &count));
		assert_int_equal(count, i % 3);
		for (size_t k = 0; k < count; k++)
			assert_true(peer_id_eq(&relays[k], &ids[i % 7 + k]));
	}
	assert_false(gap_report_find(&decoded, &record.peer, relays, &count));
	assert_int_equal(gap_report_add(&report, &record.peer, NULL, 0), P2P_ERR_FULL);
	buf_deinit(&encoded);
	buf_deinit(&sealed);
}

static void a_missing_or_damaged_report_is_not_read_as_an_empty_one(void **state)
{
	const struct bytes invalid[] = {BYTES_NONE, BYTES_LIT("\x18\x01"), BYTES_LIT("\x0a\x03xyz"),
		BYTES_LIT("\x0a\x08xyz"), BYTES_LIT("\x0a\x00\x12\x01x")};
	struct gap_report report;

	(void)state;
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		assert_int_equal(gap_report_decode(invalid[i], &report), P2P_ERR_INVALID);
	assert_ok(gap_report_decode(BYTES_LIT("\x0a\x00\x48\x01"), &report)); /* with an unknown field */
	assert_int_equal(report.entry_count, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_largest_report_fits_into_a_record_without_tags),
		cmocka_unit_test(a_missing_or_damaged_report_is_not_read_as_an_empty_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
