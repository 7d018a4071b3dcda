/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/autotls/jws.h"

#include <sodium.h>

#include "proto/multi/multibase.h"
#include "proto/p2pos/json.h"

#define KEY_BYTES_MAX 256

static int put_coordinate(struct buf *out, const char *name, const uint8_t at[32])
{
	int err = buf_printf(out, ",\"%s\":\"", name);

	if (!err)
		err = multibase_encode_bare(MULTIBASE_BASE64URL, bytes_of(at, 32), out);
	return err ? err : buf_put_str(out, "\"");
}

/* Writes the canonical JWK, with sorted members and no white space, because the thumbprint hashes this text. */
static int put_key(struct buf *out, const struct es256 *key)
{
	uint8_t x[32], y[32];
	int err = es256_point(key, x, y);

	if (!err)
		err = buf_put_str(out, "{\"crv\":\"P-256\",\"kty\":\"EC\"");
	if (!err)
		err = put_coordinate(out, "x", x);
	if (!err)
		err = put_coordinate(out, "y", y);
	return err ? err : buf_put_str(out, "}");
}

static void hash(struct bytes what, char ret[JWS_HASH_SIZE])
{
	struct buf text = BUF_INIT;
	uint8_t h[crypto_hash_sha256_BYTES];

	crypto_hash_sha256(h, what.at, what.len);
	/* Cannot fail: no size limit. */
	(void)multibase_encode_bare(MULTIBASE_BASE64URL, bytes_of(h, sizeof(h)), &text);
	memcpy(ret, text.data, JWS_HASH_SIZE - 1);
	ret[JWS_HASH_SIZE - 1] = '\0';
	buf_deinit(&text);
}

int jws_thumbprint(const struct es256 *key, char ret[JWS_HASH_SIZE])
{
	struct buf text = BUF_WITH_MAX(KEY_BYTES_MAX);
	int err = put_key(&text, key);

	if (!err)
		hash(buf_bytes(&text), ret);
	buf_deinit(&text);
	return err;
}

void jws_dns01(struct bytes token, const char *thumbprint, char ret[JWS_HASH_SIZE])
{
	struct buf text = BUF_INIT;

	(void)buf_put(&text, token);
	(void)buf_printf(&text, ".%s", thumbprint);
	hash(buf_bytes(&text), ret);
	buf_deinit(&text);
}

static int put_header(struct buf *out, const struct jws *j)
{
	int err = buf_put_str(out, j->kid ? "{\"alg\":\"ES256\",\"kid\":" : "{\"alg\":\"ES256\",\"jwk\":");

	if (!err)
		err = j->kid ? message_put_string(out, bytes_str(j->kid)) : put_key(out, j->key);
	if (!err)
		err = buf_put_str(out, ",\"nonce\":");
	if (!err)
		err = message_put_string(out, bytes_str(j->nonce));
	if (!err)
		err = buf_put_str(out, ",\"url\":");
	if (!err)
		err = message_put_string(out, bytes_str(j->url));
	return err ? err : buf_put_str(out, "}");
}

/* Appends the signing input, "HEADER.PAYLOAD". */
static int put_signed(struct buf *out, const struct jws *j, struct bytes payload)
{
	struct buf header = BUF_WITH_MAX(out->max);
	int err = put_header(&header, j);

	if (!err)
		err = multibase_encode_bare(MULTIBASE_BASE64URL, buf_bytes(&header), out);
	if (!err)
		err = buf_put_str(out, ".");
	if (!err && payload.len)
		err = multibase_encode_bare(MULTIBASE_BASE64URL, payload, out);
	buf_deinit(&header);
	return err;
}

int jws_sign(const struct jws *j, struct bytes payload, struct buf *out)
{
	struct buf text = BUF_WITH_MAX(out->max);
	uint8_t sig[ES256_SIGNATURE_BYTES];
	const uint8_t *dot;
	size_t len;
	int err = put_signed(&text, j, payload);

	if (!err)
		err = es256_sign(j->key, buf_bytes(&text), sig);
	if (!err) {
		dot = memchr(text.data, '.', text.len);
		len = (size_t)(dot - text.data);
		err = buf_printf(out, "{\"protected\":\"%.*s\",\"payload\":\"%.*s\",\"signature\":\"", (int)len,
			(const char *)text.data, (int)(text.len - len - 1), (const char *)dot + 1);
	}
	if (!err)
		err = multibase_encode_bare(MULTIBASE_BASE64URL, bytes_of(sig, sizeof(sig)), out);
	if (!err)
		err = buf_put_str(out, "\"}");
	buf_deinit(&text);
	return err;
}
