/* SPDX-License-Identifier: Apache-2.0 */
/* metadata.h: the metadata that a node publishes to its cluster: its name, tags and version. The wire protocol calls
 * such a record a card (docs/internals/p2pos.md).
 *
 * The record is a libp2p signed envelope with its own domain and payload type, so it cannot be mistaken for a peer
 * record. The protobuf payload is forwarded exactly as it was signed, so fields that this version does not know still
 * reach newer nodes.
 *
 *   1 peer, 2 seq, 3 name, 4 tag {1 key, 2 value} (up to 16), 5 version, 6 drained, 7 leaves, 8 slow_sync_ms,
 *   9 system_keys, 10 protocol, 11 gaps (gap_report.h), 12 cannot_vote, 13 start_obstacle, 14 drained_by
 *
 * Metadata is the node's own claim and grants no rights. Its strings are safe to print, because the parser omits any
 * that are not. */
#ifndef P2POS_P2POS_METADATA_H
#define P2POS_P2POS_METADATA_H

#include "proto/keys/envelope.h"

#define METADATA_BYTES_MAX      2048 /* size of the signed envelope; a larger one is refused */
#define METADATA_BYTES_MIN      96   /* the key and signature alone exceed this */
#define NODE_NAME_SIZE          64   /* up to 63 characters, like a DNS label, and a NUL */
#define METADATA_VALUE_MAX      255
#define METADATA_SEC_MAX        253402300799 /* the end of the year 9999; a later time is read as 0 */
#define METADATA_TAGS_MAX       16
#define METADATA_TAGS_BYTES_MAX 1024 /* total size of all keys and values */

struct metadata_tag {
	struct bytes key, value;
};

struct metadata {
	struct peer_id peer;
	uint64_t seq;         /* a higher number replaces a lower one */
	struct bytes name;    /* may be BYTES_NONE */
	struct bytes version; /* of the node's p2posd; may be BYTES_NONE */
	/* When the node was drained (Unix time), or 0. A drained node takes no leases, and its absence is expected. */
	int64_t drained_sec;
	struct bytes drained_by; /* for author_list_next(), which validates it; after a drain, who has ended it */
	bool leaves;          /* the node asks an admin to remove it */
	bool cannot_vote;     /* for leases: its disk is unusable, or it has not recovered its state as a voter */
	int64_t slow_sync_ms; /* the duration of its last fsync if its disk is slow, or 0 */
	struct bytes system_keys; /* for system_keys_decode() */
	uint64_t protocol;        /* its CLUSTER_PROTOCOL_VERSION; 0 before version 4 */
	uint64_t start_obstacle;  /* why it would not start again (proto/diagnose/self_check.h), or 0 */
	uint8_t tag_count;
	struct metadata_tag tags[METADATA_TAGS_MAX];
};

/* A name has 1 to 63 characters from A-Z a-z 0-9 . _ -, starts with a letter or digit, and does not look like a peer
 * id. */
bool metadata_name_is_valid(struct bytes name);
/* Compares case-insensitively, as for host names. */
bool metadata_name_eq(struct bytes a, struct bytes b);
/* Whether `word` is the part of `name` before its first dot. A number is not a short name: it starts an IP address. */
bool metadata_name_has_short_form(struct bytes name, struct bytes word);
/* A key has the syntax of a name. A value has up to 255 printable ASCII characters. */
bool metadata_tag_is_valid(const struct metadata_tag *t);
/* Returns false if the key is already present, or if adding `t` would exceed the tag limits. */
bool metadata_can_add_tag(const struct metadata *c, const struct metadata_tag *t);

/* Signs the metadata and appends the envelope. `c->peer` must match `k`, and all strings must be valid. Returns 0 or
 * P2P_ERR_TOO_LARGE. */
int metadata_seal(struct buf *out, const struct key_pair *k, const struct metadata *c);

/* Parses and verifies an envelope. `ret` borrows from `sealed`. Invalid strings and tags beyond the limits are omitted.
 * Returns the errors of envelope_open(), or P2P_ERR_MISMATCH if the signer is not the peer that the record
 * describes. */
int metadata_open(struct bytes sealed, struct metadata *ret);

/* Parses an envelope that metadata_open() has already accepted, without verifying it again. */
void metadata_read(struct bytes sealed, struct metadata *ret);

#endif
