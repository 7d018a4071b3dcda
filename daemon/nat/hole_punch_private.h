/* SPDX-License-Identifier: Apache-2.0 */
/* hole_punch_private.h: state shared by hole_punch.c (negotiation) and hole_punch_dial.c (packets). */
#ifndef P2POS_NAT_HOLE_PUNCH_PRIVATE_H
#define P2POS_NAT_HOLE_PUNCH_PRIVATE_H

#include "daemon/nat/hole_punch.h"
#include "proto/libp2p/dcutr.h"
#include "proto/libp2p/framed.h"
#include "proto/libp2p/observed_addrs.h"

/* idle ──► negotiating ──► waiting ──► dialing ──► idle, until there is a direct connection or the relayed one
 * closes */
enum punch_step {
	PUNCH_IDLE,
	PUNCH_NEGOTIATING, /* exchanging CONNECT messages */
	PUNCH_WAITING, /* half a round trip, until SYNC reaches the peer */
	PUNCH_DIALING,
};

struct punch {
	struct list node;
	struct hole_puncher *owner;
	uint64_t conn;        /* the relayed connection */
	struct peer_id peer;
	enum conn_side side;  /* our side of the relayed connection, and of the direct one */
	enum punch_step step;
	unsigned tries;
	unsigned postponements;    /* consecutive attempts that ended before a packet was sent */
	struct stream *stream;
	struct framed in;
	mono_t connect_sent_at;
	uint16_t drawn_port;        /* the source port of this attempt over IPv4; 0: the listening port */
	struct quic_port *reserved; /* the UDP socket at `drawn_port`, or NULL */
	/* The following fields are used while dialing. */
	mono_t until;
	unsigned packets;     /* sent so far to each QUIC address */
	bool has_dialed;       /* the listening side has also dialed */
	struct target {
		struct punch *punch;
		struct maddr at;
		struct tcp_dial *tcp;
		bool is_taken;    /* TCP has connected, or cannot be tried */
	} targets[DCUTR_ADDRS_MAX];
	size_t target_count;
	struct dial *dial;    /* to the QUIC targets, or to the peer's advertised addresses */
	struct timer timer;
};

struct hole_puncher {
	struct hole_puncher_opts opts;
	struct swarm *swarm;
	struct loop *loop;
	struct listener *listener; /* NULL: none */
	struct list all;
	unsigned count;
	struct observed_addrs observed;
	uint64_t made[HOLE_PUNCHES_MAX]; /* TCP connections from hole punching; a ring buffer */
	unsigned made_count;
	struct hole_puncher_stats stats;
};

/* ---- hole_punch_dial.c ---- */

/* Takes the peer's addresses from its CONNECT message, and opens `drawn_port` if both sides drew a QUIC port. */
void punch_set_targets(struct punch *h, const struct dcutr_message *m);
/* Starts sending. Both sides call it at the same moment. */
void punch_start(struct punch *h);
/* Sends the next packets and sets the timer. */
void punch_send_next(struct punch *h);
/* Cancels all dials and resets the stream. */
void punch_stop(struct punch *h);

#endif
