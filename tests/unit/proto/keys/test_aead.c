/* SPDX-License-Identifier: Apache-2.0 */
/* Whichever library does a message here, GnuTLS makes the same of it. */
#include "proto/keys/aead.h"

#include <gnutls/crypto.h>

#include "proto/base/err.h"
#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

#define BYTES_MAX 65535

struct message {
	enum aead cipher;
	uint8_t key[AEAD_KEY_BYTES_MAX], nonce[AEAD_NONCE_BYTES], ad[40];
	size_t ad_len, len;
	uint8_t plain[BYTES_MAX], sealed[BYTES_MAX + AEAD_TAG_BYTES];
};

static void draw(struct message *m, size_t len, struct rng *rng)
{
	static const gnutls_cipher_algorithm_t theirs[] = {[AEAD_CHACHA20] = GNUTLS_CIPHER_CHACHA20_POLY1305,
		[AEAD_AES_128] = GNUTLS_CIPHER_AES_128_GCM, [AEAD_AES_256] = GNUTLS_CIPHER_AES_256_GCM};
	gnutls_aead_cipher_hd_t cipher;
	size_t room = sizeof(m->sealed);

	m->cipher = (enum aead)rng_below(rng, 3);
	m->ad_len = rng_below(rng, sizeof(m->ad) + 1);
	m->len = len;
	rng_fill(rng, m->key, sizeof(m->key));
	rng_fill(rng, m->nonce, sizeof(m->nonce));
	rng_fill(rng, m->ad, sizeof(m->ad));
	rng_fill(rng, m->plain, len);
	assert_int_equal(gnutls_aead_cipher_init(&cipher, theirs[m->cipher], &(gnutls_datum_t){m->key, (unsigned)aead_key_bytes(m->cipher)}), 0);
	assert_int_equal(gnutls_aead_cipher_encrypt(cipher, m->nonce, sizeof(m->nonce), m->ad, m->ad_len, AEAD_TAG_BYTES, m->plain, len,
				 m->sealed, &room), 0);
	gnutls_aead_cipher_deinit(cipher);
}

static int open_into(const struct message *m, const uint8_t *sealed, uint8_t *to)
{
	return aead_open(m->cipher, m->key, m->nonce, bytes_of(m->ad, m->ad_len), bytes_of(sealed, m->len + AEAD_TAG_BYTES), to);
}

static void each_length_is_sealed_and_opened_in_place_and_apart(void **state)
{
	static struct message m;
	static uint8_t room[sizeof(m.sealed) + 64];
	struct rng_seeded rng;

	(void)state;
	rng_seed(&rng, 1);
	for (size_t len = 0; len <= BYTES_MAX; len += len < 4000 ? 1 : 1231) {
		uint8_t *at = room + len % 64;

		draw(&m, len, &rng.rng);
		assert_ok(aead_seal(m.cipher, m.key, m.nonce, bytes_of(m.ad, m.ad_len), bytes_of(m.plain, len), at));
		assert_memory_equal(at, m.sealed, len + AEAD_TAG_BYTES);
		assert_ok(open_into(&m, at, at));
		assert_bytes(bytes_of(at, len), bytes_of(m.plain, len));
		assert_ok(aead_seal(m.cipher, m.key, m.nonce, bytes_of(m.ad, m.ad_len), bytes_of(at, len), at));
		assert_memory_equal(at, m.sealed, len + AEAD_TAG_BYTES);
		assert_ok(open_into(&m, m.sealed, at));
		assert_bytes(bytes_of(at, len), bytes_of(m.plain, len));
	}
	print_message("large messages went by %s\n", aead_is_wide(AEAD_AES_128, BYTES_MAX) ? "VAES" : "GnuTLS");
}

static void no_changed_bit_passes(void **state)
{
	static struct message m;
	static uint8_t room[sizeof(m.sealed)];
	struct rng_seeded rng;

	(void)state;
	rng_seed(&rng, 2);
	for (size_t i = 0; i < 2000; i++) {
		uint8_t *places[4];

		draw(&m, 1 + rng_below(&rng.rng, 4000), &rng.rng);
		places[0] = m.sealed + rng_below(&rng.rng, m.len);
		places[1] = m.sealed + m.len + rng_below(&rng.rng, AEAD_TAG_BYTES);
		places[2] = m.nonce + rng_below(&rng.rng, sizeof(m.nonce));
		places[3] = m.ad_len ? m.ad + rng_below(&rng.rng, m.ad_len) : m.key;
		*places[i % 4] ^= (uint8_t)(1U << rng_below(&rng.rng, 8));
		assert_err(open_into(&m, m.sealed, room), P2P_ERR_CRYPTO);
		assert_err(aead_open(m.cipher, m.key, m.nonce, BYTES_NONE, bytes_of(m.sealed, i % AEAD_TAG_BYTES), room), P2P_ERR_CRYPTO);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_length_is_sealed_and_opened_in_place_and_apart),
		cmocka_unit_test(no_changed_bit_passes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
