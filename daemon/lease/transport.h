/* SPDX-License-Identifier: Apache-2.0 */
/* transport.h: the streams of lease channels (proto/lease/channel.h), as their client and as their server.
 * It also serves the protocols that have one stream per request. This node sends only that of the voter set. Release
 * 20270104-2200 sends the others for a move, and after a peer has refused its channel.
 *
 * Requests and answers on channels are collected, and lease_transport_flush() writes them, once per stream. */
#ifndef P2POS_LEASE_TRANSPORT_H
#define P2POS_LEASE_TRANSPORT_H

#include "daemon/net/streams.h"
#include "proto/lease/channel.h"

#define LEASE_TRANSPORT_ALONE_MAX 1024                       /* unanswered on streams of their own; the next is refused */
#define LEASE_TRANSPORT_CALLS_MAX (2 * CHANNEL_REQUESTS_MAX) /* unanswered on an inbound stream; one more resets it */
#define LEASE_TRANSPORT_BYTES_MAX ((size_t)512 * 1024)       /* unsent on a stream; more reset it */
#define LEASE_TRANSPORT_IDLE_MS   60000                      /* an inbound stream that is silent for so long is reset */

struct lease_transport;

struct lease_transport_opts {
	struct streams *streams; /* borrowed; outlives the transport */
	void *arg;               /* passed to the callbacks */
	/* A CHANNEL_DONE. */
	void (*on_done)(void *arg, const struct channel_decision *d);
	/* May this peer still use its stream? A stream outlives the grant under which it was opened. */
	bool (*is_allowed)(void *arg, const struct peer_id *peer);
	/* A request of another node. Exactly one lease_transport_answer() with `ref` must follow, unless this returns
	 * the error with which the request is refused. */
	int (*on_request)(void *arg, uint64_t ref, const struct peer_id *from, enum channel_kind kind, struct bytes text);
	/* The same for the voter set protocol. */
	void (*on_voters_request)(void *arg, uint64_t ref, const struct peer_id *from, struct bytes text);
};

struct lease_transport *lease_transport_new(const struct lease_transport_opts *o);
/* Call it before streams_free(). No callback follows. */
void lease_transport_free(struct lease_transport *t);

void lease_transport_send(struct lease_transport *t, const struct channel_request *r);
/* An empty text refuses the request. */
void lease_transport_answer(struct lease_transport *t, uint64_t ref, struct bytes text);
void lease_transport_flush(struct lease_transport *t);

/* Has every request of this node had its outcome? */
bool lease_transport_is_idle(const struct lease_transport *t);

#endif
