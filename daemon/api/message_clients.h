/* SPDX-License-Identifier: Apache-2.0 */
/* message_clients.h: messages for the clients of the control socket: who has taken which one, and who waits for one. */
#ifndef P2POS_API_MESSAGE_CLIENTS_H
#define P2POS_API_MESSAGE_CLIENTS_H

#include <jansson.h>

#include "daemon/control/call.h"
#include "daemon/control/control.h"
#include "daemon/messages/files.h"
#include "daemon/messages/messenger.h"

#define MESSAGE_CLAIMS_MAX 400   /* messages that were taken and are not confirmed; then nobody gets more */
#define MESSAGE_CLAIM_MS  30000 /* a taken one that is not confirmed by then comes again */

struct client;
struct message_clients;

struct message_clients *message_clients_new(struct control *c);
/* Calls that still wait are answered. NULL is fine. */
void message_clients_free(struct message_clients *b);

/* It is read: nobody has it in hand any more. */
void message_clients_release(struct message_clients *b, const struct message_id *id);

/* From wiring: told to subscribers, and to who waits. */
void control_send_message_event(struct control *c, const struct messenger_event *event);

/* Likewise: how far a file is. */
void control_send_file_event(struct control *c, const struct files_event *event);

/* What the client took and did not confirm comes again. */
void message_clients_disconnect(struct control *c, const struct client *client);

/* NULL, or the answer where messages are switched off. */
struct answer *call_require_messaging(struct call *c);
/* Likewise where no file can have that name. */
struct answer *call_check_file_name(struct call *c, const char *name);
/* When the parameter `to` names a group alone, `m` says so, and this node itself is left out of those that it means. */
void call_address_to_group(struct call *c, struct message *m, struct peer_id *to, size_t *count);
/* Sends it to each, and answers when it is kept for all. */
void ticket_send_message(struct ticket *take_ticket, struct message *m, const struct peer_id *to, size_t count, uint64_t life_s, bool is_lazy);

/* For the message of this id, or of this number on this node; false when `word` is neither. */
bool parse_message_ref(const char *word, struct msgdb_query *ret);

/* Carries out something on each message that the parameter `ids` names, then answers with "changed"; P2P_ERR_NOT_FOUND
 * for one that is not there. */
typedef void message_action_fn(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg);
struct answer *call_for_each_message(struct call *c, message_action_fn *action);

/* Moves a received dead letter to `state`. For any other message it calls `if_outgoing` instead. */
void revive_dead_letter(struct messenger *m, const struct message_id *id, enum msgdb_state state, message_action_fn *if_outgoing,
	msgdb_fn *fn, void *arg);
/* Makes the waiting calls of msg.take look for unread messages again. */
void message_clients_wake(struct message_clients *b);
/* Tells a member that waits for the result of `command` that it was not run. */
void report_rejected_command(const struct control_node *n, const struct message *command, const char *why);

/* Reads `kind`, `mtime_s` and `mtime_ns` for the file `name`. Returns NULL, or the answer that refuses them. */
struct answer *call_file_attributes(struct call *c, const char *name, struct file_attributes *ret);

#define MESSAGE_JSON_PREVIEW	    200
#define MESSAGE_JSON_PREVIEW_MAX 2000 /* so that MSGDB_ROWS_MAX of them fit into an answer, each byte escaped */
#define MESSAGE_JSON_WHOLE	    0

/* MESSAGE with its body; or with so many bytes of its beginning, as text for people. */
json_t *message_json(const struct control_node *n, const struct msgdb_row *row, size_t preview);
/* The whole one as text, with the names of peer_names.h, for ticket_ok_text(). */
void message_json_write(struct buf *out, const struct control_node *n, const struct msgdb_row *row);

/* Who signed it, if that is an admin now. */
bool find_admin_signer(const struct control_node *n, const struct message *m, struct peer_id *ret);

/* The group that a parameter names, with or without '%'; borrowed. NULL, or the answer that refuses. */
struct answer *call_group(struct call *c, const char *param, const struct group_list **ret);

/* The members and contacts that the words of a parameter mean, each once; `ret` is the caller's. NULL, or the answer
 * that refuses. */
struct answer *call_receivers(struct call *c, const char *param, struct peer_id **ret, size_t *ret_count);

#endif
