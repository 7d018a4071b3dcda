/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/scram.h"

#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/number.h"
#include "proto/base/text.h"

bool scram_is_wrong_password(const char *verifier, const char *role, const char *password)
{
	struct buf input = BUF_SECRET(0), expected = BUF_SECRET(0);
	char rounds[8], salt[128];
	uint8_t salted[32], key[32];
	bool is_wrong;

	if (gnutls_global_init() < 0)
		return false;
	if (strncmp(verifier, "md5", strlen("md5")) == 0) {
		(void)buf_printf(&input, "%s%s", password, role);
		if (gnutls_hash_fast(GNUTLS_DIG_MD5, input.data, input.len, key) == 0)
			(void)text_hex(&expected, bytes_of(key, 16));
	} else if (sscanf(verifier, "SCRAM-SHA-256$%7[0-9]:%127[^$]", rounds, salt) == 2 &&
		   text_is_ascii(bytes_str(password)) && text_unbase64(&input, bytes_str(salt)) == 0 &&
		   gnutls_pbkdf2(GNUTLS_MAC_SHA256, &(gnutls_datum_t){(uint8_t *)password, (unsigned)strlen(password)},
			   &(gnutls_datum_t){input.data, (unsigned)input.len}, (unsigned)number_first(rounds), salted,
			   sizeof(salted)) == 0 &&
		   gnutls_hmac_fast(
			   GNUTLS_MAC_SHA256, salted, sizeof(salted), "Server Key", strlen("Server Key"), key) == 0) {
		(void)text_base64(&expected, bytes_of(key, sizeof(key)));
	}
	is_wrong = !strstr(verifier, buf_cstr(&expected));
	gnutls_global_deinit();
	buf_deinit(&input);
	buf_deinit(&expected);
	return is_wrong;
}
