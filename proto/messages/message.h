/* SPDX-License-Identifier: Apache-2.0 */
/* message.h: a message from one node to another, and the recipient's acknowledgements
 * (docs/internals/messages.proto).
 *
 * Both are protobuf messages, each preceded by its length as a varint. A node stores a message exactly as it was
 * received, so that fields of later versions are preserved. */
#ifndef P2POS_MESSAGES_MESSAGE_H
#define P2POS_MESSAGES_MESSAGE_H

#include "proto/base/buf.h"
#include "proto/base/rng.h"
#include "proto/multi/peer_id.h"
#include "proto/p2pos/admin_proof.h"

#define MESSAGE_BODY_MAX        (1024 * 1024)             /* larger content is sent as a file */
#define MESSAGE_BYTES_MAX       (MESSAGE_BODY_MAX + 4096) /* encoded; a longer one is refused */
#define MESSAGE_TOPIC_MAX       64
#define MESSAGE_TYPE_MAX        127
#define MESSAGE_TYPE_DEFAULT    "text/plain"
#define MESSAGE_LIFE_MS_MIN     INT64_C(60000) /* from creation to expiry */
#define MESSAGE_LIFE_MS_MAX     (30 * INT64_C(86400000))
#define MESSAGE_LIFE_MS_DEFAULT (7 * INT64_C(86400000))
#define MESSAGE_RECEIPT_IDS_MAX 64

/* A version 7 UUID. It begins with a timestamp, so IDs sort by creation time. */
struct message_id {
	uint8_t at[16];
};
#define MESSAGE_ID_TEXT_SIZE 37

/* All byte strings are borrowed. */
struct message {
	struct message_id id;
	struct peer_id from, to;
	struct bytes topic; /* 1 to 64 of a-z 0-9 . _ -; empty: none */
	struct bytes type;  /* a media type; empty: MESSAGE_TYPE_DEFAULT */
	struct bytes body;
	int64_t created_ms, expires_ms; /* since 1970 */
	bool has_group;                 /* it was sent to all members of a group (group.h) */
	struct message_id group;
	bool is_reply;
	struct message_id in_reply_to;
	bool wants_receipt; /* the sender requests a read receipt */
	struct bytes read;  /* in a read receipt, which has no body: the 16-byte IDs of the messages */
	/* In the result of a handler (outcome.h). */
	unsigned attempt;    /* 0: not stated */
	unsigned rejection;  /* the enum message_refusal for which the command did not run; 0: not stated */
	struct bytes output; /* its standard output, unless the body is exactly that */
	struct bytes errors; /* its standard error */
	bool is_signed;     /* by an admin; message_verify() checks the signature */
	struct bytes before_signature, proof, sig;
};

void message_id_make(struct message_id *ret, int64_t unix_ms, struct rng *rng);
/* Writes the form "0197c5a4-6f21-7c3e-9b0a-5d1e8f3a2b4c" to `to`, which has MESSAGE_ID_TEXT_SIZE bytes. Returns
 * `to`. */
char *message_id_text(const struct message_id *id, char *to);
/* Returns 0 or P2P_ERR_INVALID. */
int message_id_parse(struct bytes text, struct message_id *ret);

static inline bool message_id_eq(const struct message_id *a, const struct message_id *b)
{
	return memcmp(a->at, b->at, sizeof(a->at)) == 0;
}

bool message_topic_is_valid(struct bytes topic);
bool message_type_is_valid(struct bytes type);

/* Appends the encoded message. Returns P2P_ERR_INVALID if message_parse() would reject it, or P2P_ERR_TOO_LARGE. */
int message_encode(struct buf *out, const struct message *m);
/* Appends the text that an admin signs for the encoded message `raw`. It covers the whole message, which therefore
 * cannot be sent to another recipient or after its expiry. `out` must have no size limit. */
