/* SPDX-License-Identifier: Apache-2.0 */
/* ngtcp2's GnuTLS helper encrypts and decrypts all packets. These wrappers only show the plaintext to seen.c,
 * because ngtcp2 has no callback for the frames that the limits of R-42 count.
 *
 * The encrypt and decrypt callbacks receive no user data. Their only per-connection argument is the AEAD descriptor,
 * whose `native_handle` is opaque to ngtcp2 itself. After the handshake we store the connection there, and hand the
 * original value back to the helper on every call. The original is a GnuTLS cipher number, which is smaller than any
 * address. */
#include <assert.h>

#include "proto/base/mem.h"
#include "proto/quic/conn.h"

#define CIPHERS_MAX     4096 /* GnuTLS's cipher numbers are far below this */
#define KEY_BYTES_MAX   32
#define LABEL_BYTES_MAX 16

static struct quic_conn *conn_of(const ngtcp2_crypto_aead *aead)
{
	return (uintptr_t)aead->native_handle < CIPHERS_MAX ? NULL : aead->native_handle;
}

static ngtcp2_crypto_aead cipher_of(const ngtcp2_crypto_aead *aead)
{
	const struct quic_conn *q = conn_of(aead);
	ngtcp2_crypto_aead real = *aead;

	if (q)
		real.native_handle = q->cipher;
	return real;
}

void quic_keys_watch(struct quic_conn *q)
{
	ngtcp2_crypto_ctx ctx = *ngtcp2_conn_get_crypto_ctx(q->wire);

	assert(!q->cipher); /* a second call would save our own pointer */
	q->cipher = ctx.aead.native_handle;
	ctx.aead.native_handle = q;
	ngtcp2_conn_set_crypto_ctx(q->wire, &ctx);
}

int quic_on_encrypt(uint8_t *to, const ngtcp2_crypto_aead *aead, const ngtcp2_crypto_aead_ctx *key,
	const uint8_t *plain, size_t plain_len, const uint8_t *nonce, size_t nonce_len,
	const uint8_t *head, size_t head_len)
{
	ngtcp2_crypto_aead real = cipher_of(aead);
	struct quic_conn *q = conn_of(aead);

	/* Inspect first: the ciphertext overwrites the plaintext. */
	if (q)
		quic_seen_out(q, bytes_of(head, head_len), bytes_of(plain, plain_len));
	return ngtcp2_crypto_encrypt_cb(to, &real, key, plain, plain_len, nonce, nonce_len, head, head_len);
}

int quic_on_decrypt(uint8_t *to, const ngtcp2_crypto_aead *aead, const ngtcp2_crypto_aead_ctx *key,
	const uint8_t *sealed, size_t sealed_len, const uint8_t *nonce, size_t nonce_len,
	const uint8_t *head, size_t head_len)
{
	ngtcp2_crypto_aead real = cipher_of(aead);
	struct quic_conn *q = conn_of(aead);
	int failed = ngtcp2_crypto_decrypt_cb(to, &real, key, sealed, sealed_len, nonce, nonce_len, head, head_len);

	if (!q)
		return failed;
	if (failed) {
		q->ep->stats.undecryptable++;
		return failed;
	}
	assert(sealed_len >= real.max_overhead);
	return quic_seen_in(q, bytes_of(head, head_len), bytes_of(to, sealed_len - real.max_overhead));
}

/* ---- Key updates (RFC 9001 section 6.1) ----
 *
 * The helper's callback reads the descriptor from the connection, where the original cannot be restored after the
 * handshake. The next keys are therefore derived here, with the helper's HKDF. */

/* HKDF-Expand-Label with an empty context (RFC 8446 section 7.1). Returns 0 or -1. */
static int expand_label(const ngtcp2_crypto_md *md, struct bytes secret, struct bytes label, uint8_t *to, size_t len)
{
	uint8_t info[4 + LABEL_BYTES_MAX] = {0, (uint8_t)len, (uint8_t)label.len};

	assert(len <= UINT8_MAX && label.len <= LABEL_BYTES_MAX);
	memcpy(info + 3, label.at, label.len);
	return ngtcp2_crypto_hkdf_expand(to, len, md, secret.at, secret.len, info, 4 + label.len);
}

/* Derives the secret that follows `now`, and its IV and key. Returns false on failure. */
static bool derive_next(const ngtcp2_crypto_ctx *ctx, struct bytes now, bool is_tx, uint8_t *ret_secret,
	uint8_t *ret_iv, ngtcp2_crypto_aead_ctx *ret_key)
{
	ngtcp2_crypto_aead real = cipher_of(&ctx->aead);
	size_t key_len = ngtcp2_crypto_aead_keylen(&real), iv_len = ngtcp2_crypto_packet_protection_ivlen(&real);
	struct bytes next = bytes_of(ret_secret, now.len);
	uint8_t key[KEY_BYTES_MAX];
	bool failed;

	assert(key_len <= sizeof(key));
	failed = expand_label(&ctx->md, now, BYTES_LIT("tls13 quic ku"), ret_secret, now.len) ||
		 expand_label(&ctx->md, next, BYTES_LIT("tls13 quic key"), key, key_len) ||
		 expand_label(&ctx->md, next, BYTES_LIT("tls13 quic iv"), ret_iv, iv_len) ||
		 (is_tx ? ngtcp2_crypto_aead_ctx_encrypt_init : ngtcp2_crypto_aead_ctx_decrypt_init)(
			 ret_key, &real, key, iv_len);
	mem_wipe(key, sizeof(key));
	return !failed;
}

int quic_on_update_key(ngtcp2_conn *wire, uint8_t *rx_secret, uint8_t *tx_secret,
	ngtcp2_crypto_aead_ctx *rx_key, uint8_t *rx_iv, ngtcp2_crypto_aead_ctx *tx_key,
	uint8_t *tx_iv, const uint8_t *rx_now, const uint8_t *tx_now, size_t len, void *arg)
{
	const ngtcp2_crypto_ctx *ctx = ngtcp2_conn_get_crypto_ctx(wire);

	(void)arg;
	if (!derive_next(ctx, bytes_of(rx_now, len), false, rx_secret, rx_iv, rx_key))
		return NGTCP2_ERR_CALLBACK_FAILURE;
	if (derive_next(ctx, bytes_of(tx_now, len), true, tx_secret, tx_iv, tx_key))
		return 0;
	ngtcp2_crypto_aead_ctx_free(rx_key);
	rx_key->native_handle = NULL;
	return NGTCP2_ERR_CALLBACK_FAILURE;
}
