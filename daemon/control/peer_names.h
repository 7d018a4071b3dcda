/* SPDX-License-Identifier: Apache-2.0 */
/* peer_names.h: names beside peer ids in all that the control socket says.
 *
 * Handlers and events write ids alone. Whatever leaves through call_ok(), ticket_ok() or events_send()
 * gets the names here, so nobody else adds any:
 *
 *   "peer_id":ID         →  "name":NAME beside it; "peer_name" where `name` is taken already
 *   "issuer_peer_id":ID  →  "issuer_name":NAME, and so on for every key that ends in peer_id
 *   "holder":ID          →  "holder_name":NAME, and so on for every other key
 *
 *   "reason":"lost:ID"   →  "reason_name":NAME, for an id behind a colon
 *   "added":[ID,…]       →  "added_names":[NAME|null,…], as long as the other, where any has one
 *
 * A peer without a name gets no key, but a `name` that is null stays. What is signed,
 * or will be (`draft`), is left as it is. */
#ifndef P2POS_CONTROL_PEER_NAMES_H
#define P2POS_CONTROL_PEER_NAMES_H

#include <jansson.h>

#include "daemon/control/face.h"

void peer_names_add(const struct control_node *n, json_t *doc);

/* For what is written as text: the name of a peer, and that of the id which a text is or ends in, behind a colon. NULL: none. */
const char *peer_names_get(const struct control_node *n, const struct peer_id *peer);
const char *peer_names_find(const struct control_node *n, struct bytes text);

#endif
