/* SPDX-License-Identifier: Apache-2.0 */
/* forecast.h: the field `forecast` of node.status. */
#ifndef P2POS_VIEW_FORECAST_H
#define P2POS_VIEW_FORECAST_H

#include "proto/view/reader.h"

/* A server that must not fail. `name` and `service` may be NULL. */
struct view_risk {
	const char *peer_id, *name, *reason, *service, *text;
};

struct view_forecast {
	bool serves;
	int64_t tolerates, quorum_tolerates;
	size_t certain_count, unknown_count; /* the servers that must not fail, and those for which that is unknown */
	const char *service;                 /* the first that certainly depends on one server; may be NULL */
	struct view_risk *risks;             /* of both kinds */
	size_t risk_count;
	json_t *texts; /* for view_keep() */
};

void view_add_risk(struct view_forecast *f, const struct view_risk *risk);
/* Returns a new Forecast object (rpc-methods.md). */
json_t *view_encode_forecast(const struct view_forecast *f);
void view_forecast_deinit(struct view_forecast *f);

#endif
