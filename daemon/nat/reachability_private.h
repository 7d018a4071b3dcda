/* SPDX-License-Identifier: Apache-2.0 */
/* reachability_private.h: what reach.c (our addresses), reach_ask.c (asking about them) and reach_serve.c (answering others)
 * share. */
#ifndef P2POS_NAT_REACHABILITY_PRIVATE_H
#define P2POS_NAT_REACHABILITY_PRIVATE_H

#include "daemon/io/interfaces.h"
#include "daemon/nat/reachability.h"
#include "proto/autotls/reach.h"
#include "proto/libp2p/autonat_client.h"

struct reach_server; /* reach_serve.c */

struct reach {
	struct reach_opts o;
	struct loop *loop;
	struct dialable d;
	enum reach_state state;
	struct maddr last_inbound;
	struct maddr_ip observed_ips[REACH_OBSERVED_MAX]; /* at which members see us, and which are no interface's; newest first */
	unsigned observed_count;
	struct maddr mapped[REACH_MAPPED_MAX];
	size_t mapped_count;
	struct listen_door sockets[LISTEN_DOORS_MAX];
	size_t socket_count;
	bool is_announced;
	struct reach_net nets[INTERFACE_IPS_MAX]; /* of this machine … */
	size_t net_count;
	mono_t nets_read_at; /* …then */
	struct reach_listener {
		void (*on_changed)(void *arg, enum reach_state state);
		void *arg;
	} listeners[REACH_LISTENERS_MAX];
	unsigned listener_count;
	struct timer timer; /* the next question */
	struct list requests; /* that we have asked */
	mono_t dial_data_sent_at;     /* data were sent for an answer last */
	struct list nonce_streams;  /* streams on which a nonce is told */
	unsigned nonce_stream_count;
	uint64_t dial_backs[REACH_DIAL_BACKS_MAX];
	unsigned dial_back_count;
	struct timer dial_back_timer; /* they have to be gone by then */
	struct reach_server *server;
};

/* ---- reach.c ---- */

/* The networks of this machine; `r->nets` is not older than a moment. */
void reach_refresh_networks(struct reach *r);
/* Does the other end have a public address, and are we connected to it ourselves, by no relay? */
bool reach_is_direct_public(const struct swarm_conn *c);
/* An attempt at one of our addresses. */
void reach_record_result(struct reach *r, const struct maddr *addr, const struct peer_id *by, enum autonat_result found);

/* ---- reach_ask.c ---- */

void reach_client_init(struct reach *r); /* the dial-back */
/* Asks what it is time to ask, and looks again when it is time for more. */
void reach_client_send_due(struct reach *r);
void reach_client_deinit(struct reach *r);

/* ---- reach_serve.c ---- */

struct reach_server *reach_server_new(struct reach *r);
void reach_server_free(struct reach_server *s);

/* Writes what the stream takes. True when nothing is left. */
bool reach_flush(struct stream *s, struct buf *out);

#endif
