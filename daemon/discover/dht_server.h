/* SPDX-License-Identifier: Apache-2.0 */
/* dht_server.h: answers members who look for another one: those whose addresses we know, the nearest first. */
#ifndef P2POS_DISCOVER_DHT_SERVER_H
#define P2POS_DISCOVER_DHT_SERVER_H

#include "daemon/discover/dht.h"

/* Until the streams end; who may ask is a matter of the grants. */
void dht_serve(const struct dht_opts *opts);

#endif
