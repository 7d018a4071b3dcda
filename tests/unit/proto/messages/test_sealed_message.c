/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/sealed_message.h"

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"
#include "tests/lib/vectors.h"

#define NOW_MS INT64_C(1767225600000)

static struct rng_seeded rng;
static struct key_pair alice, bob;
static struct peer_id bob_id;

static int set_up(void **state)
{
	(void)state;
	rng_seed(&rng, 5);
	alice = person(0x11);
	bob = person(0x12);
	bob_id = person_id(0x12);
	return 0;
}

static struct buf encode_message(struct bytes body)
{
	struct message m = {.from = person_id(0x11), .to = bob_id, .body = body, .created_ms = NOW_MS,
		.expires_ms = NOW_MS + MESSAGE_LIFE_MS_DEFAULT};
	struct buf raw = BUF_INIT;

	message_id_make(&m.id, NOW_MS, &rng.rng);
	assert_ok(message_encode(&raw, &m));
	return raw;
}

static void an_independently_sealed_message_opens(void **state)
{
	const json_t *v = vectors_group("parcel");
	struct buf hex[6] = {{0}}, out = BUF_INIT;
	struct bytes message = vectors_hex(v, "message_hex", &hex[0]), for_key = vectors_hex(v, "sealed_for_key_hex", &hex[1]),
		     for_identity = vectors_hex(v, "sealed_for_identity_hex", &hex[2]), once = vectors_hex(v, "once_secret_hex", &hex[3]);
	struct seal_secret secret;
	struct key_pair receiver;
	struct seal_key key;

	(void)state;
	key_from_seed(vectors_hex(v, "receiver_seed_hex", &hex[4]).at, &receiver);
	assert_true(sealed_get_key(for_key, &key));
	secret.key = key;
	memcpy(secret.secret, once.at, sizeof(secret.secret));
	assert_ok(sealed_message_open(&out, for_key, &secret, &receiver, NULL));
	assert_bytes(buf_bytes(&out), message);
	buf_reset(&out);
	assert_false(sealed_get_key(for_identity, &key));
	assert_ok(sealed_message_open(&out, for_identity, NULL, &receiver, NULL));
	assert_bytes(buf_bytes(&out), message);
	buf_deinit(&out);
	for (size_t i = 0; i < 6; i++)
		buf_deinit(&hex[i]);
}

static void only_the_recipient_can_open_it(void **state)
{
	struct buf raw = encode_message(BYTES_LIT("psst")), sealed = BUF_INIT, out = BUF_INIT;
	struct seal_secret one, other;

	(void)state;
	seal_secret_generate(&rng.rng, &one);
	seal_secret_generate(&rng.rng, &other);
	assert_ok(sealed_message_encode(&sealed, buf_bytes(&raw), &alice, &bob_id, &one.key, NULL));
	assert_null(memmem(sealed.data, sealed.len, "psst", 4));
	assert_int_equal(sealed_message_open(&out, buf_bytes(&sealed), &other, &bob, NULL), P2P_ERR_CRYPTO);
	assert_int_equal(sealed_message_open(&out, buf_bytes(&sealed), NULL, &bob, NULL), P2P_ERR_CRYPTO);
	assert_ok(sealed_message_open(&out, buf_bytes(&sealed), &one, &bob, NULL));
	assert_bytes(buf_bytes(&out), buf_bytes(&raw));
	buf_reset(&out);
	/* Any modification is detected. A wrong key ID only makes the decryption fail. */
	for (size_t i = 2 + sizeof(one.key.at); i < sealed.len; i++) {
		sealed.data[i] ^= 1;
		assert_int_not_equal(sealed_message_open(&out, buf_bytes(&sealed), &one, &bob, NULL), 0);
		sealed.data[i] ^= 1;
	}
	buf_deinit(&raw);
	buf_deinit(&sealed);
	buf_deinit(&out);
}

