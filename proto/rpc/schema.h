/* SPDX-License-Identifier: Apache-2.0 */
/* schema.h: the declarations of results.h as JSON Schema (draft 7).
 *
 * Named types are referred to as RPC_SCHEMA_REF followed by the name. No schema forbids further fields, because later
 * releases add them. The caller owns every returned value. */
#ifndef P2POS_RPC_SCHEMA_H
#define P2POS_RPC_SCHEMA_H

#include <jansson.h>

#include "proto/base/buf.h"
#include "proto/rpc/methods.h"

#define RPC_SCHEMA_REF "#/components/schemas/"

/* Returns an object with the schema of each named type. */
json_t *rpc_schema_build_types(void);
/* Returns an object with the schema of each type of event. */
json_t *rpc_schema_build_events(void);
/* Returns the schema of a method's result, and what the declaration adds to the method's purpose. */
json_t *rpc_schema_build_result(const struct rpc_method *m, const char **ret_about);

/* Appends the result's field names, separated by spaces: `name[]` is an array, `name{}` an object or null, and a field
 * with a trailing `?` may be absent. */
void rpc_schema_list_fields(const struct rpc_method *m, struct buf *out);

#endif
