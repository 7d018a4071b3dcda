/* SPDX-License-Identifier: Apache-2.0 */
/* service_clients.h: which control connection reports for which service, and the calls that wait for a move or
 * an order. */
#ifndef P2POS_API_SERVICE_CLIENTS_H
#define P2POS_API_SERVICE_CLIENTS_H

#include "daemon/control/call.h"
#include "daemon/service/feature.h"
#include "proto/service/registry/order.h"
#include "proto/view/alert.h"

#define SERVICE_MOVE_MS 300000 /* for the stop and the start together; then the call fails with `timeout` */
#define SERVICE_VALIDATION_MS 4000   /* then the caller gets the last result */

/* Passes the report on. Returns P2P_ERR_EXISTS if another connection reports for the name, or else the result of
 * registry_report(). */
int service_clients_report(struct client *client, const char *name, const struct report *report);
bool service_clients_is_reporter(struct client *client, const char *name);

/* Asks the supervisors to validate their services now. If it returns true, `on_done` follows once all have sent the
 * result, or at the limit. It returns false if no supervisor can, or if too many callers wait. */
bool service_clients_validate(struct control *c, void (*on_done)(void *arg), void *arg);
/* `served` is the last request that the evidence of this supervisor answers; NULL if it takes no requests. */
void service_clients_note_validation(struct control *c, const char *name, const json_t *served);

/* Appends an alert for each supervisor that is older than this daemon. */
void service_clients_add_alerts(struct control *c, struct view_alerts *alerts);

/* The connection ended. Its services count as stopped on this node. */
void service_clients_disconnect(struct client *client);

/* Asks the holder in `from` to hand over to `target` (none: to the first in the queue), and answers the call when the
 * service works there or cannot. */
struct answer *service_clients_move(
	struct call *c, const struct registry_view *from, const struct peer_id *target, json_t *take_warnings);

/* The same for a move to the server that already runs the service, under a lease. */
struct answer *service_clients_await_holder(struct call *c, const struct registry_view *v);

/* Answers the call when the order, which is published, has succeeded or failed. `warnings` is for the result, and may
 * be NULL. */
struct answer *service_clients_await_order(struct call *c, const struct order *order, json_t *warnings);

/* Passes an event of the registry on to subscribers and to waiting moves. */
void service_clients_notify(struct control *c, const struct registry_decision *d);

/* Forgets all clients without marking them as stopped: they repeat their reports to the next daemon. */
void service_clients_close(struct service_feature *f);

#endif
