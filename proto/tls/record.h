/* SPDX-License-Identifier: Apache-2.0 */
/* record.h: one direction of TLS 1.3 once the handshake is over (RFC 8446 sections 5.2 to 5.5, 7.2 and 7.3).
 *
 * GnuTLS would copy each record twice and keep 11 KB for it. What is left to do by then is small: a record is sealed where it
 * stands, under a key that follows from the handshake's secret and a nonce that counts. */
#ifndef P2POS_TLS_RECORD_H
#define P2POS_TLS_RECORD_H

#include "proto/keys/aead.h"

#define TLS_HEADER_BYTES     5
#define TLS_TAG_BYTES        AEAD_TAG_BYTES
#define TLS_BEHIND_BYTES     (1 + TLS_TAG_BYTES) /* of a sealed record: what its content is, and the tag */
#define TLS_SECRET_BYTES_MAX 48
#define TLS_RECORDS_MAX      (UINT64_C(1) << 24) /* that we seal under one key; GCM bears 2^24.5 */

enum tls_type {
	TLS_CHANGE_CIPHER = 20, /* means nothing in TLS 1.3; sent to please middle boxes */
	TLS_ALERT = 21,
	TLS_HANDSHAKE = 22,
	TLS_APPLICATION = 23, /* also what everything that is sealed looks like */
};

struct tls_way {
	uint64_t count; /* of the records under this key */
	enum aead cipher;
	uint8_t secret_len; /* 32 or 48, which tells the hash; 0: there is none yet */
	uint8_t secret[TLS_SECRET_BYTES_MAX], key[AEAD_KEY_BYTES_MAX], iv[AEAD_NONCE_BYTES];
};

/* HKDF-Expand-Label without a context, by the hash that is as long as `secret`. P2P_ERR_CRYPTO, as all that follow. */
int tls_expand(struct bytes secret, const char *label, uint8_t *to, size_t len);

/* Its keys by a secret of the handshake; and those that follow them, behind a KeyUpdate. */
int tls_way_begin(struct tls_way *w, enum aead cipher, struct bytes secret);
int tls_way_renew(struct tls_way *w);

/* Makes a record of the `len` bytes at `record` + TLS_HEADER_BYTES, which have room for TLS_BEHIND_BYTES more. */
int tls_way_seal(struct tls_way *w, enum tls_type type, uint8_t *record, size_t len);

/* Opens a whole record into `to`: where its body stands, or apart from it. The type is the peer's word, and 0 where there is
 * nothing but padding. */
int tls_way_open(struct tls_way *w, struct bytes record, uint8_t *to, uint8_t *ret_type, size_t *ret_len);

#endif
