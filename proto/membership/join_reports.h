/* SPDX-License-Identifier: Apache-2.0 */
/* join_reports.h: the message in which members tell each other of join requests (p2pos.md 3.8).
 *
 * JSON: {"invites":[],"requests":[{"peer_id","name","address","first_seen","last_seen","tries","connected","left"}]}.
 * The request of a former member also has "was_member":true. "non_voting" and "lacks_key" are likewise optional.
 * It travels on the invitation protocol. */
#ifndef P2POS_MEMBERSHIP_JOIN_REPORTS_H
#define P2POS_MEMBERSHIP_JOIN_REPORTS_H

#include "proto/membership/join_requests.h"

struct join_reports {
	size_t count;
	struct join_request at[JOIN_REQUESTS_MAX];
};

/* Appends the message. On P2P_ERR_TOO_LARGE, a part of it may have been appended. */
int join_reports_print(struct buf *out, const struct join_reports *reports);

/* Skips invalid entries and those beyond the limit. Returns 0, P2P_ERR_NOT_FOUND for another message of the protocol,
 * or an error of message_load(). */
int join_reports_parse(struct bytes json, struct join_reports *ret);

#endif
