/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/failover.h"

int view_decode_failovers(const json_t *reply, struct view_failovers *ret, struct view_error *ret_error)
{
	struct view_reader r = view_open(reply, ret_error);
	struct view_failovers list = {.is_current = view_read_text(&r, "since", VIEW_NULLABLE) != NULL};
	size_t count = view_read_count(&r, "failovers", VIEW_REQUIRED);

	for (; list.count < count && list.count < RECORD_FAILOVERS_MAX; list.count++) {
		struct view_reader item = view_open_item(&r, "failovers", list.count);
		struct view_failover *f = &list.at[list.count];

		f->token = (uint64_t)view_read_number(&item, "token", VIEW_NULLABLE);
		f->gap_ms = view_has_value(&item, "gap_ms") ? view_read_number(&item, "gap_ms", VIEW_REQUIRED) : -1;
		if (!report_cause_parse(view_read_text(&item, "cause", VIEW_REQUIRED), &f->cause))
			f->cause = REPORT_CAUSE_NONE;
	}
	return VIEW_FINISH(&r, ret, list);
}
