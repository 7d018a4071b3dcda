/* SPDX-License-Identifier: Apache-2.0 */
/* hole_punch_private.h: what punches.c (what is agreed) and punch_dial.c (what is sent) share. */
#ifndef P2POS_NAT_HOLE_PUNCH_PRIVATE_H
#define P2POS_NAT_HOLE_PUNCH_PRIVATE_H

#include "daemon/nat/hole_punch.h"
#include "proto/libp2p/dcutr.h"
#include "proto/libp2p/framed.h"

/*   rests ──► talks ──► waits ──► dials ──► rests … until there is a direct connection, or none at all */
enum punch_step {
	PUNCH_RESTS,
	PUNCH_TALKS, /* on the stream */
	PUNCH_WAITS, /* half a round trip: the other one hears SYNC now */
	PUNCH_DIALS,
};

struct punch {
	struct list node;
	struct punches *owner;
	uint64_t conn;        /* the relayed one */
	struct peer_id peer;
	enum conn_side side;  /* of that one, and ours in the direct one */
	enum punch_step step;
	unsigned tries;
	unsigned not_yets;    /* in a row: attempts at a try that came to nothing before a packet was sent */
	struct stream *stream;
	struct framed in;
	mono_t asked;
	/* While it dials. */
	mono_t until;
	unsigned packets;     /* sent so far, to each address for QUIC */
	bool took_turn;       /* …and dialled, although it was the other one's part */
	struct aim {
		struct punch *punch;
		struct maddr at;
		struct tcp_dial *tcp;
		bool is_taken;    /* TCP is through, the handshake goes on */
	} aims[DCUTR_ADDRS_MAX];
	size_t aim_count;
	struct dial *dial;    /* QUIC to all of them, or where the peer says that it listens */
	struct timer timer;
};

struct punches {
	struct punches_opts opts;
	struct swarm *swarm;
	struct loop *loop;
	struct listener *listener; /* NULL: none */
	struct list all;
	unsigned count;
	struct maddr seen[PUNCHES_SEEN_MAX]; /* newest first */
	size_t seen_count;
	uint64_t made[PUNCHES_MAX]; /* by TCP; the oldest makes room */
	unsigned made_count;
	struct punches_stats stats;
};

/* ---- punch_dial.c ---- */

/* Those are the addresses of the other side. */
void punch_aim(struct punch *h, const struct dcutr_message *m);
/* Both sides begin at this moment. */
void punch_start(struct punch *h);
/* The next packets; sets the timer for those behind them. */
void punch_go_on(struct punch *h);
/* Nothing is sent any more. */
void punch_stop(struct punch *h);

#endif
