/* SPDX-License-Identifier: Apache-2.0 */
/* hole_punch_private.h: what punches.c (what is agreed) and punch_dial.c (what is sent) share. */
#ifndef P2POS_NAT_HOLE_PUNCH_PRIVATE_H
#define P2POS_NAT_HOLE_PUNCH_PRIVATE_H

#include "daemon/nat/hole_punch.h"
#include "proto/libp2p/dcutr.h"
#include "proto/libp2p/framed.h"

/*   rests ──► talks ──► waits ──► dials ──► rests … until there is a direct connection, or none at all */
enum punch_step {
	PUNCH_IDLE,
	PUNCH_NEGOTIATING, /* on the stream */
	PUNCH_WAITING, /* half a round trip: the other one hears SYNC now */
	PUNCH_DIALING,
};

struct punch {
	struct list node;
	struct hole_puncher *owner;
	uint64_t conn;        /* the relayed one */
	struct peer_id peer;
	enum conn_side side;  /* of that one, and ours in the direct one */
	enum punch_step step;
	unsigned tries;
	unsigned postponements;    /* in a row: attempts at a try that came to nothing before a packet was sent */
	struct stream *stream;
	struct framed in;
	mono_t connect_sent_at;
	/* While it dials. */
	mono_t until;
	unsigned packets;     /* sent so far, to each address for QUIC */
	bool has_dialed;       /* …and dialled, although it was the other one's part */
	struct target {
		struct punch *punch;
		struct maddr at;
		struct tcp_dial *tcp;
		bool is_taken;    /* TCP is through, the handshake goes on */
	} targets[DCUTR_ADDRS_MAX];
	size_t target_count;
	struct dial *dial;    /* QUIC to all of them, or where the peer says that it listens */
	struct timer timer;
};

struct hole_puncher {
	struct hole_puncher_opts opts;
	struct swarm *swarm;
	struct loop *loop;
	struct listener *listener; /* NULL: none */
	struct list all;
	unsigned count;
	struct maddr observed_addrs[HOLE_PUNCH_OBSERVED_MAX]; /* newest first */
	size_t observed_count;
	uint64_t made[HOLE_PUNCHES_MAX]; /* by TCP; the oldest makes room */
	unsigned made_count;
	struct hole_puncher_stats stats;
};

/* ---- punch_dial.c ---- */

/* Those are the addresses of the other side. */
void punch_set_targets(struct punch *h, const struct dcutr_message *m);
/* Both sides begin at this moment. */
void punch_start(struct punch *h);
/* The next packets; sets the timer for those behind them. */
void punch_send_next(struct punch *h);
/* Nothing is sent any more. */
void punch_stop(struct punch *h);

#endif
