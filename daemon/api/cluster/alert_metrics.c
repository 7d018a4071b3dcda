/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/alert_metrics.h"

#include "daemon/api/cluster/node_status.h"
#include "daemon/sys/metrics.h"
#include "daemon/sys/metrics_named.h"
#include "proto/view/service.h"

static const char *get_text(const json_t *o, const char *key)
{
	return json_string_value(json_object_get(o, key));
}

void alert_metrics_measure(struct control *c)
{
	json_t *status = node_status_build(c);
	const json_t *verdict = json_object_get(status, "verdict"), *item;
	const double tolerates = json_number_value(json_object_get(verdict, "tolerates"));
	size_t i;

	json_array_foreach (json_object_get(status, "alerts"), i, item)
		metric_named_count(NAMED_ALERTS, get_text(item, "type"), NULL);
	json_array_foreach (json_object_get(status, "problems"), i, item)
		metric_named_count(NAMED_PROBLEMS, get_text(item, "code"), get_text(item, "level"));
	for (enum registry_level level = 0; level <= REGISTRY_LEVEL_CRITICAL; level++)
		metric_named(NAMED_VERDICT, registry_level_name(level),
			level == view_parse_level(get_text(verdict, "level")));
	metric_set(M_TOLERATED_FAILURES, tolerates);
	json_decref(status);
}
