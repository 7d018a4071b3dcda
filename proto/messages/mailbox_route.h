/* SPDX-License-Identifier: Apache-2.0 */
/* mailbox_route.h: chooses the mailbox node that stores messages for an offline member (sealed_message.h). Pure.
 *
 *               MAILBOX_ROUTE_DELAY_MS                keys arrive, or MAILBOX_ROUTE_KEYS_MS
 *   requested ────────────────────────► node chosen ───────────────────────────────────────► open
 *                                            ▲      the node refuses or disconnects           │
 *                                            └────────────────────────────────────────────────┘
 *
 * If no candidate accepts messages, the choice starts again after MAILBOX_ROUTE_RETRY_MS or when another member
 * connects. A route ends when its recipient returns.
 *
 * The caller reports events, and then executes the decisions that mailbox_routes_next() returns. */
#ifndef P2POS_MESSAGES_MAILBOX_ROUTE_H
#define P2POS_MESSAGES_MAILBOX_ROUTE_H

#include "proto/base/clock.h"
#include "proto/multi/peer_id.h"

#define MAILBOX_NODES_MAX      3    /* per recipient; these nodes have its prekeys */
#define MAILBOX_ROUTE_DELAY_MS 2000 /* the recipient may only be restarting */
#define MAILBOX_ROUTE_KEYS_MS  2000
#define MAILBOX_ROUTE_RETRY_MS 600000
#define MAILBOX_ROUTES_MAX     1024 /* messages for further offline recipients stay with the sender */

/* Ranks the mailbox nodes of `to` among `members` by rendezvous hashing, best first, and returns their number. All
 * nodes with the same membership get the same result. */
size_t mailbox_rank_nodes(
	const struct peer_id *to, const struct peer_id *members, size_t count, struct peer_id ret[MAILBOX_NODES_MAX]);

/* Moves or inserts `first` at the front of the `count` ranked `nodes`, and returns their new number. If the list is
 * full, an insertion drops the last node. */
size_t mailbox_prefer_node(const struct peer_id *first, struct peer_id nodes[MAILBOX_NODES_MAX], size_t count);

struct mailbox_routes;

struct mailbox_routes *mailbox_routes_new(void);
void mailbox_routes_free(struct mailbox_routes *d);

/* Requests a route, because messages wait for `to` and it is unreachable. */
void mailbox_routes_request(struct mailbox_routes *d, const struct peer_id *to, mono_t now);
/* Reports that `to` is reachable, which ends its route. */
void mailbox_routes_on_recipient_up(struct mailbox_routes *d, const struct peer_id *to);
/* Completes MAILBOX_ROUTE_CHOOSE with the reachable mailbox nodes of `to`. */
void mailbox_routes_set_candidates(
	struct mailbox_routes *d, const struct peer_id *to, const struct peer_id *mailboxes, size_t count, mono_t now);
/* Reports that prekeys of `to` are available. */
void mailbox_routes_on_keys(struct mailbox_routes *d, const struct peer_id *to);
/* Reports that the current mailbox node refused a message for `to`. */
void mailbox_routes_on_refused(struct mailbox_routes *d, const struct peer_id *to);
/* Report that a possible mailbox node has connected or disconnected. */
void mailbox_routes_on_node_up(struct mailbox_routes *d);
void mailbox_routes_on_node_down(struct mailbox_routes *d, const struct peer_id *mailbox);

/* Returns the mailbox node of the open route to `to`, or NULL. */
const struct peer_id *mailbox_routes_get_node(const struct mailbox_routes *d, const struct peer_id *to);
/* Returns the `i`th recipient whose open route uses `mailbox`, or NULL past the end. */
const struct peer_id *mailbox_routes_get_recipient(
	const struct mailbox_routes *d, const struct peer_id *mailbox, size_t i);

mono_t mailbox_routes_deadline(const struct mailbox_routes *d);
void mailbox_routes_tick(struct mailbox_routes *d, mono_t now);

enum mailbox_route_action {
	MAILBOX_ROUTE_CHOOSE,       /* find candidates for `to`, then call mailbox_routes_set_candidates() */
	MAILBOX_ROUTE_REQUEST_KEYS, /* request prekeys of `to` from `mailbox` */
	MAILBOX_ROUTE_OPEN,         /* send the messages for `to` to `mailbox` */
	MAILBOX_ROUTE_CLOSE,        /* stop sending them there */
};
struct mailbox_route_decision {
	enum mailbox_route_action what;
	struct peer_id to, mailbox;
};
bool mailbox_routes_next(struct mailbox_routes *d, struct mailbox_route_decision *ret);

#endif
