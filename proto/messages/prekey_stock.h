/* SPDX-License-Identifier: Apache-2.0 */
/* prekey_stock.h: the public prekeys that this node has of another member, as its mailbox node or as a sender. Pure.
 *
 * prekeys.h has the policy for using them. A zeroed struct is an empty stock. */
#ifndef P2POS_MESSAGES_PREKEY_STOCK_H
#define P2POS_MESSAGES_PREKEY_STOCK_H

#include "proto/messages/sealed_message.h"

#define PREKEY_STOCK_MAX ((size_t)2 * SEALED_KEYS_MAX) /* beyond this the oldest keys are dropped */

struct prekey_stock {
	size_t count;
	struct signed_prekey keys[PREKEY_STOCK_MAX]; /* one-time keys, oldest first */
	bool has_fallback;
	struct signed_prekey fallback;
};

/* Adds the one-time keys that the stock does not have yet, and replaces the fallback key if `keys` has one. A message
 * with keys can arrive twice, but each key must be handed out once. */
void prekey_stock_add(struct prekey_stock *s, const struct seal_keys *keys);

/* Like prekey_stock_add(), for keys that come from their owner. The owner can withdraw its earlier one-time keys, and
 * its fallback key is dropped if it sends none, because it may have been downgraded. */
void prekey_stock_update(struct prekey_stock *s, const struct seal_keys *keys);

/* Moves the newest PREKEY_LENT one-time keys, or all if there are fewer, into `keys`, and copies the fallback key. */
void prekey_stock_lend(struct prekey_stock *s, struct seal_keys *keys);

/* Appends the stored form: one or more frames (frames.h), each of which seal_keys_parse() accepts. */
void prekey_stock_encode(struct buf *out, const struct prekey_stock *s, const struct peer_id *owner);

#endif
