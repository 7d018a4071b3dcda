/* SPDX-License-Identifier: Apache-2.0 */
/* metadata.h: what a node says of itself to its cluster: a name for people, tags, its version
 * (docs/p2pos.md, cards).
 *
 * A libp2p signed envelope of a domain and type of its own, so that none can be taken for a peer
 * record. The payload is protobuf, and is passed on as it was signed: fields that this version does
 * not know reach those who do.
 *
 *   1 peer, 2 seq, 3 name, 4 tag {1 key, 2 value} (up to 16), 5 version, 6 drained, 7 leaves
 *
 * What a card says is a claim, not a right. Its texts are safe to print: what is not, is left out. */
#ifndef P2POS_P2POS_METADATA_H
#define P2POS_P2POS_METADATA_H

#include "proto/keys/envelope.h"

#define METADATA_BYTES_MAX      2048 /* of the sealed envelope; a larger one is refused */
#define METADATA_BYTES_MIN      96   /* key and signature alone are longer */
#define NODE_NAME_SIZE      64   /* up to 63 characters, as a label of DNS, and a NUL */
#define METADATA_VALUE_MAX      255
#define METADATA_SEC_MAX        253402300799 /* the end of the year 9999; later times are none */
#define METADATA_TAGS_MAX       16
#define METADATA_TAGS_BYTES_MAX 1024 /* keys and values of all together */

struct metadata_tag {
	struct bytes key, value;
};

struct metadata {
	struct peer_id peer;
	uint64_t seq;         /* a higher one replaces a lower */
	struct bytes name;    /* BYTES_NONE: none */
	struct bytes version; /* of its p2posd; BYTES_NONE: not said */
	int64_t drained_sec;  /* since then (UTC) it takes no leases, and is not missed; 0: it is not drained */
	bool leaves;          /* it asks an admin to put it out */
	uint8_t tag_count;
	struct metadata_tag tags[METADATA_TAGS_MAX];
};

/* 1 to 63 of A-Z a-z 0-9 . _ -, the first a letter or digit, and nothing that could be a peer id. */
bool metadata_name_is_valid(struct bytes name);
/* Upper and lower case are one, as in host names. */
bool metadata_name_eq(struct bytes a, struct bytes b);
/* A key is made as a name; a value is up to 255 printable ASCII characters. */
bool metadata_tag_is_valid(const struct metadata_tag *t);
/* May `t` be added to them? False for a key that is there, and beyond the limits above. */
bool metadata_can_add_tag(const struct metadata *c, const struct metadata_tag *t);

/* Signs it (its peer must be k's; all texts valid) and appends the envelope. P2P_ERR_TOO_LARGE. */
int metadata_seal(struct buf *out, const struct key_pair *k, const struct metadata *c);

/* Parses and verifies; what `ret` points to is borrowed from `sealed`. Texts that are not valid, and
 * tags beyond the limits, are left out. Errors as envelope_open(), and P2P_ERR_MISMATCH when the
 * signer is not the peer that it speaks of. */
int metadata_open(struct bytes sealed, struct metadata *ret);

/* One that metadata_open() took before, without verifying it again. */
void metadata_read(struct bytes sealed, struct metadata *ret);

#endif
