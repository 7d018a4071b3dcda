/* SPDX-License-Identifier: Apache-2.0 */
/* prekeys.h: the policy for the keys that protect messages on mailbox nodes (sealed_message.h). Pure.
 *
 * As in X3DH, a recipient publishes signed one-time prekeys and a signed fallback key, and deletes each secret when it
 * is no longer needed. Unlike X3DH, there is no session: each message is a libsodium sealed box for a single key. */
#ifndef P2POS_MESSAGES_PREKEYS_H
#define P2POS_MESSAGES_PREKEYS_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/clock.h"

#define PREKEY_DAY_MS     INT64_C(86400000)
#define PREKEY_MAILBOX_MS (7 * PREKEY_DAY_MS)                 /* a mailbox node keeps a message for this long */
#define PREKEY_UNUSED_MS  (37 * PREKEY_DAY_MS)                /* an unused one-time key is deleted at this age */
#define PREKEY_ROTATE_MS  PREKEY_DAY_MS                       /* the fallback key is replaced at this age */
#define PREKEY_RETIRED_MS (PREKEY_MAILBOX_MS + PREKEY_DAY_MS) /* a replaced fallback key is deleted after this */
#define PREKEY_STOCK_LOW  20    /* a mailbox node with fewer one-time keys of a member gets another batch */
#define PREKEY_LENT       8     /* one-time keys that a sender gets per request */
#define PREKEY_LENT_LOW   4     /* a sender with this many or fewer requests more */
#define PREKEY_REQUEST_MS 30000 /* an unanswered or fruitless request is repeated after this */

/* The keys that a sender has for one recipient. */
struct prekey_supply {
	size_t count; /* of one-time keys */
	bool has_fallback;
	bool is_exhausted;  /* the mailbox node's last response had no one-time keys */
	mono_t request_due; /* no new request before this; MONO_ZERO after a response with keys */
};

enum prekey_choice {
	PREKEY_ONE_TIME,
	PREKEY_WAIT, /* the mailbox node may have more; a slow response must not weaken the protection */
	PREKEY_FALLBACK,
	PREKEY_IDENTITY, /* the recipient has published no key; there is no forward secrecy */
};

enum prekey_choice prekey_choose(const struct prekey_supply *s);
bool prekey_must_request(const struct prekey_supply *s, mono_t now);

enum prekey_kind { PREKEY_KIND_ONE_TIME, PREKEY_KIND_FALLBACK, PREKEY_KIND_RETIRED };

/* Returns true if the current fallback key must be replaced, or a key of another kind must be deleted. `since_ms` is
 * the time at which the key was created or, for a retired key, replaced. */
bool prekey_has_expired(enum prekey_kind kind, int64_t since_ms, int64_t now_ms);

#endif
