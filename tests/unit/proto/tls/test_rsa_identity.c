/* SPDX-License-Identifier: Apache-2.0 */
/* RSA identity keys in both handshakes. */
#include "proto/keys/pb.h"
#include "proto/noise/noise.h"
#include "proto/tls/known.h"
#include "tests/unit/proto/tls/forge.h"

/* The certificate key of `holder` serves as the identity key. */
struct identity {
	struct forge holder;
	struct buf pb, signature;
	struct peer_id id;
};

static void identity_init(struct identity *x, unsigned bits, const char *prefix, struct bytes signed_key)
{
	struct buf text = BUF_INIT;
	gnutls_datum_t signature;

	*x = (struct identity){0};
	forge_init(&x->holder, 1);
	forge_rekey(&x->holder, GNUTLS_PK_RSA, bits, GNUTLS_SIGN_RSA_SHA256, BYTES_NONE);
	assert_ok(buf_put(&x->pb, BYTES_LIT("\x08\x00")));
	assert_ok(pb_put_bytes(&x->pb, 2, buf_bytes(&x->holder.spki)));
	assert_ok(peer_id_from_key(buf_bytes(&x->pb), &x->id));
	assert_ok(buf_put_str(&text, prefix));
	assert_ok(buf_put(&text, signed_key));
	assert_ok(gnutls_privkey_sign_data2(
		x->holder.key, GNUTLS_SIGN_RSA_SHA256, 0, &(gnutls_datum_t){text.data, (unsigned)text.len}, &signature));
	assert_ok(buf_put(&x->signature, bytes_of(signature.data, signature.size)));
	gnutls_free(signature.data);
	buf_deinit(&text);
}

static void identity_deinit(struct identity *x)
{
	forge_deinit(&x->holder);
	buf_deinit(&x->pb);
	buf_deinit(&x->signature);
}

static const char *check_certificate(const struct tls_judge *j, struct forge *f, const struct identity *x)
{
	struct buf der = BUF_INIT;
	struct tls_verdict v;
	int err;

	forge_sign_key(f, buf_bytes(&x->pb), buf_bytes(&x->signature));
	buf_reset(&f->extensions);
	forge_extend(f, forge_oid, false, buf_bytes(&f->signed_key));
	err = tls_judge_cert(j, forge_make(f, &der), &v);
	if (!err) { /* the cache of verified certificates must not admit it elsewhere */
		const struct tls_judge other = {.now = j->now, .known = j->known};

		check_refusal(tls_judge_cert(&other, buf_bytes(&der), &v), &v, "key_type_rsa");
	}
	buf_deinit(&der);
	return err ? v.why : "accepted";
}

static void tls_verifies_an_rsa_key_only_on_request(void **state)
{
	struct tls_judge j = {.now = FORGE_NOW, .known = tls_known_new(), .accepts_rsa = true};
	struct identity x;
	struct forge f;

	(void)state;
	forge_init(&f, 2);
	identity_init(&x, 2048, "libp2p-tls-handshake:", buf_bytes(&f.spki));
	j.expected = f.id;
	assert_string_equal(check_certificate(&j, &f, &x), "peer_id_mismatch");
	j.expected = x.id;
	assert_string_equal(check_certificate(&j, &f, &x), "accepted");
	x.signature.data[100] ^= 1;
	assert_string_equal(check_certificate(&j, &f, &x), "tls_cert_host_signature");
	identity_deinit(&x);
	forge_deinit(&f);
	tls_known_free(j.known);
}

static void noise_verifies_an_rsa_key_only_on_request(void **state)
{
	const uint8_t key[32] = {1}, other[32] = {2};
	struct buf payload = BUF_INIT;
	struct noise_proof proof;
	struct identity x;
	const char *why;

	(void)state;
	identity_init(&x, 2048, "noise-libp2p-static-key:", bytes_of(key, sizeof(key)));
	assert_ok(pb_put_bytes(&payload, 1, buf_bytes(&x.pb)));
	assert_ok(pb_put_bytes(&payload, 2, buf_bytes(&x.signature)));
	assert_err(noise_payload_verify(buf_bytes(&payload), key, &proof, &why), P2P_ERR_UNSUPPORTED);
	assert_ok(noise_payload_verify_with(buf_bytes(&payload), key, tls_verify_rsa_identity, &proof, &why));
	assert_true(peer_id_eq(&proof.peer, &x.id));
	assert_err(noise_payload_verify_with(buf_bytes(&payload), other, tls_verify_rsa_identity, &proof, &why),
		P2P_ERR_SIGNATURE);
	for (size_t i = 0; i < payload.len; i++) {
		payload.data[i] ^= 1;
		assert_true(noise_payload_verify_with(buf_bytes(&payload), key, tls_verify_rsa_identity, &proof, &why));
		payload.data[i] ^= 1;
	}
	identity_deinit(&x);
	buf_deinit(&payload);
}

static void a_short_key_is_refused(void **state)
{
	struct identity x;

	(void)state;
	identity_init(&x, TLS_CERT_RSA_BITS_MIN - 8, "a", BYTES_LIT("b"));
	assert_err(tls_verify_rsa_identity(buf_bytes(&x.pb), BYTES_LIT("ab"), buf_bytes(&x.signature)),
		P2P_ERR_SIGNATURE);
	identity_deinit(&x);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(tls_verifies_an_rsa_key_only_on_request),
		cmocka_unit_test(noise_verifies_an_rsa_key_only_on_request),
		cmocka_unit_test(a_short_key_is_refused),
	};

	return cmocka_run_group_tests(tests, start, stop);
}
