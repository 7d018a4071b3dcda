/* SPDX-License-Identifier: Apache-2.0 */
/* reach.h: decides whether an inbound connection came from the internet. Only then is a certificate useful to browsers,
 * and worth the load on the broker and the certificate authority. */
#ifndef P2POS_AUTOTLS_REACH_H
#define P2POS_AUTOTLS_REACH_H

#include "proto/multi/maddr.h"

#define REACH_NEAR_BITS_4 24 /* addresses with a common prefix of this length count as one network */
#define REACH_NEAR_BITS_6 48

/* A network that this host is attached to. */
struct reach_net {
	struct maddr_ip ip;
	uint8_t bits;
};

/* Returns true for a connection from `from` to our address `at` if both are public, and `from` is neither in one of our
 * networks nor in the same network as `at`. */
bool reach_is_from_outside(
	const struct maddr *from, const struct maddr *at, const struct reach_net *ours, size_t count);

#endif
