/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/peer_check.h"

#include <sodium.h>

#include "proto/base/err.h"

/* A token consists of its kind, its creation time, its subject (a challenge or the client's key), and a MAC over these
 * fields and the host. */
#define SUBJECT_BYTES 32
#define HEAD_BYTES    (1 + 8 + SUBJECT_BYTES)
#define TOKEN_BYTES   (HEAD_BYTES + crypto_auth_BYTES)

enum token_kind { TOKEN_CHALLENGE = 'c', TOKEN_BEARER = 'b' };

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
static struct bytes strip_port(struct bytes host)
{
	size_t len = host.len;

	while (len && host.at[len - 1] >= '0' && host.at[len - 1] <= '9')
		len--;
	return len > 1 && host.at[len - 1] == ':' ? bytes_head(host, len - 1) : host;
}

static void compute_mac(const struct peer_check *c, const uint8_t head[HEAD_BYTES], struct bytes host, uint8_t *ret)
{
	crypto_auth_hmacsha512256_state st;

	host = strip_port(host);
	(void)crypto_auth_hmacsha512256_init(&st, c->secret, sizeof(c->secret));
	(void)crypto_auth_hmacsha512256_update(&st, head, HEAD_BYTES);
	(void)crypto_auth_hmacsha512256_update(&st, host.at, host.len);
	(void)crypto_auth_hmacsha512256_final(&st, ret);
}

static void put_token(const struct peer_check *c, enum token_kind kind, const uint8_t subject[SUBJECT_BYTES],
	struct bytes host, mono_t now, const char *name, struct buf *out)
{
	uint8_t token[TOKEN_BYTES] = {(uint8_t)kind};
	uint64_t at = (uint64_t)now.ns;

	for (int i = 0; i < 8; i++)
		token[1 + i] = (uint8_t)(at >> (56 - 8 * i));
	memcpy(token + 1 + 8, subject, SUBJECT_BYTES);
	compute_mac(c, token, host, token + HEAD_BYTES);
	(void)auth_put_param(out, name, token, sizeof(token)); /* `out` has no size limit */
}

static int verify_token(const struct peer_check *c, struct bytes text, enum token_kind kind, struct bytes host,
	mono_t now, uint8_t ret_subject[SUBJECT_BYTES])
{
	struct buf raw = BUF_WITH_MAX(TOKEN_BYTES);
	int64_t max = (kind == TOKEN_BEARER ? PEER_CHECK_BEARER_SEC : PEER_CHECK_ANSWER_SEC) * 1000;
	uint8_t mac[crypto_auth_BYTES];
	uint64_t at = 0;
	int err = auth_decode_value(text, &raw) || raw.len != TOKEN_BYTES || raw.data[0] != kind ? P2P_ERR_REFUSED : 0;

	if (!err) {
		compute_mac(c, raw.data, host, mac);
		err = sodium_memcmp(mac, raw.data + HEAD_BYTES, sizeof(mac)) ? P2P_ERR_REFUSED : 0;
	}
	for (int i = 0; i < 8 && !err; i++)
		at = at << 8 | raw.data[1 + i];
	if (!err && mono_since_ms(now, (mono_t){(int64_t)at}) > max)
		err = P2P_ERR_REFUSED;
	if (!err)
		memcpy(ret_subject, raw.data + 1 + 8, SUBJECT_BYTES);
	buf_deinit(&raw);
	return err;
}

static void challenge_text(const uint8_t subject[SUBJECT_BYTES], struct buf *out)
{
	struct buf line = BUF_INIT;

	(void)auth_put_param(&line, "", subject, SUBJECT_BYTES); /* ="…" */
	(void)buf_put(out, bytes_of(line.data + 2, line.len - 3));
	buf_deinit(&line);
}

void peer_check_put_challenge(struct peer_check *c, struct bytes host, mono_t now, struct buf *fields)
{
	uint8_t subject[SUBJECT_BYTES];

	rng_fill(c->rng, subject, sizeof(subject));
	(void)buf_put_str(fields, "WWW-Authenticate: " AUTH_SCHEME " ");
	(void)auth_put_param(fields, "challenge-client", subject, sizeof(subject));
	(void)buf_put_str(fields, ", ");
	(void)auth_put_key(fields, c->identity);
	(void)buf_put_str(fields, ", ");
	put_token(c, TOKEN_CHALLENGE, subject, host, now, "opaque", fields);
	(void)buf_put_str(fields, "\r\n");
}

/* Appends the server's signature and the bearer token that replaces the client's proof in later requests. */
static void put_proof(struct peer_check *c, const struct auth_params *w, struct bytes signed_host, struct bytes host,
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
	put_token(c, TOKEN_BEARER, client->at, host, now, "bearer", fields);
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

static int verify_proof(struct peer_check *c, const struct auth_params *w, struct bytes host, mono_t now,
	struct peer_id *ret_peer, struct buf *fields)
{
	struct buf sig = BUF_WITH_MAX(KEY_SIGNATURE_BYTES), challenge = BUF_INIT;
	struct key_public client;
	uint8_t subject[SUBJECT_BYTES];
	struct bytes signed_host = strip_port(host);
	int err = verify_token(c, w->opaque, TOKEN_CHALLENGE, host, now, subject);

	if (!err)
		err = auth_parse_key(w->key, &client) || auth_decode_value(w->sig, &sig) ? P2P_ERR_REFUSED : 0;
	if (!err) {
		challenge_text(subject, &challenge);
		err = verify(c, buf_bytes(&challenge), signed_host, buf_bytes(&sig), &client);
		if (err) {
			signed_host = host;
			err = verify(c, buf_bytes(&challenge), signed_host, buf_bytes(&sig), &client);
		}
	}
	if (!err) {
		key_peer_id(&client, ret_peer);
		put_proof(c, w, signed_host, host, &client, now, fields);
	}
	buf_deinit(&sig);
	buf_deinit(&challenge);
	return err ? P2P_ERR_REFUSED : 0;
}

int peer_check_bearer(struct peer_check *c, struct bytes token, struct bytes host, mono_t now, struct peer_id *ret_peer)
{
	struct key_public client;
	int err = verify_token(c, token, TOKEN_BEARER, host, now, client.at);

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
			    : verify_proof(c, &w, host, now, ret_peer, fields);
}
