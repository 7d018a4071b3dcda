/* SPDX-License-Identifier: Apache-2.0 */
/* sha1.h: SHA-1 for the WebSocket handshake, where it has no security function. Do not use it for anything else. */
#ifndef P2POS_TLS_SHA1_H
#define P2POS_TLS_SHA1_H

#include "proto/base/bytes.h"

#define SHA1_BYTES 20

/* Returns P2P_ERR_CRYPTO if the system's crypto policy forbids SHA-1. */
int sha1(struct bytes in, uint8_t ret[SHA1_BYTES]);

#endif
