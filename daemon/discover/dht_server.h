/* SPDX-License-Identifier: Apache-2.0 */
/* dht_server.h: answers the lookups of members with the closest members whose addresses are known. */
#ifndef P2POS_DISCOVER_DHT_SERVER_H
#define P2POS_DISCOVER_DHT_SERVER_H

#include "daemon/discover/dht.h"

/* Serves the protocol until the streams are freed. The connection's grant decides who may use it. */
void dht_serve(const struct dht_opts *opts);

#endif
