/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/forecast.h"

#include <stdlib.h>

#include "proto/base/mem.h"

void view_add_risk(struct view_forecast *f, const struct view_risk *risk)
{
	f->risks = xrealloc(f->risks, (f->risk_count + 1) * sizeof(*risk));
	f->risks[f->risk_count++] = *risk;
	if (view_is_same(risk->reason, "unknown_path") || view_is_same(risk->reason, "unknown_copies")) {
		f->unknown_count++;
		return;
	}
	f->certain_count++;
	if (!f->service)
		f->service = risk->service;
}

json_t *view_encode_forecast(const struct view_forecast *f)
{
	json_t *servers = json_array();

	for (size_t i = 0; i < f->risk_count; i++) {
		const struct view_risk *r = &f->risks[i];

		json_array_append_new(
			servers, json_pack("{s:s, s:s?, s:s, s:s?, s:s}", "peer_id", r->peer_id, "name", r->name,
					 "reason", r->reason, "service", r->service, "text", r->text));
	}
	return json_pack("{s:b, s:I, s:I, s:o}", "serves", f->serves, "tolerates", (json_int_t)f->tolerates,
		"quorum_tolerates", (json_int_t)f->quorum_tolerates, "must_not_fail", servers);
}

void view_forecast_deinit(struct view_forecast *f)
{
	free(f->risks);
	json_decref(f->texts);
	*f = (struct view_forecast){0};
}
