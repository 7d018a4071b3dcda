/* SPDX-License-Identifier: Apache-2.0 */
/* sealed_message.h: encrypts a message so that a mailbox node (mailbox_route.h) can store it for an offline member,
 * but can neither read nor change it. The schema is in docs/internals/messages.proto.
 *
 * The message and its sender's signature are sealed with libsodium's crypto_box_seal() for a one-time key of the
 * recipient. The recipient's mailbox nodes have a stock of these keys, each signed by the recipient. prekeys.h says
 * which key is used when none is left. */
#ifndef P2POS_MESSAGES_SEALED_MESSAGE_H
#define P2POS_MESSAGES_SEALED_MESSAGE_H

#include "proto/messages/message.h"

#define SEALED_HOLD_TOPIC "p2pos.hold"   /* to a mailbox node: the recipient's ID and the sealed message */
#define SEALED_TOPIC      "p2pos.sealed" /* from the mailbox node to the recipient */
#define SEALED_KEYS_TOPIC "p2pos.keys"   /* prekeys, or a request for them */
#define SEALED_KEYS_MAX   100            /* in one message */

/* A message to or from a mailbox node has the ID of the message that it carries, with UUID version 8 instead of 7. */
static inline bool sealed_is_wrapped_id(const struct message_id *id)
{
	return id->at[6] >> 4 == 8;
}
static inline struct message_id sealed_wrap_id(struct message_id id)
{
	id.at[6] = (uint8_t)(0x80 | (id.at[6] & 15));
	return id;
}
static inline struct message_id sealed_unwrap_id(struct message_id id)
{
	id.at[6] = (uint8_t)(0x70 | (id.at[6] & 15));
	return id;
}

/* An X25519 public key. */
struct seal_key {
	uint8_t at[32];
};
struct seal_secret {
	struct seal_key key;
	uint8_t secret[32];
};
void seal_secret_generate(struct rng *rng, struct seal_secret *ret);

/* The message that must have arrived before the sealed one. */
struct sealed_order {
	struct message_id previous;
	int64_t expires_ms; /* of `previous`, which is no longer awaited after that; 0: there is none */
};

/* Appends `message` (the output of message_encode()), sealed for `key`, or for the identity key of `to` if `key` is
 * NULL. Returns P2P_ERR_UNSUPPORTED if that peer ID contains no usable key, or P2P_ERR_TOO_LARGE if the result would
 * not fit into the body of a message. */
int sealed_message_encode(struct buf *out, struct bytes message, const struct key_pair *sender,
	const struct peer_id *to, const struct seal_key *key, const struct sealed_order *order /* may be NULL */);
/* Gets the key for which a message is sealed. Returns false if it is the identity key or the input is malformed. */
bool sealed_get_key(struct bytes sealed, struct seal_key *ret);
/* Decrypts a message, verifies that its sender has signed it, and appends it. `secret` belongs to the result of
 * sealed_get_key(), or is NULL for the identity key. Returns 0, P2P_ERR_INVALID, P2P_ERR_CRYPTO or
 * P2P_ERR_SIGNATURE. */
int sealed_message_open(struct buf *out, struct bytes sealed, const struct seal_secret *secret,
	const struct key_pair *identity, struct sealed_order *ret_order /* may be NULL */);

/* ---- messages to and from a mailbox node ---- */

void sealed_encode_hold(struct buf *out, const struct peer_id *to, struct bytes sealed);
/* Returns 0 or P2P_ERR_INVALID. `ret` borrows from `raw`. */
int sealed_parse_hold(struct bytes raw, struct peer_id *ret_to, struct bytes *ret);

struct signed_prekey {
	struct seal_key key;
	uint8_t sig[KEY_SIGNATURE_BYTES];
};

/* Prekeys of the member `of` or, if `is_request` is set, a request for them. */
struct seal_keys {
	struct peer_id of;
	bool is_request;
	bool replaces_stock; /* no earlier one-time key of the owner may be handed out any more */
	bool has_fallback;
	struct signed_prekey fallback; /* may be used for many messages */
	size_t count;
	struct signed_prekey keys[SEALED_KEYS_MAX];
};
void seal_sign_fallback_key(const struct key_pair *owner, const struct seal_key *key, struct signed_prekey *ret);
void seal_sign_one_time_key(const struct key_pair *owner, const struct seal_key *key, struct signed_prekey *ret);
void seal_keys_encode(struct buf *out, const struct seal_keys *k);
/* Parses the keys and verifies all signatures. Returns 0, P2P_ERR_INVALID or P2P_ERR_SIGNATURE. */
int seal_keys_parse(struct bytes raw, struct seal_keys *ret);

#endif
