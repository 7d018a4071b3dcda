/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/web_cert.h"

#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

/* The protocol versions and ciphers that current browsers support. */
#define PRIORITY "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2:-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM:+CHACHA20-POLY1305"

static gnutls_datum_t datum(struct bytes b)
{
	return (gnutls_datum_t){(unsigned char *)b.at, (unsigned)b.len};
}

static struct web_cert *new_credentials(void)
{
	struct web_cert *c = xcalloc(1, sizeof(*c));

	c->holders = 1;
	if (gnutls_certificate_allocate_credentials(&c->credentials) < 0 ||
		gnutls_priority_init(&c->priority, PRIORITY, NULL) < 0) {
		web_cert_release(c);
		return NULL;
	}
	return c;
}

struct web_cert *web_cert_hold(struct web_cert *c)
{
	c->holders++;
	return c;
}

void web_cert_release(struct web_cert *c)
{
	if (!c || --c->holders)
		return;
	if (c->credentials)
		gnutls_certificate_free_credentials(c->credentials);
	if (c->priority)
		gnutls_priority_deinit(c->priority);
	free(c);
}

/* Collects the certificate's DNS names, which the node can advertise. */
static void list_names(struct web_cert *c, gnutls_x509_crt_t crt)
{
	for (unsigned i = 0; c->name_count < WEB_NAMES_MAX; i++) {
		char *name = c->names[c->name_count];
		size_t len = WEB_NAME_SIZE;
		int kind = gnutls_x509_crt_get_subject_alt_name(crt, i, name, &len, NULL);

		if (kind == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
			return;
		if (kind != GNUTLS_SAN_DNSNAME || len == 0 || len >= WEB_NAME_SIZE || strlen(name) != len)
			continue;
		if (!strchr(name, '*'))
			c->name_count++;
		else if (!*c->wildcard && name[0] == '*' && name[1] == '.')
			memcpy(c->wildcard, name + 2, len - 1);
	}
}

/* Reads the validity period and names of the first certificate, which is the server's own. */
static int read_leaf(struct web_cert *c, struct bytes pem)
{
	gnutls_datum_t in = datum(pem);
	gnutls_x509_crt_t crt;
	int err = 0;

	if (gnutls_x509_crt_init(&crt) < 0)
		return P2P_ERR_CRYPTO;
	if (gnutls_x509_crt_import(crt, &in, GNUTLS_X509_FMT_PEM) < 0)
		err = P2P_ERR_INVALID;
	c->from.sec = gnutls_x509_crt_get_activation_time(crt);
	c->until.sec = gnutls_x509_crt_get_expiration_time(crt);
	if (!err)
		list_names(c, crt);
	gnutls_x509_crt_deinit(crt);
	return err;
}

static int fail(struct web_cert *c, int err, const char *why, const char **ret_why)
{
	web_cert_release(c);
	*ret_why = why;
	return err;
}

static bool is_key(struct bytes pem)
{
	gnutls_datum_t in = datum(pem);
	gnutls_x509_privkey_t key;
	bool is_valid;

	if (gnutls_x509_privkey_init(&key) < 0)
		return false;
	is_valid = gnutls_x509_privkey_import2(key, &in, GNUTLS_X509_FMT_PEM, NULL, 0) >= 0;
	gnutls_x509_privkey_deinit(key);
	return is_valid;
}

int web_cert_server(struct bytes cert, struct bytes key, struct web_cert **ret, const char **ret_why)
{
	gnutls_datum_t c_pem = datum(cert), k_pem = datum(key);
	struct web_cert *c = new_credentials();
	int code;

	if (!c)
		return fail(NULL, P2P_ERR_CRYPTO, "GnuTLS initialisation failed", ret_why);
	if (read_leaf(c, cert))
		return fail(c, P2P_ERR_INVALID, "the certificate is not in PEM format", ret_why);
	if (!is_key(key))
		return fail(c, P2P_ERR_INVALID, "the key is not an unencrypted PEM key", ret_why);
	code = gnutls_certificate_set_x509_key_mem2(c->credentials, &c_pem, &k_pem, GNUTLS_X509_FMT_PEM, NULL, 0);
	if (code == GNUTLS_E_CERTIFICATE_KEY_MISMATCH)
		return fail(c, P2P_ERR_MISMATCH, "the certificate does not match the key", ret_why);
	if (code < 0)
		return fail(c, P2P_ERR_INVALID, "the certificate chain is invalid", ret_why);
	*ret = c;
	return 0;
}

bool web_cert_is_expiring(const struct web_cert *c, wall_t now)
{
	const int64_t longest_notice_sec = INT64_C(14) * 86400;
	int64_t left_sec = c->until.sec - now.sec;

	return left_sec < longest_notice_sec && left_sec <= (c->until.sec - c->from.sec) / 4;
}

struct web_cert *web_cert_unverified_client(void)
{
	struct web_cert *c = new_credentials();

	if (c)
		c->trusts_any = true;
	return c;
}

int web_cert_client(struct bytes authorities, struct web_cert **ret)
{
	gnutls_datum_t pem = datum(authorities);
	struct web_cert *c = new_credentials();

	if (!c)
		return P2P_ERR_CRYPTO;
	if (gnutls_certificate_set_x509_trust_mem(c->credentials, &pem, GNUTLS_X509_FMT_PEM) <= 0) {
		web_cert_release(c);
		return P2P_ERR_INVALID;
	}
	*ret = c;
	return 0;
}
