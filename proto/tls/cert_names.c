/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/cert_names.h"

#include <gnutls/x509.h>

#include "proto/base/err.h"
#include "proto/multi/ip.h"

#define NAMES_MAX 128 /* further ones are ignored */
#define TEXT_SIZE 1024

static void list_names(gnutls_x509_crt_t crt, struct buf *out)
{
	char name[TEXT_SIZE];
	size_t len;

	for (unsigned i = 0; i < NAMES_MAX; i++) {
		int kind;

		len = sizeof(name);
		kind = gnutls_x509_crt_get_subject_alt_name(crt, i, name, &len, NULL);
		if (kind == GNUTLS_SAN_DNSNAME)
			(void)buf_put(out, bytes_of(name, len));
		else if (kind == GNUTLS_SAN_IPADDRESS && len == 4)
			(void)ip4_put(out, (const uint8_t *)name);
		else if (kind == GNUTLS_SAN_IPADDRESS && len == 16)
			(void)ip6_put(out, (const uint8_t *)name);
		else
			continue;
		(void)buf_put_u8(out, '\n');
	}
	len = sizeof(name);
	if (out->len == 0 && gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name, &len) == 0)
		(void)buf_printf(out, "%.*s\n", (int)len, name);
}

int cert_read_names(struct bytes pem, struct cert_names *to)
{
	gnutls_datum_t in = {(unsigned char *)pem.at, (unsigned)pem.len};
	gnutls_x509_crt_t *chain;
	unsigned char issuer[TEXT_SIZE];
	size_t len = sizeof(issuer);
	unsigned count;
	int code;

	if (gnutls_x509_crt_list_import2(&chain, &count, &in, GNUTLS_X509_FMT_PEM, 0) < 0)
		return P2P_ERR_INVALID;
	list_names(chain[0], &to->names);
	to->expires_sec = gnutls_x509_crt_get_expiration_time(chain[0]);
	/* A client can trust a self-signed certificate only by its key. A CA may alternate between intermediates. */
	if (gnutls_x509_crt_check_issuer(chain[0], chain[0]))
		code = gnutls_x509_crt_get_key_id(chain[0], GNUTLS_KEYID_USE_SHA256, issuer, &len);
	else
		code = gnutls_x509_crt_get_issuer_dn(chain[count - 1], (char *)issuer, &len);
	if (code == 0)
		(void)buf_put(&to->issuer, bytes_of(issuer, len));
	for (unsigned i = 0; i < count; i++)
		gnutls_x509_crt_deinit(chain[i]);
	gnutls_free(chain);
	return 0;
}
