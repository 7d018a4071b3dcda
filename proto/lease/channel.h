/* SPDX-License-Identifier: Apache-2.0 */
/* channel.h: carries this node's lease requests over one long-lived stream per connection, called a channel.
 *
 * Requests are pipelined, and answers come in any order. Each request is delivered at most once and has its own
 * timeout, so the lease protocol sees the same network as with one stream per request.
 *
 * A channel that may be stalled takes no more requests. They go to a new channel, and the old one is closed when its
 * requests have ended. A peer refuses the protocol while it does not know this node as a member. The requests then
 * fail, and the next one opens a new channel.
 *
 * The module is pure. After each call, the owner pulls decisions until there is none, and arms a timer. */
#ifndef P2POS_LEASE_CHANNEL_H
#define P2POS_LEASE_CHANNEL_H

#include "proto/lease/channel_wire.h"
#include "proto/lease/leases.h"

#define CHANNEL_ANSWER_MS    3000  /* a request then fails with P2P_ERR_TIMEOUT */
#define CHANNEL_REQUESTS_MAX 1024  /* unanswered on one channel; the next fails with P2P_ERR_FULL */
#define CHANNEL_STREAMS_MAX  2     /* on one connection; the newest then takes requests even if it is stalled */
#define CHANNEL_STALL_MS     40    /* below the shortest pause after which a lease request is repeated */
#define CHANNEL_IDLE_MS      15000 /* a channel without a request for so long is closed */

struct channels;

struct channel_request {
	uint64_t conn;
	uint64_t id; /* the owner's */
	enum channel_kind kind;
	const char *name;  /* of the lease; may be empty */
	struct bytes text; /* borrowed for the call */
};

enum channel_action {
	CHANNEL_OPEN,       /* open a stream for `channel` on `conn` */
	CHANNEL_WRITE,      /* write `text` to `channel` */
	CHANNEL_CLOSE,      /* reset the stream of `channel`, if it still has one */
	CHANNEL_DONE,       /* the request `id` of `kind` has the answer `text`, or has failed with `err` */
};

struct channel_decision {
	enum channel_action action;
	uint64_t conn, channel, id;
	enum channel_kind kind;
	int err;
	struct bytes text; /* valid until the next call of channels_next() */
};

enum channel_kind channel_kind_of(const struct lease_ask *a);
/* The request for a LEASES_ASK or LEASES_VALUE_ASK. It borrows from `d` and from `storage`, which must be empty. */
struct channel_request channel_request_of(const struct leases_decision *d, uint64_t conn, struct buf *storage);

/* Never returns NULL. */
struct channels *channels_new(void);
/* Accepts NULL. */
void channels_free(struct channels *cs);

/* Exactly one CHANNEL_DONE follows. Requests sent before the next pull share one write. */
void channels_send(struct channels *cs, const struct channel_request *r, mono_t now);

/* Facts about the stream of a channel: the peer has sent data; the stream is gone or could not be opened. A channel
 * that has been closed is ignored. */
void channels_received(struct channels *cs, uint64_t channel, struct bytes in, mono_t now);
void channels_closed(struct channels *cs, uint64_t channel, int err);

void channels_tick(struct channels *cs, mono_t now);
mono_t channels_deadline(const struct channels *cs);
bool channels_next(struct channels *cs, struct channel_decision *ret);

/* Has every request had its outcome? */
bool channels_are_idle(const struct channels *cs);

#endif
