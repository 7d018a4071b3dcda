/* SPDX-License-Identifier: Apache-2.0 */
/* messenger_private.h: the state of the messenger, and the functions that its files call in each other. */
#ifndef P2POS_MESSAGES_MESSENGER_PRIVATE_H
#define P2POS_MESSAGES_MESSENGER_PRIVATE_H

#include "daemon/messages/messenger.h"
#include "daemon/net/ask.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/messages/mailbox_route.h"
#include "proto/messages/frames.h"
#include "proto/messages/sealed_message.h"
#include "proto/messages/delivery.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

#define TOPICS_MAX 8
#define UNSTORED_STOPS_MAX 16 /* the oldest is forgotten; a watcher needs about a second to notice one */

/* A request to stop a command, which the database has failed to store. */
struct unstored_stop {
	struct peer_id from;
	struct message_id id;
};

struct messenger_topic {
	const char *name; /* NULL ends the table */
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
	bool has_backlogs;          /* the backlog from before the start has been loaded */
	struct outbound *outbounds; /* by peer: connected peers that support messages */
	struct list inbounds;       /* struct inbound: streams that peers have opened */
	struct list withdrawals;    /* struct withdrawal: those that wait for mailbox nodes */
	struct list queries;        /* struct command_query: those that wait for a recipient */
	struct forwarder *forwarder;
	struct summaries *summaries;
	struct inbound *own;   /* for messages from this node to itself; NULL until the first */
	size_t arriving_bytes; /* of incoming messages that wait for the disk */
	json_t *oldest_commands; /* NULL before the first maintenance */
	struct msgdb_failures failures;
	bool is_counting, must_count_again; /* the failures */
	uint64_t renewed_offers;
	bool is_disk_full;
	struct unstored_stop unstored_stops[UNSTORED_STOPS_MAX]; /* a ring */
	size_t unstored_stop_count;
	size_t full_quotas;
	bool must_announce_quota;
	mono_t quota_quiet_until;
	struct messenger_topic topics[TOPICS_MAX + 1];
};

/* Bytes that a stream has not accepted yet. */
struct unsent {
	struct buf data;
	size_t sent;
};
void unsent_flush(struct unsent *u, struct stream *s);

/* Executes the decisions of `delivery` at the end of this loop iteration. */
void messenger_schedule_delivery(struct messenger *m);
/* Starts the periodic maintenance, which a node does not need before it uses messages. */
void messenger_schedule_maintenance(struct messenger *m);

/* Delivers the messages to `to` that were queued directly in the database. */
void messenger_resume_sending(struct messenger *m, const struct peer_id *to);
/* Sends a read receipt for the row in `a`, if its sender requested one. */
void messenger_send_receipt(struct messenger *m, const struct msgdb_result *a);

/* outbound.c. Sends `raw` to `peer`, and opens a stream if necessary. A failure makes the peer unreachable for a
 * while. `is_retry` means that the last attempt got no acknowledgement, so the old stream is replaced. */
void messenger_transmit(struct messenger *m, const struct peer_id *peer, struct bytes raw, bool is_retry);
void messenger_free_outbounds(struct messenger *m);

/* forwarder.c */
struct forwarder *forwarder_new(struct messenger *m);
void forwarder_free(struct forwarder *b);
/* Looks for a mailbox node, if `to` is an unreachable member. */
void forwarder_request_route(struct forwarder *b, const struct peer_id *to);
void forwarder_end_route(struct forwarder *b, const struct peer_id *to);
/* Reports whether `peer` is reachable. */
void forwarder_set_reachable(struct forwarder *b, const struct peer_id *peer, bool is_reachable);
/* Seals a message and sends it to the current mailbox node of `to`. */
void forwarder_send(struct forwarder *b, const struct peer_id *to, struct bytes raw);
/* Handles the acknowledgement of a message whose ID is from sealed_wrap_id(). */
void forwarder_on_ack(struct forwarder *b, const struct peer_id *mailbox, const struct message_ack *v);
/* The next copy must not name a withdrawn message as its predecessor, because the recipient would wait for that. */
void forwarder_on_withdrawal(struct forwarder *b, const struct peer_id *to, const struct message_id *id);
void forwarder_maintain(struct forwarder *b);
/* Returns the number of connected mailbox nodes of `to`. */
size_t forwarder_find_mailboxes(
	const struct forwarder *b, const struct peer_id *to, struct peer_id ret[MAILBOX_NODES_MAX]);
/* Returns the number of mailbox nodes of `to`, including this node and those that are not connected. */
size_t forwarder_rank_mailboxes(
	const struct forwarder *b, const struct peer_id *to, struct peer_id ret[MAILBOX_NODES_MAX]);
void forwarder_send_keys(struct forwarder *b, const struct peer_id *to, const struct seal_keys *keys);

/* withdrawal.c */
/* Handles a request to delete a mailbox copy, like a messenger_topic_fn. */
enum message_refusal withdrawal_handle_request(
	struct messenger *m, const struct message *request, msgdb_fn *on_stored, void *stored_arg);
/* Reports that the sent message `id` is delivered or dead. Returns true if it was such a request. */
bool withdrawal_on_answer(struct messenger *m, const struct message_id *id, enum message_refusal why);
void withdrawals_free(struct messenger *m);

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
/* Sends the request for `summary`. Only the timeout and the callback are taken from `opts`. */
int summaries_send(struct messenger *m, const struct peer_id *peer, const struct summary *summary, struct ask_opts opts,
	void *arg, struct ask **ret);
/* Executes the action that msgdb_apply_summary() has chosen for a message to `peer`. */
void summaries_execute(struct messenger *m, const struct peer_id *peer, const struct summary_entry *e);

/* command_query.c */
/* Sets `is_unhandled` of the entries, from the result of msgdb_get_states(). */
void command_queries_find_unhandled(const struct messenger *m, struct summary *s, const struct msgdb_result *a);
/* Reports that msgdb_get_states() has failed for a request of `from`. */
void command_queries_note_failure(struct messenger *m, const struct peer_id *from, const struct summary *s);
void command_queries_free(struct messenger *m);

/* inbound.c */
/* Accepts a message that came through a mailbox node and whose sender has been verified. `then` is called once,
 * unless the message is refused. It gets P2P_ERR_NOT_FOUND if the predecessor that `order` names has not arrived. */
enum message_refusal messenger_receive_unsealed(struct messenger *m, const struct message *msg, struct bytes raw,
	const struct sealed_order *order, msgdb_fn *then, void *then_arg);
bool messenger_accept_stream(void *arg, struct stream *s);
void messenger_receive_local(struct messenger *m, struct bytes raw); /* a message from this node to itself */
void messenger_free_inbounds(struct messenger *m);

/* command_events.c */
/* Rejects the received commands that have expired without a start. No handler may ever ask for them. */
void messenger_expire_commands(struct messenger *m);
/* Makes dead letters of the delivered commands whose result can no longer arrive. */
void messenger_fail_commands(struct messenger *m, const struct peer_id *removed);

#endif
