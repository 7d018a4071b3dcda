/* SPDX-License-Identifier: Apache-2.0 */
/* trust_store.h: the certificate authorities that this host trusts to sign server certificates. */
#ifndef P2POS_NET_TRUST_STORE_H
#define P2POS_NET_TRUST_STORE_H

#include "proto/tls/web_cert.h"

/* Reads the first usable CA bundle. Returns a new reference, or NULL if the host has none. */
struct web_cert *trust_store_load(void);

#endif
