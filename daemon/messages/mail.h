/* SPDX-License-Identifier: Apache-2.0 */
/* mail.h: messages between members, and with contacts, on real time: the rules of proto/messages/post.h, the streams of
 * /p2pos/message/1.0.0, the disk (daemon/store/letters.h). */
#ifndef P2POS_MESSAGES_MAIL_H
#define P2POS_MESSAGES_MAIL_H

#include "daemon/net/identify.h"
#include "daemon/net/streams.h"
#include "daemon/store/letters.h"
#include "proto/cluster/core.h"

#define MAIL_ARRIVALS_MAX 1000               /* messages of one member that wait for our disk; beyond: its stream is
                                              * reset, and it sends them again */
#define MAIL_BYTES_MAX    (32 * 1024 * 1024) /* of all members together; beyond: "no room" */

struct mail;

enum mail_news_kind { MAIL_RECEIVED, MAIL_DELIVERED, MAIL_READ, MAIL_DEAD };
struct mail_news {
	enum mail_news_kind kind;
	struct message_id id;
	struct peer_id peer;          /* the other side */
	const char *topic;            /* of a received one, "" = none; else NULL */
	const struct message_id *in_reply_to; /* of a received one that answers; else NULL */
	enum message_refusal why;     /* of a dead one */
};

struct mail_opts {
	struct loop *loop; /* all borrowed; all outlive it */
	struct swarm *swarm;
	struct streams *streams;
	const struct core *core;
	const struct key_pair *identity;
	const char *dir;   /* the data directory */
	struct letters_limits limits;
	void *arg;
	void (*on_news)(void *arg, const struct mail_news *news);
	/* Something is kept for one that is not there. */
	void (*on_waiting)(void *arg, const struct peer_id *to);
};

/* Serves the protocol. */
struct mail *mail_new(const struct mail_opts *o);
/* Waits for the disk. Before streams_free(). NULL is fine. */
void mail_free(struct mail *m);

/* Messages of `topic` are no one's to read: `take` keeps what they say on the disk and has `on_kept` called by that,
 * once, so that it is confirmed then; or it says why not. */
typedef enum message_refusal mail_topic_fn(void *arg, const struct message *m, letters_fn *on_kept, void *kept_arg);
void mail_serve(struct mail *m, const char *topic, mail_topic_fn *take, void *arg);

/* Facts. */
void mail_hear(struct mail *m, const struct core_decision *x);
void mail_met(struct mail *m, const struct identify_news *news);
void mail_gone(struct mail *m, const struct peer_id *peer);

/* The wall clock in milliseconds since 1970. */
int64_t mail_unix_ms(const struct mail *m);

void mail_new_id(const struct mail *m, struct message_id *ret);

/* Sends `what`; sender and times are filled in, and the id, unless it has one. `on_kept` is told once, when it is on our disk: 0,
 * P2P_ERR_FULL, P2P_ERR_STORAGE. A lazy one is told at once with 0, and as MAIL_DEAD when that was not so.
 * P2P_ERR_INVALID, P2P_ERR_TOO_LARGE: `on_kept` is not called. */
typedef void mail_kept_fn(void *arg, int err, const struct message_id *id);
int mail_send(struct mail *m, const struct message *what, int64_t life_ms, bool is_lazy, mail_kept_fn *on_kept, void *arg);

/* Sends one that was made elsewhere, because an admin signed it. As above; P2P_ERR_MISMATCH when it does not name this
 * node as its sender, P2P_ERR_STALE when it was not made just now. */
int mail_send_made(struct mail *m, struct bytes made, mail_kept_fn *on_kept, void *arg);

/* A message that came in was read: written down, and told to a sender who asked for it. P2P_ERR_NOT_FOUND. */
void mail_read(struct mail *m, const struct message_id *id, letters_fn *fn, void *arg);
/* Queues a dead message again. P2P_ERR_STALE if it has expired or was cancelled, because it could never arrive. */
void mail_retry(struct mail *m, const struct message_id *id, letters_fn *fn, void *arg);

/* For questions. */
struct letters *mail_letters(struct mail *m);

/* Whether `peer` is connected and takes messages. */
bool mail_reaches(const struct mail *m, const struct peer_id *peer);
/* Returns true if messages to `peer` are waiting because its queue is full. */
bool mail_is_refused_as_full(const struct mail *m, const struct peer_id *peer);

#endif
