/* SPDX-License-Identifier: Apache-2.0 */
/* feature_private.h: what the files of the NAT feature share. */
#ifndef P2POS_NAT_FEATURE_PRIVATE_H
#define P2POS_NAT_FEATURE_PRIVATE_H

#include "daemon/control/face.h"
#include "daemon/nat/feature.h"

/* feature_reach.c */
void nat_start_reach(struct nat_feature *f);
/* Decides whether the router is to forward our ports, and which. */
void nat_update_port_mapping(struct nat_feature *f);
/* A peer sees this node at a new public address. */
void nat_note_new_address(struct nat_feature *f);
/* A connection is up, or gone. */
void nat_note_conn(struct nat_feature *f, const struct swarm_conn *c);

/* feature_relay.c */
void nat_start_relays(struct nat_feature *f);
/* Decides whether this node relays for members, and whether it needs a relay. */
void nat_update_relays(struct nat_feature *f);

/* feature_uplinks.c */
void uplinks_start(struct nat_feature *f);
/* Announces this node in the public DHT soon, because its addresses have changed. */
void uplinks_announce(struct nat_feature *f);
/* Is `peer` listed in relay.via? */
bool uplinks_is_named_relay(const struct nat_feature *f, const struct peer_id *peer);
/* Admits a connection that this node dialled with DIAL_ID_UPLINK. */
bool uplinks_expects(const struct nat_feature *f, const struct swarm_conn *c, struct swarm_grant *ret_grant);
/* Turns a guest that asks for the relay into a relay client. False if relay.clients leaves no room. */
bool uplinks_admit_client(struct nat_feature *f, const struct swarm_conn *c);
void uplinks_note_up(struct nat_feature *f, const struct swarm_conn *c);
void uplinks_note_gone(struct nat_feature *f, const struct swarm_conn *c);
void uplinks_stop(struct nat_feature *f);

#endif
