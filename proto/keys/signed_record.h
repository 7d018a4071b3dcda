/* SPDX-License-Identifier: Apache-2.0 */
/* signed_record.h: what peer records and node metadata have in common.
 *
 * Both are envelopes in which a peer describes itself. The payload is a protobuf message with the peer ID in field 1
 * and a sequence number in field 2. These identify and order the record, so a duplicate of either makes it invalid. */
#ifndef P2POS_KEYS_SIGNED_RECORD_H
#define P2POS_KEYS_SIGNED_RECORD_H

#include "proto/keys/envelope.h"

enum { SIGNED_RECORD_PEER = 1, SIGNED_RECORD_SEQ = 2 };

struct signed_record {
	struct peer_id peer;
	uint64_t seq;
	struct bytes payload; /* a well-formed message, borrowed from the input; the caller reads its other fields */
};

/* Parses and verifies an envelope. Returns the errors of envelope_open(), P2P_ERR_INVALID for an invalid payload, and
 * P2P_ERR_MISMATCH if the signer is not the peer that the record describes. */
int signed_record_open(struct bytes in, struct bytes domain, struct bytes payload_type, struct signed_record *ret);

/* Parses an envelope without verifying it. Returns 0 or P2P_ERR_INVALID. */
int signed_record_read(struct bytes in, struct signed_record *ret);

#endif
