/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the signing of ACME requests. */
#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <string.h>

#include "proto/autotls/jws.h"
#include "proto/multi/multibase.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/vectors.h"

/* The key was generated with openssl, and its thumbprint was computed with Python. */
static const char pem[] = "-----BEGIN EC PRIVATE KEY-----\n"
			  "MHcCAQEEIN5Axo388yl0XAOiphmDKpjQpYES1ZIckJixK5alJzzBoAoGCCqGSM49\n"
			  "AwEHoUQDQgAEfo7m3Ws+9lWvirHTxEEVgNwQm/IpBoTezTali+RmfYjMlJ/ycrGb\n"
			  "WA3IKbny0hAa7tAzjVxh/A0l/BqGEK3yfw==\n"
			  "-----END EC PRIVATE KEY-----\n";
#define JWK \
	"{\"crv\":\"P-256\",\"kty\":\"EC\",\"x\":\"fo7m3Ws-9lWvirHTxEEVgNwQm_IpBoTezTali-RmfYg\"," \
	"\"y\":\"zJSf8nKxm1gNyCm58tIQGu7QM41cYfwNJfwahhCt8n8\"}"

static void the_record_is_the_hash_of_token_and_key(void **state)
{
	const json_t *v = vectors_group("acme_dns01");
	char value[JWS_HASH_SIZE];

	(void)state;
	jws_dns01(bytes_str(vectors_text(v, "token")), vectors_text(v, "thumbprint"), value);
	assert_string_equal(value, vectors_text(v, "value"));
}

static void the_thumbprint_hashes_the_canonical_key(void **state)
{
	char thumbprint[JWS_HASH_SIZE];
	struct es256 k;

	(void)state;
	assert_ok(es256_read(bytes_str(pem), &k));
	assert_ok(jws_thumbprint(&k, thumbprint));
	assert_string_equal(thumbprint, "lHs9fxQSUgTmdCJINUtHooyWFIgwHVYfsjqaf99GDLM");
	es256_deinit(&k);
}

/* The member `name` of a flat JSON object, decoded. */
static struct bytes member(json_t *o, const char *name, struct buf *to)
{
	buf_reset(to);
	assert_ok(multibase_decode_bare(MULTIBASE_BASE64URL, bytes_str(vectors_text(o, name)), to));
	return buf_bytes(to);
}

static void verify(const struct es256 *k, json_t *o)
{
	struct buf text = BUF_INIT, sig = BUF_INIT;
	gnutls_datum_t r, s, both, what;
	gnutls_privkey_t private = NULL;
	gnutls_pubkey_t public = NULL;

	(void)buf_printf(&text, "%s.%s", vectors_text(o, "protected"), vectors_text(o, "payload"));
	(void)member(o, "signature", &sig);
	assert_int_equal(sig.len, ES256_SIGNATURE_BYTES);
	r = (gnutls_datum_t){sig.data, 32};
	s = (gnutls_datum_t){sig.data + 32, 32};
	what = (gnutls_datum_t){text.data, (unsigned)text.len};
	assert_true(gnutls_encode_rs_value(&both, &r, &s) >= 0);
	assert_true(gnutls_privkey_init(&private) >= 0 && gnutls_pubkey_init(&public) >= 0);
	assert_true(gnutls_privkey_import_x509(private, k->key, 0) >= 0);
	assert_true(gnutls_pubkey_import_privkey(public, private, 0, 0) >= 0);
	assert_true(gnutls_pubkey_verify_data2(public, GNUTLS_SIGN_ECDSA_SHA256, 0, &what, &both) >= 0);
	gnutls_free(both.data);
	gnutls_privkey_deinit(private);
	gnutls_pubkey_deinit(public);
	buf_deinit(&text);
	buf_deinit(&sig);
}

static void seal(const struct es256 *k, const char *kid, const char *payload, const char *header)
{
	const struct jws j = {k, "https://ca.test/o/1", "n0nce", kid};
	struct buf out = BUF_WITH_MAX(4096), part = BUF_INIT;
	json_t *o;

	assert_ok(jws_sign(&j, bytes_str(payload), &out));
	o = json_loadb((const char *)out.data, out.len, 0, NULL);
	assert_bytes(member(o, "protected", &part), bytes_str(header));
	assert_bytes(member(o, "payload", &part), bytes_str(payload));
	verify(k, o);
	json_decref(o);
	buf_deinit(&out);
	buf_deinit(&part);
}

static void a_request_is_signed_with_its_url_and_nonce(void **state)
{
	struct es256 k;

	(void)state;
	assert_ok(es256_read(bytes_str(pem), &k));
	for (int i = 0; i < 1000; i++) /* one integer in 256 has a leading zero byte */
		seal(&k, NULL, "{}", "{\"alg\":\"ES256\",\"jwk\":" JWK ",\"nonce\":\"n0nce\",\"url\":\"https://ca.test/o/1\"}");
	seal(&k, "https://ca.test/a/\"1", "",
		"{\"alg\":\"ES256\",\"kid\":\"https://ca.test/a/\\\"1\",\"nonce\":\"n0nce\",\"url\":\"https://ca.test/o/1\"}");
	es256_deinit(&k);
}

static void a_key_round_trips_through_pem(void **state)
{
	struct buf text = BUF_INIT;
	struct es256 k, again;
	char a[JWS_HASH_SIZE], b[JWS_HASH_SIZE];

	(void)state;
	assert_ok(es256_generate(&k));
	assert_ok(es256_write(&k, &text));
	assert_ok(es256_read(buf_bytes(&text), &again));
	assert_ok(jws_thumbprint(&k, a));
	assert_ok(jws_thumbprint(&again, b));
	assert_string_equal(a, b);
	es256_deinit(&k);
	es256_deinit(&again);
	assert_err(es256_read(BYTES_LIT("no key"), &k), P2P_ERR_INVALID);
	buf_deinit(&text);
}

static void a_csr_contains_the_name(void **state)
{
	struct buf der = BUF_WITH_MAX(ES256_CSR_BYTES_MAX);
	gnutls_x509_crq_t crq;
	gnutls_datum_t in;
	char name[128];
	size_t len = sizeof(name);
	struct es256 k;

	(void)state;
	assert_ok(es256_read(bytes_str(pem), &k));
	assert_ok(es256_request(&k, "*.k51.test", &der));
	in = (gnutls_datum_t){der.data, (unsigned)der.len};
	assert_true(gnutls_x509_crq_init(&crq) >= 0 && gnutls_x509_crq_import(crq, &in, GNUTLS_X509_FMT_DER) >= 0);
	assert_true(gnutls_x509_crq_verify(crq, 0) >= 0);
	assert_int_equal(gnutls_x509_crq_get_subject_alt_name(crq, 0, name, &len, NULL, NULL), GNUTLS_SAN_DNSNAME);
	assert_bytes(bytes_of(name, len), BYTES_LIT("*.k51.test"));
	gnutls_x509_crq_deinit(crq);
	es256_deinit(&k);
	buf_deinit(&der);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_record_is_the_hash_of_token_and_key),
		cmocka_unit_test(the_thumbprint_hashes_the_canonical_key),
		cmocka_unit_test(a_request_is_signed_with_its_url_and_nonce),
		cmocka_unit_test(a_key_round_trips_through_pem),
		cmocka_unit_test(a_csr_contains_the_name),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
