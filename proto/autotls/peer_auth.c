/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/autotls/peer_auth.h"

#include "proto/base/err.h"
#include "proto/base/text.h"

static int verify_server(const struct peer_auth *a, struct bytes sig)
{
	struct buf text = BUF_INIT, raw = BUF_WITH_MAX(KEY_SIGNATURE_BYTES);
	struct key_public public;
	int err;

	key_public_of(a->identity, &public);
	auth_put_server_text(&text, bytes_str(a->ours), bytes_str(a->host), &public);
	err = auth_decode_value(sig, &raw) ? P2P_ERR_SIGNATURE
					   : key_verify(&a->server, buf_bytes(&text), buf_bytes(&raw));
	buf_deinit(&text);
	buf_deinit(&raw);
	return err;
}

static void sign(const struct peer_auth *a, uint8_t ret[KEY_SIGNATURE_BYTES])
{
	struct buf text = BUF_INIT;

	auth_put_client_text(&text, bytes_str(a->theirs), bytes_str(a->host), &a->server);
	key_sign(a->identity, buf_bytes(&text), ret);
	buf_deinit(&text);
}

/* ---- requests ---- */

void peer_auth_init(struct peer_auth *a, const struct key_pair *identity, const char *host, struct rng *rng)
{
	*a = (struct peer_auth){.identity = identity, .host = host, .rng = rng};
}

static int put_challenge(struct peer_auth *a, struct buf *out)
{
	auth_make_challenge(a->rng, a->ours);
	return buf_printf(out, "challenge-server=\"%s\", ", a->ours);
}

static int put_proof(const struct peer_auth *a, struct buf *out)
{
	uint8_t sig[KEY_SIGNATURE_BYTES];
	int err = buf_printf(out, "opaque=\"%s\", ", a->repeated);

	sign(a, sig);
	return err ? err : auth_put_param(out, "sig", sig, sizeof(sig));
}

int peer_auth_put(struct peer_auth *a, struct buf *out)
{
	int err = buf_put_str(out, "Authorization: " AUTH_SCHEME " ");

	if (!err && (a->state == PEER_AUTH_START || a->state == PEER_AUTH_CLIENT_FIRST))
		err = put_challenge(a, out);
	if (!err && a->state == PEER_AUTH_HAS_BEARER)
		err = buf_printf(out, "bearer=\"%s\"", a->repeated);
	if (!err && (a->state == PEER_AUTH_START || a->state == PEER_AUTH_CLIENT_FIRST))
		err = auth_put_key(out, a->identity);
	if (!err && a->state == PEER_AUTH_CLIENT_FIRST)
		err = buf_put_str(out, ", ");
	if (!err && (a->state == PEER_AUTH_SERVER_VERIFIED || a->state == PEER_AUTH_CLIENT_FIRST))
		err = put_proof(a, out);
	return err ? err : buf_put_str(out, "\r\n");
}

/* ---- responses ---- */

/* Handles a 401 response, which contains the challenge that we must sign. */
static int handle_challenge(struct peer_auth *a, const struct http1_head *h)
{
	struct auth_params w;
	int err = auth_params_parse(http1_field(h, "www-authenticate", 0), &w);

	if (err)
		return err;
	if (w.challenge_client.len < AUTH_CHALLENGE_TEXT_MIN ||
		!text_copy(a->theirs, sizeof(a->theirs), w.challenge_client) ||
		!text_copy(a->repeated, sizeof(a->repeated), w.opaque))
		return P2P_ERR_PROTOCOL;
	err = auth_parse_key(w.key, &a->server);
	if (!err && w.sig.len)
		err = verify_server(a, w.sig);
	if (err)
		return err;
	a->state = w.sig.len ? PEER_AUTH_SERVER_VERIFIED : PEER_AUTH_CLIENT_FIRST;
	return P2P_ERR_AGAIN;
}

/* Handles the response to our proof, which carries a bearer token even if the request itself failed. */
static int handle_bearer(struct peer_auth *a, const struct http1_head *h)
{
	struct auth_params w;
	int err = auth_params_parse(http1_field(h, "authentication-info", 0), &w);

	if (err)
		return err;
	if (!w.bearer.len || !text_copy(a->repeated, sizeof(a->repeated), w.bearer))
		return P2P_ERR_PROTOCOL;
	err = verify_server(a, w.sig);
	if (err)
		return err;
	a->state = PEER_AUTH_HAS_BEARER;
	return P2P_ERR_AGAIN;
}

int peer_auth_handle_response(struct peer_auth *a, const struct http1_head *h)
{
	switch (a->state) {
	case PEER_AUTH_START: return h->status == 401 ? handle_challenge(a, h) : 0;
	case PEER_AUTH_CLIENT_FIRST: return h->status == 401 ? P2P_ERR_REFUSED : handle_bearer(a, h);
	case PEER_AUTH_SERVER_VERIFIED:
	case PEER_AUTH_HAS_BEARER: break;
	}
	return h->status == 401 ? P2P_ERR_REFUSED : 0;
}
