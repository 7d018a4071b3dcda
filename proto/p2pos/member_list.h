/* SPDX-License-Identifier: Apache-2.0 */
/* member_list.h: a list of members to be signed, validated strictly (features.md P-067).
 *
 * What we receive is counted as others count it (snapshot.h); what we sign must be beyond doubt:
 * every entry an Ed25519 peer ID, no peer in two spellings, at most MEMBERS_MAX of them. */
#ifndef P2POS_P2POS_MEMBER_LIST_H
#define P2POS_P2POS_MEMBER_LIST_H

#include "proto/multi/peer_id.h"

#define MEMBERS_MAX 16384 /* a longer list is refused, whoever signed it */

/* Precedes the peer ID of a non-voting member in a snapshot or a draft. It is short enough for MEMBERS_MAX such entries
 * to fit into a snapshot. */
#define MEMBER_NON_VOTING "novote:"

struct snapshot;

/* Sorted, each peer once. Zero is the empty list. */
struct member_list {
	size_t count, cap;
	struct peer_id *peers; /* owned */
	bool *was_base58;      /* owned; how entry i was spelled when it came as text */
	bool *is_non_voting;   /* owned */
};

void member_list_deinit(struct member_list *l);

/* Adds one from text; white space around is trimmed, and a text that is already there is dropped
 * quietly. P2P_ERR_INVALID (no peer ID, or empty), P2P_ERR_UNSUPPORTED (no Ed25519 key in it),
 * P2P_ERR_EXISTS (the same peer in another spelling or role), P2P_ERR_FULL.
 * The text may start with MEMBER_NON_VOTING. */
int member_list_add_text(struct member_list *l, struct bytes text);

/* Adds a voter; P2P_ERR_EXISTS when it is there, else as above. */
int member_list_add(struct member_list *l, const struct peer_id *peer);

/* Adds or removes many peers in one pass, and reorders `peers`. Peers that are already present, or absent, are ignored.
 * Each must have an Ed25519 key. After P2P_ERR_FULL nothing has been added. */
int member_list_add_all(struct member_list *l, struct peer_id *peers, size_t count);
void member_list_remove_all(struct member_list *l, struct peer_id *peers, size_t count);

bool member_list_has(const struct member_list *l, const struct peer_id *peer);

/* Sets the role of a member. P2P_ERR_NOT_FOUND. */
int member_list_set_voting(struct member_list *l, const struct peer_id *peer, bool is_voting);
bool member_list_is_voter(const struct member_list *l, const struct peer_id *peer);
size_t member_list_voter_count(const struct member_list *l);

/* Appends entry `i` as it is signed. P2P_ERR_TOO_LARGE. */
int member_list_print_entry(struct buf *out, const struct member_list *l, size_t i);

/* The members of a snapshot as a start for an edit. Entries that could not be signed again (no
 * peer ID, or a second spelling) are left out and counted in `ret_dropped` (may be NULL). */
void member_list_from_snapshot(struct member_list *ret, const struct snapshot *s,
	size_t *ret_dropped);

/* How many members make a majority of `n`: the smallest k with 2k > n. */
static inline size_t members_quorum(size_t n)
{
	return n / 2 + 1;
}

#endif
