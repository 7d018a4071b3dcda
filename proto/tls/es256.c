/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/es256.h"

#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>

#include "proto/base/err.h"

#define SCALAR_BYTES 32

static int append_datum(struct buf *out, gnutls_datum_t *d)
{
	int err = buf_put(out, bytes_of(d->data, d->size));

	gnutls_free(d->data);
	return err;
}

/* Converts an integer to exactly SCALAR_BYTES bytes. GnuTLS may add a leading zero or return fewer bytes. */
static bool pad_integer(const gnutls_datum_t *d, uint8_t to[SCALAR_BYTES])
{
	struct bytes n = bytes_of(d->data, d->size);

	while (n.len > SCALAR_BYTES && n.at[0] == 0)
		n = bytes_from(n, 1);
	if (n.len > SCALAR_BYTES)
		return false;
	memset(to, 0, SCALAR_BYTES - n.len);
	memcpy(to + SCALAR_BYTES - n.len, n.at, n.len);
	return true;
}

int es256_generate(struct es256 *ret)
{
	gnutls_x509_privkey_t key;

	if (gnutls_x509_privkey_init(&key) < 0)
		return P2P_ERR_CRYPTO;
	if (gnutls_x509_privkey_generate(key, GNUTLS_PK_ECDSA, GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1), 0) <
		0) {
		gnutls_x509_privkey_deinit(key);
		return P2P_ERR_CRYPTO;
	}
	ret->key = key;
	return 0;
}

int es256_read(struct bytes pem, struct es256 *ret)
{
	gnutls_datum_t in = {(unsigned char *)pem.at, (unsigned)pem.len};
	struct es256 k;
	uint8_t x[SCALAR_BYTES], y[SCALAR_BYTES];

	if (gnutls_x509_privkey_init(&k.key) < 0)
		return P2P_ERR_CRYPTO;
	if (gnutls_x509_privkey_import2(k.key, &in, GNUTLS_X509_FMT_PEM, NULL, 0) < 0 || es256_point(&k, x, y)) {
		es256_deinit(&k);
		return P2P_ERR_INVALID;
	}
	*ret = k;
	return 0;
}

void es256_deinit(struct es256 *k)
{
	if (k->key)
		gnutls_x509_privkey_deinit(k->key);
	k->key = NULL;
}

int es256_write(const struct es256 *k, struct buf *out)
{
	gnutls_datum_t pem;

	return gnutls_x509_privkey_export2(k->key, GNUTLS_X509_FMT_PEM, &pem) < 0 ? P2P_ERR_CRYPTO
										  : append_datum(out, &pem);
}

int es256_point(const struct es256 *k, uint8_t ret_x[32], uint8_t ret_y[32])
{
	gnutls_ecc_curve_t curve;
	gnutls_datum_t x, y, secret;
	bool is_good;

	if (gnutls_x509_privkey_export_ecc_raw(k->key, &curve, &x, &y, &secret) < 0)
		return P2P_ERR_CRYPTO;
	is_good = curve == GNUTLS_ECC_CURVE_SECP256R1 && pad_integer(&x, ret_x) && pad_integer(&y, ret_y);
	gnutls_memset(secret.data, 0, secret.size);
	gnutls_free(x.data);
	gnutls_free(y.data);
	gnutls_free(secret.data);
	return is_good ? 0 : P2P_ERR_CRYPTO;
}

/* Wraps the key in the type that GnuTLS signs with. The result borrows the key. */
static int wrap_key(const struct es256 *k, gnutls_privkey_t *ret)
{
	if (gnutls_privkey_init(ret) < 0)
		return P2P_ERR_CRYPTO;
	if (gnutls_privkey_import_x509(*ret, k->key, 0) >= 0)
		return 0;
	gnutls_privkey_deinit(*ret);
	return P2P_ERR_CRYPTO;
}

int es256_sign(const struct es256 *k, struct bytes what, uint8_t ret[ES256_SIGNATURE_BYTES])
{
	gnutls_datum_t in = {(unsigned char *)what.at, (unsigned)what.len}, sig, r, s;
	gnutls_privkey_t key;
	int err = wrap_key(k, &key);

	if (err)
		return err;
	err = P2P_ERR_CRYPTO;
	if (gnutls_privkey_sign_data2(key, GNUTLS_SIGN_ECDSA_SHA256, 0, &in, &sig) >= 0) {
		if (gnutls_decode_rs_value(&sig, &r, &s) >= 0) {
			if (pad_integer(&r, ret) && pad_integer(&s, ret + SCALAR_BYTES))
				err = 0;
			gnutls_free(r.data);
			gnutls_free(s.data);
		}
		gnutls_free(sig.data);
	}
	gnutls_privkey_deinit(key);
	return err;
}

int es256_request(const struct es256 *k, const char *name, struct buf *out)
{
	gnutls_privkey_t key;
	gnutls_x509_crq_t crq;
	gnutls_datum_t der;
	int err = wrap_key(k, &key);

	if (err)
		return err;
	err = P2P_ERR_CRYPTO;
	if (gnutls_x509_crq_init(&crq) >= 0) {
		if (gnutls_x509_crq_set_version(crq, 1) >= 0 && gnutls_x509_crq_set_key(crq, k->key) >= 0 &&
			gnutls_x509_crq_set_subject_alt_name(
				crq, GNUTLS_SAN_DNSNAME, name, (unsigned)strlen(name), GNUTLS_FSAN_SET) >= 0 &&
			gnutls_x509_crq_privkey_sign(crq, key, GNUTLS_DIG_SHA256, 0) >= 0 &&
			gnutls_x509_crq_export2(crq, GNUTLS_X509_FMT_DER, &der) >= 0)
			err = append_datum(out, &der);
		gnutls_x509_crq_deinit(crq);
	}
	gnutls_privkey_deinit(key);
	return err;
}
