/* SPDX-License-Identifier: Apache-2.0 */
/* message_clients.h: tracks which control client is processing which message, and which clients wait for one. It also
 * declares the helpers that the message and file handlers share. */
#ifndef P2POS_API_MESSAGE_CLIENTS_H
#define P2POS_API_MESSAGE_CLIENTS_H

#include <jansson.h>

#include "daemon/messages/api/command_gate.h"
#include "daemon/control/call.h"
#include "daemon/control/control.h"
#include "daemon/messages/feature.h"

#define MESSAGE_CLAIMS_MAX 400   /* taken but unconfirmed messages; beyond it, msg.take returns none */
#define MESSAGE_CLAIM_MS  30000 /* an unconfirmed message is delivered again after this time */
#define MESSAGE_FROM_ADMINS "admins" /* in `from`: accepts any message that an admin has signed */

struct client;
struct message_clients;

struct message_clients *message_clients_new(const struct control_node *n);
/* Answers the calls that are still waiting. Accepts NULL. */
void message_clients_free(struct message_clients *b);

/* Releases the claim on a message that has been processed. */
void message_clients_release(struct message_clients *b, const struct message_id *id);

/* While an attempt runs, other clients cannot mark the command as read. */
void message_clients_set_started(struct message_clients *b, const struct message_id *id, bool is_started);

/* Returns what the client that holds the message relies on. A restart of the daemon loses that, and then any signature
 * must be valid. */
struct command_needs message_clients_get_needs(const struct message_clients *b, const struct message *m);

/* Returns true if a client waits for this topic, or has named it in its last call of msg.take. */
bool message_clients_has_reader(const struct control *c, const char *topic);

/* Passes a message event to subscribers and to waiting calls. */
void control_send_message_event(struct control *c, const struct messenger_event *event);

/* Passes the progress or the end of a file transfer to subscribers. */
void control_send_file_event(struct control *c, const struct files_event *event);

/* Makes the client's unconfirmed messages available again. */
void message_clients_disconnect(struct control *c, const struct client *client);

/* Returns NULL, or the error response if messaging is disabled. */
struct answer *call_require_messaging(struct call *c);
/* Returns NULL, or the error response if `name` is not a valid file name. */
struct answer *call_check_file_name(struct call *c, const char *name);
/* If the parameter `to` is exactly one group, marks `m` as a group message, adds the group's participants to `to`, and
 * removes this node. Returns a new array of the nodes that the named groups leave out, for ticket_send_message(). */
json_t *call_address_to_group(struct call *c, struct message *m, struct peer_id **to, size_t *count);
/* Returns true if this node may send `m` to its recipient. */
bool message_has_recipient(const struct control_node *n, const struct message *m);
/* Queues the message for each recipient, and answers when all copies are stored. `left_out` is added to `failed`. */
void ticket_send_message(struct ticket *take_ticket, struct message *m, const struct peer_id *to, size_t count,
	json_t *left_out, uint64_t life_s, bool is_lazy);

/* Builds the query for a message ID or a local message number. Returns false if `word` is neither. */
bool parse_message_ref(const char *word, struct msgdb_query *ret);

/* Applies an action to each message in the parameter `ids`, and then answers with "changed". An action reports an
 * unknown message as P2P_ERR_NOT_FOUND. */
typedef void message_action_fn(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg);
struct answer *call_for_each_message(struct call *c, message_action_fn *action);

/* Moves a received dead letter to `state`. For any other message it calls `if_outgoing` instead. */
void revive_dead_letter(struct messenger *m, const struct message_id *id, enum msgdb_state state,
	message_action_fn *if_outgoing, msgdb_fn *fn, void *arg);
/* Makes the waiting calls of msg.take look for unread messages again. */
void message_clients_wake(struct message_clients *b);

/* Reads `kind`, `mode`, `mtime_s` and `mtime_ns` for the file `name`. Returns NULL, or the answer that refuses them. */
struct answer *call_file_attributes(struct call *c, const char *name, struct file_attributes *ret);

#define MESSAGE_JSON_PREVIEW	    200
#define MESSAGE_JSON_PREVIEW_MAX 2000 /* lets MSGDB_ROWS_MAX fully escaped previews fit into a response */
#define MESSAGE_JSON_WHOLE	    0

/* Returns MESSAGE with the first `preview` bytes of the body, or with all of it for MESSAGE_JSON_WHOLE. */
json_t *message_json(const struct control_node *n, const struct msgdb_row *row, size_t preview);
/* Returns the state of the file that the listed message `m` offers, or NULL if it is not an offer. */
json_t *transfer_json(const struct control_node *n, const struct msgdb_row *row, const struct message *m);
/* Writes the whole MESSAGE as text for ticket_ok_text(), including the names of peer_names.h. */
void message_json_write(struct buf *out, const struct control_node *n, const struct msgdb_row *row, bool with_signed);

/* Gets the signer of the message, if it has a valid signature from a current admin. */
bool find_admin_signer(const struct control_node *n, const struct message *m, struct peer_id *ret);

/* Gets the group that the parameter names, with or without '%'. The group is borrowed. Returns NULL, or the error
 * response. */
struct answer *call_group(struct call *c, const char *param, const struct group_list **ret);

/* Resolves the selectors in the parameter to distinct members and contacts. The caller frees `ret`. Returns NULL, or
 * the error response. */
struct answer *call_receivers(struct call *c, const char *param, struct peer_id **ret, size_t *ret_count);

enum peer_selection {
	SELECT_RECIPIENTS,
	SELECT_ANY,     /* also nodes that are no longer members or contacts */
	SELECT_SENDERS, /* leaves out those nodes, MESSAGE_FROM_ADMINS and selectors without a match; may be empty */
};
/* call_receivers() is this with SELECT_RECIPIENTS. */
struct answer *call_select_peers(
	struct call *c, const char *param, enum peer_selection which, struct peer_id **ret, size_t *ret_count);

/* Returns true if SELECT_SENDERS would select `sender` now. An ambiguous word matches no node. `words` may be NULL. */
bool selectors_match_sender(const struct control_node *n, const json_t *words, const struct peer_id *sender);

/* Returns true if `peer` is connected and has listed its protocols without the one for messages. */
bool has_messaging_off(const struct control_node *n, const struct peer_id *peer);

#endif
