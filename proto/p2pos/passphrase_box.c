/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/passphrase_box.h"

#include <sodium.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

/* The cost parameters are fixed by the bundle version, so a crafted bundle cannot exhaust memory. */
#define PASSES       3
#define MEMORY_BYTES (64 * 1024 * 1024)
#define KEY_SIZE     crypto_aead_xchacha20poly1305_ietf_KEYBYTES
#define TAG_SIZE     crypto_aead_xchacha20poly1305_ietf_ABYTES
#define KEY_VERSION  1
#define BOX_TEXT_MAX ((LOCKED_BYTES_MAX + TAG_SIZE + 2) / 3 * 4)

_Static_assert(LOCKED_SALT_SIZE == crypto_pwhash_argon2id_SALTBYTES, "the salt of Argon2id");
_Static_assert(LOCKED_NONCE_SIZE == crypto_aead_xchacha20poly1305_ietf_NPUBBYTES, "the nonce of XChaCha20");

bool passphrase_is_strong(struct bytes passphrase)
{
	return unicode_count(passphrase) >= PASSPHRASE_MIN && passphrase.len <= PASSPHRASE_MAX;
}

/* Fails only if memory is exhausted. */
static int make_key(struct bytes passphrase, const uint8_t *salt, uint8_t *ret_key)
{
	return crypto_pwhash_argon2id(ret_key, KEY_SIZE, (const char *)passphrase.at, passphrase.len, salt, PASSES,
		       MEMORY_BYTES, crypto_pwhash_argon2id_ALG_ARGON2ID13)
		       ? P2P_ERR_FULL
		       : 0;
}

static int put_field(struct buf *json, const char *name, struct bytes value)
{
	return buf_printf(json, "\"%s\":\"", name) || text_base64(json, value) || buf_put_u8(json, '"')
		       ? P2P_ERR_TOO_LARGE
		       : 0;
}

int locked_put(struct buf *json, struct bytes text, struct bytes passphrase, struct rng *rng)
{
	struct locked s;
	uint8_t key[KEY_SIZE];

	if (!passphrase_is_strong(passphrase))
		return P2P_ERR_INVALID;
	if (text.len > LOCKED_BYTES_MAX)
		return P2P_ERR_TOO_LARGE;
	rng_fill(rng, s.salt, sizeof(s.salt));
	rng_fill(rng, s.nonce, sizeof(s.nonce));
	if (make_key(passphrase, s.salt, key))
		return P2P_ERR_FULL;
	/* Cannot fail. */
	(void)crypto_aead_xchacha20poly1305_ietf_encrypt(s.box, NULL, text.at, text.len, NULL, 0, NULL, s.nonce, key);
	mem_wipe(key, sizeof(key));
	return put_field(json, "salt", bytes_of(s.salt, sizeof(s.salt))) || buf_put_u8(json, ',') ||
			       put_field(json, "nonce", bytes_of(s.nonce, sizeof(s.nonce))) || buf_put_u8(json, ',') ||
			       put_field(json, "sealed", bytes_of(s.box, text.len + TAG_SIZE))
		       ? P2P_ERR_TOO_LARGE
		       : 0;
}

/* Decodes a base64 field of `min` to `max` bytes. */
static int read_field(const json_t *o, const char *name, size_t min, size_t max, uint8_t *to, size_t *ret_len)
{
	struct buf value = BUF_WITH_MAX(max);
	struct bytes text;
	int err = message_text(o, name, BOX_TEXT_MAX, &text) || text_unbase64(&value, text) || value.len < min
			  ? P2P_ERR_INVALID
			  : 0;

	if (!err) {
		memcpy(to, value.data, value.len);
		*ret_len = value.len;
	}
	buf_deinit(&value);
	return err;
}

int locked_from_json(const json_t *o, struct locked *ret)
{
	size_t len;

	return read_field(o, "salt", sizeof(ret->salt), sizeof(ret->salt), ret->salt, &len) ||
			       read_field(o, "nonce", sizeof(ret->nonce), sizeof(ret->nonce), ret->nonce, &len) ||
			       read_field(o, "sealed", TAG_SIZE, sizeof(ret->box), ret->box, &ret->box_len)
		       ? P2P_ERR_INVALID
		       : 0;
}

int locked_open(const struct locked *s, struct bytes passphrase, struct buf *ret_text)
{
	size_t start = ret_text->len, len = s->box_len - TAG_SIZE;
	uint8_t key[KEY_SIZE], *to;
	int err;

	if (passphrase.len > PASSPHRASE_MAX)
		return P2P_ERR_CRYPTO;
	if (make_key(passphrase, s->salt, key))
		return P2P_ERR_FULL;
	to = buf_grow(ret_text, len);
	err = !to ||
	      crypto_aead_xchacha20poly1305_ietf_decrypt(to, NULL, NULL, s->box, s->box_len, NULL, 0, s->nonce, key);
	mem_wipe(key, sizeof(key));
	if (to && err)
		buf_truncate(ret_text, start);
	return err ? P2P_ERR_CRYPTO : 0;
}

int locked_key_print(struct buf *out, const struct key_pair *key, struct bytes passphrase, struct rng *rng)
{
	uint8_t plain[KEY_PRIVATE_PB_BYTES];
	char text[KEY_TEXT_SIZE];
	struct key_public public_key;
	int err;

	key_public_of(key, &public_key);
	key_private_pb(key, plain);
	err = buf_printf(
		out, "{\"encrypted_key\":%d,\"public_key\":\"%s\",", KEY_VERSION, key_public_text(&public_key, text));
	if (!err)
		err = locked_put(out, bytes_of(plain, sizeof(plain)), passphrase, rng);
	mem_wipe(plain, sizeof(plain));
	return err ? err : buf_put_str(out, "}\n");
}

int locked_key_parse(struct bytes text, struct locked_key *ret)
{
	/* A plain key must not reach the parser, which does not wipe its memory. */
	json_t *o = bytes_starts(text, BYTES_LIT("{"))
			    ? json_loadb((const char *)text.at, text.len, JSON_REJECT_DUPLICATES, NULL)
			    : NULL;
	struct bytes public_key;
	bool is_valid = json_integer_value(json_object_get(o, "encrypted_key")) == KEY_VERSION &&
			message_text(o, "public_key", JSON_TEXT_MAX, &public_key) == 0 &&
			key_public_parse_text(public_key, &ret->public_key) == 0 &&
			locked_from_json(o, &ret->secret) == 0;

	json_decref(o);
	return is_valid ? 0 : P2P_ERR_INVALID;
}

int locked_key_open(const struct locked_key *k, struct bytes passphrase, struct key_pair *ret)
{
	struct buf plain = BUF_SECRET(LOCKED_BYTES_MAX);
	struct key_public public_key;
	struct key_pair key = {0};
	int err = locked_open(&k->secret, passphrase, &plain);

	if (!err && key_private_parse(buf_bytes(&plain), &key))
		err = P2P_ERR_CRYPTO;
	key_public_of(&key, &public_key);
	if (!err && !key_public_eq(&public_key, &k->public_key))
		err = P2P_ERR_CRYPTO;
	if (!err)
		*ret = key;
	key_pair_deinit(&key);
	buf_deinit(&plain);
	return err;
}
