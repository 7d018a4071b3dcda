/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/uplink.h"

size_t uplink_list_addrs(const struct maddr *addr, struct maddr ret[UPLINK_ADDRS_MAX])
{
	enum maddr_kind kind = maddr_kind(addr);
	struct maddr_ip ip;

	if ((kind != MADDR_TCP && kind != MADDR_QUIC) || maddr_to_ip(addr, &ip)) {
		ret[0] = *addr;
		return 1;
	}
	maddr_from_ip_quic(&ip, &ret[0]);
	maddr_from_ip_tcp(&ip, &ret[1]);
	return 2;
}

int64_t uplink_retry_ms(unsigned failures)
{
	int64_t ms = UPLINK_RETRY_MS_MIN;

	for (unsigned i = 0; i < failures && ms < UPLINK_RETRY_MS_MAX; i++)
		ms += ms / 2;
	return ms < UPLINK_RETRY_MS_MAX ? ms : UPLINK_RETRY_MS_MAX;
}

const char *uplink_check(bool is_needed, mono_t up_at, mono_t last_heard, mono_t now)
{
	if (mono_since_ms(now, mono_max(up_at, last_heard)) >= UPLINK_SILENCE_MS)
		return "silence";
	return !is_needed && mono_since_ms(now, up_at) >= UPLINK_PING_MS ? "idle" : NULL;
}
