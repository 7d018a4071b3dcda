/* SPDX-License-Identifier: Apache-2.0 */
/* passphrase_box.h: encrypts a secret with a passphrase, as in version 2 of the admin bundle (p2pos.md section 10).
 *
 * The result is the base64 members "salt", "nonce" and "sealed" of a JSON object. Argon2id derives the key from the
 * passphrase and the salt, and XChaCha20-Poly1305 seals the text. Each derivation, and therefore each guess by an
 * attacker, takes 64 MiB and about 0.2 s of CPU time. */
#ifndef P2POS_P2POS_PASSPHRASE_BOX_H
#define P2POS_P2POS_PASSPHRASE_BOX_H

#include "proto/base/buf.h"
#include "proto/base/rng.h"
#include "proto/keys/key.h"
#include "proto/p2pos/json.h"

#define PASSPHRASE_MIN    8    /* characters; a shorter passphrase cannot be used to encrypt */
#define PASSPHRASE_MAX    1024 /* bytes */
#define LOCKED_BYTES_MAX  4096 /* a longer plaintext is refused */
#define LOCKED_SALT_SIZE  16
#define LOCKED_NONCE_SIZE 24

/* A parsed secret that is still encrypted. */
struct locked {
	uint8_t salt[LOCKED_SALT_SIZE];
	uint8_t nonce[LOCKED_NONCE_SIZE];
	uint8_t box[LOCKED_BYTES_MAX + 16];
	size_t box_len;
};

/* Returns whether the passphrase may be used to encrypt. One that exceeds PASSPHRASE_MAX cannot decrypt either. */
bool passphrase_is_strong(struct bytes passphrase);

/* Appends `"salt":…,"nonce":…,"sealed":…`. Returns P2P_ERR_INVALID for a weak passphrase, P2P_ERR_TOO_LARGE, or
 * P2P_ERR_FULL if there is not enough memory for Argon2id. */
int locked_put(struct buf *json, struct bytes text, struct bytes passphrase, struct rng *rng);

/* Checks only the format. Returns 0 or P2P_ERR_INVALID. */
int locked_from_json(const json_t *o, struct locked *ret);

/* Appends the plaintext to `ret_text`, which should be a BUF_SECRET buffer. P2P_ERR_CRYPTO means a wrong passphrase or
 * modified data; the two cannot be distinguished. P2P_ERR_FULL is as for locked_put(). */
int locked_open(const struct locked *s, struct bytes passphrase, struct buf *ret_text);

/* An encrypted key file is one line: {"encrypted_key":1,"public_key":…,"salt":…,"nonce":…,"sealed":…}. The plaintext is
 * the key in libp2p's protobuf form. The public key can be read without the passphrase, and is verified with it. */
struct locked_key {
	struct key_public public_key;
	struct locked secret;
};

/* Appends that line, with its newline. The errors are those of locked_put(). */
int locked_key_print(struct buf *out, const struct key_pair *key, struct bytes passphrase, struct rng *rng);
/* Checks only the format. Returns 0 or P2P_ERR_INVALID. */
int locked_key_parse(struct bytes text, struct locked_key *ret);
/* The errors are those of locked_open(). */
int locked_key_open(const struct locked_key *k, struct bytes passphrase, struct key_pair *ret);

#endif
