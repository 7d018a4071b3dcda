/* SPDX-License-Identifier: Apache-2.0 */
/* chain.h: which list a list was made from (docs/p2pos.md section 3.5, features.md N-02).
 *
 * Lists are ordered by their dates alone, so of two that were made from the same one, the later takes
 * the change of the other back, and nothing in them says so. A chain says it. It travels inside the
 * list, as its member "chain":
 *
 *	{"prev","before","sig"}
 *
 * `prev` is the hash of the list that it was made from, in hex; "" in the first list of a cluster.
 * `before` has the beginnings of the hashes of those before that one, the newest first, 16 hex digits
 * each: so a node that missed some lists in between can still tell a later list from a rival.
 * `sig` is the issuer's under p2pos/chain|cluster_id|hash of this list|prev|before; its first word has
 * a character that no cluster_id has, so no other signed text reads the same.
 *
 * It is no part of the list's own signed text: programs that do not know it ignore it and drop it, and
 * the list is the same with and without. */
#ifndef P2POS_P2POS_CHAIN_H
#define P2POS_P2POS_CHAIN_H

#include "proto/p2pos/signature.h"

#define CHAIN_HASH_BYTES   32 /* of a list */
#define CHAIN_BEFORE_MAX   15 /* lists before `prev`; older ones are left out */
#define CHAIN_BEFORE_BYTES 8  /* of the hash of each */

struct json_t;

/* A value; zero is none. */
struct chain {
	bool is_given;
	bool is_first;                  /* there was none before; `prev` is zero */
	uint8_t prev[CHAIN_HASH_BYTES];
	size_t before_count;
	uint8_t before[CHAIN_BEFORE_MAX][CHAIN_BEFORE_BYTES];
	struct signature sig;
};

/* An unsigned one for the list that follows `prev`, whose own chain may be none. NULL: for the first. */
struct chain chain_after(const uint8_t prev[CHAIN_HASH_BYTES], const struct chain *of_prev);

/* Appends the signed text; `hash` is that of the list that it stands in. */
void chain_signed_text(
	struct buf *out, const struct chain *ch, const char *cluster_id, const uint8_t hash[CHAIN_HASH_BYTES]);

/* From a jansson object that passed the scanner. P2P_ERR_INVALID. */
int chain_from_json(const struct json_t *o, struct chain *ret);
/* Appends the object. P2P_ERR_TOO_LARGE, perhaps with a part of it. */
int chain_print(struct buf *out, const struct chain *ch);

/* Is the list of that hash among those that it names? */
bool chain_has_ancestor(const struct chain *ch, const uint8_t hash[CHAIN_HASH_BYTES]);

/* Were both made from one list, if not directly? */
bool chain_shares_ancestor(const struct chain *a, const struct chain *b);

#endif
