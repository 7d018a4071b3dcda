/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/peer_check.h"

#include <sodium.h>

#include "proto/base/err.h"

/* A token consists of its kind, its creation time, its subject (a challenge or the client's key), and a MAC over these
 * fields and the host. */
#define ABOUT      32
#define HEAD_BYTES (1 + 8 + ABOUT)
#define WORD_BYTES (HEAD_BYTES + crypto_auth_BYTES)

enum word { WORD_CHALLENGE = 'c', WORD_BEARER = 'b' };

void peer_check_init(struct peer_check *c, const struct key_pair *identity, struct rng *rng)
{
	*c = (struct peer_check){.identity = identity, .rng = rng};
	rng_fill(rng, c->secret, sizeof(c->secret));
}

void peer_check_deinit(struct peer_check *c)
{
	sodium_memzero(c, sizeof(*c));
}

/* Removes the port, because clients differ in whether they include it in the host name. */
static struct bytes bare(struct bytes host)
{
	size_t len = host.len;

	while (len && host.at[len - 1] >= '0' && host.at[len - 1] <= '9')
		len--;
	return len > 1 && host.at[len - 1] == ':' ? bytes_head(host, len - 1) : host;
}

static void make_code(const struct peer_check *c, const uint8_t head[HEAD_BYTES], struct bytes host, uint8_t *ret)
{
	crypto_auth_hmacsha512256_state st;

	host = bare(host);
	(void)crypto_auth_hmacsha512256_init(&st, c->secret, sizeof(c->secret));
	(void)crypto_auth_hmacsha512256_update(&st, head, HEAD_BYTES);
	(void)crypto_auth_hmacsha512256_update(&st, host.at, host.len);
	(void)crypto_auth_hmacsha512256_final(&st, ret);
}

static void put_word(const struct peer_check *c, enum word kind, const uint8_t about[ABOUT], struct bytes host, mono_t now,
	const char *name, struct buf *out)
{
	uint8_t word[WORD_BYTES] = {(uint8_t)kind};
	uint64_t at = (uint64_t)now.ns;

	for (int i = 0; i < 8; i++)
		word[1 + i] = (uint8_t)(at >> (56 - 8 * i));
	memcpy(word + 1 + 8, about, ABOUT);
	make_code(c, word, host, word + HEAD_BYTES);
	(void)auth_put_param(out, name, word, sizeof(word)); /* `out` has no size limit */
}

static int read_word(const struct peer_check *c, struct bytes text, enum word kind, struct bytes host, mono_t now,
	uint8_t ret_about[ABOUT])
{
	struct buf raw = BUF_WITH_MAX(WORD_BYTES);
	int64_t max = (kind == WORD_BEARER ? PEER_CHECK_BEARER_SEC : PEER_CHECK_ANSWER_SEC) * 1000;
	uint8_t code[crypto_auth_BYTES];
	uint64_t at = 0;
	int err = auth_decode_value(text, &raw) || raw.len != WORD_BYTES || raw.data[0] != kind ? P2P_ERR_REFUSED : 0;

	if (!err) {
		make_code(c, raw.data, host, code);
		err = sodium_memcmp(code, raw.data + HEAD_BYTES, sizeof(code)) ? P2P_ERR_REFUSED : 0;
	}
	for (int i = 0; i < 8 && !err; i++)
		at = at << 8 | raw.data[1 + i];
	if (!err && mono_since_ms(now, (mono_t){(int64_t)at}) > max)
		err = P2P_ERR_REFUSED;
	if (!err)
		memcpy(ret_about, raw.data + 1 + 8, ABOUT);
	buf_deinit(&raw);
	return err;
}

static void challenge_text(const uint8_t about[ABOUT], struct buf *out)
{
	struct buf line = BUF_INIT;

	(void)auth_put_param(&line, "", about, ABOUT); /* ="…" */
	(void)buf_put(out, bytes_of(line.data + 2, line.len - 3));
	buf_deinit(&line);
}

