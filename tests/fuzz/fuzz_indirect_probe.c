/* SPDX-License-Identifier: Apache-2.0 */
/* The input is the request or response of an indirect probe. Whatever parses must round-trip with the same verification
 * result. */
#include "proto/p2pos/indirect_probe.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	struct indirect_probe a, again;
	struct buf out = BUF_INIT;

	if (indirect_probe_parse(bytes_of(at, len), &a))
		return 0;
	assert(indirect_probe_encode(&out, &a) == 0);
	assert(indirect_probe_parse(buf_bytes(&out), &again) == 0);
	assert(peer_id_eq(&a.asker, &again.asker) && peer_id_eq(&a.peer, &again.peer));
	assert(memcmp(a.nonce, again.nonce, sizeof(a.nonce)) == 0 && a.sig.form == again.sig.form);
	assert(indirect_probe_verify(&a, "prod") == indirect_probe_verify(&again, "prod"));
	buf_deinit(&out);
	return 0;
}
