/* SPDX-License-Identifier: Apache-2.0 */
/* message.h: a message from one node to another, and what its receiver answers (docs/messages.proto).
 *
 * Both are protobuf messages, each behind its length as a varint. A node keeps a message as it was received,
 * so that fields of the future survive it. */
#ifndef P2POS_MESSAGES_MESSAGE_H
#define P2POS_MESSAGES_MESSAGE_H

#include "proto/base/buf.h"
#include "proto/base/rng.h"
#include "proto/multi/peer_id.h"
#include "proto/p2pos/admin_proof.h"

#define MESSAGE_BODY_MAX        (1024 * 1024)             /* more is a file */
#define MESSAGE_BYTES_MAX       (MESSAGE_BODY_MAX + 4096) /* of the whole; a longer one is refused */
#define MESSAGE_TOPIC_MAX       64
#define MESSAGE_TYPE_MAX        127
#define MESSAGE_TYPE_DEFAULT    "text/plain"
#define MESSAGE_LIFE_MS_MIN     INT64_C(60000) /* from its making to its end */
#define MESSAGE_LIFE_MS_MAX     (30 * INT64_C(86400000))
#define MESSAGE_LIFE_MS_DEFAULT (7 * INT64_C(86400000))
#define MESSAGE_RECEIPT_IDS_MAX 64

/* A UUID of version 7: it begins with the time, so that ids sort as their messages were made. */
struct message_id {
	uint8_t at[16];
};
#define MESSAGE_ID_TEXT_SIZE 37

/* Texts and bodies are borrowed. */
struct message {
	struct message_id id;
	struct peer_id from, to;
	struct bytes topic; /* 1 to 64 of a-z 0-9 . _ -; empty: none */
	struct bytes type;  /* a media type; empty: MESSAGE_TYPE_DEFAULT */
	struct bytes body;
	int64_t created_ms, expires_ms; /* since 1970 */
	bool has_group; /* it went to all of a group (group.h) */
	struct message_id group;
	bool is_reply;
	struct message_id in_reply_to;
	bool wants_receipt; /* its sender asks to be told when it is read */
	struct bytes read;  /* a receipt: the ids, 16 bytes each, of messages that were read; it has no body */
	bool is_signed;     /* by an admin; message_verify() has the proof of it */
	struct bytes before_signature, proof, sig;
};

void message_id_make(struct message_id *ret, int64_t unix_ms, struct rng *rng);
/* "0197c5a4-6f21-7c3e-9b0a-5d1e8f3a2b4c"; `to` has MESSAGE_ID_TEXT_SIZE bytes. Returns `to`. */
char *message_id_text(const struct message_id *id, char *to);
/* P2P_ERR_INVALID. */
int message_id_parse(struct bytes text, struct message_id *ret);

static inline bool message_id_eq(const struct message_id *a, const struct message_id *b)
{
	return memcmp(a->at, b->at, sizeof(a->at)) == 0;
}

bool message_topic_is_valid(struct bytes topic);
bool message_type_is_valid(struct bytes type);

/* Appends it. P2P_ERR_INVALID when message_parse() would not take it, P2P_ERR_TOO_LARGE. */
int message_encode(struct buf *out, const struct message *m);
/* Puts an admin's signature behind a message that message_encode() made in `raw`, with the proof that he is one. It
 * covers all that is in the message, so nobody can send it to another receiver, or later. P2P_ERR_TOO_LARGE. */
int message_sign(struct buf *raw, const struct key_pair *admin, const struct admin_proof *proof);
/* Did the one of whom the proof speaks sign it? Whether he is an admin is for the cluster's rules to say
 * (core_check_proof()). 0, P2P_ERR_SIGNATURE, P2P_ERR_INVALID. */
int message_verify(const struct message *m, struct admin_proof *ret_proof);
/* P2P_ERR_INVALID, P2P_ERR_TOO_LARGE. `ret` borrows from `raw`. */
int message_parse(struct bytes raw, struct message *ret);

/* Why a receiver does not take a message: X(id, number on the wire, "word", "sentence"). */
#define MESSAGE_REFUSALS(X)                                                                                            \
	X(NONE, 0, "", "")                                                                                             \
	X(FULL, 1, "receiver_full", "the recipient's queue is full")                                                   \
	X(EXPIRED, 2, "expired", "it expired before it could be delivered")                                            \
	X(INVALID, 3, "invalid", "the recipient rejected it as invalid")                                               \
	X(DENIED, 4, "denied", "the recipient does not accept it from this node")                                      \
	/* Never on the wire. */                                                                                       \
	X(NO_ANSWER, 5, "no_answer", "the recipient was connected but did not respond")                                \
	X(NOT_KEPT, 6, "not_kept", "it could not be stored: the queue or the disk is full")             \
	X(CANCELLED, 7, "cancelled", "the sender cancelled it")                                                        \
	X(HANDLER_FAILED, 20, "handler_failed", "its handler failed in every attempt")

enum message_refusal {
#define X(id, number, name, text) MESSAGE_##id = (number),
	MESSAGE_REFUSALS(X)
#undef X
};
const char *message_refusal_name(enum message_refusal r); /* "" for MESSAGE_NONE */
const char *message_refusal_text(enum message_refusal r);

/* What became of one message at its receiver. */
struct message_ack {
	struct message_id id;
	enum message_refusal refusal; /* MESSAGE_NONE: it is on the receiver's disk. A number of the future is
				       * MESSAGE_INVALID */
};

#define MESSAGE_ACKS_MAX     1000 /* in one answer */
#define MESSAGE_ACKS_BYTES_MAX (MESSAGE_ACKS_MAX * 24)

/* Appends an answer. P2P_ERR_TOO_LARGE. */
int message_encode_acks(struct buf *out, const struct message_ack *acks, size_t count);
/* P2P_ERR_INVALID, P2P_ERR_TOO_LARGE. `ret` has MESSAGE_ACKS_MAX. */
int message_parse_acks(struct bytes raw, struct message_ack *ret, size_t *ret_count);

#endif
