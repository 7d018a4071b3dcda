/* SPDX-License-Identifier: Apache-2.0 */
/* mailbox_route.h: which member keeps what waits for one that is away (sealed_message.h). Pure.
 *
 *                                   keys came, or MAILBOX_ROUTE_KEYS_MS
 *   it waits ──MAILBOX_ROUTE_DELAY_MS──► a keeper is chosen ──────────► open: messages go to the keeper
 *                                        ▲                             │ it refuses, or goes away
 *                                        └──────── the next one ◄──────┘
 *
 * When none takes anything it begins again after MAILBOX_ROUTE_RETRY_MS, or when another member comes. It ends when the receiver is back. Facts go in;
 * mailbox_routes_next() says what is to be done. */
#ifndef P2POS_MESSAGES_MAILBOX_ROUTE_H
#define P2POS_MESSAGES_MAILBOX_ROUTE_H

#include "proto/base/clock.h"
#include "proto/multi/peer_id.h"

#define MAILBOX_NODES_MAX 3       /* of each receiver: those who have its keys; see mailbox_rank_nodes() */
#define MAILBOX_ROUTE_DELAY_MS    2000    /* it may be restarting */
#define MAILBOX_ROUTE_KEYS_MS     2000
#define MAILBOX_ROUTE_RETRY_MS    600000
#define MAILBOX_ROUTES_MAX        1024    /* receivers that are away; what waits for others waits here */

/* The keepers of `to` among `members`, the first choice first; everybody who has the same list finds the same ones. Returns
 * how many. */
size_t mailbox_rank_nodes(const struct peer_id *to, const struct peer_id *members, size_t count, struct peer_id ret[MAILBOX_NODES_MAX]);

struct mailbox_routes;

struct mailbox_routes *mailbox_routes_new(void);
void mailbox_routes_free(struct mailbox_routes *d);

/* Something waits for `to`, which cannot be reached. */
void mailbox_routes_request(struct mailbox_routes *d, const struct peer_id *to, mono_t now);
/* It can be reached. */
void mailbox_routes_on_recipient_up(struct mailbox_routes *d, const struct peer_id *to);
/* The answer to MAILBOX_ROUTE_CHOOSE: its keepers who can be reached. */
void mailbox_routes_set_candidates(struct mailbox_routes *d, const struct peer_id *to, const struct peer_id *mailboxes, size_t count, mono_t now);
/* There are keys to seal for it. */
void mailbox_routes_on_keys(struct mailbox_routes *d, const struct peer_id *to);
/* Its keeper does not take what is for it. */
void mailbox_routes_on_refused(struct mailbox_routes *d, const struct peer_id *to);
/* A member can be reached, and could keep something; or not any more. */
void mailbox_routes_on_node_up(struct mailbox_routes *d);
void mailbox_routes_on_node_down(struct mailbox_routes *d, const struct peer_id *mailbox);

/* Who keeps for `to` now; NULL: nobody. */
const struct peer_id *mailbox_routes_get_node(const struct mailbox_routes *d, const struct peer_id *to);
/* The `i`th receiver for whom `keeper` keeps; NULL past the end. */
const struct peer_id *mailbox_routes_get_recipient(const struct mailbox_routes *d, const struct peer_id *mailbox, size_t i);

mono_t mailbox_routes_deadline(const struct mailbox_routes *d);
void mailbox_routes_tick(struct mailbox_routes *d, mono_t now);

enum mailbox_route_action {
	MAILBOX_ROUTE_CHOOSE, /* who could keep for `to`? mailbox_routes_set_candidates() */
	MAILBOX_ROUTE_REQUEST_KEYS,   /* ask `keeper` for keys of `to` */
	MAILBOX_ROUTE_OPEN,   /* what waits for `to` goes to `keeper` */
	MAILBOX_ROUTE_CLOSE,  /* not any more */
};
struct mailbox_route_decision {
	enum mailbox_route_action what;
	struct peer_id to, mailbox;
};
bool mailbox_routes_next(struct mailbox_routes *d, struct mailbox_route_decision *ret);

#endif
