/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/keys/openssh.h"

#include <sodium.h>

#include "proto/base/cursor.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define KEY_TYPE   "ssh-ed25519"
#define BLOB_BYTES 51 /* the type and the key, each with its length */
/* The base64 of "openssh-key-v1" and the cipher name "none", with which every unencrypted private key starts. */
#define UNENCRYPTED_START "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU"

enum { AGENT_FAILURE = 5, AGENT_LIST = 11, AGENT_LIST_RESPONSE = 12, AGENT_SIGN = 13, AGENT_SIGN_RESPONSE = 14 };

static struct bytes read_string(struct cursor *c)
{
	return cursor_take(c, cursor_u32be(c));
}

static void put_string(struct buf *out, struct bytes value)
{
	(void)buf_put_u32be(out, (uint32_t)value.len);
	(void)buf_put(out, value);
}

static void put_blob(struct buf *out, const struct key_public *key)
{
	put_string(out, BYTES_LIT(KEY_TYPE));
	put_string(out, bytes_of(key->at, sizeof(key->at)));
}

/* A key and a signature have the same layout: the type, and then a value of a fixed size. */
static bool parse_blob(struct bytes blob, uint8_t *ret, size_t size)
{
	struct cursor c = cursor_of(blob);
	struct bytes type = read_string(&c);
	struct bytes value = read_string(&c);

	if (!bytes_eq(type, BYTES_LIT(KEY_TYPE)) || value.len != size || !cursor_at_end(&c))
		return false;
	memcpy(ret, value.at, size);
	return true;
}

/* ---- key files ---- */

static bool contains(struct bytes text, const char *part)
{
	for (; text.len; text = bytes_from(text, 1))
		if (bytes_starts(text, bytes_str(part)))
			return true;
	return false;
}

/* Removes the text up to either separator from `rest`, and returns it. */
static struct bytes split_off(struct bytes *rest, uint8_t separator, uint8_t other)
{
	struct bytes all = text_trim(*rest);
	size_t len = 0;

	while (len < all.len && all.at[len] != separator && all.at[len] != other)
		len++;
	*rest = bytes_from(all, len);
	return bytes_head(all, len);
}

static struct bytes read_line(struct bytes *rest)
{
	struct bytes line;

	do
		line = split_off(rest, '\n', '\r');
	while (bytes_starts(line, BYTES_LIT("#")));
	return line;
}

static enum openssh_key classify_type(struct bytes type)
{
	if (bytes_eq(type, BYTES_LIT(KEY_TYPE)))
		return OPENSSH_ED25519;
	if (contains(type, "-cert-v01@openssh.com"))
		return OPENSSH_CERTIFICATE;
	if (bytes_starts(type, BYTES_LIT("sk-")))
		return OPENSSH_SECURITY_KEY;
	if (bytes_starts(type, BYTES_LIT("ecdsa-")))
		return OPENSSH_ECDSA;
	if (bytes_eq(type, BYTES_LIT("ssh-rsa")))
		return OPENSSH_RSA;
	if (bytes_eq(type, BYTES_LIT("ssh-dss")))
		return OPENSSH_DSA;
	return contains(type, KEY_TYPE) ? OPENSSH_DAMAGED : OPENSSH_UNKNOWN;
}

enum openssh_key openssh_parse_key(struct bytes text, struct key_public *ret)
{
	struct bytes line = read_line(&text);
	struct buf blob = BUF_INIT;
	struct key_public key;
	enum openssh_key kind;
	bool is_valid;

