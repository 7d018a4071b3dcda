/* SPDX-License-Identifier: Apache-2.0 */
/* Prints the OpenRPC document, the metrics and PostgreSQL's prerequisites as JSON, for generate.py. */
#include <stdio.h>

#include "daemon/sys/metrics_list.h"
#include "daemon/sys/metrics_named.h"
#include "proto/rpc/openrpc.h"
#include "proto/service/postgres/prerequisites.h"

static const char *const label_names[METRIC_LABEL_COUNT] = {
#define X(id, name, words) [METRIC_LABEL_##id] = (name),
	METRIC_LABEL_LIST(X)
#undef X
};

static void add_metric(json_t *list, const char *name, const char *kind, json_t *take_labels, const char *help)
{
	json_array_append_new(list,
		json_pack("{s:s, s:s, s:o, s:s}", "name", name, "kind", kind, "labels", take_labels, "help", help));
}

static json_t *list_labels(enum metric_label first, enum metric_label second, enum metric_label third)
{
	return json_pack("[s*, s*, s*]", label_names[first], label_names[second], label_names[third]);
}

static json_t *list_prerequisites(void)
{
	json_t *list = json_array();

	for (enum pg_need need = 0; need < PG_NEEDS; need++) {
		const struct pg_prerequisite *p = pg_prerequisite(need);

		json_array_append_new(list, json_pack("{s:s, s:i, s:b}", "problem", p->problem, "effect",
						    (int)p->effect, "intended", p->may_be_intended));
	}
	return list;
}

int main(void)
{
	json_t *metrics = json_array(), *tables;
	int err;

#define X(id, name, kind, l1, l2, l3, help) \
	add_metric(metrics, name, #kind, list_labels(METRIC_LABEL_##l1, METRIC_LABEL_##l2, METRIC_LABEL_##l3), help);
	METRICS_LIST(X)
#undef X
#define X(id, name, kind, label, help) add_metric(metrics, name, #kind, json_pack("[s]", label), help);
	METRICS_NAMED(X)
#undef X
	add_metric(metrics, METRIC_MEMBER_SEEN_NAME, "GAUGE", json_pack("[s]", "peer_id"), METRIC_MEMBER_SEEN_HELP);
	tables = json_pack("{s:o, s:o, s:o}", "openrpc", openrpc_build(), "metrics", metrics, "prerequisites",
		list_prerequisites());
	err = json_dumpf(tables, stdout, 0);
	json_decref(tables);
	return err ? 1 : 0;
}
