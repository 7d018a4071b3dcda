/* SPDX-License-Identifier: Apache-2.0 */
/* Prints the OpenRPC document, the metrics, the problems and PostgreSQL's prerequisites as JSON, for generate.py. */
#include <stdio.h>

#include "daemon/sys/metrics_list.h"
#include "daemon/sys/metrics_named.h"
#include "proto/diagnose/problem.h"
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

static json_t *list_named_labels(enum named_metric m, const char *label)
{
	if (m == NAMED_ACTIONABLE)
		return json_pack("[s, s, s, s]", label, "level", "scope", "subject");
	return json_pack("[s, s*]", label, m == NAMED_PROBLEMS ? "level" : NULL);
}

static json_t *list_problems(void)
{
	json_t *list = json_array();

	for (enum problem_id id = 0; id < PROBLEM_COUNT; id++) {
		const struct problem *p = problem_get(id);

		json_array_append_new(
			list, json_pack("{s:s, s:s, s:o, s:s?, s:s?, s:s, s:s?, s:i, s:b, s:b, s:s}", "code", p->code,
				      "level", problem_level_name(p->level), "summary",
				      p->summary ? json_string(p->summary)
						 : json_sprintf("a %s %s", problem_get_noun(id), p->one),
				      "remedy", p->remedy, "alias", p->alias, "rules", p->rules ? p->rules : "",
				      "event", p->event, "wait_min", (int)problem_get_wait_min(id), "local",
				      p->is_local, "intended", p->is_intended, "causes", p->causes ? p->causes : ""));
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
#define X(id, name, kind, label, help) add_metric(metrics, name, #kind, list_named_labels(NAMED_##id, label), help);
	METRICS_NAMED(X)
#undef X
	add_metric(metrics, METRIC_MEMBER_SEEN_NAME, "GAUGE", json_pack("[s]", "peer_id"), METRIC_MEMBER_SEEN_HELP);
	tables = json_pack("{s:o, s:o, s:o}", "openrpc", openrpc_build(), "metrics", metrics, "prerequisites",
		list_prerequisites());
	json_object_set_new(tables, "problems", list_problems());
	err = json_dumpf(tables, stdout, 0);
	json_decref(tables);
	return err ? 1 : 0;
}