	if (bytes_starts(line, BYTES_LIT("-----BEGIN OPENSSH PRIVATE KEY")))
		return contains(text, UNENCRYPTED_START) ? OPENSSH_PRIVATE : OPENSSH_ENCRYPTED;
	if (bytes_starts(line, BYTES_LIT("-----BEGIN ENCRYPTED PRIVATE KEY")))
		return OPENSSH_ENCRYPTED;
	if (bytes_starts(line, BYTES_LIT("-----BEGIN RSA ")))
		return OPENSSH_RSA;
	if (bytes_starts(line, BYTES_LIT("---- BEGIN SSH2 PUBLIC KEY")))
		return OPENSSH_RFC4716;
	kind = classify_type(split_off(&line, ' ', '\t'));
	if (kind != OPENSSH_ED25519)
		return kind;
	is_valid = text_unbase64(&blob, split_off(&line, ' ', '\t')) == 0 &&
		   parse_blob(buf_bytes(&blob), key.at, sizeof(key.at));
	buf_deinit(&blob);
	if (!is_valid)
		return OPENSSH_DAMAGED;
	/* The format has no checksum, but most mistyped keys fail this test. */
	if (!crypto_core_ed25519_is_valid_point(key.at))
		return OPENSSH_DAMAGED;
	if (read_line(&text).len)
		return OPENSSH_SEVERAL;
	*ret = key;
	return OPENSSH_ED25519;
}

void openssh_encode_key(struct buf *out, const struct key_public *key)
{
	struct buf blob = BUF_INIT;

	put_blob(&blob, key);
	(void)buf_put_str(out, KEY_TYPE " ");
	(void)text_base64(out, buf_bytes(&blob));
	buf_deinit(&blob);
}

void openssh_encode_fingerprint(struct buf *out, const struct key_public *key)
{
	uint8_t hash[crypto_hash_sha256_BYTES];
	struct buf blob = BUF_INIT;

	put_blob(&blob, key);
	crypto_hash_sha256(hash, blob.data, blob.len);
	(void)buf_put_str(out, "SHA256:");
	(void)text_base64(out, bytes_of(hash, sizeof(hash)));
	buf_truncate(out, out->len - 1); /* OpenSSH omits the padding */
	buf_deinit(&blob);
}

/* ---- the agent ---- */

static int expect_response(struct cursor *c, uint8_t expected)
{
	uint8_t type = cursor_u8(c);

	if (type == expected)
		return 0;
	return type == AGENT_FAILURE ? P2P_ERR_REFUSED : P2P_ERR_INVALID;
}

void openssh_encode_list_request(struct buf *out)
{
	(void)buf_put_u32be(out, 1);
	(void)buf_put_u8(out, AGENT_LIST);
}

int openssh_find_listed_key(struct bytes response, const struct key_public *key)
{
	struct cursor c = cursor_of(response);
	struct key_public listed;
	int err = expect_response(&c, AGENT_LIST_RESPONSE);

	if (err)
		return err;
	for (uint32_t left = cursor_u32be(&c); left > 0 && !c.err; left--) {
		if (parse_blob(read_string(&c), listed.at, sizeof(listed.at)) &&
			memcmp(listed.at, key->at, sizeof(listed.at)) == 0)
			return 0;
		(void)read_string(&c); /* the comment */
	}
	return c.err ? P2P_ERR_INVALID : P2P_ERR_NOT_FOUND;
}

int openssh_encode_sign_request(struct buf *out, const struct key_public *key, struct bytes text)
{
	if (text.len > OPENSSH_AGENT_TEXT_MAX)
		return P2P_ERR_TOO_LARGE;
	(void)buf_put_u32be(out, (uint32_t)text.len + OPENSSH_AGENT_MESSAGE_MAX - OPENSSH_AGENT_TEXT_MAX);
	(void)buf_put_u8(out, AGENT_SIGN);
	(void)buf_put_u32be(out, BLOB_BYTES);
	put_blob(out, key);
	put_string(out, text);
	return buf_put_u32be(out, 0); /* no flags */
}

int openssh_parse_signature(struct bytes response, uint8_t ret_sig[KEY_SIGNATURE_BYTES])
{
	struct cursor c = cursor_of(response);
	int err = expect_response(&c, AGENT_SIGN_RESPONSE);

	if (err)
		return err;
	return parse_blob(read_string(&c), ret_sig, KEY_SIGNATURE_BYTES) ? 0 : P2P_ERR_INVALID;
}
