/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a DHT message, parsed both as a request and as a response during a lookup. The results must respect the
 * limits, the lookup must end, and a parsed request must encode again. */
#include <stdlib.h>

#include "proto/libp2p/kad_lookup.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_search(const struct peer_id *who, struct bytes answer)
{
	const struct kad_peer first = {.id = *who}, *p;
	struct kad_lookup l;
	mono_t now = {NS_PER_SEC};
	struct peer_id target = *who;

	target.at[target.len - 1] ^= 1;
	kad_lookup_init(&l, &target, now);
	kad_lookup_add(&l, &first);
	for (unsigned i = 0; !kad_lookup_is_over(&l, now); i++) {
		CHECK(i <= KAD_ASKED_MAX);
		while ((p = kad_lookup_found(&l)))
			CHECK(p->addr_count > 0 && p->addr_count <= KAD_ADDRS_MAX);
		p = kad_lookup_next(&l, now);
		if (p) {
			struct peer_id from = p->id;

			kad_lookup_answer(&l, &from, answer, NULL, NULL);
		}
	}
	CHECK(l.count <= KAD_CANDIDATES_MAX && l.open == 0);
	kad_lookup_deinit(&l);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_of(data, size);
	struct kad_peer *got = malloc(KAD_PEERS_MAX * sizeof(*got));
	struct peer_id target;
	size_t count;
	int err = kad_parse_answer(in, got, &count);

	CHECK(count <= KAD_PEERS_MAX && (!err || !count));
	for (size_t i = 0; i < count; i++)
		CHECK(got[i].addr_count <= KAD_ADDRS_MAX && got[i].id.len);
	if (count)
		check_search(&got[0].id, in);
	if (kad_parse_find(in, &target) == 0) {
		struct buf out = BUF_INIT;

		CHECK(kad_encode_find(&out, &target) == 0 && out.len <= size + 10);
		buf_deinit(&out);
	}
	free(got);
	return 0;
}
