/* SPDX-License-Identifier: Apache-2.0 */
/* join_string.h: builds the contents of join strings and invitations from the node's current state. */
#ifndef P2POS_API_JOIN_STRING_H
#define P2POS_API_JOIN_STRING_H

#include "daemon/control/call.h"
#include "proto/p2pos/tokens.h"

/* Fills `ret`, and returns the addresses that did not fit as a new array. Returns NULL, or the error response if this
 * node is not a member. */
struct answer *join_string_fill(struct call *c, struct join_token *ret, json_t **ret_left_out);

/* The address that a contact should dial, without this node's ID; false if there is none. `ret_only_here` is NULL if
 * the address works from other networks, and otherwise a static reason code. */
bool join_string_contact_address(struct call *c, struct maddr *ret, const char **ret_only_here);

#endif
