/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a DCUtR message without its length prefix. It must never yield a non-public address. */
#include "proto/libp2p/dcutr.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct dcutr_message m, again;
	struct buf out = BUF_INIT;

	if (dcutr_parse(bytes_of(data, size), &m))
		return 0;
	CHECK(m.addr_count <= DCUTR_ADDRS_MAX);
	for (size_t i = 0; i < m.addr_count; i++)
		CHECK(maddr_reach(&m.addrs[i]) == MADDR_REACH_PUBLIC && maddr_kind(&m.addrs[i]) != MADDR_CIRCUIT);
	CHECK(dcutr_put(&out, &m) == 0);
	CHECK(dcutr_parse(bytes_from(buf_bytes(&out), out.data[0] & 0x80 ? 2 : 1), &again) == 0);
	CHECK(again.type == m.type && again.addr_count == m.addr_count);
	buf_deinit(&out);
	return 0;
}
