/* SPDX-License-Identifier: Apache-2.0 */
/* addresses.h: the addresses that a member advertises. Unlike the address book, they include DNS names. */
#ifndef P2POS_CLUSTER_ADDRESSES_H
#define P2POS_CLUSTER_ADDRESSES_H

#include "proto/cluster/core.h"
#include "proto/keys/peer_record.h"
#include "proto/mesh/ip_choice.h"

/* Reads the latest signed record of another member. If none is known, `ret` has no addresses. */
void core_get_record(const struct core *c, const struct peer_id *peer, struct peer_record *ret);
/* Fills in `advertised` and `seen` for another member. It verifies no signature. */
void core_list_ips(const struct core *c, const struct peer_id *peer, struct ip_facts *facts);

/* The peer of a connection now sends from `remote`. */
void core_conn_moved(struct core *c, uint64_t conn, const struct maddr *remote);

#endif
