/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/heartbeat_sync.h"

#include "proto/base/err.h"
#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

static void a_request_has_the_expected_encoding(void **state)
{
	struct heartbeat_sync r = {.list = {1, 2, 3, 4, 5, 6}, .step_ms = 3750};
	struct buf text = BUF_INIT;

	(void)state;
	assert_ok(buf_put(&r.bytes, BYTES_LIT("\x00\x01\xff")));
	assert_ok(heartbeat_sync_encode(&text, &r));
	assert_string_equal(buf_cstr(&text), "{\"list\":\"AQIDBAUG\",\"step_ms\":3750,\"have\":\"AAH/\"}\n");
	heartbeat_sync_deinit(&r);
	buf_deinit(&text);
}

static struct heartbeat any_beat(struct rng *rng)
{
	struct heartbeat h = {.ts.sec = (int64_t)rng_below(rng, UINT64_C(253402300800))};

	h.ts.nsec = (int32_t)rng_below(rng, NS_PER_SEC);
	rng_fill(rng, h.sig.at, sizeof(h.sig.at));
	return h;
}

static void heartbeats_round_trip_up_to_a_full_response(void **state)
{
	(void)state;
	for (size_t count = 0; count <= HEARTBEAT_SYNC_ENTRIES_MAX; count = count ? 4 * count : 1) {
		struct heartbeat_sync r = {0}, back;
		struct buf text = BUF_INIT;
		struct rng_seeded rng;

		rng_seed(&rng, count);
		for (size_t i = 0; i < count; i++) {
			struct heartbeat h = any_beat(&rng.rng);

			heartbeat_sync_add(&r, 16 * i, &h);
		}
		assert_ok(heartbeat_sync_encode(&text, &r));
		assert_ok(heartbeat_sync_parse(buf_bytes(&text), &back));
		assert_int_equal(heartbeat_sync_count(&back), count);
		rng_seed(&rng, count);
		for (size_t i = 0; i < count; i++) {
			struct heartbeat h = any_beat(&rng.rng), got;

			assert_int_equal(heartbeat_sync_get(&back, i, &got), 16 * i);
			assert_int_equal(wall_cmp(got.ts, h.ts), 0);
			assert_memory_equal(got.sig.at, h.sig.at, sizeof(h.sig.at));
		}
		heartbeat_sync_deinit(&r);
		heartbeat_sync_deinit(&back);
		buf_deinit(&text);
	}
}

static void a_roster_has_the_expected_encoding_and_fits_beside_a_full_response(void **state)
{
	struct heartbeat_sync r = {.list = {1, 2, 3, 4, 5, 6}, .has_roster = true, .roster_ms = -5}, back;
	struct buf text = BUF_INIT;

	(void)state;
	heartbeat_sync_add_exception(&r, 9);
	assert_ok(heartbeat_sync_encode(&text, &r));
	assert_string_equal(
		buf_cstr(&text), "{\"list\":\"AQIDBAUG\",\"roster_ms\":-5,\"except\":\"AAI=\",\"beats\":\"\"}\n");
	heartbeat_sync_add_exception(&r, 16383);
	for (size_t i = 0; i < HEARTBEAT_SYNC_ENTRIES_MAX; i++)
		heartbeat_sync_add(&r, i, &(struct heartbeat){0});
	buf_reset(&text);
	assert_ok(heartbeat_sync_encode(&text, &r));
	assert_ok(heartbeat_sync_parse(buf_bytes(&text), &back));
	assert_true(back.has_roster && back.roster_ms == -5);
	for (size_t i = 0; i < 17000; i++)
		assert_int_equal(heartbeat_sync_is_exception(&back, i), i == 9 || i == 16383);
	heartbeat_sync_deinit(&r);
	heartbeat_sync_deinit(&back);
	buf_deinit(&text);
}

static void failures_are_a_second_bitmap(void **state)
{
	struct heartbeat_sync r = {.list = {1, 2, 3, 4, 5, 6}, .has_roster = true}, back;
	struct buf text = BUF_INIT;

	(void)state;
	heartbeat_sync_add_failure(&r, 9);
	assert_ok(heartbeat_sync_encode(&text, &r));
	assert_string_equal(buf_cstr(&text),
		"{\"list\":\"AQIDBAUG\",\"roster_ms\":0,\"except\":\"\",\"failed\":\"AAI=\",\"beats\":\"\"}\n");
	assert_ok(heartbeat_sync_parse(buf_bytes(&text), &back));
	for (size_t i = 0; i < 20; i++)
		assert_int_equal(heartbeat_sync_is_failure(&back, i), i == 9);
	heartbeat_sync_deinit(&r);
	heartbeat_sync_deinit(&back);
	buf_deinit(&text);
}

static void malformed_rosters_are_refused(void **state)
{
	static const char *const texts[] = {
		"{\"list\":\"AQIDBAUG\",\"roster_ms\":\"1\"}",
		"{\"list\":\"AQIDBAUG\",\"roster_ms\":9000000000000}",
		"{\"list\":\"AQIDBAUG\",\"roster_ms\":-9000000000000}",
		"{\"list\":\"AQIDBAUG\",\"roster_ms\":1,\"except\":\"A?AA\"}",
		"{\"list\":\"AQIDBAUG\",\"roster_ms\":1,\"failed\":7}",
	};
	struct heartbeat_sync r;

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		assert_err(heartbeat_sync_parse(bytes_str(texts[i]), &r), P2P_ERR_INVALID);
}

static void stamps_compare_correctly_across_the_wraparound(void **state)
{
	(void)state;
	for (int64_t sec = 0; sec < 600; sec++) {
		uint8_t age = heartbeat_sync_stamp((wall_t){sec, 0}, 1000);

		assert_true(heartbeat_sync_is_newer(age, HEARTBEAT_SYNC_NONE));
		for (int64_t later = 0; later < 255; later++)
			assert_int_equal(heartbeat_sync_is_newer(heartbeat_sync_stamp((wall_t){sec + later, 0}, 1000), age), later > 0 && later < 128);
	}
}

static void malformed_messages_are_refused(void **state)
{
	static const char *const texts[] = {"{}", "{\"list\":\"AQID\"}", "{\"list\":7}", "{\"list\":\"AQIDBAUG\",\"beats\":\"AAAA\"}",
		"{\"list\":\"AQIDBAUG\",\"step_ms\":-1,\"have\":\"AAAA\"}", "{\"list\":\"AQIDBAUG\",\"step_ms\":1,\"have\":\"A?AA\"}"};
	struct heartbeat_sync r;

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		assert_err(heartbeat_sync_parse(bytes_str(texts[i]), &r), P2P_ERR_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_request_has_the_expected_encoding),
		cmocka_unit_test(heartbeats_round_trip_up_to_a_full_response),
		cmocka_unit_test(a_roster_has_the_expected_encoding_and_fits_beside_a_full_response),
		cmocka_unit_test(failures_are_a_second_bitmap),
		cmocka_unit_test(malformed_rosters_are_refused),
		cmocka_unit_test(stamps_compare_correctly_across_the_wraparound),
		cmocka_unit_test(malformed_messages_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