void message_signed_text(struct buf *out, struct bytes raw);
/* Appends that signature and the admin proof to `raw`. Returns 0 or P2P_ERR_TOO_LARGE. */
int message_attach_signature(struct buf *raw, const struct signature *sig, const struct admin_proof *proof);
/* Verifies that the key named in the message's admin proof has signed it. The caller must still check the proof
 * itself with core_check_proof(). Returns 0, P2P_ERR_SIGNATURE or P2P_ERR_INVALID. */
int message_verify(const struct message *m, struct admin_proof *ret_proof);
/* Returns 0, P2P_ERR_INVALID or P2P_ERR_TOO_LARGE. `ret` borrows from `raw`. */
int message_parse(struct bytes raw, struct message *ret);

/* The reasons why a message is not delivered: X(identifier, number on the wire, "reason code", "description"). */
#define MESSAGE_REFUSALS(X)                                                                                            \
	X(NONE, 0, "", "")                                                                                             \
	X(FULL, 1, "receiver_full", "the recipient's queue is full")                                                   \
	X(EXPIRED, 2, "expired", "it expired before it could be delivered")                                            \
	X(INVALID, 3, "invalid", "the recipient rejected it as invalid")                                               \
	X(DENIED, 4, "denied", "the recipient does not accept it from this node")                                      \
	X(HISTORY_FULL, 9, "history_full", "the recipient's message history is full")                                  \
	/* The following reasons are local and never sent. */                                                          \
	X(NO_ANSWER, 5, "no_answer", "the recipient was connected but did not respond")                                \
	X(NOT_KEPT, 6, "not_kept", "it could not be stored: the queue or the disk is full")                            \
	X(CANCELLED, 7, "cancelled", "the sender cancelled it")                                                        \
	X(NOT_DOWNLOADED, 8, "not_downloaded", "the recipient has refused the file, or the offer has expired")        \
	X(NO_RESULT, 10, "no_result", "the recipient was removed before it reported a result; it may have run")        \
	X(HANDLER_FAILED, 20, "handler_failed", "its handler failed in every attempt")                                 \
	/* Like MESSAGE_EXPIRED, the following ones reject a command, and are sent in its report. */                   \
	X(REJECTED, 21, "rejected", "the recipient has rejected the command")                                          \
	X(SUPERSEDED, 22, "superseded", "a newer command has already started")                                         \
	X(SENDER_REMOVED, 23, "sender_removed", "the sender was removed before its file arrived")                      \
	X(NO_ADMIN, 24, "not_signed_by_an_admin", "the command is not signed by an admin")                             \
	X(WRONG_SENDER, 25, "sender_not_wanted", "the handler does not accept this sender")

enum message_refusal {
#define X(id, number, name, text) MESSAGE_##id = (number),
	MESSAGE_REFUSALS(X)
#undef X
};
const char *message_refusal_name(enum message_refusal r); /* "" for MESSAGE_NONE */
const char *message_refusal_text(enum message_refusal r);
/* Returns true if a recipient gives this reason for a command that it has stored and will not run. */
bool message_refusal_is_rejection(uint64_t r);

/* The recipient's result for one message. */
struct message_ack {
	struct message_id id;
	enum message_refusal refusal; /* MESSAGE_NONE: stored on disk; an unknown number becomes MESSAGE_INVALID */
};

#define MESSAGE_ACKS_MAX       1000 /* in one frame */
#define MESSAGE_ACKS_BYTES_MAX (MESSAGE_ACKS_MAX * 24)

/* Appends the encoded acknowledgements. Returns 0 or P2P_ERR_TOO_LARGE. */
int message_encode_acks(struct buf *out, const struct message_ack *acks, size_t count);
/* Returns 0, P2P_ERR_INVALID or P2P_ERR_TOO_LARGE. `ret` has room for MESSAGE_ACKS_MAX entries. */
int message_parse_acks(struct bytes raw, struct message_ack *ret, size_t *ret_count);

#endif
