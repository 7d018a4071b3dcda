/* SPDX-License-Identifier: Apache-2.0 */
/* uplink.h: rules for connections to relays and DHT servers outside the cluster, and from relay clients. */
#ifndef P2POS_LIBP2P_UPLINK_H
#define P2POS_LIBP2P_UPLINK_H

#include "proto/base/clock.h"
#include "proto/multi/maddr.h"

#define UPLINK_PING_MS      10000 /* also the minimum age of a connection that is closed as unused */
#define UPLINK_SILENCE_MS   25000 /* two unanswered pings */
#define UPLINK_RETRY_MS_MIN 500
#define UPLINK_RETRY_MS_MAX 60000
#define UPLINK_ADDRS_MAX    2

/* Writes the addresses to dial for a configured server, and returns their number. These are `addr` and, for an IP
 * address, the same port over the other transport. Hole punching over QUIC needs the address that the server observes
 * over QUIC, and some networks block UDP. */
size_t uplink_list_addrs(const struct maddr *addr, struct maddr ret[UPLINK_ADDRS_MAX]);

/* The backoff after `failures` earlier attempts. */
int64_t uplink_retry_ms(unsigned failures);

/* NULL if the connection stays, and otherwise the reason code with which to close it. */
const char *uplink_check(bool is_needed, mono_t up_at, mono_t last_heard, mono_t now);

#endif
