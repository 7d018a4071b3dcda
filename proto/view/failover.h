/* SPDX-License-Identifier: Apache-2.0 */
/* failover.h: the recent failovers in the reply to service.get. */
#ifndef P2POS_VIEW_FAILOVER_H
#define P2POS_VIEW_FAILOVER_H

#include "proto/view/service.h"

struct view_failovers {
	bool is_current; /* the present holder has recorded its start, so no failover is missing */
	size_t count;
	struct view_failover {
		uint64_t token;          /* of the new holder */
		enum report_cause cause; /* an unknown one reads as REPORT_CAUSE_NONE */
		int64_t gap_ms;          /* -1: unknown */
	} at[RECORD_FAILOVERS_MAX];      /* newest first; older ones are dropped */
};

int view_decode_failovers(const json_t *reply, struct view_failovers *ret, struct view_error *ret_error);

#endif
