/* SPDX-License-Identifier: Apache-2.0 */
/* peer_names.h: adds names to the peer IDs in results and events.
 *
 * Handlers write only IDs. call_ok(), ticket_ok() and events_send() add the names by these rules:
 *
 * "peer_id":ID         →  "name":NAME, or "peer_name" if "name" is already in use
 * "issuer_peer_id":ID  →  "issuer_name":NAME, and likewise for every key that ends in peer_id
 * "holder":ID          →  "holder_name":NAME, and likewise for every other key
 * "reason":"lost:ID"   →  "reason_name":NAME, for an ID after a colon
 * "added":[ID,…]       →  "added_names":[NAME|null,…] of the same length, if any peer has a name
 *
 * A peer without a name gets no key, but an existing null "name" stays. Signed objects and drafts are not changed. */
#ifndef P2POS_CONTROL_PEER_NAMES_H
#define P2POS_CONTROL_PEER_NAMES_H

#include <jansson.h>

#include "daemon/control/face.h"

void peer_names_add(const struct control_node *n, json_t *doc);

/* Adds `sentence` to a live event, or to each of an array of rows. `recorder` saw them; NULL means this node. */
void peer_names_describe(const struct control_node *n, const struct peer_id *recorder, json_t *events);

/* For results that are written as text. The first function returns the name of a peer. The second returns the name for
 * a text that is an ID, or ends in a colon and an ID. Both return NULL if there is no name. */
const char *peer_names_get(const struct control_node *n, const struct peer_id *peer);
const char *peer_names_find(const struct control_node *n, struct bytes text);

/* The name of a present or removed member, or else its ID, which is written to `id`. */
const char *peer_names_label(const struct control_node *n, const struct peer_id *peer, char id[PEER_ID_TEXT_SIZE]);

#endif
