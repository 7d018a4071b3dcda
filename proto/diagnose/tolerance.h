/* SPDX-License-Identifier: Apache-2.0 */
/* tolerance.h: how many servers may fail, and which must not. It tries sets of failures on the forecast. */
#ifndef P2POS_DIAGNOSE_TOLERANCE_H
#define P2POS_DIAGNOSE_TOLERANCE_H

#include "proto/diagnose/forecast.h"

/* Limits the forecasts for two or more failures, times the members. A search that needs more reports the number of
 * failures that it has proven until then. */
#define TOLERANCE_STEPS_MAX 1000000

/* The result borrows nothing, and needs view_forecast_deinit(). */
struct view_forecast tolerance_assess(const struct node_facts *f);
/* The same with a lower limit, which affects only the two numbers of failures, and only beyond 1. */
struct view_forecast tolerance_search(const struct node_facts *f, size_t steps_max, bool *ret_is_cut_short);

/* Is there evidence that the quorum survives the failure of any one server? */
bool tolerance_has_spare_voter(const struct node_facts *f);

struct relay_dependency {
	struct peer_id relay;
	struct peer_id voter; /* one of the voters that this node can reach only through it */
	size_t voter_count;
};
/* Whether the failure of one relay would cost this node its quorum, although the remaining voters would suffice. */
bool tolerance_find_relay_dependency(const struct node_facts *f, struct relay_dependency *ret);

#endif
