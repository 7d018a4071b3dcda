/* SPDX-License-Identifier: Apache-2.0 */
/* messenger.h: sends messages to members and contacts, and receives theirs.
 *
 * The messenger drives proto/messages/delivery.h with real time, the streams of /p2pos/message/1.0.0 and the message
 * database (daemon/store/msgdb.h). */
#ifndef P2POS_MESSAGES_MESSENGER_H
#define P2POS_MESSAGES_MESSENGER_H

#include <jansson.h>

#include "daemon/net/identify.h"
#include "daemon/net/streams.h"
#include "daemon/store/msgdb.h"
#include "proto/cluster/core.h"
#include "proto/messages/mailbox_route.h"

/* Messages of one stream that wait for the disk. Beyond this the stream is reset, and the peer sends them again. */
#define MESSENGER_ARRIVALS_MAX 1000
#define MESSENGER_BYTES_MAX    (32 * 1024 * 1024) /* the same for all peers; beyond this, messages get MESSAGE_FULL */

struct messenger;

enum messenger_event_kind { MESSENGER_RECEIVED, MESSENGER_DELIVERED, MESSENGER_READ, MESSENGER_DEAD };
struct messenger_event {
	enum messenger_event_kind kind;
	struct message_id id;
	struct peer_id peer;                  /* the sender or recipient */
	const char *topic;                    /* for MESSENGER_RECEIVED ("" if it has none); else NULL */
	const struct message_id *in_reply_to; /* for a received reply; else NULL */
	enum message_refusal why;             /* for MESSENGER_DEAD */
};

struct messenger_opts {
	struct loop *loop; /* all pointers are borrowed and must outlive the messenger */
	struct swarm *swarm;
	struct streams *streams;
	const struct core *core;
	const struct key_pair *identity;
	const char *dir; /* the data directory */
	struct msgdb_limits limits;
	void *arg;
	void (*on_news)(void *arg, const struct messenger_event *event);
	/* Called when a message is queued for a peer that is not reachable. */
	void (*on_waiting)(void *arg, const struct peer_id *to);
	/* Called when a quota has become full, at most once a minute. Returns false to be called again later. */
	bool (*on_quota_full)(void *arg);
	/* Returns true if a local client reads the messages with this topic. */
	bool (*has_reader)(void *arg, const char *topic);
	/* Returns true if `peer` is a participant (groups.h) of `group`, or of any group if that is NULL. */
	bool (*is_participant)(void *arg, const struct peer_id *peer, const struct message_id *group);
	/* Returns true if `peer` may be about to learn of this node, so that its first refusals are not final. */
	bool (*is_being_introduced)(void *arg, const struct peer_id *peer);
	bool (*is_contact)(void *arg, const struct peer_id *peer);
};

/* Creates the messenger and registers its protocols. */
struct messenger *messenger_new(const struct messenger_opts *o);
/* Blocks until queued writes are on disk. Call it before streams_free(). Accepts NULL. */
void messenger_free(struct messenger *m);

/* Registers the handler of a control topic, whose messages are not offered to readers. The handler either returns a
 * refusal, or returns MESSAGE_NONE and arranges one call of `on_stored` when the message's effect is on disk. That
 * call acknowledges the message. */
typedef enum message_refusal messenger_topic_fn(
	void *arg, const struct message *m, msgdb_fn *on_stored, void *stored_arg);
void messenger_register_topic(struct messenger *m, const char *topic, messenger_topic_fn *take, void *arg);

/* Events from the cluster and the swarm. */
void messenger_on_decision(struct messenger *m, const struct core_decision *x);
void messenger_on_identify(struct messenger *m, const struct identify_news *news);
void messenger_on_disconnect(struct messenger *m, const struct peer_id *peer);
/* Makes the queued messages to a removed member dead letters, which frees their quota and ends the waits for them. */
void messenger_on_removed(struct messenger *m, const struct peer_id *peer);
/* Likewise for a removed contact, but as cancelled. Messages to a group in which it is still a participant stay. */
void messenger_cancel_queued(struct messenger *m, const struct peer_id *peer);

/* The wall clock in milliseconds since 1970. While it may be wrong, these return the latest and the earliest time
 * that it may be (proto/liveness/clock_trust.h). Only the second may cause a deletion or a rejection. */
int64_t messenger_unix_ms(const struct messenger *m);
int64_t messenger_earliest_ms(const struct messenger *m);
/* Returns true if the message expires between those two. */
bool messenger_is_expiry_unknown(const struct messenger *m, const struct message *msg);

void messenger_new_id(const struct messenger *m, struct message_id *ret);

/* Sends `what`. The sender and the expiry are filled in, and so are the ID and the creation time if they are zero.
 * `on_stored` is called once, with 0 when the message is on disk, or with P2P_ERR_FULL or P2P_ERR_STORAGE. With
 * `is_lazy`, it is called at once with 0 if the database accepts the message ahead of the write (msgdb_put()).
 * Returns 0, or P2P_ERR_INVALID or P2P_ERR_TOO_LARGE without calling `on_stored`. */
typedef void messenger_stored_fn(void *arg, int err, const struct message_id *id);
int messenger_send(struct messenger *m, const struct message *what, int64_t life_ms, bool is_lazy,
	messenger_stored_fn *on_stored, void *arg);

/* Adds an outgoing message to the history as already read, so that it is never sent. Returns an error of
 * message_encode(), or returns 0 and calls `fn` later. */
