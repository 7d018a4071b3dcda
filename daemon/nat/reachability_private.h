/* SPDX-License-Identifier: Apache-2.0 */
/* reachability_private.h: state shared by reachability.c, autonat_client.c and autonat_server.c. */
#ifndef P2POS_NAT_REACHABILITY_PRIVATE_H
#define P2POS_NAT_REACHABILITY_PRIVATE_H

#include "daemon/io/interfaces.h"
#include "daemon/nat/reachability.h"
#include "proto/autotls/reach.h"
#include "proto/libp2p/autonat_client.h"
#include "proto/libp2p/observed_addrs.h"

struct reach_server; /* defined in autonat_server.c */

struct reach {
	struct reach_opts o;
	struct loop *loop;
	struct dialable d;
	enum reach_state state;
	struct maddr last_inbound;
	struct observed_addrs routers; /* as members report them */
	struct maddr mapped[REACH_MAPPED_MAX];
	size_t mapped_count;
	struct listen_door sockets[LISTEN_DOORS_MAX];
	size_t socket_count;
	bool is_announced;
	struct reach_net nets[INTERFACE_IPS_MAX]; /* the networks of this host */
	size_t net_count;
	mono_t nets_read_at;
	struct reach_listener {
		void (*on_changed)(void *arg, enum reach_state state);
		void *arg;
	} listeners[REACH_LISTENERS_MAX];
	unsigned listener_count;
	struct timer timer; /* fires when the next request is due */
	struct list requests; /* our outstanding AutoNAT requests */
	mono_t dial_data_sent_at;     /* when a server's demand for dial data was last met */
	struct list nonce_streams;  /* inbound streams that deliver a nonce */
	unsigned nonce_stream_count;
	uint64_t dial_backs[REACH_DIAL_BACKS_MAX];
	unsigned dial_back_count;
	struct timer dial_back_timer; /* closes the dial-back connections that remain */
	struct reach_server *server;
};

/* ---- reachability.c ---- */

/* Reads the host's networks into `r->nets`, unless the cached list is recent. */
void reach_refresh_networks(struct reach *r);
/* Returns whether the peer has a public address and the connection uses no relay. */
bool reach_is_direct_public(const struct swarm_conn *c);
/* Records the result of an attempt to dial one of our addresses. */
void reach_record_result(
	struct reach *r, const struct maddr *addr, const struct peer_id *by, enum autonat_result found);

/* ---- autonat_client.c ---- */

void reach_client_init(struct reach *r); /* starts accepting dial-backs */
/* Sends the requests that are due, and sets the timer for the next one. */
void reach_client_send_due(struct reach *r);
void reach_client_deinit(struct reach *r);

/* ---- autonat_server.c ---- */

struct reach_server *reach_server_new(struct reach *r);
void reach_server_free(struct reach_server *s);

/* Writes as much of `out` as the stream accepts. Returns true if nothing remains. */
bool reach_flush(struct stream *s, struct buf *out);

#endif
