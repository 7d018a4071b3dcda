/* SPDX-License-Identifier: Apache-2.0 */
/* gap_report.h: the voters to which a member has no direct connection (docs/internals/connectivity.md). The report is
 * field 11 of the member's metadata record, which has little room, so peer IDs are abbreviated. In a star, a
 * voter lists non-voting members in the same way. */
#ifndef P2POS_P2POS_GAP_REPORT_H
#define P2POS_P2POS_GAP_REPORT_H

#include "proto/p2pos/metadata.h"

#define GAP_REPORT_ENTRIES_MAX 128 /* beyond it, a member publishes no report */
#define GAP_REPORT_RELAYS_MAX  8   /* different relays in one report; likewise */
#define GAP_ENTRY_RELAYS_MAX   2
#define GAP_ENTRY_ID_BYTES     6

struct gap_entry {
	uint8_t voter[GAP_ENTRY_ID_BYTES];    /* the end of its peer ID */
	uint8_t relays[GAP_ENTRY_RELAYS_MAX]; /* positions in gap_report.relays, from 1; 0 = none */
};

/* Zero is the report of a member that reaches all voters directly. */
struct gap_report {
	bool is_split; /* the author is a voter that reaches non-voting members, but no quorum */
	size_t relay_count, entry_count;
	struct peer_id relays[GAP_REPORT_RELAYS_MAX];
	struct gap_entry entries[GAP_REPORT_ENTRIES_MAX];
};

/* Returns 0, or P2P_ERR_FULL, after which the report must be discarded. */
int gap_report_add(struct gap_report *r, const struct peer_id *voter, const struct peer_id *relays, size_t relay_count);
/* Returns whether the voter is listed. `ret_relays` has room for GAP_ENTRY_RELAYS_MAX. */
bool gap_report_find(
	const struct gap_report *r, const struct peer_id *voter, struct peer_id *ret_relays, size_t *ret_count);

/* `out` has no size limit. The result is never empty. */
void gap_report_encode(struct buf *out, const struct gap_report *r);
/* Returns 0, or P2P_ERR_INVALID, after which `r` is undefined. */
int gap_report_decode(struct bytes in, struct gap_report *r);

/* metadata_seal() with an encoded report, or with BYTES_NONE. */
int metadata_seal_with_gaps(struct buf *out, const struct key_pair *k, const struct metadata *c, struct bytes gaps);
/* The encoded report in a verified record, or BYTES_NONE. It is borrowed from `sealed`. */
struct bytes metadata_read_gaps(struct bytes sealed);

#endif
