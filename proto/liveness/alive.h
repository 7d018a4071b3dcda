/* SPDX-License-Identifier: Apache-2.0 */
/* alive.h: the reasons for which a member is online or offline. Their names are released log and RPC values. */
#ifndef P2POS_LIVENESS_ALIVE_H
#define P2POS_LIVENESS_ALIVE_H

enum alive_kind {
	ALIVE_NEVER, /* nothing yet */
	ALIVE_HANDSHAKE,
	ALIVE_BYTES,
	ALIVE_PONG,
	ALIVE_HEARTBEAT,
	ALIVE_RELAYED, /* a heartbeat that came through another member */
	ALIVE_INDIRECT, /* its response to an indirect probe */
};

enum alive_loss {
	LOSS_NONE,
	LOSS_REMOTE,      /* the peer or its kernel closed the connection */
	LOSS_OURS,        /* this node closed it, for another reason than silence */
	LOSS_ERROR,       /* the transport or a protocol failed */
	LOSS_SILENCE,     /* probes on the connection went unanswered */
	LOSS_OUTSIDE,     /* the member's snapshot does not list this node */
	LOSS_EXPIRED,     /* nothing arrived on the connection for heartbeat.timeout */
	LOSS_UNREACHABLE, /* there is no connection, and no evidence through other members */
	LOSS_NEVER_SEEN,  /* no evidence since this node started; only in struct core_member; the last value */
};

const char *alive_kind_name(enum alive_kind kind);
const char *alive_loss_name(enum alive_loss loss);
/* Returns LOSS_NONE for an unknown name. */
enum alive_loss alive_loss_parse(const char *name);

#endif
