/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/peer_check.h"

#include <stdio.h>

#include "proto/autotls/peer_auth.h"
#include "proto/base/text.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/vectors.h"

#define HOST "example.com:4103"

/* Our client and our server, which exchange HTTP heads. */
struct both {
	struct rng_seeded rng;
	struct key_pair client_key, server_key;
	struct peer_auth client;
	struct peer_check server;
	char text[4096];
	struct http1_head head;
};

static void begin(struct both *b, const char *host)
{
	uint8_t seed[32] = {1};

	rng_seed(&b->rng, 1);
	key_from_seed(seed, &b->client_key);
	seed[0] = 2;
	key_from_seed(seed, &b->server_key);
	peer_auth_init(&b->client, &b->client_key, host, &b->rng.rng);
	peer_check_init(&b->server, &b->server_key, &b->rng.rng);
}

/* Returns the client's next Authorization header, as the server parses it. */
static const struct http1_field *next_authorization(struct both *b)
{
	struct buf fields = BUF_INIT;

	assert_ok(peer_auth_put(&b->client, &fields));
	(void)snprintf(b->text, sizeof(b->text), "GET / HTTP/1.1\r\n%s\r\n", buf_cstr(&fields));
	buf_deinit(&fields);
	assert_ok(http1_request_head(bytes_str(b->text), &b->head));
	return http1_field(&b->head, "authorization", 0);
}

static int send_response(struct both *b, unsigned status, struct buf *fields)
{
	struct http1_head h;
	char text[4096];
	int err;

	(void)snprintf(text, sizeof(text), "HTTP/1.1 %u X\r\n%s\r\n", status, buf_cstr(fields));
	assert_ok(http1_response_head(bytes_str(text), &h));
	err = peer_auth_handle_response(&b->client, &h);
	buf_deinit(fields);
	return err;
}

/* Runs the handshake until the client has a bearer token. */
static void authenticate(struct both *b, mono_t now)
{
	struct buf fields = BUF_INIT;
	struct peer_id peer, expected;

	assert_err(peer_check(&b->server, next_authorization(b), BYTES_LIT(HOST), now, &peer, &fields), P2P_ERR_REFUSED);
	peer_check_put_challenge(&b->server, BYTES_LIT(HOST), now, &fields);
	assert_err(send_response(b, 401, &fields), P2P_ERR_AGAIN);
	assert_ok(peer_check(&b->server, next_authorization(b), BYTES_LIT(HOST), now, &peer, &fields));
	key_pair_peer_id(&b->client_key, &expected);
	assert_true(peer_id_eq(&peer, &expected));
	assert_err(send_response(b, 200, &fields), P2P_ERR_AGAIN); /* the server is verified; repeat the request */
	assert_true(peer_auth_is_server_verified(&b->client));
}

static void client_and_server_authenticate_each_other(void **state)
{
	static const char *const hosts[] = {HOST, "example.com"}; /* with and without the port */
	struct both b;
	struct buf fields = BUF_INIT;
	struct peer_id peer;

	(void)state;
	for (int i = 0; i < 2; i++) {
		begin(&b, hosts[i]);
		authenticate(&b, t0);
		assert_ok(peer_check(&b.server, next_authorization(&b), BYTES_LIT(HOST), t0, &peer, &fields));
		assert_int_equal(fields.len, 0);
		peer_check_deinit(&b.server);
	}
}

static void a_bearer_token_is_valid_for_one_host_and_one_hour(void **state)
{
	mono_t later = mono_add_ms(t0, PEER_CHECK_BEARER_SEC * 1000);
	struct both b;
	struct buf fields = BUF_INIT;
	struct peer_id peer;

	(void)state;
	begin(&b, HOST);
	authenticate(&b, t0);
	assert_ok(peer_check(&b.server, next_authorization(&b), BYTES_LIT(HOST), later, &peer, &fields));
	assert_err(peer_check(&b.server, next_authorization(&b), BYTES_LIT("example.org"), later, &peer, &fields), P2P_ERR_REFUSED);
	assert_err(peer_check(&b.server, next_authorization(&b), BYTES_LIT(HOST), mono_add_ms(later, 1), &peer, &fields), P2P_ERR_REFUSED);
	b.server.secret[0] ^= 1; /* another server, or this one after a restart */
	assert_err(peer_check(&b.server, next_authorization(&b), BYTES_LIT(HOST), t0, &peer, &fields), P2P_ERR_REFUSED);
}

static void late_forged_and_misused_proofs_are_refused(void **state)
{
	struct both b;
	struct buf fields = BUF_INIT;
	struct peer_id peer;
	const struct http1_field *proof;
	char *at;

	(void)state;
	begin(&b, HOST);
	peer_check_put_challenge(&b.server, BYTES_LIT(HOST), t0, &fields);
	assert_err(send_response(&b, 401, &fields), P2P_ERR_AGAIN);
	proof = next_authorization(&b);
	assert_err(peer_check(&b.server, proof, BYTES_LIT(HOST), mono_add_ms(t0, PEER_CHECK_ANSWER_SEC * 1000 + 1), &peer, &fields),
		P2P_ERR_REFUSED);
	/* A challenge token cannot be used as a bearer token. */
	assert_err(peer_check_bearer(&b.server, bytes_str(b.client.repeated), BYTES_LIT(HOST), t0, &peer), P2P_ERR_REFUSED);
	at = strstr(b.text, " sig=\"");
	at[7] = at[7] == 'A' ? 'B' : 'A';
	assert_err(peer_check(&b.server, proof, BYTES_LIT(HOST), t0, &peer, &fields), P2P_ERR_REFUSED);
}

static void the_signed_text_matches_the_vectors(void **state)
{
	const json_t *v = json_array_get(json_object_get(vectors_group("http_peer_id_auth"), "vectors"), 2), *p = json_object_get(v, "params");
	struct buf text = BUF_INIT, hex = BUF_INIT;
	struct key_public server;

	(void)state;
	assert_ok(auth_parse_key(bytes_str(vectors_text(p, "server-public-key")), &server));
	auth_put_client_text(&text, bytes_str(vectors_text(p, "challenge-client")), bytes_str(vectors_text(p, "hostname")), &server);
	assert_ok(text_hex(&hex, buf_bytes(&text)));
	assert_string_equal(buf_cstr(&hex), vectors_text(v, "signed_hex"));
	buf_deinit(&text);
	buf_deinit(&hex);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(client_and_server_authenticate_each_other),
		cmocka_unit_test(a_bearer_token_is_valid_for_one_host_and_one_hour),
		cmocka_unit_test(late_forged_and_misused_proofs_are_refused),
		cmocka_unit_test(the_signed_text_matches_the_vectors),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
