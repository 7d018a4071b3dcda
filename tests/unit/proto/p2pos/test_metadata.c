/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/metadata.h"

#include <ctype.h>
#include <stdio.h>

#include "proto/keys/pb.h"
#include "proto/keys/peer_record.h"
#include "tests/lib/p2ptest.h"

#define DOMAIN BYTES_LIT("p2pos-card")
#define TYPE   BYTES_LIT("/p2pos/card")

static struct key_pair key;
static struct peer_id self;

static int make_key(void **state)
{
	struct rng_seeded rng;

	(void)state;
	rng_seed(&rng, 7);
	key_generate(&rng.rng, &key);
	key_pair_peer_id(&key, &self);
	return 0;
}

static struct metadata full_metadata(void)
{
	return (struct metadata){.peer = self, .seq = 1766000000123, .name = BYTES_LIT("fra1-b"),
		.version = BYTES_LIT("1.4.0"), .drained_sec = 1796000000, .leaves = true, .tag_count = 2,
		.tags = {{BYTES_LIT("role"), BYTES_LIT("db")}, {BYTES_LIT("zone"), BYTES_LIT("fra 1")}}};
}

static void assert_same(const struct metadata *a, const struct metadata *b)
{
	assert_true(peer_id_eq(&a->peer, &b->peer));
	assert_int_equal(a->seq, b->seq);
	assert_bytes(a->name, b->name);
	assert_bytes(a->version, b->version);
	assert_int_equal(a->drained_sec, b->drained_sec);
	assert_int_equal(a->leaves, b->leaves);
	assert_int_equal(a->tag_count, b->tag_count);
	for (size_t i = 0; i < a->tag_count; i++) {
		assert_bytes(a->tags[i].key, b->tags[i].key);
		assert_bytes(a->tags[i].value, b->tags[i].value);
	}
}

static void metadata_round_trips(void **state)
{
	struct metadata meta = full_metadata(), bare = {.peer = self, .seq = 1}, got;
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(metadata_seal(&out, &key, &meta));
	assert_ok(metadata_open(buf_bytes(&out), &got));
	assert_same(&got, &meta);
	metadata_read(buf_bytes(&out), &got);
	assert_same(&got, &meta);
	buf_reset(&out);
	assert_ok(metadata_seal(&out, &key, &bare));
	assert_true(out.len >= METADATA_BYTES_MIN);
	assert_ok(metadata_open(buf_bytes(&out), &got));
	assert_same(&got, &bare);
	buf_deinit(&out);
}

static void a_changed_byte_anywhere_is_noticed(void **state)
{
	struct metadata meta = full_metadata(), got;
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(metadata_seal(&out, &key, &meta));
	for (size_t i = 0; i < out.len; i++) {
		out.data[i] ^= 1;
		assert_true(metadata_open(buf_bytes(&out), &got) != 0);
		out.data[i] ^= 1;
	}
	buf_deinit(&out);
}

/* Signs an arbitrary payload, as a malicious member could, and opens the result. */
static int open_signed(const struct buf *payload, struct buf *sealed, struct metadata *ret)
{
	buf_reset(sealed);
	assert_ok(envelope_seal(sealed, &key, DOMAIN, TYPE, buf_bytes(payload)));
	return metadata_open(buf_bytes(sealed), ret);
}

static void put_head(struct buf *payload)
{
	buf_reset(payload);
	assert_ok(pb_put_bytes(payload, 1, peer_id_bytes(&self)));
	assert_ok(pb_put_uint(payload, 2, 5));
}

static void put_tag(struct buf *payload, const char *k, struct bytes v)
{
	struct buf tag = BUF_INIT;

	assert_ok(pb_put_bytes(&tag, 1, bytes_str(k)));
	assert_ok(pb_put_bytes(&tag, 2, v));
	assert_ok(pb_put_bytes(payload, 4, buf_bytes(&tag)));
	buf_deinit(&tag);
}

