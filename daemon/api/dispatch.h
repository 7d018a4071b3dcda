/* SPDX-License-Identifier: Apache-2.0 */
/* dispatch.h: methods.h bound to functions. */
#ifndef P2POS_API_DISPATCH_H
#define P2POS_API_DISPATCH_H

#include "daemon/control/call.h"

/* The handler of a method; NULL if its feature does not run. */
call_handler *dispatch(const struct control_node *n, enum rpc_method_id id);

/* Answered also while the node is still starting? */
bool dispatch_is_early(enum rpc_method_id id);

/* do_NODE_STATUS, do_PEER_PING, …, one for each row of methods.h. */
#define X(id, name, role, about, params, errors) struct answer *do_##id(struct call *c);
RPC_METHOD_LIST(X)
#undef X

#endif
