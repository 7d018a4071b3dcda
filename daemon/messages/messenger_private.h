/* SPDX-License-Identifier: Apache-2.0 */
/* messenger_private.h: what messenger.c (rules and disk), outbound.c and inbound.c (the two ends of a stream) share. */
#ifndef P2POS_MESSAGES_MESSENGER_PRIVATE_H
#define P2POS_MESSAGES_MESSENGER_PRIVATE_H

#include "daemon/messages/messenger.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/messages/mailbox_route.h"
#include "proto/messages/frames.h"
#include "proto/messages/sealed_message.h"
#include "proto/messages/delivery.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

#define TOPICS_MAX 8

struct messenger_topic {
	const char *name; /* NULL behind the last */
	messenger_topic_fn *take;
	void *arg;
};

struct messenger {
	struct messenger_opts o;
	struct msgdb *msgdb;
	struct wake *wake;
	struct delivery *delivery;
	struct turn_end pump;
	struct timer timer, maintenance;
	bool has_scheduled_maintenance;
	bool has_backlogs; /* what an earlier life left is known */
	struct outbound *outbounds;   /* by peer: who takes messages, and our streams to them */
	struct list inbounds; /* struct inbound: streams of others */
	struct forwarder *forwarder;
	struct summaries *summaries;
	struct inbound *own;  /* what this node sends to itself; NULL: nothing yet */
	size_t arriving_bytes;      /* bytes that wait for our disk */
	struct messenger_topic topics[TOPICS_MAX + 1];
};

/* What a stream did not take yet. */
struct unsent {
	struct buf data;
	size_t sent;
};
void unsent_flush(struct unsent *u, struct stream *s);

/* The rules have something to say. */
void messenger_schedule_delivery(struct messenger *m);
/* There is something to look after from now on. */
void messenger_schedule_maintenance(struct messenger *m);

/* outbound.c: sends to `peer`, opens a stream when need be. When that fails the rules are told that it is away.
 * `is_retry`: it had no answer, so the stream is of no use. */
void messenger_transmit(struct messenger *m, const struct peer_id *peer, struct bytes raw, bool is_retry);
void messenger_free_outbounds(struct messenger *m);
/* Returns true if `peer` is connected and supports summaries. */
bool messenger_can_compare(const struct messenger *m, const struct peer_id *peer);

/* forwarder.c */
struct forwarder *forwarder_new(struct messenger *m);
void forwarder_free(struct forwarder *b);
/* Something waits for `to`, which cannot be reached. */
void forwarder_request_route(struct forwarder *b, const struct peer_id *to);
/* A peer can be sent to from now on, or not any more. */
void forwarder_set_reachable(struct forwarder *b, const struct peer_id *peer, bool is_reachable);
/* Sends it to the one who keeps what is for `to`. */
void forwarder_send(struct forwarder *b, const struct peer_id *to, struct bytes raw);
/* What a peer says of one with a sealed_wrap_id(). */
void forwarder_on_ack(struct forwarder *b, const struct peer_id *mailbox, const struct message_ack *v);
void forwarder_maintain(struct forwarder *b);
/* Returns the number of connected mailbox nodes of `to`. */
size_t forwarder_find_mailboxes(const struct forwarder *b, const struct peer_id *to, struct peer_id ret[MAILBOX_NODES_MAX]);
void forwarder_send_keys(struct forwarder *b, const struct peer_id *to, const struct seal_keys *keys);

/* prekey_secrets.c */
struct secrets *secrets_new(struct messenger *m);
void secrets_free(struct secrets *s);
bool secrets_are_loaded(const struct secrets *s);
/* Returns NULL if the key is unknown or was deleted. */
const struct seal_secret *secrets_find(const struct secrets *s, const struct seal_key *key);
/* Deletes the secret of a one-time key. Other keys are left alone. */
void secrets_consume(struct secrets *s, const struct seal_key *key);
/* Sends a new batch to `mailbox`. Returns false while another batch is being generated. */
bool secrets_replenish(struct secrets *s, const struct peer_id *mailbox);
/* Sends keys to each mailbox node of this node that lacks some. Does nothing before the first secrets_maintain(). */
void secrets_supply(struct secrets *s);
/* Rotates the fallback key, deletes expired keys and supplies the mailbox nodes. Call it once a minute. */
void secrets_maintain(struct secrets *s);

/* summary_exchange.c */
struct summaries *summaries_new(struct messenger *m);
void summaries_free(struct summaries *s);
void summaries_compare_now(struct summaries *s, const struct peer_id *peer);
void summaries_compare_later(struct summaries *s, const struct peer_id *peer);

/* inbound.c */
/* One that came sealed, over another member; its sender is who it says. `then` is called once, unless it is refused.
 * It gets P2P_ERR_NOT_FOUND if the predecessor that `order` names has not arrived. */
enum message_refusal messenger_receive_unsealed(struct messenger *m, const struct message *msg, struct bytes raw,
	const struct sealed_order *order, msgdb_fn *then, void *then_arg);
bool messenger_accept_stream(void *arg, struct stream *s);
void messenger_receive_local(struct messenger *m, struct bytes raw); /* it is for this node itself */
void messenger_free_inbounds(struct messenger *m);

#endif
