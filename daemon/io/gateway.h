/* SPDX-License-Identifier: Apache-2.0 */
/* gateway.h: finds the default gateway. */
#ifndef P2POS_IO_GATEWAY_H
#define P2POS_IO_GATEWAY_H

#include "proto/multi/maddr.h"

/* Writes the gateway of the IPv4 default route, with port 0. Returns false if there is none. */
bool gateway_find(struct maddr_ip *ret);

#endif
