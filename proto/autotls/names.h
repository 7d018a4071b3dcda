/* SPDX-License-Identifier: Apache-2.0 */
/* names.h: the DNS names that a registration broker serves for a peer (websocket.md 3.1).
 *
 *   203-0-113-5.k51….libp2p.direct       resolves to the address in its first label, 203.0.113.5
 *   _acme-challenge.k51….libp2p.direct   the TXT record that the certificate authority checks
 *   *.k51….libp2p.direct                 the name in the peer's certificate */
#ifndef P2POS_AUTOTLS_NAMES_H
#define P2POS_AUTOTLS_NAMES_H

#include "proto/multi/maddr.h"

#define AUTOTLS_LABEL_SIZE 48
#define AUTOTLS_NAME_SIZE  254

/* Writes the DNS label for an address, such as "203-0-113-5" or "2001-db8--1". An IPv4-mapped IPv6 address has no label
 * and gives "". Returns `to`. */
char *autotls_label(const struct maddr_ip *ip, char to[AUTOTLS_LABEL_SIZE]);

/* Writes the peer's zone, such as "k51….libp2p.direct" for a broker at registration.libp2p.direct. The domain is the
 * broker's host name without its first label. Returns P2P_ERR_INVALID if there is no domain or the zone is too long. */
int autotls_zone(const struct peer_id *peer, const char *broker_host, char to[AUTOTLS_NAME_SIZE]);

#endif
