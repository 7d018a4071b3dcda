/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/forecast.h"

struct view_forecast view_read_forecast(const struct view_reader *r)
{
	const size_t count = view_read_count(r, "must_not_fail", VIEW_REQUIRED);
	struct view_forecast f = {.is_present = r->object != NULL};

	f.serves = view_read_flag(r, "serves", VIEW_REQUIRED);
	f.tolerates = view_read_number(r, "tolerates", VIEW_REQUIRED);
	f.quorum_tolerates = view_read_number(r, "quorum_tolerates", VIEW_REQUIRED);
	for (size_t i = 0; i < count; i++) {
		const struct view_reader server = view_open_item(r, "must_not_fail", i);
		const char *reason = view_read_text(&server, "reason", VIEW_REQUIRED);
		const char *service = view_read_text(&server, "service", VIEW_NULLABLE);

		if (view_is_same(reason, "unknown_path") || view_is_same(reason, "unknown_copies")) {
			f.unknown_count++;
			continue;
		}
		f.certain_count++;
		if (!f.service)
			f.service = service;
	}
	return f;
}
