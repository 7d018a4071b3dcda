/* SPDX-License-Identifier: Apache-2.0 */
/* reset.h: a statement, signed with the system key, that invalidates snapshots: those dated in the future (rule R-11)
 * and those of a revoked admin.
 *
 * A snapshot that was signed with a clock that ran ahead blocks all later snapshots until its date has passed. A reset
 * starts a new epoch: a snapshot with a higher reset number wins over one with a lower number, regardless of their
 * dates. Every snapshot of the epoch contains the reset as its JSON member "reset":
 *
 *   {"number","from","until","void":[…],"sig"}
 *
 * `void` lists the future-dated snapshots by the first 16 hex digits of their hashes, up to 15 per string. This
 * prevents an attacker from reviving one by attaching the reset to it. The signed text is
 * p2pos/reset|cluster_id|number|from|until|concatenated void strings. The prefix contains a character that is invalid
 * in a cluster_id, so the text cannot be confused with another signed text. Implementations that do not know resets
 * ignore the member.
 *
 * Revocations are also encoded in `void`. Versions that know resets but not revocations thus store, forward and verify
 * them, and read them as hashes of nonexistent snapshots. The concatenated digits are read in pieces of 16:
 *
 *   7265766f6b656421  "revoked!": the next 64 digits are the public key of an admin whose snapshots are invalid
 *   7374616e64696e67  "standing": the snapshot whose hash ends with the next 32 digits is exempt from revocation
 *   666f726d65726c79  "formerly": the next 64 digits are the public system key before the one that signs this reset
 *   anything else     a voided snapshot
 *
 * Each system key uses its own range of numbers, a generation. Its snapshots thus win over those of the key before it,
 * even if that one has signed further resets behind a partition. */
#ifndef P2POS_P2POS_RESET_H
#define P2POS_P2POS_RESET_H

#include "proto/base/clock.h"
#include "proto/p2pos/signature.h"

#define RESET_VOID_MAX    60 /* snapshots that one reset can void */
#define RESET_VOID_BYTES  8  /* hash prefix of each */
#define RESET_REVOKED_MAX 8  /* admins that one reset names; each takes the space of 5 snapshots */
#define RESET_NUMBER_MAX  (INT64_C(1) << 53) /* the largest range that every JSON parser keeps exact */
#define RESET_GENERATION_SIZE INT64_C(1000000)

struct json_t;

/* Owns no memory. A zeroed struct means that there is no reset. */
struct reset {
	int64_t number; /* starts at 1; 0 means no reset */
	wall_t from;    /* earlier snapshots do not belong to this epoch */
	wall_t until;   /* the latest date of any future-dated snapshot */
	size_t void_count; /* used pieces of `voided`, including revocations */
	uint8_t voided[RESET_VOID_MAX][RESET_VOID_BYTES];
	struct signature sig;
};

static inline int64_t reset_generation(int64_t number)
{
	return number / RESET_GENERATION_SIZE;
}

/* Returns the unsigned reset that follows `last`, for snapshots from `from` on. Revocations and the former key carry
 * over. `exempt_hash` is the hash of the snapshot to exempt, if only the system key vouches for it, or else NULL. */
struct reset reset_after(const struct reset *last, wall_t from, const uint8_t *exempt_hash);
/* Also voids the snapshots that `last` voided, unless their dates have passed. Call it last, because space is limited
 * and the newest entries matter most. */
void reset_inherit_voided(struct reset *r, const struct reset *last);

/* Voids a snapshot. Returns false if there is no space. */
bool reset_void(struct reset *r, const uint8_t hash[32]);
bool reset_is_void(const struct reset *r, const uint8_t hash[32]);

/* Revokes an admin; repeating it has no effect. Returns false if RESET_REVOKED_MAX is reached, if there is no space, or
 * if the admin has no Ed25519 key and thus cannot sign snapshots. */
bool reset_revoke(struct reset *r, const struct peer_id *admin);
bool reset_is_revoked(const struct reset *r, const struct peer_id *admin);
/* Gets revoked admin number `i`. Returns false if there are fewer. */
bool reset_revoked_at(const struct reset *r, size_t i, struct peer_id *ret);

/* Names the former system key. There is room for it until a snapshot has been voided. */
void reset_put_former_key(struct reset *r, const struct key_public *key);
/* Returns false, and leaves `ret` unchanged, if the reset names none. */
bool reset_get_former_key(const struct reset *r, struct key_public *ret);

/* Returns whether this is the snapshot that is exempt from revocation. */
bool reset_is_exempt(const struct reset *r, const uint8_t hash[32]);

/* Returns whether the snapshot was issued by a revoked admin and is not exempt. */
bool reset_refuses(const struct reset *r, const struct peer_id *issuer, const uint8_t hash[32]);

void reset_sign(struct reset *r, const char *cluster_id, const struct key_pair *system);
/* Returns 0 or P2P_ERR_SIGNATURE. */
int reset_verify(const struct reset *r, const char *cluster_id, const struct key_public *system);

/* Parses an object whose limits jsonscan.h has checked. Returns 0 or P2P_ERR_INVALID. */
int reset_from_json(const struct json_t *o, struct reset *ret);
/* The same for its text. */
int reset_parse(struct bytes json, struct reset *ret);
/* Appends the JSON object. On P2P_ERR_TOO_LARGE, a part of it may have been appended. */
int reset_print(struct buf *out, const struct reset *r);

#endif