void peer_check_put_challenge(struct peer_check *c, struct bytes host, mono_t now, struct buf *fields)
{
	uint8_t about[ABOUT];

	rng_fill(c->rng, about, sizeof(about));
	(void)buf_put_str(fields, "WWW-Authenticate: " AUTH_SCHEME " ");
	(void)auth_put_param(fields, "challenge-client", about, sizeof(about));
	(void)buf_put_str(fields, ", ");
	(void)auth_put_key(fields, c->identity);
	(void)buf_put_str(fields, ", ");
	put_word(c, WORD_CHALLENGE, about, host, now, "opaque", fields);
	(void)buf_put_str(fields, "\r\n");
}

/* Appends the server's signature and the bearer token that replaces the client's proof in later requests. */
static void prove(struct peer_check *c, const struct auth_params *w, struct bytes signed_host, struct bytes host,
	const struct key_public *client, mono_t now, struct buf *fields)
{
	struct buf text = BUF_INIT;
	uint8_t sig[KEY_SIGNATURE_BYTES];

	(void)buf_put_str(fields, "Authentication-Info: " AUTH_SCHEME " ");
	if (w->challenge_server.len >= AUTH_CHALLENGE_TEXT_MIN) {
		auth_put_server_text(&text, w->challenge_server, signed_host, client);
		key_sign(c->identity, buf_bytes(&text), sig);
		(void)auth_put_param(fields, "sig", sig, sizeof(sig));
		(void)buf_put_str(fields, ", ");
	}
	put_word(c, WORD_BEARER, client->at, host, now, "bearer", fields);
	(void)buf_put_str(fields, "\r\n");
	buf_deinit(&text);
}

static int verify(const struct peer_check *c, struct bytes challenge, struct bytes host, struct bytes sig,
	const struct key_public *client)
{
	struct buf text = BUF_INIT;
	struct key_public own;
	int err;

	key_public_of(c->identity, &own);
	auth_put_client_text(&text, challenge, host, &own);
	err = key_verify(client, buf_bytes(&text), sig);
	buf_deinit(&text);
	return err;
}

static int take_proof(struct peer_check *c, const struct auth_params *w, struct bytes host, mono_t now,
	struct peer_id *ret_peer, struct buf *fields)
{
	struct buf sig = BUF_WITH_MAX(KEY_SIGNATURE_BYTES), challenge = BUF_INIT;
	struct key_public client;
	uint8_t about[ABOUT];
	struct bytes signed_host = bare(host);
	int err = read_word(c, w->opaque, WORD_CHALLENGE, host, now, about);

	if (!err)
		err = auth_parse_key(w->key, &client) || auth_decode_value(w->sig, &sig) ? P2P_ERR_REFUSED : 0;
	if (!err) {
		challenge_text(about, &challenge);
		err = verify(c, buf_bytes(&challenge), signed_host, buf_bytes(&sig), &client);
		if (err) {
			signed_host = host;
			err = verify(c, buf_bytes(&challenge), signed_host, buf_bytes(&sig), &client);
		}
	}
	if (!err) {
		key_peer_id(&client, ret_peer);
		prove(c, w, signed_host, host, &client, now, fields);
	}
	buf_deinit(&sig);
	buf_deinit(&challenge);
	return err ? P2P_ERR_REFUSED : 0;
}

int peer_check_bearer(struct peer_check *c, struct bytes word, struct bytes host, mono_t now, struct peer_id *ret_peer)
{
	struct key_public client;
	int err = read_word(c, word, WORD_BEARER, host, now, client.at);

	if (!err)
		key_peer_id(&client, ret_peer);
	return err;
}

int peer_check(struct peer_check *c, const struct http1_field *authorization, struct bytes host, mono_t now,
	struct peer_id *ret_peer, struct buf *fields)
{
	struct auth_params w;

	if (auth_params_parse(authorization, &w))
		return P2P_ERR_REFUSED;
	return w.bearer.len ? peer_check_bearer(c, w.bearer, host, now, ret_peer)
			    : take_proof(c, &w, host, now, ret_peer, fields);
}
