/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/net/trust_store.h"

#include <stdlib.h>

#include "config/file.h"

#define BUNDLE_BYTES_MAX (4 * 1024 * 1024) /* a larger bundle is skipped */

struct web_cert *trust_store_load(void)
{
	/* OpenSSL's variable takes precedence over the paths of Debian, RHEL, Fedora and openSUSE. */
	const char *const paths[] = {getenv("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt",
		"/etc/pki/tls/certs/ca-bundle.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
		"/etc/ssl/ca-bundle.pem"};
	struct web_cert *authorities = NULL;

	for (size_t i = 0; !authorities && i < sizeof(paths) / sizeof(paths[0]); i++) {
		struct buf pem = BUF_WITH_MAX(BUNDLE_BYTES_MAX);

		if (paths[i] && file_read(paths[i], &pem, NULL) == 0)
			(void)web_cert_client(buf_bytes(&pem), &authorities); /* on failure, try the next path */
		buf_deinit(&pem);
	}
	return authorities;
}
