/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_revocations.c: the input is a stored set of revoked keys, and a request and a response of their exchange. A set
 * must round-trip, and a response without valid signatures must not change it. The input is also a list of
 * system keys, and a request for a past snapshot. */
#include <stdlib.h>

#include "proto/membership/backfill.h"
#include "proto/trust/revocation_sync.h"
#include "proto/trust/system_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct trust_anchor anchor = {"prod", &(struct key_public){{0}}};
	struct revoked_keys set = {0}, copy = {0};
	struct revocation_sync sync = {0};
	struct buf out = BUF_INIT;

	(void)system_keys_parse(bytes_of(data, size), &(struct system_keys){0});
	(void)system_keys_decode(bytes_of(data, size));
	(void)backfill_parse_request(bytes_of(data, size), (uint8_t[SNAPSHOT_HASH_BYTES]){0});
	revoked_keys_load(&set, bytes_of(data, size));
	revoked_keys_encode(&set, &out);
	revoked_keys_load(&copy, buf_bytes(&out));
	(void)revocation_sync_respond(&sync, &set, 1, bytes_of(data, size), &out);
	revocation_sync_request(&sync, &set, &out);
	revocation_sync_receive(&sync, &set, &anchor, bytes_of(data, size));
	if (set.count != copy.count)
		abort();
	if (set.count < REVOKED_KEYS_CAPACITY && !revoked_digest_eq(&set.digest, &copy.digest))
		abort();
	revoked_keys_deinit(&set);
	revoked_keys_deinit(&copy);
	buf_deinit(&out);
	return 0;
}
