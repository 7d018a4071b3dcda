/* SPDX-License-Identifier: Apache-2.0 */
/* forecast_json.h: the forecast as node.status has it. */
#ifndef P2POS_TESTS_FORECAST_JSON_H
#define P2POS_TESTS_FORECAST_JSON_H

#include "proto/diagnose/tolerance.h"

static inline json_t *forecast_json(const struct node_facts *facts)
{
	struct view_forecast forecast = tolerance_assess(facts);
	json_t *json = view_encode_forecast(&forecast);

	view_forecast_deinit(&forecast);
	return json;
}

#endif
