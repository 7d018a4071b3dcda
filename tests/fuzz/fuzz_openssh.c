/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_openssh.c: any bytes as an OpenSSH key file and as a response of ssh-agent. */
#include "proto/keys/openssh.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	struct bytes in = bytes_of(at, len);
	struct key_public key = {0};
	uint8_t sig[KEY_SIGNATURE_BYTES];

	if (openssh_parse_key(in, &key) == OPENSSH_ED25519) {
		struct buf line = BUF_INIT;
		size_t prefix = strlen("ssh-ed25519 ");

		openssh_encode_key(&line, &key);
		assert(memmem(at, len, line.data + prefix, line.len - prefix));
		buf_deinit(&line);
	}
	if (openssh_find_listed_key(in, &key) == 0)
		assert(memmem(at, len, key.at, sizeof(key.at)));
	if (openssh_parse_signature(in, sig) == 0)
		assert(memmem(at, len, sig, sizeof(sig)));
	return 0;
}
