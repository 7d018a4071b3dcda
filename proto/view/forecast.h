/* SPDX-License-Identifier: Apache-2.0 */
/* forecast.h: the field `forecast` of node.status. */
#ifndef P2POS_VIEW_FORECAST_H
#define P2POS_VIEW_FORECAST_H

#include "proto/view/reader.h"

struct view_forecast {
	bool is_present; /* an earlier release makes none */
	bool serves;
	int64_t tolerates, quorum_tolerates;
	size_t certain_count, unknown_count; /* the servers that must not fail, and those for which that is unknown */
	const char *service;                 /* the first that certainly depends on one server; may be NULL */
};

/* `r` is open on the forecast. The result borrows from it. */
struct view_forecast view_read_forecast(const struct view_reader *r);

#endif
