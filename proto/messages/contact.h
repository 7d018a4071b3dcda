/* SPDX-License-Identifier: Apache-2.0 */
/* contact.h: somebody outside the cluster with whom this node exchanges messages (docs/messages.md). Pure: what may be
 * typed, how it is kept, and what two people compare to know that nobody is between them. */
#ifndef P2POS_MESSAGES_CONTACT_H
#define P2POS_MESSAGES_CONTACT_H

#include "proto/multi/maddr.h"
#include "proto/p2pos/metadata.h"

#define CONTACT_NOTES_MAX 1000
#define CONTACT_BYTES_MAX 4096 /* of a kept one */
#define CONTACT_LEARNED_MAX       8    /* remembered addresses; the oldest is dropped */
#define CONTACT_LEARNED_BYTES_MAX 1536 /* likewise, of their encoding */
#define CONTACT_RETRY_MS_MIN      1000
#define CONTACT_RETRY_MS_MAX      900000

/* Texts are borrowed. */
struct contact {
	struct peer_id peer;
	struct bytes name;    /* as contact_name_is_valid() has it; none: it has an id alone */
	struct bytes address; /* where it is dialled, with /p2p/ID at its end; /p2p/ID alone if none was given */
	struct bytes learned; /* addresses from authenticated connections, encoded by contact_learn() */
	struct bytes notes;   /* of the people here */
	bool is_blocked;
	bool is_removed;      /* no contact any more, but its name still belongs to its key */
	bool is_verified;     /* somebody has compared the fingerprints */
	int64_t added_ms, seen_ms; /* since 1970; 0: never */
};

/* "/ip4/192.0.2.7/tcp/4100/p2p/12D3…" or "12D3…@/ip4/192.0.2.7/tcp/4100". `ret` is without the id, and empty
 * for "12D3…" or "/p2p/12D3…". P2P_ERR_INVALID;
 * P2P_ERR_NOT_FOUND: it names nobody; P2P_ERR_UNSUPPORTED: nothing can dial it (maddr_fault() says why). */
int contact_address_parse(struct bytes typed, struct maddr *ret, struct peer_id *ret_peer);

/* A node name, or the same with letters of any script, in less than NODE_NAME_SIZE bytes of UTF-8. */
bool contact_name_is_valid(struct bytes name);
bool contact_notes_are_valid(struct bytes notes);

/* Appends it as it is kept. P2P_ERR_INVALID, P2P_ERR_TOO_LARGE. */
int contact_encode(struct buf *out, const struct contact *c);
/* P2P_ERR_INVALID. `ret` borrows from `raw`. */
int contact_parse(struct bytes raw, struct contact *ret);

/* Is `text` in its name, address or notes? Upper and lower case are one in ASCII. */
bool contact_matches(const struct contact *c, struct bytes text);

/* ---- dialling ---- */

/* Writes the learned addresses, best first, and returns their number. */
size_t contact_learned(const struct contact *c, struct maddr ret[CONTACT_LEARNED_MAX]);
/* Appends the next value of `learned`: the dialable addresses of `fresh`, public ones first, then the earlier ones. */
void contact_learn(struct buf *out, const struct contact *c, const struct maddr *fresh, size_t count);
/* The backoff after `failures` earlier attempts. */
int64_t contact_retry_ms(unsigned failures);

/* ---- fingerprints ---- */

#define CONTACT_FINGERPRINT_BYTES 16
#define CONTACT_GROUPS_SIZE 40  /* "3f0a 91c4 …": eight groups, and a NUL */
#define CONTACT_WORDS_SIZE  144 /* sixteen words, and a NUL */

extern const char *const contact_words[256];

/* Of a key, the same wherever it is shown. `groups` and `words` have the sizes above. */
void contact_fingerprint(const struct peer_id *peer, char *groups, char *words);

#endif
