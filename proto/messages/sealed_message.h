/* SPDX-License-Identifier: Apache-2.0 */
/* sealed_message.h: a message that another member keeps for one that is away (mailbox_route.h), so that it can neither read nor change it
 * (docs/messages.proto).
 *
 * The message, with its sender's signature, is sealed with libsodium's crypto_box_seal() for a key of the receiver that is
 * used once; its keepers have a stock of them, each signed. prekeys.h says which key is used when none is left. */
#ifndef P2POS_MESSAGES_SEALED_MESSAGE_H
#define P2POS_MESSAGES_SEALED_MESSAGE_H

#include "proto/messages/message.h"

#define SEALED_HOLD_TOPIC "p2pos.hold"   /* to a keeper: for whom it is, and it */
#define SEALED_TOPIC      "p2pos.sealed" /* from the keeper to the receiver */
#define SEALED_KEYS_TOPIC "p2pos.keys"   /* keys, or the wish for some */
#define SEALED_KEYS_MAX   100            /* in one message */

/* The message to and from the keeper has the id of the one that it carries, with another version: 8 instead of 7. */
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

/* For X25519. */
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

/* Appends the `message` (as message_encode() made it), sealed for `to`; without `key`, for its identity. P2P_ERR_UNSUPPORTED:
 * its peer id carries no such key; P2P_ERR_TOO_LARGE: no message has room for it. */
int sealed_message_encode(struct buf *out, struct bytes message, const struct key_pair *sender, const struct peer_id *to,
	const struct seal_key *key, const struct sealed_order *order /* may be NULL */);
/* The key for which it is sealed; false: the identity, or it makes no sense. */
bool sealed_get_key(struct bytes sealed, struct seal_key *ret);
/* Appends the message; whoever it names as its sender has signed it. `secret` is that of sealed_get_key(), or NULL.
 * P2P_ERR_INVALID, P2P_ERR_CRYPTO, P2P_ERR_SIGNATURE. */
int sealed_message_open(struct buf *out, struct bytes sealed, const struct seal_secret *secret, const struct key_pair *identity,
	struct sealed_order *ret_order /* may be NULL */);

/* ---- what a keeper is told ---- */

void sealed_encode_hold(struct buf *out, const struct peer_id *to, struct bytes sealed);
/* P2P_ERR_INVALID; `ret` borrows. */
int sealed_parse_hold(struct bytes raw, struct peer_id *ret_to, struct bytes *ret);

struct signed_prekey {
	struct seal_key key;
	uint8_t sig[KEY_SIGNATURE_BYTES];
};

/* Keys of `of`, or, if `is_request`, the wish for some. */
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
/* All signatures are good. P2P_ERR_INVALID, P2P_ERR_SIGNATURE. */
int seal_keys_parse(struct bytes raw, struct seal_keys *ret);

#endif
