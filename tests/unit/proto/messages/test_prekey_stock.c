/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/prekey_stock.h"

#include "proto/messages/frames.h"
#include "proto/messages/prekeys.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

/* Unsigned keys whose first byte counts up from `first`. */
static struct seal_keys make_keys(size_t first, size_t count)
{
	struct seal_keys k = {.count = count};

	for (size_t i = 0; i < count; i++)
		k.keys[i].key.at[0] = (uint8_t)(first + i);
	return k;
}

static void add_keys(struct prekey_stock *s, size_t first, size_t count)
{
	const struct seal_keys k = make_keys(first, count);

	prekey_stock_add(s, &k);
}

static void each_key_is_lent_once_and_the_newest_first(void **state)
{
	struct prekey_stock s = {.has_fallback = true, .fallback.key.at = {99}};
	struct seal_keys lent = {0};

	(void)state;
	add_keys(&s, 1, PREKEY_LENT + 1);
	add_keys(&s, 1, PREKEY_LENT + 1);
	prekey_stock_lend(&s, &lent);
	assert_int_equal(lent.count, PREKEY_LENT);
	assert_int_equal(lent.keys[0].key.at[0], PREKEY_LENT + 1);
	prekey_stock_lend(&s, &lent);
	assert_int_equal(lent.count, 1);
	assert_int_equal(lent.keys[0].key.at[0], 1);
	prekey_stock_lend(&s, &lent);
	assert_int_equal(lent.count, 0);
	assert_true(lent.has_fallback);
	assert_int_equal(lent.fallback.key.at[0], 99);
}

static void a_full_stock_drops_its_oldest_keys(void **state)
{
	struct prekey_stock s = {0};

	(void)state;
	add_keys(&s, 0, SEALED_KEYS_MAX);
	add_keys(&s, SEALED_KEYS_MAX, SEALED_KEYS_MAX);
	add_keys(&s, PREKEY_STOCK_MAX, 3);
	assert_int_equal(s.count, PREKEY_STOCK_MAX);
	assert_int_equal(s.keys[0].key.at[0], 3);
	assert_int_equal(s.keys[s.count - 1].key.at[0], PREKEY_STOCK_MAX + 2);
}

static void only_the_owner_can_withdraw_keys(void **state)
{
	struct prekey_stock s = {.has_fallback = true};
	struct seal_keys k = make_keys(10, 1);

	(void)state;
	add_keys(&s, 1, 2);
	k.replaces_stock = true;
	prekey_stock_add(&s, &k);
	assert_true(s.count == 3 && s.has_fallback);
	k.replaces_stock = false;
	prekey_stock_update(&s, &k);
	assert_true(s.count == 3 && !s.has_fallback);
	k.replaces_stock = k.has_fallback = true;
	prekey_stock_update(&s, &k);
	assert_true(s.count == 1 && s.has_fallback);
}

static void a_stock_survives_encoding(void **state)
{
	const struct key_pair owner = person(1);
	const struct peer_id id = person_id(1);
	struct prekey_stock s = {.count = SEALED_KEYS_MAX + 1, .has_fallback = true}, loaded = {0};
	struct buf record = BUF_INIT;
	struct seal_keys part;
	struct frames f;
	struct bytes frame;

	(void)state;
	for (size_t i = 0; i < s.count; i++)
		seal_sign_one_time_key(&owner, &(struct seal_key){{(uint8_t)i}}, &s.keys[i]);
	seal_sign_fallback_key(&owner, &(struct seal_key){{255}}, &s.fallback);
	prekey_stock_encode(&record, &s, &id);
	frames_init(&f, record.len);
	frames_feed(&f, buf_bytes(&record));
	while (frames_next(&f, &frame) == 0) {
		assert_ok(seal_keys_parse(frame, &part));
		prekey_stock_add(&loaded, &part);
	}
	assert_true(loaded.count == s.count && loaded.has_fallback);
	assert_memory_equal(loaded.keys, s.keys, sizeof(s.keys));
	assert_memory_equal(&loaded.fallback, &s.fallback, sizeof(s.fallback));
	frames_deinit(&f);
	buf_deinit(&record);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_key_is_lent_once_and_the_newest_first),
		cmocka_unit_test(a_full_stock_drops_its_oldest_keys),
		cmocka_unit_test(only_the_owner_can_withdraw_keys),
		cmocka_unit_test(a_stock_survives_encoding),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
