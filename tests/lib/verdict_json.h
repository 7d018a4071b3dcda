/* SPDX-License-Identifier: Apache-2.0 */
/* verdict_json.h: the verdict and the problems for a status that a test has written. */
#ifndef P2POS_TESTS_VERDICT_JSON_H
#define P2POS_TESTS_VERDICT_JSON_H

#include "proto/diagnose/verdict.h"

static inline struct view_alerts read_alerts(const struct view_reader *status)
{
	const size_t count = view_read_count(status, "alerts", VIEW_REQUIRED);
	struct view_alerts list = {0};

	for (size_t i = 0; i < count; i++) {
		const struct view_reader r = view_open_item(status, "alerts", i);
		const char *type = view_read_text(&r, "type", VIEW_REQUIRED);
		const char *subject = view_read_text(&r, "subject", VIEW_OPTIONAL);
		json_t *text = json_string(view_read_text(&r, "text", VIEW_OPTIONAL));

		view_add_alert(&list, type ? type : "", subject, text)->is_informational =
			view_read_flag(&r, "informational", VIEW_OPTIONAL);
	}
	return list;
}

static inline struct view_forecast read_forecast(const struct view_reader *r)
{
	const size_t count = view_read_count(r, "must_not_fail", VIEW_REQUIRED);
	struct view_forecast f = {0};

	f.serves = view_read_flag(r, "serves", VIEW_REQUIRED);
	f.tolerates = view_read_number(r, "tolerates", VIEW_REQUIRED);
	f.quorum_tolerates = view_read_number(r, "quorum_tolerates", VIEW_REQUIRED);
	for (size_t i = 0; i < count; i++) {
		const struct view_reader server = view_open_item(r, "must_not_fail", i);
		struct view_risk risk = {.reason = view_read_text(&server, "reason", VIEW_REQUIRED)};

		risk.service = view_read_text(&server, "service", VIEW_NULLABLE);
		view_add_risk(&f, &risk);
	}
	return f;
}

static inline void read_failed_networks(const struct view_reader *status, struct view_status *s)
{
	for (size_t i = 0; i < s->members.count; i++) {
		struct view_reader member = view_open_item(status, "members", i);
		size_t count = view_read_count(&member, "paths", VIEW_REQUIRED);

		if (s->members.at[i].is_non_voting && s->members.at[i].is_offline)
			continue;
		for (size_t k = 0; k < count && s->failed_network_count < VIEW_FAILED_NETWORKS_MAX; k++) {
			struct view_reader path = view_open_item(&member, "paths", k);
			const char *network = view_read_text(&path, "network", VIEW_REQUIRED);
			bool is_new = view_is_same(view_read_text(&path, "state", VIEW_REQUIRED), "down");

			for (size_t known = 0; known < s->failed_network_count; known++)
				is_new &= !view_is_same(s->failed_networks[known], network);
			if (is_new)
				s->failed_networks[s->failed_network_count++] = network;
		}
	}
}

/* Also fills the members that only p2posd sets. The caller deinitializes `ret` even after an error. */
static inline int decode_whole_status(const json_t *status, struct view_status *ret, struct view_error *error)
{
	json_t *reply = json_pack("{s:{s:s, s:s}}", "verdict", "code", "ok", "level", "ok");
	struct view_reader r, forecast;
	int err;

	json_object_update(reply, (json_t *)status);
	err = view_decode_status(reply, ret, error);
	json_decref(reply);
	if (err)
		return err;
	r = view_open(status, error);
	forecast = view_open_field(&r, "forecast", VIEW_REQUIRED);
	read_failed_networks(&r, ret);
	ret->alerts = read_alerts(&r);
	ret->forecast = read_forecast(&forecast);
	return view_check(&r);
}

/* Returns a new object with the fields `verdict` and `problems`, or an empty one for a malformed input.
 * `services` is an array, or NULL. */
static inline json_t *verdict_json(const json_t *status, const json_t *services)
{
	struct view_services list = {0};
	struct verdict_tolerance tolerance;
	struct view_status node = {0};
	struct problem_scan scan = {.status = &node, .services = &list, .tolerance = &tolerance};
	struct view_error error;
	json_t *fields;

	if (decode_whole_status(status, &node, &error) || (services && view_decode_services(services, &list, &error))) {
		view_status_deinit(&node);
		return json_object();
	}
	tolerance = verdict_tolerance_read(&node);
	problem_scan_run(&scan);
	fields = json_pack(
		"{s:o, s:o}", "problems", verdict_describe_problems(&scan), "verdict", verdict_describe(&scan));
	problem_scan_deinit(&scan);
	json_decref(tolerance.text);
	view_services_deinit(&list);
	view_status_deinit(&node);
	return fields;
}

#endif
