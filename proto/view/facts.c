/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/facts.h"

int view_decode_method(const json_t *reply, const char *name, bool *ret_is_found, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	bool is_found = false;

	for (size_t i = 0; i < view_read_count(&r, "methods", VIEW_REQUIRED); i++) {
		const struct view_reader method = view_open_item(&r, "methods", i);

		is_found |= view_is_same(view_read_text(&method, "name", VIEW_REQUIRED), name);
	}
	return VIEW_FINISH(&r, ret_is_found, is_found);
}

size_t view_read_cut_off(const json_t *reply)
{
	return (size_t)json_integer_value(json_object_get(reply, "cut_off_by_restart"));
}

int view_decode_lease_list(const json_t *reply, const json_t **ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	const json_t *leases = view_read_array(&r, "leases", VIEW_REQUIRED);

	return VIEW_FINISH(&r, ret, leases);
}

const char *view_read_holder_name(const json_t *lease)
{
	return json_string_value(json_object_get(lease, "holder_name"));
}

bool view_find_timeline(const json_t *reply, size_t i, struct view_timeline *ret)
{
	const json_t *node = json_array_get(json_object_get(reply, "nodes"), i);
	const char *seen = json_string_value(json_object_get(node, "seen"));

	if (!node)
		return false;
	*ret = (struct view_timeline){.events = json_object_get(node, "events"),
		.is_remote = seen && !view_is_same(seen, "self"),
		.clock_ahead_ms = json_number_value(json_object_get(node, "clock_ahead_ms")),
		.clock_within_ms = json_number_value(json_object_get(node, "clock_within_ms"))};
	return true;
}
