/* SPDX-License-Identifier: Apache-2.0 */
/* verdict_json.h: the verdict and the problems for a status that a test has written. */
#ifndef P2POS_TESTS_VERDICT_JSON_H
#define P2POS_TESTS_VERDICT_JSON_H

#include "proto/diagnose/verdict.h"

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

	if (view_decode_status(status, &node, &error) || (services && view_decode_services(services, &list, &error))) {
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
