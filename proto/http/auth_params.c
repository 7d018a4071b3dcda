/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/auth_params.h"

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/multi/multibase.h"
#include "proto/multi/varint.h"

/* ---- signed text ---- */

struct part {
	const char *name;
	struct bytes value;
};

/* The caller passes the parts sorted by name. */
static void put_signed(struct buf *out, const struct part parts[3])
{
	(void)buf_put_str(out, AUTH_SCHEME);
	for (int i = 0; i < 3; i++) {
		(void)varint_put(out, strlen(parts[i].name) + 1 + parts[i].value.len);
		(void)buf_printf(out, "%s=", parts[i].name);
		(void)buf_put(out, parts[i].value);
	}
}

void auth_put_client_text(struct buf *out, struct bytes challenge, struct bytes host, const struct key_public *server)
{
	uint8_t key[KEY_PUBLIC_PB_BYTES];

	key_public_pb(server, key);
	put_signed(out, (const struct part[3]){{"challenge-client", challenge}, {"hostname", host},
				{"server-public-key", bytes_of(key, sizeof(key))}});
}

void auth_put_server_text(struct buf *out, struct bytes challenge, struct bytes host, const struct key_public *client)
{
	uint8_t key[KEY_PUBLIC_PB_BYTES];

	key_public_pb(client, key);
	put_signed(out, (const struct part[3]){{"challenge-server", challenge},
				{"client-public-key", bytes_of(key, sizeof(key))}, {"hostname", host}});
}

/* ---- encoding ---- */

int auth_put_param(struct buf *out, const char *name, const void *at, size_t len)
{
	int err = buf_printf(out, "%s=\"", name);

	if (!err)
		err = multibase_encode_bare(MULTIBASE_BASE64URL_PAD, bytes_of(at, len), out);
	return err ? err : buf_put_str(out, "\"");
}

int auth_put_key(struct buf *out, const struct key_pair *own)
{
	struct key_public public;
	uint8_t key[KEY_PUBLIC_PB_BYTES];

	key_public_of(own, &public);
	key_public_pb(&public, key);
	return auth_put_param(out, "public-key", key, sizeof(key));
}

void auth_make_challenge(struct rng *rng, char ret[AUTH_CHALLENGE_TEXT_SIZE])
{
	struct buf text = BUF_WITH_MAX(AUTH_CHALLENGE_TEXT_SIZE);
	uint8_t raw[AUTH_CHALLENGE_BYTES];

	rng_fill(rng, raw, sizeof(raw));
	(void)multibase_encode_bare(MULTIBASE_BASE64URL_PAD, bytes_of(raw, sizeof(raw)), &text); /* 44 characters */
	(void)text_copy(ret, AUTH_CHALLENGE_TEXT_SIZE, buf_bytes(&text));
	buf_deinit(&text);
}

/* ---- parsing ---- */

/* Implementations differ in whether they pad the value. */
int auth_decode_value(struct bytes encoded, struct buf *out)
{
	while (encoded.len && encoded.at[encoded.len - 1] == '=')
		encoded.len--;
	return multibase_decode_bare(MULTIBASE_BASE64URL, encoded, out);
}

int auth_parse_key(struct bytes encoded, struct key_public *ret)
{
	struct buf raw = BUF_WITH_MAX(KEY_PUBLIC_PB_MAX);
	int err = auth_decode_value(encoded, &raw) ? P2P_ERR_PROTOCOL : 0;

	if (!err)
		err = key_public_parse(buf_bytes(&raw), ret, NULL);
	buf_deinit(&raw);
	return err;
}

static bool is_separator(uint8_t c)
{
	return c == ' ' || c == '\t' || c == ',';
}

/* Parses the next NAME="VALUE". Returns false at the end of the input or at any other syntax. */
static bool next_param(struct bytes *rest, struct bytes *ret_name, struct bytes *ret_value)
{
	const uint8_t *eq, *end;

	while (rest->len && is_separator(rest->at[0]))
		*rest = bytes_from(*rest, 1);
	eq = rest->len ? memchr(rest->at, '=', rest->len) : NULL;
	if (!eq || eq + 1 >= rest->at + rest->len || eq[1] != '"')
		return false;
	end = memchr(eq + 2, '"', (size_t)(rest->at + rest->len - (eq + 2)));
	if (!end)
		return false;
	*ret_name = bytes_of(rest->at, (size_t)(eq - rest->at));
	*ret_value = bytes_of(eq + 2, (size_t)(end - (eq + 2)));
	*rest = bytes_from(*rest, (size_t)(end + 1 - rest->at));
	return true;
}

int auth_params_parse(const struct http1_field *field, struct auth_params *ret)
{
	struct bytes rest, name, value;
	const uint8_t *scheme;

	*ret = (struct auth_params){0};
	if (!field)
		return P2P_ERR_PROTOCOL;
	if (field->value.len > AUTH_FIELD_BYTES_MAX)
		return P2P_ERR_TOO_LARGE;
	scheme = field->value.len ? memmem(field->value.at, field->value.len, AUTH_SCHEME, sizeof(AUTH_SCHEME) - 1)
				  : NULL;
	if (!scheme)
		return P2P_ERR_UNSUPPORTED;
	rest = bytes_from(field->value, (size_t)(scheme - field->value.at) + sizeof(AUTH_SCHEME) - 1);
	while (next_param(&rest, &name, &value)) {
		struct bytes *to = bytes_eq(name, BYTES_LIT("challenge-client"))   ? &ret->challenge_client
				   : bytes_eq(name, BYTES_LIT("challenge-server")) ? &ret->challenge_server
				   : bytes_eq(name, BYTES_LIT("public-key"))	   ? &ret->key
				   : bytes_eq(name, BYTES_LIT("sig"))		   ? &ret->sig
				   : bytes_eq(name, BYTES_LIT("opaque"))	   ? &ret->opaque
				   : bytes_eq(name, BYTES_LIT("bearer"))	   ? &ret->bearer
										   : NULL;

		if (to)
			*to = value;
	}
	return 0;
}
