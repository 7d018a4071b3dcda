/* SPDX-License-Identifier: Apache-2.0 */
/* contact_invite.h: invitations to become a contact, and the requests that answer them (p2pos.md section 3.11). Pure.
 *
 * An invitation is a string with the inviter's address and name, and a secret. The first node that presents the secret
 * becomes a contact. Any other request waits for the user's decision. A node takes requests only until its last
 * invitation expires, whether or not that was used. */
#ifndef P2POS_MESSAGES_CONTACT_INVITE_H
#define P2POS_MESSAGES_CONTACT_INVITE_H

#include "proto/base/bucket.h"
#include "proto/base/jsonscan.h"
#include "proto/messages/contact.h"

#define CONTACT_INVITE_PREFIX   "p2pos-contact://"
#define CONTACT_INVITE_TEXT_MAX 2048 /* a longer string is invalid */
#define CONTACT_INVITE_MS_MIN   1000 /* of its validity; other values are refused */
#define CONTACT_INVITE_MS_MAX   (30 * 86400000LL)
#define CONTACT_INVITES_MAX     16   /* unused invitations; another one is refused */
#define CONTACT_REQUESTS_MAX    32   /* waiting requests; another one is answered with `busy` */
#define CONTACT_REQUESTS_BURST  8    /* new requests at once; likewise */
#define CONTACT_REQUEST_MS      10000 /* the time after which one more is taken */
#define CONTACT_REQUEST_BYTES   512   /* a longer request or answer resets the stream */

/* ---- the invitation string ---- */

#define CONTACT_INVITE_INVALID "the invitation is incomplete or damaged; copy all of it, from " CONTACT_INVITE_PREFIX " on"
#define CONTACT_CLAIM_RULE                                                                         \
	"must be 1 to 63 bytes of letters in any script, digits and . _ -, must start with a letter or digit, " \
	"and must not look like a peer ID"

struct contact_invite {
	struct maddr address; /* ends in /p2p/ID; a circuit address also names the relay */
	/* The same relay by its DNS name, ending in /p2p/ID; may be empty. Earlier releases need an IP in `address`. */
	struct maddr relay;
	char name[NODE_NAME_SIZE];
	uint8_t secret[CONTACT_SECRET_BYTES];
	int64_t expires_ms; /* since 1970 */
};

/* Whether a node may propose this name for itself: a valid contact name that does not start like a peer ID. */
bool contact_claim_is_valid(struct bytes name);

/* Sets `relay` to the entry of `via` that gives the relay of `address` a DNS name, if there is one. */
void contact_invite_name_relay(struct contact_invite *invite, const struct maddr *via, size_t via_count);
/* Writes the relay's address with its ID, by name if possible. Returns false if the invitation has no relay. */
bool contact_invite_get_relay(const struct contact_invite *invite, struct maddr *ret);
/* Returns the address to store for the inviter. It uses the relay's name, which outlasts the relay's IP address. */
struct maddr contact_invite_get_address(const struct contact_invite *invite);

/* Appends the string to a buffer without a maximum. */
void contact_invite_print(struct buf *out, const struct contact_invite *invite);
/* Ignores surrounding white space and line breaks. Returns 0 or P2P_ERR_INVALID. */
int contact_invite_parse(struct bytes text, struct contact_invite *ret);

/* ---- the request and its answer ---- */

enum contact_answer {
	CONTACT_ANSWER_NONE,
	CONTACT_ANSWER_ACCEPTED,
	CONTACT_ANSWER_WAITING, /* for the user's decision */
	CONTACT_ANSWER_BUSY,    /* a limit is reached */
	CONTACT_ANSWER_CLOSED,  /* the node takes no requests */
};
/* Returns "accepted", "waiting", "busy" or "closed", and NULL for CONTACT_ANSWER_NONE. */
const char *contact_answer_name(enum contact_answer answer);

struct contact_request {
	char name[NODE_NAME_SIZE]; /* may be empty */
	bool has_secret;
	uint8_t secret[CONTACT_SECRET_BYTES];
};

extern const struct json_limits contact_request_limits;

/* Each appends to a buffer without a maximum. The request presents the `own_name` and `secret` of `to`. */
void contact_request_print(struct buf *out, const struct contact *to);
void contact_answer_print(struct buf *out, enum contact_answer answer);
/* Returns 0 or P2P_ERR_INVALID. */
int contact_request_parse(struct bytes json, struct contact_request *ret);
/* Returns CONTACT_ANSWER_NONE for a malformed or unknown answer. */
enum contact_answer contact_answer_parse(struct bytes json);

/* ---- the inviter's state ---- */

struct contact_unused_invite {
	uint8_t hash[32]; /* of the secret, which the inviter does not keep */
	int64_t expires_ms;
};

struct contact_waiting_request {
	struct peer_id peer;
	char name[NODE_NAME_SIZE];
	int64_t received_ms;
};

/* Zero is a node that takes no requests. Other modules may read the fields. All times are since 1970. */
struct contact_invites {
	int64_t open_until_ms;
	struct contact_unused_invite unused[CONTACT_INVITES_MAX];
	size_t unused_count;
	struct contact_waiting_request requests[CONTACT_REQUESTS_MAX]; /* oldest first */
	size_t request_count;
	struct bucket rate;
};

/* Returns 0 or P2P_ERR_FULL. */
int contact_invites_add(struct contact_invites *t, const struct contact_invite *invite, int64_t now_ms);
/* Uses up the invitation with that secret. Returns false if there is none, or if it has expired. */
bool contact_invites_use(struct contact_invites *t, const uint8_t *secret, int64_t now_ms);
/* Decides on the request of a node that is not a contact. For CONTACT_ANSWER_ACCEPTED, the invitation is used up and
 * the caller adds the contact. No limit applies to a request with a valid secret. */
enum contact_answer contact_invites_receive(struct contact_invites *t, const struct peer_id *from,
	const struct contact_request *request, int64_t now_ms, mono_t now);
/* Returns true if the request of the removed contact `from` is refused without being listed. Its node repeats a request
 * by itself, so only a secret shows that its user has acted. */
bool contact_invites_refuses_removed(
	const struct contact_invites *t, const struct peer_id *from, const struct contact_request *request);
/* Returns NULL if that peer has no waiting request. */
const struct contact_waiting_request *contact_invites_find_request(
	const struct contact_invites *t, const struct peer_id *peer);
void contact_invites_drop_request(struct contact_invites *t, const struct peer_id *peer);

/* The stored form has no requests, because their senders repeat them on every connection. */
void contact_invites_encode(struct buf *out, const struct contact_invites *t);
/* Returns 0 or P2P_ERR_INVALID. */
int contact_invites_parse(struct bytes raw, struct contact_invites *ret);

#endif
