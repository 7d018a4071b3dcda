/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/record.h"

#include <assert.h>
#include <gnutls/crypto.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

#define LABEL_BYTES_MAX 16

int tls_expand(struct bytes secret, const char *label, uint8_t *to, size_t len)
{
	uint8_t text[10 + LABEL_BYTES_MAX] = {(uint8_t)(len >> 8), (uint8_t)len, 0, 't', 'l', 's', '1', '3', ' '};
	struct bytes name = bytes_str(label);
	gnutls_datum_t key = {(unsigned char *)secret.at, (unsigned)secret.len}; /* only read */
	gnutls_datum_t info = {text, (unsigned)(10 + name.len)};

	assert(name.len <= LABEL_BYTES_MAX);
	text[2] = (uint8_t)(6 + name.len);
	memcpy(text + 9, name.at, name.len);
	return gnutls_hkdf_expand(secret.len == 48 ? GNUTLS_MAC_SHA384 : GNUTLS_MAC_SHA256, &key, &info, to, len) < 0 ? P2P_ERR_CRYPTO : 0;
}

int tls_way_begin(struct tls_way *w, enum aead cipher, struct bytes secret)
{
	int err;

	if (secret.len != 32 && secret.len != 48)
		return P2P_ERR_CRYPTO;
	*w = (struct tls_way){.cipher = cipher, .secret_len = (uint8_t)secret.len};
	memcpy(w->secret, secret.at, secret.len);
	err = tls_expand(secret, "key", w->key, aead_key_bytes(cipher));
	return err ? err : tls_expand(secret, "iv", w->iv, sizeof(w->iv));
}

int tls_way_renew(struct tls_way *w)
{
	uint8_t next[TLS_SECRET_BYTES_MAX];
	int err = tls_expand(bytes_of(w->secret, w->secret_len), "traffic upd", next, w->secret_len);

	if (!err)
		err = tls_way_begin(w, w->cipher, bytes_of(next, w->secret_len));
	mem_wipe(next, sizeof(next));
	return err;
}

/* Each is used once, whatever becomes of its record. */
static void next_nonce(struct tls_way *w, uint8_t ret[AEAD_NONCE_BYTES])
{
	assert(w->secret_len);
	memcpy(ret, w->iv, AEAD_NONCE_BYTES);
	for (int i = 0; i < 8; i++)
		ret[AEAD_NONCE_BYTES - 1 - i] ^= (uint8_t)(w->count >> (8 * i));
	w->count++;
}

int tls_way_seal(struct tls_way *w, enum tls_type type, uint8_t *record, size_t len)
{
	const uint8_t header[TLS_HEADER_BYTES] = {
		TLS_APPLICATION, 3, 3, (uint8_t)((len + TLS_BEHIND_BYTES) >> 8), (uint8_t)(len + TLS_BEHIND_BYTES)};
	uint8_t *body = record + TLS_HEADER_BYTES, nonce[AEAD_NONCE_BYTES];

	memcpy(record, header, sizeof(header));
	body[len] = (uint8_t)type;
	next_nonce(w, nonce);
	return aead_seal(w->cipher, w->key, nonce, bytes_of(header, sizeof(header)), bytes_of(body, len + 1), body);
}

int tls_way_open(struct tls_way *w, struct bytes record, uint8_t *to, uint8_t *ret_type, size_t *ret_len)
{
	struct bytes body = bytes_from(record, TLS_HEADER_BYTES);
	uint8_t nonce[AEAD_NONCE_BYTES];
	size_t len;

	next_nonce(w, nonce);
	if (aead_open(w->cipher, w->key, nonce, bytes_head(record, TLS_HEADER_BYTES), body, to))
		return P2P_ERR_CRYPTO;
	for (len = body.len - TLS_TAG_BYTES; len > 0 && to[len - 1] == 0;)
		len--;
	*ret_type = len ? to[len - 1] : 0;
	*ret_len = len ? len - 1 : 0;
	return 0;
}
