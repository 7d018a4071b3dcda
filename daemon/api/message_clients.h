/* SPDX-License-Identifier: Apache-2.0 */
/* message_clients.h: messages for the clients of the control socket: who has taken which one, and who waits for one. */
#ifndef P2POS_API_MESSAGE_CLIENTS_H
#define P2POS_API_MESSAGE_CLIENTS_H

#include <jansson.h>

#include "daemon/control/call.h"
#include "daemon/control/control.h"
#include "daemon/messages/files.h"
#include "daemon/messages/messenger.h"

#define MAILBOX_TAKEN_MAX 400   /* messages that were taken and are not confirmed; then nobody gets more */
#define MAILBOX_TAKEN_MS  30000 /* a taken one that is not confirmed by then comes again */

struct client;
struct mailbox;

struct mailbox *mailbox_new(struct control *c);
/* Calls that still wait are answered. NULL is fine. */
void mailbox_free(struct mailbox *b);

/* It is read: nobody has it in hand any more. */
void mailbox_release(struct mailbox *b, const struct message_id *id);

/* From wiring: told to subscribers, and to who waits. */
void control_hear_mail(struct control *c, const struct messenger_event *news);

/* Likewise: how far a file is. */
void control_hear_file(struct control *c, const struct files_event *news);

/* What the client took and did not confirm comes again. */
void mailbox_client_gone(struct control *c, const struct client *client);

/* NULL, or the answer where messages are switched off. */
struct answer *mailbox_check_mode(struct call *c);
/* Likewise where no file can have that name. */
struct answer *mailbox_check_name(struct call *c, const char *name);
/* When the parameter `to` names a group alone, `m` says so, and this node itself is left out of those that it means. */
void mailbox_address(struct call *c, struct message *m, struct peer_id *to, size_t *count);
/* Sends it to each, and answers when it is kept for all. */
void mailbox_send(struct ticket *take_ticket, struct message *m, const struct peer_id *to, size_t count, uint64_t life_s, bool is_lazy);

/* For the message of this id, or of this number on this node; false when `word` is neither. */
bool mailbox_query(const char *word, struct msgdb_query *ret);

/* Carries out something on each message that the parameter `ids` names, then answers with "changed"; P2P_ERR_NOT_FOUND
 * for one that is not there. */
typedef void mailbox_deed_fn(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg);
struct answer *mailbox_each(struct call *c, mailbox_deed_fn *deed);

/* Moves a received dead letter to `state`. For any other message it calls `if_outgoing` instead. */
void mailbox_revive(struct messenger *m, const struct message_id *id, enum msgdb_state state, mailbox_deed_fn *if_outgoing,
	msgdb_fn *fn, void *arg);
/* Makes the waiting calls of msg.take look for unread messages again. */
void mailbox_wake(struct mailbox *b);
/* Tells a member that waits for the result of `command` that it was not run. */
void mailbox_report_rejected(const struct control_node *n, const struct message *command, const char *why);

/* Reads `kind`, `mtime_s` and `mtime_ns` for the file `name`. Returns NULL, or the answer that refuses them. */
struct answer *mailbox_read_attributes(struct call *c, const char *name, struct file_attributes *ret);

#define MAILBOX_PREVIEW	    200
#define MAILBOX_PREVIEW_MAX 2000 /* so that MSGDB_ROWS_MAX of them fit into an answer, each byte escaped */
#define MAILBOX_WHOLE	    0

/* MESSAGE with its body; or with so many bytes of its beginning, as text for people. */
json_t *mailbox_shape(const struct control_node *n, const struct msgdb_row *row, size_t preview);
/* The whole one as text, with the names of peer_names.h, for ticket_ok_text(). */
void mailbox_print(struct buf *out, const struct control_node *n, const struct msgdb_row *row);

/* Who signed it, if that is an admin now. */
bool mailbox_signer(const struct control_node *n, const struct message *m, struct peer_id *ret);

/* The group that a parameter names, with or without '%'; borrowed. NULL, or the answer that refuses. */
struct answer *call_group(struct call *c, const char *param, const struct group_list **ret);

/* The members and contacts that the words of a parameter mean, each once; `ret` is the caller's. NULL, or the answer
 * that refuses. */
struct answer *call_receivers(struct call *c, const char *param, struct peer_id **ret, size_t *ret_count);

#endif
