/* SPDX-License-Identifier: Apache-2.0 */
/* record.h: the stored value LEASE_VALUE_MEMBERSHIP, through which the members order their membership changes. */
#ifndef P2POS_PUBLISH_RECORD_H
#define P2POS_PUBLISH_RECORD_H

#include "proto/p2pos/snapshot.h"

#define PUBLISH_RECORD_SIZE 256

/* `confirmed` never falls, and is never newer than `reserved`. Both are zero before the first change. */
struct publish_record {
	struct snapshot_stamp confirmed, reserved;
};

/* Writes the text into `to`, and returns it. */
struct bytes publish_record_print(const struct publish_record *r, char to[PUBLISH_RECORD_SIZE]);

/* Any other text gives the zero record, so that a damaged value is replaced by the next change. */
struct publish_record publish_record_parse(struct bytes text);

#endif
