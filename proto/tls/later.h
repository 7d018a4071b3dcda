/* SPDX-License-Identifier: Apache-2.0 */
/* later.h: messages of the handshake that come when it is over (RFC 8446 section 4.6), cut anywhere.
 *
 * Tickets, which some servers send unasked, are stepped over. A change of keys is told. Nothing else may come. */
#ifndef P2POS_TLS_LATER_H
#define P2POS_TLS_LATER_H

#include <stdbool.h>

#include "proto/base/bytes.h"

#define TLS_NEW_KEYS "\x18\x00\x00\x01\x00" /* the message that tells of ours, and asks for nothing */

/* Zero before the first. */
struct tls_later {
	uint32_t skip;   /* bytes left of a ticket */
	uint8_t head[4]; /* of the message at hand: its type and length */
	uint8_t head_len;
};

enum tls_later_news {
	TLS_LATER_NOTHING,
	TLS_LATER_KEYS,      /* `in` ended with a change of the peer's keys … */
	TLS_LATER_KEYS_BOTH, /* … and it wants ours changed, too */
	TLS_LATER_FAULT,     /* another message, or bytes under the old keys behind their end */
};

enum tls_later_news tls_later_read(struct tls_later *l, struct bytes in);

/* Is a message begun, and not ended? Nothing may come between its parts. */
bool tls_later_is_cut(const struct tls_later *l);

#endif
