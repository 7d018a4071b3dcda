/* SPDX-License-Identifier: Apache-2.0 */
/* messenger.h: messages between members, and with contacts, on real time: the rules of proto/messages/delivery.h, the streams of
 * /p2pos/message/1.0.0, the disk (daemon/store/msgdb.h). */
#ifndef P2POS_MESSAGES_MESSENGER_H
#define P2POS_MESSAGES_MESSENGER_H

#include "daemon/net/identify.h"
#include "daemon/net/streams.h"
#include "daemon/store/msgdb.h"
#include "proto/cluster/core.h"

#define MESSENGER_ARRIVALS_MAX 1000               /* messages of one member that wait for our disk; beyond: its stream is
                                              * reset, and it sends them again */
#define MESSENGER_BYTES_MAX    (32 * 1024 * 1024) /* of all members together; beyond: "no room" */

struct messenger;

enum messenger_event_kind { MESSENGER_RECEIVED, MESSENGER_DELIVERED, MESSENGER_READ, MESSENGER_DEAD };
struct messenger_event {
	enum messenger_event_kind kind;
	struct message_id id;
	struct peer_id peer;          /* the other side */
	const char *topic;            /* of a received one, "" = none; else NULL */
	const struct message_id *in_reply_to; /* of a received one that answers; else NULL */
	enum message_refusal why;     /* of a dead one */
};

struct messenger_opts {
	struct loop *loop; /* all borrowed; all outlive it */
	struct swarm *swarm;
	struct streams *streams;
	const struct core *core;
	const struct key_pair *identity;
	const char *dir;   /* the data directory */
	struct msgdb_limits limits;
	void *arg;
	void (*on_news)(void *arg, const struct messenger_event *event);
	/* Something is kept for one that is not there. */
	void (*on_waiting)(void *arg, const struct peer_id *to);
};

/* Serves the protocol. */
struct messenger *messenger_new(const struct messenger_opts *o);
/* Waits for the disk. Before streams_free(). NULL is fine. */
void messenger_free(struct messenger *m);

/* Messages of `topic` are no one's to read: `take` keeps what they say on the disk and has `on_stored` called by that,
 * once, so that it is confirmed then; or it says why not. */
typedef enum message_refusal messenger_topic_fn(void *arg, const struct message *m, msgdb_fn *on_stored, void *stored_arg);
void messenger_register_topic(struct messenger *m, const char *topic, messenger_topic_fn *take, void *arg);

/* Facts. */
void messenger_on_decision(struct messenger *m, const struct core_decision *x);
void messenger_on_identify(struct messenger *m, const struct identify_news *news);
void messenger_on_disconnect(struct messenger *m, const struct peer_id *peer);

/* The wall clock in milliseconds since 1970. */
int64_t messenger_unix_ms(const struct messenger *m);

void messenger_new_id(const struct messenger *m, struct message_id *ret);

/* Sends `what`; sender and times are filled in, and the id, unless it has one. `on_stored` is told once, when it is on our disk: 0,
 * P2P_ERR_FULL, P2P_ERR_STORAGE. A lazy one is told at once with 0, and as MESSENGER_DEAD when that was not so.
 * P2P_ERR_INVALID, P2P_ERR_TOO_LARGE: `on_stored` is not called. */
typedef void messenger_stored_fn(void *arg, int err, const struct message_id *id);
int messenger_send(struct messenger *m, const struct message *what, int64_t life_ms, bool is_lazy, messenger_stored_fn *on_stored, void *arg);

/* Sends one that was made elsewhere, because an admin signed it. As above; P2P_ERR_MISMATCH when it does not name this
 * node as its sender, P2P_ERR_STALE when it was not made just now. */
int messenger_send_signed(struct messenger *m, struct bytes made, messenger_stored_fn *on_stored, void *arg);

/* A message that came in was read: written down, and told to a sender who asked for it. P2P_ERR_NOT_FOUND. */
void messenger_mark_read(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg);
/* Queues a dead message again. P2P_ERR_STALE if it has expired or was cancelled, because it could never arrive. */
void messenger_retry(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg);

/* For questions. */
struct msgdb *messenger_db(struct messenger *m);

/* Whether `peer` is connected and takes messages. */
bool messenger_can_reach(const struct messenger *m, const struct peer_id *peer);
/* Returns true if messages to `peer` are waiting because its queue is full. */
bool messenger_is_peer_full(const struct messenger *m, const struct peer_id *peer);

#endif
