/* SPDX-License-Identifier: Apache-2.0 */
/* contact.h: a node outside the cluster with which this node exchanges messages (docs/guides/contacts.md). Pure.
 *
 * This module validates user input, encodes the stored record, and computes the fingerprint that two people compare
 * to rule out a man in the middle. */
#ifndef P2POS_MESSAGES_CONTACT_H
#define P2POS_MESSAGES_CONTACT_H

#include "proto/multi/maddr.h"
#include "proto/p2pos/metadata.h"

#define CONTACT_NOTES_MAX         1000
#define CONTACT_BYTES_MAX         4096 /* of the stored record */
#define CONTACT_LEARNED_MAX       8    /* remembered addresses; the oldest is dropped */
#define CONTACT_LEARNED_BYTES_MAX 1536 /* likewise, of their encoding */
#define CONTACT_SECRET_BYTES      16   /* of an invitation */
#define CONTACT_RETRY_MS_MIN      1000
#define CONTACT_RETRY_MS_MAX      900000

/* All byte strings are borrowed. */
struct contact {
	struct peer_id peer;
	struct bytes name;    /* see contact_name_is_valid(); may be empty */
	struct bytes address; /* the dial address, ending in /p2p/ID; only /p2p/ID if none was given */
	struct bytes learned; /* addresses from authenticated connections, encoded by contact_learn() */
	struct bytes notes;   /* free text from local users */
	/* For this node's request to the contact (contact_invite.h). Either may be empty. */
	struct bytes own_name;
	struct bytes secret; /* of the contact's invitation, until the contact has answered */
	bool is_blocked;
	bool is_block_only;        /* blocked, and was not a contact before */
	bool is_removed;           /* no longer a contact, but its name stays bound to its key */
	bool is_verified;          /* a user has compared the fingerprints */
	int64_t added_ms, seen_ms; /* since 1970; 0: never */
};

/* Parses "/ip4/192.0.2.7/tcp/4100/p2p/12D3…" or "12D3…@/ip4/192.0.2.7/tcp/4100". `ret` is the address without the
 * peer ID, and is empty for "12D3…" or "/p2p/12D3…". Returns 0, P2P_ERR_INVALID, P2P_ERR_NOT_FOUND if there is no
 * peer ID, or P2P_ERR_UNSUPPORTED if the address cannot be dialled (maddr_fault() says why). */
int contact_address_parse(struct bytes typed, struct maddr *ret, struct peer_id *ret_peer);

/* A valid name follows the rules for node names, but may use letters of any script. It has fewer than NODE_NAME_SIZE
 * bytes of UTF-8. */
bool contact_name_is_valid(struct bytes name);
bool contact_notes_are_valid(struct bytes notes);

/* Appends the stored record. Returns 0, P2P_ERR_INVALID or P2P_ERR_TOO_LARGE. */
int contact_encode(struct buf *out, const struct contact *c);
/* Returns 0 or P2P_ERR_INVALID. `ret` borrows from `raw`. */
int contact_parse(struct bytes raw, struct contact *ret);

/* Returns true if the name, address or notes contain `text`, ignoring case. */
bool contact_matches(const struct contact *c, struct bytes text);

/* ---- changes of a peer's rights ----
 *
 * Only contact_admit() makes a peer a contact. A peer without a record is treated as a removed contact. */

#define CONTACT_BARE_ADDRESS_SIZE (sizeof("/p2p/") + PEER_ID_TEXT_SIZE)

/* Returns the record of a peer that is not a contact. It borrows from `ret_address`. */
struct contact contact_for_stranger(
	const struct peer_id *peer, int64_t now_ms, char ret_address[CONTACT_BARE_ADDRESS_SIZE]);
/* A blocked peer stays blocked, and is a contact once it is unblocked. */
void contact_admit(struct contact *c);
void contact_block(struct contact *c);
/* Undoes contact_block(). */
void contact_unblock(struct contact *c);
/* Also ends a block. */
void contact_remove(struct contact *c);
/* Returns false for a record that says nothing: that of a removed contact without a name. */
bool contact_needs_record(const struct contact *c);

/* ---- dialling ---- */

/* Like maddr_split_circuit(), but also for a relay that has a DNS name. */
bool contact_find_relay(const struct maddr *address, struct peer_id *ret);
/* Writes the learned addresses, best first, and returns their number. */
size_t contact_learned(const struct contact *c, struct maddr ret[CONTACT_LEARNED_MAX]);
/* Appends the next value of `learned`: the dialable addresses of `fresh`, public ones first, then the earlier ones. */
void contact_learn(struct buf *out, const struct contact *c, const struct maddr *fresh, size_t count);
/* The backoff after `failures` earlier attempts. */
int64_t contact_retry_ms(unsigned failures);

/* ---- fingerprints ---- */

#define CONTACT_FINGERPRINT_BYTES 16
#define CONTACT_GROUPS_SIZE       40  /* "3f0a 91c4 …": eight groups, and a NUL */
#define CONTACT_WORDS_SIZE        144 /* sixteen words, and a NUL */

extern const char *const contact_words[256];

/* Writes the fingerprint of `peer`, which is the same on every node. `groups` and `words` have the sizes above. */
void contact_fingerprint(const struct peer_id *peer, char *groups, char *words);

#endif
