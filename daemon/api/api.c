/* SPDX-License-Identifier: Apache-2.0 */
/* api.c: connects the handlers, and the state that they keep for each client, to the control server. */
#include "daemon/api/api.h"

#include "daemon/api/cluster/drain_run.h"
#include "daemon/api/cluster/forecast_cache.h"
#include "daemon/api/cluster/plain_drain.h"
#include "daemon/api/cluster/publish_queue.h"
#include "daemon/api/cluster/stall_status.h"
#include "daemon/api/dispatch.h"
#include "daemon/lease/api/lease_clients.h"
#include "daemon/lease/api/restart_turn.h"
#include "daemon/control/client.h"
#include "daemon/control/server.h"

void api_load(struct control *c, const struct store_start *start)
{
	stall_status_load(c, start);
	restart_turn_resume(c, start);
}

static void close_api(struct control *c)
{
	drain_run_close(c);
	plain_drain_close(c);
	restart_turn_close(c);
	forecast_cache_close(c);
	features_notify(c->node, ON_CONTROL_CLOSING);
	publish_queue_close(c);
	stall_status_close(c);
}

/* A client that can send nothing can neither show progress nor release a lease. */
static void on_input_end(struct client *client)
{
	features_notify(client->control->node, ON_CLIENT_INPUT_END, .client = client);
}

static void on_disconnect(struct client *client)
{
	on_input_end(client);
	features_notify(client->control->node, ON_CLIENT_GONE, .client = client);
}

const struct control_api api_methods = {
	.find_handler = dispatch,
	.is_early = dispatch_is_early,
	.open = stall_status_open,
	.close = close_api,
	.on_input_end = on_input_end,
	.on_disconnect = on_disconnect,
	.count_exempt_clients = lease_clients_connections,
};
