/* SPDX-License-Identifier: Apache-2.0 */
/* server.h: the inside of the control socket, shared by the files of this folder. */
#ifndef P2POS_CONTROL_SERVER_H
#define P2POS_CONTROL_SERVER_H

#include "daemon/control/alerts.h"
#include "daemon/control/control.h"
#include "daemon/control/observed.h"
#include "daemon/control/role.h"
#include "daemon/control/wait.h"

struct client;

#define CONTROL_HELD_MAX 16 /* clients that wait during control_hold_clients(); further ones are served at once */

#define CONTROL_REFUSED_MAX 32 /* refused connections that stay open for a while; the next one closes the oldest */

/* Each kind has its own limit, so that none can lock out another. */
enum client_kind { CLIENT_READER, CLIENT_ADMIN, CLIENT_PAGE };

struct held_client {
	struct flow *flow; /* owned; not read from yet */
	struct pipe_caller who;
	enum rpc_role role;
};

struct control {
	const struct control_api *api;
	struct control_node *node; /* borrowed */
	struct loop *loop;         /* the node's */
	struct pipe_listener *listener;
	struct pipe_listener *readers; /* their door; NULL where they need none, or have none */
	struct role_rules roles;
	struct list clients;       /* struct client.node */
	unsigned client_count;
	struct list doomed;        /* freed at the end of the turn */
	struct turn_end chores;    /* backlogs, and the doomed */
	bool is_ready, is_stopping;
	bool is_held;
	struct held_client held[CONTROL_HELD_MAX];
	size_t held_count;
	struct flow *refused[CONTROL_REFUSED_MAX]; /* owned; a ring, with NULL in free slots */
	size_t next_refused;
	struct timer refused_timer; /* closes them */
	bool hears_log;            /* our listener is set */
	struct list waits;         /* struct wait.node: calls that wait for news */
	struct list long_lists;    /* long_list.h */
	struct timer long_list_timer;
	struct alerts alerts;      /* the recent ones */
	uint64_t starved_seen;     /* times that descriptors ran out, as seen last … */
	wall_t starved_at;         /* … and when that grew; WALL_ZERO = never */
	struct observed observed;  /* how others see our address */
	struct web_rpc *pages;       /* questions over libp2p; NULL while there is no network */
	struct publish_queue *publish_queue; /* NULL before the first membership change */
	struct drain_run *drain_run;         /* the current or last safe drain; may be NULL */
	struct restart_turn *restart_turn;   /* NULL unless a restart is reserved */
	struct plain_drain *plain_drain;     /* NULL unless one is in progress */
	struct stall_status *stall_status;
	struct forecast_cache *forecast; /* NULL until a forecast takes long */
};

/* Moves a client to the doomed ones. For client_doom(). */
void server_bury(struct control *c, struct client *client);

/* At the end of this turn: while all backlogs together are over their limit, closes the client
 * with the largest. Not at once, because somebody may be walking along the clients. */
void server_mind_backlog(struct control *c);

/* The clients that count against the limit of a kind. Admins that own a lease or are queued have their own limits. */
unsigned server_count_clients(const struct control *c, enum client_kind kind);

/* The unread bytes of all clients. */
size_t server_backlog(const struct control *c);

#endif
