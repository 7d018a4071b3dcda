/* SPDX-License-Identifier: Apache-2.0 */
/* delivery.h: decides when each outgoing message is sent, retried or given up. Pure.
 *
 * The database (daemon/store/msgdb.h) holds every undelivered message. This module holds only the messages in
 * flight, in one window per reachable recipient. The others are fetched from the database, oldest first, in batches
 * of DELIVERY_BATCH. The batch size doubles after each fully acknowledged batch, up to DELIVERY_BATCH_MAX. An
 * offline recipient uses no memory for messages and no tries.
 *
 *   stored ──► in flight ──► delivered     acknowledged: the recipient has it on disk
 *     ▲            │  └────► dead          refused, or DELIVERY_TRIES tries without an acknowledgement
 *     └────────────┘                       the recipient disconnected, or its queue is full
 *
 * Messages for an offline recipient can go to a mailbox node (mailbox_route.h), and are then "held". They are also
 * sent to the recipient when it returns, because only the recipient can confirm delivery.
 *
 * To keep the order, messages go to a mailbox node one at a time, and each mailbox node gets them from the oldest
 * undelivered one on. A message that it cannot accept blocks the later ones.
 *
 * The caller reports events, and then executes the decisions that delivery_next() returns. */
#ifndef P2POS_MESSAGES_DELIVERY_H
#define P2POS_MESSAGES_DELIVERY_H

#include "proto/base/clock.h"
#include "proto/messages/message.h"

#define DELIVERY_BATCH       50
#define DELIVERY_BATCH_MAX   500
#define DELIVERY_WINDOW_MAX  1000               /* in flight to one recipient; the rest stay on disk */
#define DELIVERY_BYTES_MAX   (16 * 1024 * 1024) /* in flight to all recipients; the rest stay on disk */
#define DELIVERY_TRIES       5
#define DELIVERY_FULL_MS_MIN 500   /* the first backoff for a full recipient, with 20% jitter */
#define DELIVERY_FULL_MS_MAX 30000 /* it doubles after each further refusal, up to this */

struct delivery;

struct delivery *delivery_new(struct rng *rng);
void delivery_free(struct delivery *p);

/* A message as it is stored in the database. */
struct delivery_message {
	struct message_id id;
	unsigned tries;   /* made so far */
	struct bytes raw; /* copied */
};

/* Reports a newly stored message. It is sent at once if the window has room, and is fetched later otherwise. */
void delivery_on_stored(struct delivery *p, const struct peer_id *to, const struct delivery_message *l, mono_t now);
/* Reports that the database has messages for `to` that were not passed to delivery_on_stored(). */
void delivery_on_backlog(struct delivery *p, const struct peer_id *to, mono_t now);
/* Reports whether `to` can be reached directly. */
void delivery_set_reachable(struct delivery *p, const struct peer_id *to, bool is_reachable, mono_t now);
/* Reports whether messages for `to` can be sent to a mailbox node. */
void delivery_set_mailbox_route(struct delivery *p, const struct peer_id *to, bool is_open, mono_t now);
/* Reports that the mailbox node has stored the message `id`. */
void delivery_on_held(struct delivery *p, const struct peer_id *to, const struct message_id *id, mono_t now);
/* Reports that the database has held messages for `to` from before this process started. */
void delivery_on_held_backlog(struct delivery *p, const struct peer_id *to, mono_t now);
/* Completes a DELIVERY_FETCH. `more` is true if further messages follow these in the database. */
void delivery_on_fetched(struct delivery *p, const struct peer_id *to, const struct delivery_message *l, size_t count,
	bool more, mono_t now);
/* Reports that a DELIVERY_FETCH failed. It is retried with the same backoff as a full recipient. */
void delivery_on_fetch_failed(struct delivery *p, const struct peer_id *to, mono_t now);
void delivery_on_ack(struct delivery *p, const struct peer_id *from, const struct message_ack *v, mono_t now);

/* Forgets the message `id`, which the caller marks as dead. Returns true if it was in flight. */
bool delivery_withdraw(struct delivery *p, const struct peer_id *to, const struct message_id *id, mono_t now);

/* Reports that `to` accepts no messages from this node. All messages in flight to it become dead. */
void delivery_on_denied(struct delivery *p, const struct peer_id *to, mono_t now);

mono_t delivery_deadline(const struct delivery *p);
void delivery_tick(struct delivery *p, mono_t now);

enum delivery_action {
	DELIVERY_SEND,  /* send `raw` to `peer`; `tries` counts the earlier attempts */
	DELIVERY_FETCH, /* fetch the oldest `limit` messages for `peer`, then call delivery_on_fetched() */
	DELIVERY_HELD,  /* record that a mailbox node has it */
	DELIVERY_TRIED, /* record the new value of `tries` */
	DELIVERY_DONE,  /* record that it is delivered */
	DELIVERY_DEAD,  /* record that it is dead, for the reason `why` */
};

enum delivery_selection {
	DELIVERY_SELECT_PENDING,
	DELIVERY_SELECT_OWN, /* pending, without the copies that this node stores for others */
	DELIVERY_SELECT_HELD,
};

struct delivery_decision {
	enum delivery_action what;
	enum delivery_selection which; /* for DELIVERY_FETCH */
	size_t limit;                  /* for DELIVERY_FETCH; at most DELIVERY_BATCH_MAX */
	bool must_unhold; /* for DELIVERY_FETCH: the mailbox node is new, so held messages become pending first */
	struct peer_id peer;
	struct message_id id;
	unsigned tries;
	struct bytes raw; /* borrowed until the next event or tick */
	enum message_refusal why;
};

/* Returns the next decision, in order, or false if there is none. */
bool delivery_next(struct delivery *p, mono_t now, struct delivery_decision *ret);

/* Returns true if the message `id` is in flight to `to`. With a NULL `id`, returns true if any message for `to` is
 * in flight or waits in the database. */
bool delivery_is_pending(const struct delivery *p, const struct peer_id *to, const struct message_id *id);

/* Returns true if `to` is connected and refused the last message because its queue is full. */
bool delivery_is_peer_full(const struct delivery *p, const struct peer_id *to);

/* The messages that are in flight. */
struct delivery_stats {
	size_t messages, bytes;
};
void delivery_get_stats(const struct delivery *p, struct delivery_stats *ret);

#endif
