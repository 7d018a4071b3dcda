/* SPDX-License-Identifier: Apache-2.0 */
/* post.h: which message goes out when, and when one is given up. Pure.
 *
 * The store (daemon/store/letters.h) has every message that is not delivered yet. Here is only what is on its way:
 * a window for each receiver that is there. What does not fit waits in the store and is fetched from there, oldest
 * first: POST_BATCH of them, and when all of a batch are answered twice as many, up to POST_BATCH_MAX. A receiver that
 * is away costs no memory and no try.
 *
 *   stored ──► on its way ──► delivered            answered: it is on the receiver's disk
 *     ▲            │  └─────► dead                 refused, or POST_TRIES times without an answer
 *     └────────────┘                               the receiver went away, or has no room
 *
 * A receiver that is away may have another member that keeps what is for it (detour.h). What that one has is `held`, and goes to the
 * receiver itself, too, when it is back: only that one says that it is delivered.
 *
 * To keep the order, messages go to a mailbox node one at a time, and each mailbox node gets them from the oldest
 * undelivered one on. A message that it cannot take blocks the later ones.
 *
 * Facts go in; post_next() says what is to be done. */
#ifndef P2POS_MESSAGES_POST_H
#define P2POS_MESSAGES_POST_H

#include "proto/base/clock.h"
#include "proto/messages/message.h"

#define POST_BATCH       50
#define POST_BATCH_MAX   500
#define POST_WINDOW_MAX  1000               /* messages on their way to one receiver; more wait in the store */
#define POST_BYTES_MAX   (16 * 1024 * 1024) /* of all that are on their way; more wait in the store */
#define POST_TRIES       5
#define POST_FULL_MS_MIN 500   /* a receiver without room is asked again after this, changed by a fifth, … */
#define POST_FULL_MS_MAX 30000 /* … and twice as long after each further time, up to this */

struct post;

struct post *post_new(struct rng *rng);
void post_free(struct post *p);

/* One message as the store has it. */
struct post_letter {
	struct message_id id;
	unsigned tries;   /* so far */
	struct bytes raw; /* copied */
};

/* A message is on our disk: it goes out at once, or is fetched in its turn. */
void post_stored(struct post *p, const struct peer_id *to, const struct post_letter *l, mono_t now);
/* There are some for `to` in the store that post_stored() did not tell of. */
void post_waiting(struct post *p, const struct peer_id *to, mono_t now);
/* The receiver can be sent to from now on, or not any more. */
void post_reach(struct post *p, const struct peer_id *to, bool is_there, mono_t now);
/* Another member keeps what is for `to`, or not any more. */
void post_detour(struct post *p, const struct peer_id *to, bool is_open, mono_t now);
/* It has this one. */
void post_held(struct post *p, const struct peer_id *to, const struct message_id *id, mono_t now);
/* Some were held before this process began. */
void post_was_held(struct post *p, const struct peer_id *to, mono_t now);
/* The answer to POST_FETCH. `more`: others wait behind these. */
void post_fetched(struct post *p, const struct peer_id *to, const struct post_letter *l, size_t count, bool more, mono_t now);
/* The store could not answer: it is asked again after a while, as a receiver without room is. */
void post_not_fetched(struct post *p, const struct peer_id *to, mono_t now);
void post_answered(struct post *p, const struct peer_id *from, const struct message_verdict *v, mono_t now);

/* The receiver takes nothing of this node: all that is on its way there is dead. */
void post_denied(struct post *p, const struct peer_id *to, mono_t now);

mono_t post_deadline(const struct post *p);
void post_tick(struct post *p, mono_t now);

enum post_what {
	POST_SEND,  /* `raw` to `peer`; `tries` says how often before */
	POST_FETCH, /* the oldest that wait for `peer`, `limit` at most: post_fetched() */
	POST_HELD,  /* another member has it */
	POST_TRIED, /* to be remembered: `tries` */
	POST_DONE,  /* it is delivered */
	POST_DEAD,  /* it is given up: `why` */
};

enum post_which {
	POST_WAITING,
	POST_OWN,  /* those that wait, but for what this node keeps for others */
	POST_KEPT, /* those that are held */
};

struct post_decision {
	enum post_what what;
	enum post_which which; /* of POST_FETCH … */
	size_t limit;          /* … too; POST_BATCH_MAX at most */
	bool must_unhold;      /* of POST_FETCH: the mailbox node is new, so held messages become pending first */
	struct peer_id peer;
	struct message_id id;
	unsigned tries;
	struct bytes raw; /* borrowed until the next fact or tick */
	enum message_refusal why;
};

/* The next one, in order; false when there is none for now. */
bool post_next(struct post *p, mono_t now, struct post_decision *ret);

/* Whether that one is on its way to `to`; without an id, whether anything is, or waits. */
bool post_has(const struct post *p, const struct peer_id *to, const struct message_id *id);

/* Returns true if `to` is connected and refused the last message because its queue is full. */
bool post_is_full(const struct post *p, const struct peer_id *to);

/* What is on its way now. */
struct post_figures {
	size_t letters, bytes;
};
void post_figures(const struct post *p, struct post_figures *ret);

#endif
