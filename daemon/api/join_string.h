/* SPDX-License-Identifier: Apache-2.0 */
/* join_string.h: what a join string says of this cluster today, for those that only show the way and for
 * invitations. */
#ifndef P2POS_API_JOIN_STRING_H
#define P2POS_API_JOIN_STRING_H

#include "daemon/control/call.h"
#include "proto/p2pos/tokens.h"

/* NULL with `ret` and an array of the addresses that found no room, or the answer that refuses because this
 * node is no member. */
struct answer *join_string_fill(struct call *c, struct join_token *ret, json_t **ret_left_out);

/* The address that a contact should dial, without this node's ID; false if there is none. `ret_only_here` is NULL if
 * the address works from other networks, and otherwise a static reason code. */
bool join_string_contact_address(struct call *c, struct maddr *ret, const char **ret_only_here);

#endif
