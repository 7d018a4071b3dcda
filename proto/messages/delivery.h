/* SPDX-License-Identifier: Apache-2.0 */
/* delivery.h: which message goes out when, and when one is given up. Pure.
 *
 * The store (daemon/store/msgdb.h) has every message that is not delivered yet. Here is only what is on its way:
 * a window for each receiver that is there. What does not fit waits in the store and is fetched from there, oldest
 * first: DELIVERY_BATCH of them, and when all of a batch are answered twice as many, up to DELIVERY_BATCH_MAX. A receiver that
 * is away costs no memory and no try.
 *
 *   stored ──► on its way ──► delivered            answered: it is on the receiver's disk
 *     ▲            │  └─────► dead                 refused, or DELIVERY_TRIES times without an answer
 *     └────────────┘                               the receiver went away, or has no room
 *
 * A receiver that is away may have another member that keeps what is for it (mailbox_route.h). What that one has is `held`, and goes to the
 * receiver itself, too, when it is back: only that one says that it is delivered.
 *
 * To keep the order, messages go to a mailbox node one at a time, and each mailbox node gets them from the oldest
 * undelivered one on. A message that it cannot take blocks the later ones.
 *
 * Facts go in; delivery_next() says what is to be done. */
#ifndef P2POS_MESSAGES_DELIVERY_H
#define P2POS_MESSAGES_DELIVERY_H

#include "proto/base/clock.h"
#include "proto/messages/message.h"

#define DELIVERY_BATCH       50
#define DELIVERY_BATCH_MAX   500
#define DELIVERY_WINDOW_MAX  1000               /* messages on their way to one receiver; more wait in the store */
#define DELIVERY_BYTES_MAX   (16 * 1024 * 1024) /* of all that are on their way; more wait in the store */
#define DELIVERY_TRIES       5
#define DELIVERY_FULL_MS_MIN 500   /* a receiver without room is asked again after this, changed by a fifth, … */
#define DELIVERY_FULL_MS_MAX 30000 /* … and twice as long after each further time, up to this */

struct delivery;

struct delivery *delivery_new(struct rng *rng);
void delivery_free(struct delivery *p);

/* One message as the store has it. */
struct delivery_message {
	struct message_id id;
	unsigned tries;   /* so far */
	struct bytes raw; /* copied */
};

/* A message is on our disk: it goes out at once, or is fetched in its turn. */
void delivery_on_stored(struct delivery *p, const struct peer_id *to, const struct delivery_message *l, mono_t now);
/* There are some for `to` in the store that delivery_on_stored() did not tell of. */
void delivery_on_backlog(struct delivery *p, const struct peer_id *to, mono_t now);
/* The receiver can be sent to from now on, or not any more. */
void delivery_set_reachable(struct delivery *p, const struct peer_id *to, bool is_reachable, mono_t now);
/* Another member keeps what is for `to`, or not any more. */
void delivery_set_mailbox_route(struct delivery *p, const struct peer_id *to, bool is_open, mono_t now);
/* It has this one. */
void delivery_on_held(struct delivery *p, const struct peer_id *to, const struct message_id *id, mono_t now);
/* Some were held before this process began. */
void delivery_on_held_backlog(struct delivery *p, const struct peer_id *to, mono_t now);
/* The answer to DELIVERY_FETCH. `more`: others wait behind these. */
void delivery_on_fetched(struct delivery *p, const struct peer_id *to, const struct delivery_message *l, size_t count, bool more, mono_t now);
/* The store could not answer: it is asked again after a while, as a receiver without room is. */
void delivery_on_fetch_failed(struct delivery *p, const struct peer_id *to, mono_t now);
void delivery_on_ack(struct delivery *p, const struct peer_id *from, const struct message_ack *v, mono_t now);

/* The receiver takes nothing of this node: all that is on its way there is dead. */
void delivery_on_denied(struct delivery *p, const struct peer_id *to, mono_t now);

mono_t delivery_deadline(const struct delivery *p);
void delivery_tick(struct delivery *p, mono_t now);

enum delivery_action {
	DELIVERY_SEND,  /* `raw` to `peer`; `tries` says how often before */
	DELIVERY_FETCH, /* the oldest that wait for `peer`, `limit` at most: delivery_on_fetched() */
	DELIVERY_HELD,  /* another member has it */
	DELIVERY_TRIED, /* to be remembered: `tries` */
	DELIVERY_DONE,  /* it is delivered */
	DELIVERY_DEAD,  /* it is given up: `why` */
};

enum delivery_selection {
	DELIVERY_SELECT_PENDING,
	DELIVERY_SELECT_OWN,  /* those that wait, but for what this node keeps for others */
	DELIVERY_SELECT_HELD, /* those that are held */
};

struct delivery_decision {
	enum delivery_action what;
	enum delivery_selection which; /* of DELIVERY_FETCH … */
	size_t limit;          /* … too; DELIVERY_BATCH_MAX at most */
	bool must_unhold;      /* of DELIVERY_FETCH: the mailbox node is new, so held messages become pending first */
	struct peer_id peer;
	struct message_id id;
	unsigned tries;
	struct bytes raw; /* borrowed until the next fact or tick */
	enum message_refusal why;
};

/* The next one, in order; false when there is none for now. */
bool delivery_next(struct delivery *p, mono_t now, struct delivery_decision *ret);

/* Whether that one is on its way to `to`; without an id, whether anything is, or waits. */
bool delivery_is_pending(const struct delivery *p, const struct peer_id *to, const struct message_id *id);

/* Returns true if `to` is connected and refused the last message because its queue is full. */
bool delivery_is_peer_full(const struct delivery *p, const struct peer_id *to);

/* What is on its way now. */
struct delivery_stats {
	size_t messages, bytes;
};
void delivery_get_stats(const struct delivery *p, struct delivery_stats *ret);

#endif
