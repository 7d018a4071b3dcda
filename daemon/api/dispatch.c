/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/dispatch.h"

#include <stddef.h>

#include "daemon/control/face.h"

static const struct feature_method core_methods[] = {RPC_CORE_METHODS(FEATURE_METHOD){0}};

static call_handler *find_handler(const struct feature_method *list, enum rpc_method_id id)
{
	while (list->handler && list->id != id)
		list++;
	return list->handler;
}

call_handler *dispatch(const struct control_node *n, enum rpc_method_id id)
{
	call_handler *found = NULL;

	for (const struct feature_slot *f = n->features; !found && f < n->features + FEATURE_COUNT; f++)
		if (f->table && f->table->methods)
			found = find_handler(f->table->methods, id);
	return found ? found : find_handler(core_methods, id);
}

/* What needs no core, no store and no network. */
static const enum rpc_method_id early[] = {
	METHOD_RPC_HELLO, METHOD_RPC_LIST, METHOD_RPC_DESCRIBE, METHOD_RPC_DISCOVER, METHOD_NODE_STOP,
	METHOD_CONFIG_GET, METHOD_CONFIG_EFFECTIVE, METHOD_CONFIG_SCHEMA, METHOD_CONFIG_CHECK,
	METHOD_LOG_GET_LEVEL, METHOD_LOG_SET_LEVEL, METHOD_LOG_TAIL, METHOD_EVENTS_SUBSCRIBE,
	METHOD_EVENTS_UNSUBSCRIBE,
};

bool dispatch_is_early(enum rpc_method_id id)
{
	for (size_t i = 0; i < sizeof(early) / sizeof(early[0]); i++)
		if (early[i] == id)
			return true;
	return false;
}
