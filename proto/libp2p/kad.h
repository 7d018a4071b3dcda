/* SPDX-License-Identifier: Apache-2.0 */
/* kad.h: the Kademlia DHT messages that are needed to find a peer: FIND_NODE and its response (libp2p kad-dht
 * specification). The distance between two peers is the XOR of the SHA-256 hashes of their ids. */
#ifndef P2POS_LIBP2P_KAD_H
#define P2POS_LIBP2P_KAD_H

#include "proto/base/buf.h"
#include "proto/multi/maddr.h"

#define KAD_PROTOCOL        "/ipfs/kad/1.0.0"
#define KAD_MESSAGE_MAX     65536 /* a longer message is refused */
#define KAD_OWN_MESSAGE_MAX 16384 /* the limit of rust-libp2p; peers that do not fit are omitted */
#define KAD_PEERS_MAX       20    /* per response, sent or received */
#define KAD_ADDRS_MAX       4     /* per peer, sent or received */

struct kad_id {
	uint8_t at[32];
};
/* Computes a peer's position in the key space. */
void kad_id_of(const struct peer_id *peer, struct kad_id *ret);
/* Compares distances. The result is negative if `a` is closer to `target` than `b` is. */
int kad_cmp(const struct kad_id *target, const struct kad_id *a, const struct kad_id *b);

struct kad_peer {
	struct peer_id id;
	size_t addr_count;
	struct maddr addrs[KAD_ADDRS_MAX]; /* dialable addresses, without /p2p */
};

/* Appends a length-prefixed FIND_NODE request. */
int kad_encode_find(struct buf *out, const struct peer_id *target);

/* Parses the key of a FIND_NODE request without its length prefix. Returns P2P_ERR_UNSUPPORTED for another request type
 * or a key that is not a peer id, and P2P_ERR_INVALID or P2P_ERR_TRUNCATED for a malformed message. */
int kad_parse_find(struct bytes message, struct peer_id *ret);

/* Builds a response. Call kad_answer_begin(), add peers (closest first) until kad_answer_add() returns false, and call
 * kad_answer_end(). */
struct kad_answer {
	struct buf message;
	size_t count;
};
void kad_answer_begin(struct kad_answer *a, const struct peer_id *target);
bool kad_answer_add(struct kad_answer *a, const struct kad_peer *p);
/* Appends the length-prefixed response and frees the contents of `a`. */
int kad_answer_end(struct kad_answer *a, struct buf *out);

/* Parses the peers of a response into `ret`, which has room for KAD_PEERS_MAX. Malformed peers are skipped. Returns the
 * errors of pb.h. */
int kad_parse_answer(struct bytes message, struct kad_peer *ret, size_t *ret_count);

#endif
