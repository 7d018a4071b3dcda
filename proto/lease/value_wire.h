/* SPDX-License-Identifier: Apache-2.0 */
/* value_wire.h: the messages that read and write the stored value of a lease, and a voter's record of it.
 *
 * Requests, replies and the record are one JSON format. lease-protocol.md describes every field. */
#ifndef P2POS_LEASE_VALUE_WIRE_H
#define P2POS_LEASE_VALUE_WIRE_H

#include <jansson.h>

#include "proto/lease/wire.h"

#define LEASE_VALUE_BYTES_MAX 1024
#define LEASE_VALUE_TEXT_MAX  1368 /* in base64 */
#define LEASE_VALUE_LIMITS    ((struct json_limits){2048, 24, LEASE_VALUE_TEXT_MAX})
#define LEASES_VALUES_MAX     512  /* names that have ever had a value; a voter refuses a further one */
#define LEASES_COPIES_MAX     1024 /* the same after a copy, because voters may have admitted different names */

/* The value that orders membership changes (proto/publish). It does not count against LEASES_VALUES_MAX. */
#define LEASE_VALUE_MEMBERSHIP ".p2pos.membership"

/* Exists once the voters have recovered from backups alone. Its writer is the time of that, in milliseconds. */
#define LEASE_VALUE_RESTORED ".p2pos.restored"

/* Orders the proposals for one name. A later holder outranks every proposal of an earlier one. */
struct value_ballot {
	uint64_t token, round;
};

int value_ballot_cmp(struct value_ballot a, struct value_ballot b);

struct lease_value {
	uint64_t writer; /* the fencing token under which it was written; 0 = there is no value */
	size_t len;
	uint8_t text[LEASE_VALUE_BYTES_MAX];
};

/* What one voter knows about the value of one name. */
struct value_record {
	char name[LEASE_NAME_SIZE];
	struct value_ballot promised, accepted;
	struct lease_value value; /* as accepted */
};

enum value_kind {
	/* Requests. */
	VALUE_READ,
	VALUE_PREPARE, /* asks for a promise of `record.promised` */
	VALUE_ACCEPT,  /* proposes `record.value` under `record.promised` */
	/* Replies. The first two carry the voter's record. */
	VALUE_OK, /* also the record on disk */
	VALUE_OUTBID,
	VALUE_FENCED, /* the writer's lease has ended */
	VALUE_FULL,
	VALUE_BUSY, /* a different epoch, an incomplete copy, or a failing disk */
};

struct value_message {
	enum value_kind kind;
	uint64_t epoch;    /* of the sender's voter set */
	bool is_write;     /* the request is part of a write, not of a read */
	struct peer_id to; /* the receiver is to forward the request to this voter */
	struct value_record record;
};

/* Appends the message. P2P_ERR_TOO_LARGE. */
int value_message_print(struct buf *out, const struct value_message *m);
/* P2P_ERR_JSON, P2P_ERR_TRUNCATED, P2P_ERR_TOO_LARGE, P2P_ERR_INVALID. */
int value_message_parse(struct bytes json, struct value_message *ret);

/* The fields of a record, for other messages. Each returns 0 on success; the writer omits the braces. */
int value_record_put_fields(struct buf *out, const struct value_record *r);
int value_record_get_fields(const json_t *o, struct value_record *ret);

#endif
