/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the broker client and its peer ID authentication, with test vectors and against a simulated broker. */
#include <string.h>

#include "proto/autotls/broker.h"
#include "proto/multi/multibase.h"
#include "tests/lib/vectors.h"
#include "tests/unit/proto/autotls/web.h"

#define HOST "registration.test:8443"

struct run {
	struct rng_seeded rng;
	struct key_pair us, server;
	struct maddr addr;
	struct broker b;
	struct response_storage storage;
	struct https_request q;
	char field[4096];
};

static struct key_pair seeded(uint8_t byte)
{
	struct key_pair k;
	uint8_t seed[32];

	memset(seed, byte, sizeof(seed));
	key_from_seed(seed, &k);
	return k;
}

static void begin(struct run *r, const char *url, const char *token)
{
	struct broker_opts opts;

	memset(r, 0, sizeof(*r));
	rng_seed(&r->rng, 1);
	r->us = seeded(2);
	r->server = seeded(1);
	r->q = HTTPS_REQUEST_INIT;
	assert_ok(maddr_parse(BYTES_LIT("/ip4/203.0.113.5/tcp/4100"), &r->addr));
	opts = (struct broker_opts){url, &r->us, &r->rng.rng, token, "VALUE", &r->addr, 1};
	broker_init(&r->b, &opts);
}

static void end(struct run *r)
{
	https_request_deinit(&r->q);
	broker_deinit(&r->b);
}

static void ask(struct run *r)
{
	https_request_deinit(&r->q);
	r->q = HTTPS_REQUEST_INIT;
	broker_build_request(&r->b, &r->q);
}

static void answer(struct run *r, const char *head, const char *body)
{
	broker_handle_response(&r->b, make_response(&r->storage, head, body));
}

/* The value of a parameter that we have sent. */
static const char *sent(struct run *r, const char *name)
{
	char key[64];
	const char *at;

	(void)snprintf(key, sizeof(key), "%s=\"", name);
	at = strstr(buf_cstr(&r->q.fields), key);
	assert_that(at != NULL, name);
	at = at ? at + strlen(key) : "";
	(void)snprintf(r->field, sizeof(r->field), "%.*s", (int)strcspn(at, "\""), at);
	return r->field;
}

static void put64(struct buf *out, const void *at, size_t len)
{
	assert_ok(multibase_encode_bare(MULTIBASE_BASE64URL_PAD, bytes_of(at, len), out));
}

/* The server's signature over our challenge. */
static void put_sig(struct run *r, const struct key_pair *signer, struct buf *out)
{
	struct buf text = BUF_INIT;
	struct key_public public;
	uint8_t key[KEY_PUBLIC_PB_BYTES], sig[KEY_SIGNATURE_BYTES];
	const char *challenge = sent(r, "challenge-server");

	key_public_of(&r->us, &public);
	key_public_pb(&public, key);
	(void)buf_printf(&text, "libp2p-PeerID%cchallenge-server=%s%cclient-public-key=", (int)(17 + strlen(challenge)),
		challenge, 18 + KEY_PUBLIC_PB_BYTES);
	(void)buf_put(&text, bytes_of(key, sizeof(key)));
	(void)buf_printf(&text, "%chostname=" HOST, (int)(9 + strlen(HOST)));
	key_sign(signer, buf_bytes(&text), sig);
	put64(out, sig, sizeof(sig));
	buf_deinit(&text);
}

static const char *challenge_field(struct run *r, const struct key_pair *signer, struct buf *out)
{
	struct key_public public;
	uint8_t key[KEY_PUBLIC_PB_BYTES];

	key_public_of(&r->server, &public);
	key_public_pb(&public, key);
	(void)buf_put_str(out, "401 Who\r\nSet-Cookie: at=3; Path=/\r\nWWW-Authenticate: Basic realm=\"x\", libp2p-PeerID "
			       "challenge-client=\"ERERERERERERERERERERERERERERERERERERERERERE=\", public-key=\"");
	put64(out, key, sizeof(key));
	(void)buf_put_str(out, "\" opaque=\"state\"");
	if (signer) {
		(void)buf_put_str(out, ", sig=\"");
		put_sig(r, signer, out);
		(void)buf_put_str(out, "\"");
	}
	return buf_cstr(out);
}

static void an_authenticated_server_gets_the_request(void **state)
{
	struct buf field = BUF_INIT;
	struct run r;

	(void)state;
	begin(&r, "https://" HOST "/", "let-me-in");
	ask(&r);
	assert_string_equal(r.q.url, "https://" HOST "/v1/_acme-challenge");
	assert_int_equal(r.q.body.len, 0); /* the server is not verified yet */
	assert_null(strstr(buf_cstr(&r.q.fields), "let-me-in"));
	answer(&r, challenge_field(&r, &r.server, &field), "");
	assert_int_equal(r.b.state, BROKER_REQUESTING);
	ask(&r);
	assert_string_equal(sent(&r, "opaque"), "state");
	assert_non_null(strstr(buf_cstr(&r.q.fields), "\r\nForge-Authorization: let-me-in\r\n"));
	assert_non_null(strstr(buf_cstr(&r.q.fields), "\r\nCookie: at=3\r\n"));
	assert_bytes(buf_bytes(&r.q.body), BYTES_LIT("{\"value\":\"VALUE\",\"addresses\":[\"/ip4/203.0.113.5/tcp/4100\"]}"));
	answer(&r, "200 OK\r\nX: y", "");
	assert_int_equal(r.b.state, BROKER_DONE);
	buf_deinit(&field);
	end(&r);
}