static void invalid_strings_are_dropped_individually(void **state)
{
	static const struct bytes bad[] = {{(const uint8_t *)"a\033[2J", 5}, {(const uint8_t *)"a\0b", 3},
		{(const uint8_t *)"-a", 2}, {(const uint8_t *)"a b", 3}, {(const uint8_t *)"\xc3\xa4", 2}};
	struct buf payload = BUF_INIT, sealed = BUF_INIT;
	struct metadata got;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		put_head(&payload);
		assert_ok(pb_put_bytes(&payload, 3, bad[i]));
		assert_ok(pb_put_bytes(&payload, 5, bytes_of("1\n", 2)));
		put_tag(&payload, "role", bytes_of("d\x1b", 2));
		put_tag(&payload, "zone", BYTES_LIT("fra1"));
		assert_ok(open_signed(&payload, &sealed, &got));
		assert_int_equal(got.name.len, 0);
		assert_int_equal(got.version.len, 0);
		assert_int_equal(got.tag_count, 1);
		assert_bytes(got.tags[0].key, BYTES_LIT("zone"));
	}
	buf_deinit(&payload);
	buf_deinit(&sealed);
}

static void tags_are_bounded_in_number_and_size(void **state)
{
	static uint8_t value[METADATA_VALUE_MAX + 1];
	struct buf payload = BUF_INIT, sealed = BUF_INIT;
	struct metadata got;
	char k[16];

	(void)state;
	put_head(&payload);
	for (int i = 0; i < METADATA_TAGS_MAX + 4; i++) {
		(void)snprintf(k, sizeof(k), "k%d", i);
		put_tag(&payload, k, BYTES_LIT("v"));
		put_tag(&payload, k, BYTES_LIT("twice"));
	}
	assert_ok(open_signed(&payload, &sealed, &got));
	assert_int_equal(got.tag_count, METADATA_TAGS_MAX);
	assert_bytes(got.tags[0].value, BYTES_LIT("v"));
	assert_bytes(got.tags[1].key, BYTES_LIT("k1"));
	memset(value, 'v', sizeof(value));
	for (size_t len = NODE_NAME_SIZE - 1; len <= NODE_NAME_SIZE; len++) {
		put_head(&payload);
		put_tag(&payload, "k", bytes_of(value, len + METADATA_VALUE_MAX - NODE_NAME_SIZE + 1));
		assert_ok(pb_put_bytes(&payload, 5, bytes_of(value, len)));
		assert_ok(open_signed(&payload, &sealed, &got));
		assert_int_equal(got.version.len, len < NODE_NAME_SIZE ? len : 0);
		assert_int_equal(got.tag_count, len < NODE_NAME_SIZE);
	}
	put_head(&payload);
	for (int i = 0; i < 5; i++) {
		(void)snprintf(k, sizeof(k), "k%d", i);
		put_tag(&payload, k, bytes_of(value, 254)); /* 256 with its key */
	}
	assert_ok(open_signed(&payload, &sealed, &got));
	assert_int_equal(got.tag_count, 4); /* 1 KiB */
	buf_deinit(&payload);
	buf_deinit(&sealed);
}

static void unknown_fields_are_ignored(void **state)
{
	struct buf payload = BUF_INIT, sealed = BUF_INIT;
	struct metadata got;

	(void)state;
	put_head(&payload);
	assert_ok(pb_put_bytes(&payload, 99, BYTES_LIT("later")));
	assert_ok(pb_put_bytes(&payload, 3, BYTES_LIT("web1")));
	assert_ok(open_signed(&payload, &sealed, &got));
	assert_bytes(got.name, BYTES_LIT("web1"));
	buf_deinit(&payload);
	buf_deinit(&sealed);
}

