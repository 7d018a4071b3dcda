/* SPDX-License-Identifier: Apache-2.0 */
/* aead.h: the ciphers that seal what connections say, each by the library that is quickest at it.
 *
 *   ChaCha20-Poly1305   libsodium
 *   AES-GCM             GnuTLS; where the processor has AES for 512 bits at a time (VAES), and the program was built with
 *                       Intel's IPsec-MB, that one for all but short messages: it takes a third of the time
 *
 * A key is prepared within 0.3 µs, so that is done for each message: a connection keeps its 32 bytes, not the kilobyte that
 * they grow to. */
#ifndef P2POS_KEYS_AEAD_H
#define P2POS_KEYS_AEAD_H

#include <stdbool.h>

#include "proto/base/bytes.h"

#define AEAD_KEY_BYTES_MAX 32
#define AEAD_NONCE_BYTES   12
#define AEAD_TAG_BYTES     16

enum aead { AEAD_CHACHA20, AEAD_AES_128, AEAD_AES_256 };

size_t aead_key_bytes(enum aead cipher);

/* Would a message of `len` bytes be sealed by VAES? */
bool aead_is_wide(enum aead cipher, size_t len);

/* Writes `plain` sealed, and the tag behind it, at `to`: where it stands, or apart from it. P2P_ERR_CRYPTO when there is no
 * memory. */
int aead_seal(enum aead cipher, const uint8_t *key, const uint8_t nonce[AEAD_NONCE_BYTES], struct bytes ad, struct bytes plain,
	uint8_t *to);

/* Opens `sealed`, content and tag, into `to`, likewise. P2P_ERR_CRYPTO when it is not authentic; `to` is undefined then. */
int aead_open(enum aead cipher, const uint8_t *key, const uint8_t nonce[AEAD_NONCE_BYTES], struct bytes ad, struct bytes sealed,
	uint8_t *to);

#endif
