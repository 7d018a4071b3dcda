/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/keys/aead.h"

#include <gnutls/crypto.h>
#include <sodium.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/keys/libraries.h"

_Static_assert(crypto_aead_chacha20poly1305_ietf_ABYTES == AEAD_TAG_BYTES, "tag size");
_Static_assert(crypto_aead_chacha20poly1305_ietf_KEYBYTES == AEAD_KEY_BYTES_MAX, "key size");
_Static_assert(crypto_aead_chacha20poly1305_ietf_NPUBBYTES == AEAD_NONCE_BYTES, "nonce size");

enum way { SEAL, OPEN };

size_t aead_key_bytes(enum aead cipher)
{
	return cipher == AEAD_AES_128 ? 16 : 32;
}

#if P2POS_IPSEC_MB
#include <intel-ipsec-mb.h>
#include <sys/platform/x86.h>

/* Below this little is gained, and a node that has nothing large to say never has the library's code in memory. */
#define WIDE_BYTES_MIN 1100

/* The library exports these, and its header has the types of their kin. Its manager, which would choose among all of them,
 * takes 3.4 MB of memory to do so. */
__typeof__(aes_gcm_pre_128_avx_gen4) aes_gcm_pre_128_vaes_avx512, aes_gcm_pre_256_vaes_avx512;
__typeof__(aes_gcm_enc_128_avx_gen4) aes_gcm_enc_128_vaes_avx512, aes_gcm_enc_256_vaes_avx512;
__typeof__(aes_gcm_dec_128_avx_gen4) aes_gcm_dec_128_vaes_avx512, aes_gcm_dec_256_vaes_avx512;

/* The compiler is asked for AVX512VL: glibc 2.36 shifts an int by 31 for it. Clang 14 does not know VAES. */
bool aead_is_wide(enum aead cipher, size_t len)
{
	return cipher != AEAD_CHACHA20 && len >= WIDE_BYTES_MIN && CPU_FEATURE_ACTIVE(VAES) && CPU_FEATURE_ACTIVE(VPCLMULQDQ) &&
	       CPU_FEATURE_ACTIVE(AVX512F) && __builtin_cpu_supports("avx512vl") && CPU_FEATURE_ACTIVE(AVX512BW) &&
	       CPU_FEATURE_ACTIVE(AVX512DQ);
}

/* Either way it writes the tag that the sealed bytes should have. */
static void by_vaes(enum way way, enum aead cipher, const uint8_t *key, const uint8_t *nonce, struct bytes ad, struct bytes in,
	uint8_t *to, uint8_t *ret_tag)
{
	bool is_128 = cipher == AEAD_AES_128;
	__typeof__(aes_gcm_enc_128_avx_gen4) *seal = is_128 ? aes_gcm_enc_128_vaes_avx512 : aes_gcm_enc_256_vaes_avx512;
	__typeof__(aes_gcm_dec_128_avx_gen4) *open = is_128 ? aes_gcm_dec_128_vaes_avx512 : aes_gcm_dec_256_vaes_avx512;
	_Alignas(64) struct gcm_key_data prepared;
	struct gcm_context_data context;

	(is_128 ? aes_gcm_pre_128_vaes_avx512 : aes_gcm_pre_256_vaes_avx512)(key, &prepared);
	(way == SEAL ? seal : open)(&prepared, &context, to, in.at, in.len, nonce, ad.at, ad.len, ret_tag, AEAD_TAG_BYTES);
	mem_wipe(&prepared, sizeof(prepared));
	mem_wipe(&context, sizeof(context));
}
#else
bool aead_is_wide(enum aead cipher, size_t len)
{
	(void)cipher;
	(void)len;
	return false;
}
#endif

static int by_gnutls(
	enum way way, enum aead cipher, const uint8_t *key, const uint8_t *nonce, struct bytes ad, struct bytes in, uint8_t *to)
{
	gnutls_datum_t raw = {(unsigned char *)key, (unsigned)aead_key_bytes(cipher)}; /* only read */
	gnutls_aead_cipher_hd_t prepared;
	size_t room = way == SEAL ? in.len + AEAD_TAG_BYTES : in.len;
	int code;

	if (gnutls_aead_cipher_init(&prepared, cipher == AEAD_AES_128 ? GNUTLS_CIPHER_AES_128_GCM : GNUTLS_CIPHER_AES_256_GCM, &raw) < 0)
		return P2P_ERR_CRYPTO;
	code = (way == SEAL ? gnutls_aead_cipher_encrypt : gnutls_aead_cipher_decrypt)(
		prepared, nonce, AEAD_NONCE_BYTES, ad.at, ad.len, AEAD_TAG_BYTES, in.at, in.len, to, &room);
	gnutls_aead_cipher_deinit(prepared);
	return code < 0 ? P2P_ERR_CRYPTO : 0;
}

int aead_seal(enum aead cipher, const uint8_t *key, const uint8_t nonce[AEAD_NONCE_BYTES], struct bytes ad, struct bytes plain,
	uint8_t *to)
{
	if (cipher == AEAD_CHACHA20) {
		(void)crypto_aead_chacha20poly1305_ietf_encrypt(to, NULL, plain.at, plain.len, ad.at, ad.len, NULL, nonce, key);
		return 0;
	}
#if P2POS_IPSEC_MB
	if (aead_is_wide(cipher, plain.len)) {
		by_vaes(SEAL, cipher, key, nonce, ad, plain, to, to + plain.len);
		return 0;
	}
#endif
	return by_gnutls(SEAL, cipher, key, nonce, ad, plain, to);
}

int aead_open(enum aead cipher, const uint8_t *key, const uint8_t nonce[AEAD_NONCE_BYTES], struct bytes ad, struct bytes sealed,
	uint8_t *to)
{
	if (sealed.len < AEAD_TAG_BYTES)
		return P2P_ERR_CRYPTO;
	if (cipher == AEAD_CHACHA20)
		return crypto_aead_chacha20poly1305_ietf_decrypt(to, NULL, NULL, sealed.at, sealed.len, ad.at, ad.len, nonce, key)
			       ? P2P_ERR_CRYPTO
			       : 0;
#if P2POS_IPSEC_MB
	if (aead_is_wide(cipher, sealed.len - AEAD_TAG_BYTES)) {
		struct bytes content = bytes_head(sealed, sealed.len - AEAD_TAG_BYTES);
		uint8_t tag[AEAD_TAG_BYTES];

		by_vaes(OPEN, cipher, key, nonce, ad, content, to, tag);
		return crypto_verify_16(tag, sealed.at + content.len) ? P2P_ERR_CRYPTO : 0;
	}
#endif
	return by_gnutls(OPEN, cipher, key, nonce, ad, sealed, to);
}
