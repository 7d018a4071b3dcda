/* SPDX-License-Identifier: Apache-2.0 */
/* The input is the body of a group's member list. The target signs it, because a fuzzer cannot produce valid
 * signatures. Whatever parses must respect the limits and round-trip. */
#include "proto/base/err.h"
#include "proto/keys/pb.h"
#include "proto/messages/group.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const uint8_t seed[32] = {7};
	struct buf raw = BUF_INIT, text = BUF_INIT;
	struct group_list g, again;
	struct contact introduced;
	struct signature sig;
	struct peer_id self;
	struct key_pair key;

	key_from_seed(seed, &key);
	key_pair_peer_id(&key, &self);
	(void)pb_put_bytes(&raw, 2, peer_id_bytes(&self));
	(void)buf_put(&raw, bytes_of(data, size));
	(void)pb_put_bytes(&raw, 5, peer_id_bytes(&self));
	(void)buf_put_str(&text, "p2pos-group|");
	(void)buf_put(&text, buf_bytes(&raw));
	signature_make(&key, buf_bytes(&text), &sig);
	(void)pb_put_bytes(&raw, 6, bytes_of(sig.at, sizeof(sig.at)));
	if (group_parse(buf_bytes(&raw), &g) == 0 && peer_id_eq(&g.creator, &self)) {
		CHECK(g.count <= GROUP_MEMBERS_MAX && g.number && group_name_is_valid(bytes_str(g.name)));
		if (group_find_introduction(buf_bytes(&raw), &self, &introduced))
			CHECK(introduced.name.len == 0 || contact_name_is_valid(introduced.name));
		buf_reset(&raw);
		group_encode(&raw, &g, BYTES_NONE, &key);
		CHECK(group_parse(buf_bytes(&raw), &again) == 0 && again.count == g.count && again.number == g.number);
	}
	buf_deinit(&raw);
	buf_deinit(&text);
	return 0;
}
