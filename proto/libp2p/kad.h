/* SPDX-License-Identifier: Apache-2.0 */
/* kad.h: the messages of a Kademlia DHT, as far as "where is this peer?" needs them (spec kad-dht of libp2p):
 * FIND_NODE, and its answer. A peer is nearest to those whose SHA-256 differs from its own in the lowest bits. */
#ifndef P2POS_LIBP2P_KAD_H
#define P2POS_LIBP2P_KAD_H

#include "proto/base/buf.h"
#include "proto/multi/maddr.h"

#define KAD_PROTOCOL        "/ipfs/kad/1.0.0"
#define KAD_MESSAGE_MAX     65536 /* a longer one is refused */
#define KAD_OWN_MESSAGE_MAX 16384 /* rust-libp2p reads no more; peers beyond are not told */
#define KAD_PEERS_MAX       20    /* of one answer, both ways */
#define KAD_ADDRS_MAX       4     /* of one peer, likewise */

struct kad_id {
	uint8_t at[32];
};
/* Where a peer stands. */
void kad_id_of(const struct peer_id *peer, struct kad_id *ret);
/* Below 0: `a` is nearer to `target` than `b`. */
int kad_cmp(const struct kad_id *target, const struct kad_id *a, const struct kad_id *b);

struct kad_peer {
	struct peer_id id;
	size_t addr_count;
	struct maddr addrs[KAD_ADDRS_MAX]; /* without /p2p; those that can be dialled */
};

/* With its length in front. */
int kad_encode_find(struct buf *out, const struct peer_id *target);

/* The key of a FIND_NODE (a message without its length). P2P_ERR_UNSUPPORTED: it is another question, or it is not
 * about a peer; P2P_ERR_INVALID, P2P_ERR_TRUNCATED. */
int kad_parse_find(struct bytes message, struct peer_id *ret);

/* An answer: begin, add the nearest first until it says false, end. */
struct kad_answer {
	struct buf message;
	size_t count;
};
void kad_answer_begin(struct kad_answer *a, const struct peer_id *target);
bool kad_answer_add(struct kad_answer *a, const struct kad_peer *p);
/* Appends it with its length, and frees `a`. */
int kad_answer_end(struct kad_answer *a, struct buf *out);

/* The peers of an answer, in `ret` with room for KAD_PEERS_MAX; malformed ones are left out. The errors of pb.h. */
int kad_parse_answer(struct bytes message, struct kad_peer *ret, size_t *ret_count);

#endif
