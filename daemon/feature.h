/* SPDX-License-Identifier: Apache-2.0 */
/* feature.h: how a feature attaches to the node. Each has one table of callbacks, and owns its state.
 *
 * A feature calls the core through `struct control_node`, and the features that have started before it. It reaches the
 * later ones only through events, so the node runs without them. */
#ifndef P2POS_DAEMON_FEATURE_H
#define P2POS_DAEMON_FEATURE_H

#include "daemon/net/identify.h"
#include "daemon/net/listener.h"
#include "proto/cluster/core.h"
#include "proto/rpc/methods.h"

struct answer;
struct call;
struct client;
struct control_node;
struct node_status;

/* They start in this order, and stop in reverse. */
enum feature_id {
	FEATURE_DISCOVERY,
	FEATURE_NAT,
	FEATURE_CERTS,
	FEATURE_LEASES,
	FEATURE_SERVICES,
	FEATURE_MESSAGES,
	FEATURE_HTTP,
	FEATURE_COUNT
};

/* The comments name the fields of struct feature_event that are set. */
enum feature_event_kind {
	/* From the core. */
	ON_READY,           /* the loop is about to run */
	ON_CONN_UP,         /* conn */
	ON_CONN_GONE,       /* conn */
	ON_IDENTIFIED,      /* identify */
	ON_SOCKETS_CHECKED, /* sockets, number: those whose address the host has; is_on: the addresses have changed */
	ON_PROXY_CHANGED,
	ON_MINUTE,           /* number: how many came before */
	ON_LOOP_STALLED,     /* number: for how many milliseconds */
	ON_DRAIN_CHANGED,    /* is_on */
	ON_CLIENT_INPUT_END, /* client: it sends no more requests, but still gets its responses */
	ON_CLIENT_GONE,      /* client; after ON_CLIENT_INPUT_END */
	ON_STOPPING,         /* the shutdown begins */
	ON_DISCONNECTING,    /* the listener and all connections are about to be closed */
	ON_CONTROL_CLOSING,  /* the clients are about to be disconnected */

	/* From a feature. */
	ON_PEER_NEARBY,          /* peer, addr: unauthenticated, from mDNS */
	ON_CONNECTIVITY_CHANGED, /* dials that have failed may now succeed */
	ON_DIALED_FROM_OUTSIDE,  /* at a new address */
	ON_LEASES_CHANGED,       /* a lease of any node may have been renewed, granted or released */
	ON_LEASE_STALLED,        /* name: its client shows no progress, so it is no longer renewed */
	ON_LEASE_DISMISSED,      /* name, number: its token */
};

struct feature_event {
	enum feature_event_kind kind;
	const struct swarm_conn *conn;
	const struct identify_news *identify;
	const struct listen_door *sockets;
	const struct peer_id *peer;
	const struct maddr *addr;
	struct client *client;
	const char *name;
	int64_t number;
	bool is_on;
};

struct feature_method {
	enum rpc_method_id id;
	struct answer *(*handler)(struct call *c); /* NULL ends a list */
};
/* Turns a list of proto/rpc/methods.h into the entries of such a list. */
#define FEATURE_METHOD(id, ...) {METHOD_##id, do_##id},

/* Only `start` is required. The others get the state, which is zeroed at first and freed by the node. */
struct feature {
	size_t state_size;
	const struct feature_method *methods;
	/* The core is built, but does not act yet. */
	void (*start)(void *state, struct control_node *node);
	/* Opens its sockets, after the core's. Returns an error of tcp_listen(), and then names the socket in `what`.
	 */
	int (*listen)(void *state, struct buf *what);
	/* The configuration has been read again. */
	void (*reload)(void *state);
	void (*on_event)(void *state, const struct feature_event *e);
	/* Each decision of the core, before it is executed. */
	void (*on_decision)(void *state, const struct core_decision *d);
	/* Returns true to take over a new connection with `ret_grant`. The core then does not hear of it. */
	bool (*admits)(void *state, const struct swarm_conn *c, struct swarm_grant *ret_grant);
	/* May this peer stay connected, although it or this node is not a member? */
	bool (*serves)(void *state, const struct peer_id *peer);
	/* Adds to what this node tells the members about itself. */
	void (*describe)(void *state, struct metadata *meta);
	/* Adds its facts and alerts, and its part of an explanation. */
	void (*status)(void *state, struct node_status *s);
	/* Updates the metrics that are computed on demand. */
	void (*measure)(void *state);
	/* The node shuts down, and keeps its connections for as long as a feature returns true. It is polled. */
	bool (*delays_shutdown)(void *state);
	/* Runs before the core's driver and the streams are freed. Only `release` follows. */
	void (*stop)(void *state);
	/* Frees what the streams call until they are freed. */
	void (*release)(void *state);
};

struct feature_slot {
	const struct feature *table; /* NULL unless the feature runs */
	void *state;
};

/* The features of this program. features.c defines it, and a test links a shorter list instead. */
extern const struct feature *const feature_list[FEATURE_COUNT];

/* Calls a callback of each running feature that has it. */
#define features_call(node, callback, ...)                                                                             \
	for (const struct feature_slot *slot = (node)->features; slot < (node)->features + FEATURE_COUNT; slot++)      \
		if (slot->table && slot->table->callback)                                                              \
	slot->table->callback(slot->state, ##__VA_ARGS__)
/* Takes the kind, and further fields of the event. */
#define features_notify(node, ...) features_send(node, &(struct feature_event){.kind = __VA_ARGS__})

/* ---- control/features.c ---- */

void features_send(const struct control_node *n, const struct feature_event *e);
/* Returns its state, or NULL if it has not started. */
void *feature_get(const struct control_node *n, enum feature_id id);
bool features_serve(const struct control_node *n, const struct peer_id *peer);
/* Whether the node refuses this connection unless the peer is a member or a contact. */
bool features_refuse_stranger(const struct control_node *n, const struct swarm_conn *c);

#endif