static void a_wrong_signer_or_duplicate_field_is_refused(void **state)
{
	struct peer_record rec = {.peer = self, .seq = 1};
	struct buf payload = BUF_INIT, sealed = BUF_INIT;
	struct rng_seeded rng;
	struct key_pair other;
	struct peer_id id;
	struct metadata got;

	(void)state;
	rng_seed(&rng, 8);
	key_generate(&rng.rng, &other);
	key_pair_peer_id(&other, &id);
	assert_ok(pb_put_bytes(&payload, 1, peer_id_bytes(&id)));
	assert_err(open_signed(&payload, &sealed, &got), P2P_ERR_MISMATCH);
	put_head(&payload);
	assert_ok(pb_put_uint(&payload, 2, 6));
	assert_err(open_signed(&payload, &sealed, &got), P2P_ERR_INVALID);
	put_head(&payload);
	assert_ok(pb_put_bytes(&payload, 1, peer_id_bytes(&self)));
	assert_err(open_signed(&payload, &sealed, &got), P2P_ERR_INVALID);
	buf_reset(&payload);
	assert_ok(pb_put_uint(&payload, 2, 6));
	assert_err(open_signed(&payload, &sealed, &got), P2P_ERR_INVALID);
	buf_reset(&sealed);
	assert_ok(peer_record_seal(&sealed, &key, &rec));
	assert_err(metadata_open(buf_bytes(&sealed), &got), P2P_ERR_MISMATCH);
	buf_deinit(&payload);
	buf_deinit(&sealed);
}

static void names_are_like_host_names_and_never_peer_ids(void **state)
{
	static const char longest[] = "a23456789012345678901234567890123456789012345678901234567890123";
	char id[PEER_ID_TEXT_SIZE];

	(void)state;
	assert_true(metadata_name_is_valid(BYTES_LIT("fra1-b.example.org")));
	assert_true(metadata_name_is_valid(BYTES_LIT("7")));
	assert_true(metadata_name_is_valid(bytes_str(longest)));
	assert_false(metadata_name_is_valid(bytes_of("a234567890123456789012345678901234567890123456789012345678901234", 64)));
	assert_false(metadata_name_is_valid(BYTES_NONE));
	assert_false(metadata_name_is_valid(BYTES_LIT(".a")));
	assert_false(metadata_name_is_valid(BYTES_LIT("@all")));
	assert_false(metadata_name_is_valid(BYTES_LIT("role=db")));
	assert_false(metadata_name_is_valid(BYTES_LIT("12D3KooWab")));
	assert_false(metadata_name_is_valid(bytes_str(peer_id_text(&self, id))));
	for (int c = 0; c < 256; c++) {
		uint8_t first[1] = {(uint8_t)c}, later[2] = {'a', (uint8_t)c}, value[1] = {(uint8_t)c};
		struct metadata_tag t = {BYTES_LIT("k"), bytes_of(value, 1)};
		bool alnum = c < 128 && isalnum(c);

		assert_int_equal(metadata_name_is_valid(bytes_of(first, 1)), alnum);
		assert_int_equal(metadata_name_is_valid(bytes_of(later, 2)), alnum || c == '.' || c == '_' || c == '-');
		assert_int_equal(metadata_tag_is_valid(&t), c >= 0x20 && c < 0x7f);
	}
	assert_true(metadata_name_eq(BYTES_LIT("Web1"), BYTES_LIT("web1")));
	assert_false(metadata_name_eq(BYTES_LIT("web1"), BYTES_LIT("web")));
	assert_false(metadata_name_eq(BYTES_LIT("web1"), BYTES_LIT("web2")));
	assert_true(metadata_name_has_short_form(BYTES_LIT("Web1.shop.test"), BYTES_LIT("web1")));
	assert_false(metadata_name_has_short_form(BYTES_LIT("web10.shop.test"), BYTES_LIT("web1")));
	assert_false(metadata_name_has_short_form(BYTES_LIT("web1.shop.test"), BYTES_LIT("web1.shop")));
	assert_false(metadata_name_has_short_form(BYTES_LIT("10.0.0.1"), BYTES_LIT("10")));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(metadata_round_trips),
		cmocka_unit_test(a_changed_byte_anywhere_is_noticed),
		cmocka_unit_test(invalid_strings_are_dropped_individually),
		cmocka_unit_test(tags_are_bounded_in_number_and_size),
		cmocka_unit_test(unknown_fields_are_ignored),
		cmocka_unit_test(a_wrong_signer_or_duplicate_field_is_refused),
		cmocka_unit_test(names_are_like_host_names_and_never_peer_ids),
	};

	return cmocka_run_group_tests(tests, make_key, NULL);
}