static void a_forged_sender_is_rejected(void **state)
{
	struct buf raw = encode_message(BYTES_LIT("it was not me")), sealed = BUF_INIT, out = BUF_INIT;

	(void)state;
	/* Not signed by `from`. */
	assert_ok(sealed_message_encode(&sealed, buf_bytes(&raw), &bob, &bob_id, NULL, NULL));
	assert_int_equal(sealed_message_open(&out, buf_bytes(&sealed), NULL, &bob, NULL), P2P_ERR_SIGNATURE);
	buf_deinit(&raw);
	buf_deinit(&sealed);
	buf_deinit(&out);
}

static void an_oversized_message_is_rejected(void **state)
{
	static uint8_t body[MESSAGE_BODY_MAX];
	struct buf raw = encode_message(bytes_of(body, sizeof(body))), sealed = BUF_INIT;

	(void)state;
	assert_int_equal(sealed_message_encode(&sealed, buf_bytes(&raw), &alice, &bob_id, NULL, NULL), P2P_ERR_TOO_LARGE);
	assert_int_equal(sealed.len, 0);
	buf_deinit(&raw);
	buf_deinit(&sealed);
}

static void keys_must_be_signed_by_their_owner(void **state)
{
	struct seal_keys k = {.of = bob_id, .count = 3}, back;
	struct buf raw = BUF_INIT;
	struct seal_secret s;

	(void)state;
	for (size_t i = 0; i < k.count; i++) {
		seal_secret_generate(&rng.rng, &s);
		seal_sign_one_time_key(&bob, &s.key, &k.keys[i]);
	}
	seal_keys_encode(&raw, &k);
	assert_ok(seal_keys_parse(buf_bytes(&raw), &back));
	assert_int_equal(back.count, 3);
	assert_memory_equal(back.keys[2].key.at, s.key.at, sizeof(s.key.at));
	buf_reset(&raw);
	seal_sign_one_time_key(&alice, &s.key, &k.keys[1]);
	seal_keys_encode(&raw, &k);
	assert_int_equal(seal_keys_parse(buf_bytes(&raw), &back), P2P_ERR_SIGNATURE);
	buf_deinit(&raw);
}

static void ids_can_be_wrapped_and_unwrapped(void **state)
{
	struct message_id id, on_its_way;

	(void)state;
	message_id_make(&id, NOW_MS, &rng.rng);
	on_its_way = sealed_wrap_id(id);
	assert_true(sealed_is_wrapped_id(&on_its_way));
	assert_false(sealed_is_wrapped_id(&id));
	on_its_way = sealed_unwrap_id(on_its_way);
	assert_true(message_id_eq(&on_its_way, &id));
}

static void a_fallback_key_cannot_pass_as_a_one_time_key(void **state)
{
	static struct seal_keys k, parsed;
	struct buf raw = BUF_INIT;
	struct seal_secret secret;

	(void)state;
	seal_secret_generate(&rng.rng, &secret);
	k.of = bob_id;
	k.has_fallback = k.replaces_stock = true;
	seal_sign_fallback_key(&bob, &secret.key, &k.fallback);
	seal_keys_encode(&raw, &k);
	assert_ok(seal_keys_parse(buf_bytes(&raw), &parsed));
	assert_true(parsed.has_fallback && parsed.replaces_stock);
	assert_memory_equal(&parsed.fallback, &k.fallback, sizeof(k.fallback));
	seal_sign_one_time_key(&bob, &secret.key, &k.fallback);
	buf_reset(&raw);
	seal_keys_encode(&raw, &k);
	assert_int_equal(seal_keys_parse(buf_bytes(&raw), &parsed), P2P_ERR_SIGNATURE);
	buf_deinit(&raw);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_independently_sealed_message_opens),
		cmocka_unit_test(only_the_recipient_can_open_it),
		cmocka_unit_test(a_forged_sender_is_rejected),
		cmocka_unit_test(an_oversized_message_is_rejected),
		cmocka_unit_test(keys_must_be_signed_by_their_owner),
		cmocka_unit_test(a_fallback_key_cannot_pass_as_a_one_time_key),
		cmocka_unit_test(ids_can_be_wrapped_and_unwrapped),
	};

	return cmocka_run_group_tests(tests, set_up, NULL);
}
