/* SPDX-License-Identifier: Apache-2.0 */
/* scram.h: compares a password with the verifier that PostgreSQL stores for a role. */
#ifndef P2POS_TLS_SCRAM_H
#define P2POS_TLS_SCRAM_H

#include <stdbool.h>

/* The verifier is SCRAM-SHA-256 (RFC 5803) or MD5. Returns false if it cannot tell: for another format, and for a
 * password beyond ASCII, which SCRAM normalizes first. */
bool scram_is_wrong_password(const char *verifier, const char *role, const char *password);

#endif
