/* SPDX-License-Identifier: Apache-2.0 */
/* reset.h: the system key's word that lists do not count any more: those whose dates ran ahead (rule R-11),
 * and those of an admin who is revoked.
 *
 * A list that was signed while a clock was ahead keeps every later one out until that date has come.
 * A reset begins a new count: lists of a higher reset prevail over those of a lower one, whatever
 * their dates say. It travels inside the lists of its time, as their member "reset":
 *
 *	{"number","from","until","void":[…],"sig"}
 *
 * `void` names the lists that were ahead, each by the first 16 hex digits of its hash, up to 15 to a
 * string: nobody can bring them back by putting a reset beside them. Signed text:
 * p2pos/reset|cluster_id|number|from|until|void strings, joined; its first word has a character that
 * no cluster_id has, so no other signed text reads the same. Programs that do not know it ignore it
 * like any other member.
 *
 * Who is revoked stands in `void`, too: programs that know resets and no revocations keep that, pass it on and
 * verify it, and take it for lists that nobody has. Of the joined digits, 16 at a time:
 *
 *	7265766f6b656421  "revoked!": the next 64 are an admin's public key. No list of his counts …
 *	7374616e64696e67  "standing": … but the one whose hash ends with the next 32, whoever signed it
 *	others            a list that does not count */
#ifndef P2POS_P2POS_RESET_H
#define P2POS_P2POS_RESET_H

#include "proto/base/clock.h"
#include "proto/p2pos/signature.h"

#define RESET_VOID_MAX   60 /* lists that one reset can name */
#define RESET_VOID_BYTES 8  /* of the hash of each */
#define RESET_REVOKED_MAX 8 /* admins; each takes the room of 5 lists */
#define RESET_NUMBER_MAX (INT64_C(1) << 53) /* what every reader of JSON keeps exactly */

struct json_t;

/* A value; zero is none. */
struct reset {
	int64_t number; /* from 1; 0 = there is no reset */
	wall_t from;    /* earlier lists are not of its count */
	wall_t until;   /* nothing that was ahead is dated later */
	size_t void_count; /* with what stands there of admins, in pieces of the same size */
	uint8_t voided[RESET_VOID_MAX][RESET_VOID_BYTES];
	struct signature sig;
};

/* The next count after `last`, of lists from `from` on. What was said of admins holds on. `stands` (may be
 * NULL) is the hash of the list that it is made for, when the system key alone vouches for that. */
struct reset reset_after(const struct reset *last, wall_t from, const uint8_t *stands);
/* Names what `last` named, too, if its time has not come: at the end, because the newest matter most. */
void reset_inherit_voided(struct reset *r, const struct reset *last);

/* Names one more; when there is no room it is left out, and false. */
bool reset_void(struct reset *r, const uint8_t hash[32]);
bool reset_is_void(const struct reset *r, const uint8_t hash[32]);

/* Ends the word of an admin. Again it changes nothing. False: there are RESET_REVOKED_MAX, or no room; or it
 * has no Ed25519 key, and could not sign lists. */
bool reset_revoke(struct reset *r, const struct peer_id *admin);
bool reset_is_revoked(const struct reset *r, const struct peer_id *admin);
/* Admin `i` of those who are revoked; false beyond. */
bool reset_revoked_at(const struct reset *r, size_t i, struct peer_id *ret);

/* Is it the list that stands? */
bool reset_is_exempt(const struct reset *r, const uint8_t hash[32]);

/* Is that a list of an admin who is revoked, and not the one that stands? */
bool reset_refuses(const struct reset *r, const struct peer_id *issuer, const uint8_t hash[32]);

void reset_sign(struct reset *r, const char *cluster_id, const struct key_pair *system);
/* 0 or P2P_ERR_SIGNATURE. */
int reset_verify(const struct reset *r, const char *cluster_id, const struct key_public *system);

/* From a jansson object that passed the scanner. P2P_ERR_INVALID. */
int reset_from_json(const struct json_t *o, struct reset *ret);
/* Appends the object. P2P_ERR_TOO_LARGE, perhaps with a part of it. */
int reset_print(struct buf *out, const struct reset *r);

#endif