static void a_server_may_require_authentication_first(void **state)
{
	struct buf field = BUF_INIT;
	struct run r;

	(void)state;
	begin(&r, "https://" HOST, "");
	ask(&r);
	answer(&r, challenge_field(&r, NULL, &field), "");
	ask(&r);
	assert_int_equal(r.q.body.len, 0);
	buf_reset(&field);
	(void)buf_put_str(&field, "400 Bad\r\nAuthentication-Info: libp2p-PeerID sig=\"");
	put_sig(&r, &r.server, &field);
	(void)buf_put_str(&field, "\", bearer=\"word\"");
	answer(&r, buf_cstr(&field), "error decoding body: EOF");
	assert_int_equal(r.b.state, BROKER_REQUESTING);
	ask(&r);
	assert_string_equal(sent(&r, "bearer"), "word");
	assert_true(r.q.body.len > 0);
	answer(&r, "200 OK\r\nX: y", "");
	assert_int_equal(r.b.state, BROKER_DONE);
	buf_deinit(&field);
	end(&r);
}

static void a_server_with_an_invalid_signature_is_rejected(void **state)
{
	struct buf field = BUF_INIT;
	struct run r;

	(void)state;
	begin(&r, "https://" HOST, "let-me-in");
	ask(&r);
	answer(&r, challenge_field(&r, &r.us, &field), "");
	assert_int_equal(r.b.state, BROKER_FAILED);
	assert_non_null(strstr(r.b.why, "signature"));
	buf_deinit(&field);
	end(&r);
}

static void server_errors_are_quoted(void **state)
{
	static const struct {
		const char *head, *body, *why;
	} rows[] = {
		{"400 Bad\r\nRetry-After: 60", "error testing addresses: failed to dial: all dials failed\n  * [/ip4/203.0.113.5/tcp/4100] timeout",
			"the broker could not dial this node: [/ip4/203.0.113.5/tcp/4100] timeout"},
		{"400 Bad\r\nX: y", "error testing addresses: invalid multiaddr", "the broker could not dial this node: invalid multiaddr"},
		{"403 No\r\nX: y", "403 Forbidden: Missing Forge-Authorization header.",
			"the broker rejected the request: 403 Forbidden: Missing Forge-Authorization header."},
		{"500 Oops\r\nX: y", "", "the broker rejected the request: HTTP status 500"},
		{"401 Who\r\nX: y", "", "peer ID authentication with the broker failed: refused"},
	};
	struct run r;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct buf field = BUF_INIT;

		begin(&r, "https://" HOST, "");
		ask(&r);
		answer(&r, challenge_field(&r, &r.server, &field), "");
		ask(&r);
		answer(&r, rows[i].head, rows[i].body);
		assert_int_equal(r.b.state, BROKER_FAILED);
		assert_string_equal(r.b.why, rows[i].why);
		buf_deinit(&field);
		end(&r);
	}
	begin(&r, "http://" HOST, "");
	assert_int_equal(r.b.state, BROKER_FAILED);
	end(&r);
}

static void a_success_without_authentication_is_a_failure(void **state)
{
	struct run r;

	(void)state;
	begin(&r, "https://" HOST, "");
	ask(&r);
	answer(&r, "200 OK\r\nX: y", "");
	assert_int_equal(r.b.state, BROKER_FAILED);
	end(&r);
}

/* Uses the challenges of the vectors in a real exchange, and compares the signatures. */
static void signatures_match_the_vectors(void **state)
{
	const json_t *all = json_object_get(vectors_group("http_peer_id_auth"), "vectors"), *of_server = json_array_get(all, 1),
		     *of_client = json_array_get(all, 2);
	const json_t *params = json_object_get(of_client, "params");
	struct key_pair us = seeded(2);
	struct rng_seeded rng;
	struct peer_auth a;
	struct buf out = BUF_INIT;
	struct response_storage s;
	char head[2048];

	(void)state;
	rng_seed(&rng, 1);
	peer_auth_init(&a, &us, vectors_text(params, "hostname"), &rng.rng);
	(void)snprintf(a.ours, sizeof(a.ours), "%s", vectors_text(json_object_get(of_server, "params"), "challenge-server"));
	(void)snprintf(head, sizeof(head), "401 Who\r\nWWW-Authenticate: libp2p-PeerID challenge-client=\"%s\", public-key=\"%s\", "
					   "sig=\"%s\", opaque=\"x\"",
		vectors_text(params, "challenge-client"), vectors_text(params, "server-public-key"), vectors_text(of_server, "signature"));
	assert_err(peer_auth_handle_response(&a, make_response(&s, head, "")->head), P2P_ERR_AGAIN);
	assert_true(peer_auth_is_server_verified(&a));
	assert_ok(peer_auth_put(&a, &out));
	assert_non_null(strstr(buf_cstr(&out), vectors_text(of_client, "signature")));
	buf_deinit(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_authenticated_server_gets_the_request),
		cmocka_unit_test(a_server_may_require_authentication_first),
		cmocka_unit_test(a_server_with_an_invalid_signature_is_rejected),
		cmocka_unit_test(server_errors_are_quoted),
		cmocka_unit_test(a_success_without_authentication_is_a_failure),
		cmocka_unit_test(signatures_match_the_vectors),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
