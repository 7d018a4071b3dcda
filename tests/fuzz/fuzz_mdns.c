/* SPDX-License-Identifier: Apache-2.0 */
/* The input is an mDNS packet. The results must respect the limits, and each address must round-trip through our own
 * response. */
#include "proto/libp2p/mdns.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_again(const struct mdns_found *f)
{
	const struct mdns_self self = {.label = "a", .peer = &f->peer, .addrs = &f->addr, .addr_count = 1, .ttl_sec = 1};
	struct buf out = BUF_INIT;
	struct mdns_packet p;

	if (mdns_encode_response(&out, &self) == 0) { /* an address can be too long for a TXT string */
		CHECK(mdns_parse(buf_bytes(&out), NULL, &p) == 0 && p.found_count == 1);
		CHECK(maddr_eq(&p.found[0].addr, &f->addr) && peer_id_eq(&p.found[0].peer, &f->peer));
	}
	buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct mdns_packet p;
	int err = mdns_parse(bytes_of(data, size), "abc", &p);

	CHECK(p.found_count <= MDNS_FOUND_MAX && (!err || p.found_count == 0));
	CHECK(!p.note.len || (p.note.at >= data && p.note.at + p.note.len <= data + size && p.note.len <= MDNS_NOTE_MAX));
	for (size_t i = 0; i < p.found_count; i++)
		check_again(&p.found[i]);
	return 0;
}
