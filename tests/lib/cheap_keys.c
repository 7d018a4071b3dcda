/* SPDX-License-Identifier: Apache-2.0 */
/* cheap_keys.c: fast fake signatures, for simulating whole clusters in one process.
 *
 * Ed25519 would take two thirds of a simulation's time, although the simulation itself controls which key signs what.
 * In the programs of tests/sim, the linker substitutes these two functions for libsodium's. A fake signature still
 * depends on the key and on every byte of the message. SIGNATURES=real selects real signatures. */
#include "tests/lib/cheap_keys.h"

#include <sodium.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* These names are required by the linker's --wrap option. The first two are weak, so that unit tests can link the
 * simulator without that option; they get real signatures. */
__attribute__((weak)) int __real_crypto_sign_detached(unsigned char *sig, unsigned long long *len, const unsigned char *m,
	unsigned long long m_len, const unsigned char *secret);
__attribute__((weak)) int __real_crypto_sign_verify_detached(
	const unsigned char *sig, const unsigned char *m, unsigned long long m_len, const unsigned char *public);
int __wrap_crypto_sign_detached(unsigned char *sig, unsigned long long *len, const unsigned char *m,
	unsigned long long m_len, const unsigned char *secret);
int __wrap_crypto_sign_verify_detached(
	const unsigned char *sig, const unsigned char *m, unsigned long long m_len, const unsigned char *public);

static bool cheap;

void cheap_keys_begin(void)
{
	const char *which = getenv("SIGNATURES");

	cheap = !which || strcmp(which, "real") != 0;
}

static void seal(uint8_t sig[crypto_sign_BYTES], const unsigned char *m, unsigned long long m_len, const uint8_t *public)
{
	(void)crypto_shorthash(sig, m, m_len, public); /* its key has 16 bytes */
	for (size_t i = crypto_shorthash_BYTES; i < crypto_sign_BYTES; i++)
		sig[i] = (uint8_t)(sig[i - crypto_shorthash_BYTES] + public[i / 2]);
}

int __wrap_crypto_sign_detached(unsigned char *sig, unsigned long long *len, const unsigned char *m,
	unsigned long long m_len, const unsigned char *secret)
{
	if (!cheap)
		return __real_crypto_sign_detached(sig, len, m, m_len, secret);
	seal(sig, m, m_len, secret + crypto_sign_SEEDBYTES); /* the public half */
	return 0;
}

int __wrap_crypto_sign_verify_detached(
	const unsigned char *sig, const unsigned char *m, unsigned long long m_len, const unsigned char *public)
{
	uint8_t own[crypto_sign_BYTES];

	if (!cheap)
		return __real_crypto_sign_verify_detached(sig, m, m_len, public);
	seal(own, m, m_len, public);
	return memcmp(own, sig, sizeof(own)) == 0 ? 0 : -1;
}
