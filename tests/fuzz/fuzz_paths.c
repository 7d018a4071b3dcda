/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_paths.c: any bytes as an offer of addresses, as a probe, and as the stored list of networks. */
#include <assert.h>

#include "proto/mesh/networks.h"

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

static void check_offer(struct bytes in)
{
	struct path_offer offer, again;
	struct buf out = BUF_INIT;

	if (path_offer_parse(in, &offer))
		return;
	assert(path_offer_print(&out, &offer) == 0);
	assert(path_offer_parse(buf_bytes(&out), &again) == 0);
	assert(again.session == offer.session && again.seq == offer.seq && again.count == offer.count);
	for (size_t i = 0; i < offer.count; i++)
		assert(datagram_end_eq(&again.addresses[i].ip, &offer.addresses[i].ip));
	buf_deinit(&out);
}

static void check_probe(struct bytes in)
{
	const uint8_t key[PATH_KEY_BYTES] = {1};
	uint8_t sealed[PATH_PROBE_BYTES];
	struct path_probe probe;

	if (!path_probe_parse(in, &probe))
		return;
	path_probe_seal(&probe, key, sealed);
	assert(path_probe_is_authentic(in, key) == (memcmp(sealed, in.at, sizeof(sealed)) == 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	struct networks networks;

	check_offer(bytes_of(at, len));
	check_probe(bytes_of(at, len));
	networks_load(&networks, bytes_of(at, len));
	assert(networks.count <= PATH_ADDRESSES_MAX);
	return 0;
}
