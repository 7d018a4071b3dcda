/* SPDX-License-Identifier: Apache-2.0 */
/* openrpc.h: the whole API as an OpenRPC document (https://spec.open-rpc.org).
 *
 * Extensions: `x-role` of a method is the role that may call it, `x-type` of a parameter is its type in methods.h, and
 * `x-events` of the components has the schema of each event. In a schema, `x-added` marks a field that earlier releases
 * lack, and `x-name-of` a field with the name of the peer in another field. */
#ifndef P2POS_RPC_OPENRPC_H
#define P2POS_RPC_OPENRPC_H

#include <jansson.h>

/* Returns a new document. */
json_t *openrpc_build(void);

#endif