int messenger_record_unsent(struct messenger *m, const struct message *what, msgdb_fn *fn, void *arg);

/* Like messenger_send(), for an encoded message that an admin has signed. It also returns P2P_ERR_MISMATCH if this
 * node is not the sender, and P2P_ERR_STALE if the message was not created within five minutes of now. */
int messenger_send_signed(struct messenger *m, struct bytes made, messenger_stored_fn *on_stored, void *arg);

/* Marks an incoming message as read, and sends a receipt if one was requested. The result may be P2P_ERR_NOT_FOUND. */
void messenger_mark_read(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg);
/* Queues a dead message again. The result is P2P_ERR_STALE, with its row, if it has expired or was cancelled, or is a
 * command that has failed on its recipient. */
void messenger_retry(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg);

/* Applies an event to a received message, as msgdb_apply_event() does, and sends the report and the receipt. It sets
 * the times of `e`. Its `outcome` is copied; without it, there is no report. `fn` may be NULL. */
void messenger_apply_event(struct messenger *m, struct msgdb_event e, msgdb_fn *fn, void *arg);
/* The result of core_get_cluster_ms(). */
int64_t messenger_cluster_ms(const struct messenger *m);

#define MESSENGER_QUERY_MS  2000  /* a recipient must report states within this time */
#define MESSENGER_RECALL_MS 10000 /* the same for a withdrawal, which it must write to disk */
#define MESSENGER_STOP_MS   20000 /* a command that has not ended by then is reported as COMMAND_STOPPING */

enum messenger_query_result {
	MESSENGER_QUERY_NONE, /* no request was needed */
	MESSENGER_QUERY_ANSWERED,
	MESSENGER_QUERY_OFFLINE,
	MESSENGER_QUERY_FAILED, /* no response, or a storage error; the recipient may have acted on the request */
};
typedef void messenger_queried_fn(void *arg, enum messenger_query_result result);
/* Asks `peer` for the states of the commands in `summary`, and stores them. `summary` is borrowed until `fn` is called,
 * which can happen inside this call. An online member without a connection is dialled first. */
void messenger_query_commands(struct messenger *m, const struct peer_id *peer, struct summary *summary,
	messenger_queried_fn *fn, void *arg);

/* Returns true if the sender has stopped this received command while the disk was full. */
bool messenger_has_unstored_stop(const struct messenger *m, const struct message *command);

#define MESSENGER_WITHDRAW_MS 30000 /* a mailbox node that has not responded by then is reported as unconfirmed */

/* If none of `err`, `may_have_arrived` and `unconfirmed_count` is set, the message will never reach a reader. */
struct messenger_withdrawal {
	/* 0, P2P_ERR_NOT_FOUND, P2P_ERR_STORAGE, P2P_ERR_STALE if it is too late, or P2P_ERR_INVALID
	 * if it is an incoming message, a file offer or a control message. */
	int err;
	struct message_id id;
	struct peer_id to;
	bool may_have_arrived; /* it was sent without an acknowledgement, or a mailbox node has forwarded it */
	struct peer_id unconfirmed[MAILBOX_NODES_MAX + 1]; /* mailbox nodes that may still have a copy */
	size_t unconfirmed_count;
	bool is_command;
	int64_t number_with_file;          /* of a command that was sent with a file; otherwise 0 */
	struct file_hash root;             /* of that file */
	bool was_withdrawn;                /* by an earlier call */
	enum messenger_query_result query; /* of the request to the recipient of a command */
	struct command_status command;     /* the last one that the recipient has reported */
};
typedef void messenger_withdrawn_fn(void *arg, const struct messenger_withdrawal *result);
/* Marks the queued message that `q` finds as cancelled, and asks the mailbox nodes to delete their copies. If it is
 * a command that may have arrived, the recipient is asked to withdraw it, and with `stops` also to end it. `fn` is
 * called once. */
void messenger_withdraw(
	struct messenger *m, const struct msgdb_query *q, bool stops, messenger_withdrawn_fn *fn, void *arg);

/* The number of the oldest unfinished command of each topic, as of the last minute. Beyond MSGDB_ROWS_MAX topics, those
 * with the newest are left out. The object is borrowed, and may be NULL. */
json_t *messenger_get_oldest_commands(const struct messenger *m);

/* Rejects a received command, and tells its sender. Any other message is only marked as read. */
void messenger_reject(
	struct messenger *messenger, const struct msgdb_row *row, const struct message *m, enum message_refusal why);

/* They are counted every minute, and on request. */
struct msgdb_failures messenger_get_failures(const struct messenger *m);
void messenger_recount_failures(struct messenger *m);
/* How often messenger_retry() has replaced a file's offer by a new one. A search of several pages can miss both. */
uint64_t messenger_count_renewed_offers(const struct messenger *m);

/* Returns true if the last outgoing message could not be stored because the disk is full. */
bool messenger_is_disk_full(const struct messenger *m);

/* Returns the database, for queries and records. */
struct msgdb *messenger_db(struct messenger *m);

/* Returns true if `peer` is connected and accepts messages. */
bool messenger_can_reach(const struct messenger *m, const struct peer_id *peer);
/* Returns true if `peer` is reachable, or is an online member that is connected only on demand. */
bool messenger_can_reach_soon(const struct messenger *m, const struct peer_id *peer);
/* Returns true if messages to `peer` are waiting because its queue is full. */
bool messenger_is_peer_full(const struct messenger *m, const struct peer_id *peer);

#endif
