/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/libraries.h"

#include <sodium.h>

#include "proto/base/unicode.h"
#include "proto/quic/quic.h"
#include "proto/tls/tls.h"

json_t *libraries_list_versions(void)
{
	const int unistring = unicode_library_version();
	const char *ngtcp2;

	(void)quic_library_check(&ngtcp2); /* it also gives a version that is too old */
	return json_pack("{s:s, s:s, s:s, s:s, s:o}", "gnutls", tls_library_version(), "ngtcp2", ngtcp2, "libsodium",
		sodium_version_string(), "jansson", jansson_version_str(), "libunistring",
		json_sprintf("%d.%d.%d", unistring >> 16, (unistring >> 8) & 0xff, unistring & 0xff));
}
