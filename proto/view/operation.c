/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/operation.h"

#include "proto/base/rfc3339.h"
#include "proto/view/operation.inc"

enum view_change view_read_change(const json_t *reply)
{
	const json_t *changed = json_object_get(reply, "changed");

	if (!json_is_boolean(changed))
		return VIEW_CHANGE_UNKNOWN;
	return json_is_true(changed) ? VIEW_CHANGED : VIEW_UNCHANGED;
}

const char *view_read_revision(const json_t *reply)
{
	const json_t *exported = json_object_get(reply, "description");

	return json_string_value(json_object_get(exported ? exported : reply, "revision"));
}

bool view_lists_tag(const json_t *reply, struct metadata_tag tag)
{
	const json_t *member;
	size_t i;

	json_array_foreach (json_object_get(reply, "members"), i, member)
		if (description_has_tag(json_object_get(member, "tags"), tag) ||
			description_has_tag(json_object_get(member, "claimed_tags"), tag))
			return true;
	return false;
}

int64_t view_read_drained_sec(const json_t *reply)
{
	const char *text = json_string_value(json_object_get(json_object_get(reply, "node"), "drained_at"));
	wall_t at;

	return text && rfc3339_parse(bytes_str(text), &at) == 0 ? at.sec : 0;
}

int view_decode_safety(const json_t *reply, struct view_safety *ret, struct view_error *ret_error)
{
	struct view_reader r = view_open(reply, ret_error);
	const size_t count = view_read_count(&r, "consequences", VIEW_REQUIRED);
	struct view_safety s = {0};
	bool is_job_blocking = false;

	for (size_t i = 0; i < count; i++) {
		const struct view_reader item = view_open_item(&r, "consequences", i);
		const char *type = view_read_text(&item, "type", VIEW_REQUIRED);
		const char *severity = view_read_text(&item, "severity", VIEW_REQUIRED);

		s.has_job |= view_is_same(type, "job_running");
		if (!view_is_same(severity, "blocking"))
			continue;
		if (view_is_same(type, "job_running"))
			is_job_blocking = true;
		else if (!s.blocker)
			s.blocker = view_read_text(&item, "text", VIEW_REQUIRED);
		if (view_is_same(type, "service_stops"))
			s.outage = view_read_text(&item, "text", VIEW_REQUIRED);
	}
	s.is_safe = view_read_flag(&r, "safe", VIEW_REQUIRED);
	s.takes_turn = view_read_flag(&r, "takes_turn", VIEW_OPTIONAL);
	s.reason = view_read_text(&r, "reason", VIEW_REQUIRED);
	if (!s.is_safe && !is_job_blocking)
		s.blocker = s.reason;
	return VIEW_FINISH(&r, ret, s);
}

bool view_is_drain_running(const json_t *reply)
{
	return view_is_same(json_string_value(json_object_get(json_object_get(reply, "drain"), "state")), "running");
}

int view_decode_vote_delay(const json_t *reply, bool *ret_is_delayed, struct view_error *ret_error)
{
	struct view_reader r = view_open(reply, ret_error);
	const size_t count = view_read_count(&r, "leases", VIEW_REQUIRED);
	bool is_delayed = false;

	for (size_t i = 0; i < count; i++) {
		struct view_reader lease = view_open_item(&r, "leases", i);

		is_delayed |= view_read_number(&lease, "fresh_ms", VIEW_REQUIRED) > 0;
	}
	return VIEW_FINISH(&r, ret_is_delayed, is_delayed);
}

struct view_publish_error view_read_publish_error(const json_t *data)
{
	return (struct view_publish_error){.detail = json_string_value(json_object_get(data, "detail")),
		.is_applied = json_is_true(json_object_get(data, "applied"))};
}

const char *view_read_own_reason(const json_t *data)
{
	return json_string_value(json_object_get(data, "own_reason"));
}

enum view_outcome view_read_outcome(const json_t *reply)
{
	const json_t *ok = json_object_get(reply, "ok");

	if (!json_is_boolean(ok))
		return VIEW_OUTCOME_UNKNOWN;
	return json_is_true(ok) ? VIEW_SUCCEEDED : VIEW_FAILED;
}

const json_t *view_read_consequences(const json_t *reply)
{
	return json_object_get(reply, "consequences");
}

bool view_is_reboot_check(const json_t *request, bool *ret_is_forced)
{
	*ret_is_forced = json_is_true(json_object_get(request, "force"));
	return view_is_same(json_string_value(json_object_get(request, "action")), "check");
}

const char *view_read_config_text(const json_t *reply)
{
	return json_string_value(json_object_get(reply, "value"));
}
