/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/risks.h"

#include <stdlib.h>
#include <string.h>

#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/diagnose/problem.h"

/* ---- servers that must not fail ---- */

static bool is_unknown(const json_t *server)
{
	return strncmp(out_text(server, "reason"), "unknown_", strlen("unknown_")) == 0;
}

/* Known outcomes come first, and equal reasons are adjacent. */
static int compare_servers(const void *a, const void *b)
{
	const json_t *x = *(const json_t *const *)a, *y = *(const json_t *const *)b;
	int d = is_unknown(x) - is_unknown(y);

	if (d == 0) /* the quorum before a service */
		d = json_is_string(json_object_get(x, "service")) - json_is_string(json_object_get(y, "service"));
	if (d == 0)
		d = strverscmp(out_text(x, "text"), out_text(y, "text"));
	return d ? d : strverscmp(out_text(x, "name"), out_text(y, "name"));
}

static json_t *describe_group(const json_t *const *servers, size_t count)
{
	struct buf names = BUF_INIT;
	char id[TOP_ID_SIZE];
	json_t *line;

	for (size_t i = 0; i < count && i < RISKS_NAMES_MAX; i++)
		(void)buf_printf(&names, "%s%s",
			i == 0          ? ""
			: i + 1 < count ? ", "
					: " and ",
			top_name(servers[i], id));
	if (count > RISKS_NAMES_MAX)
		(void)buf_printf(&names, " and %zu more", count - RISKS_NAMES_MAX);
	line = json_sprintf(is_unknown(servers[0]) ? "Unknown whether %s may fail: %s" : "%s must not fail: %s",
		buf_cstr(&names), out_text(servers[0], "text"));
	buf_deinit(&names);
	return line;
}

json_t *risks_describe_forecast(const json_t *status)
{
	const json_t *list = json_object_get(json_object_get(status, "forecast"), "must_not_fail");
	const size_t count = json_array_size(list);
	const json_t **servers = (const json_t **)xcalloc(count + 1, sizeof(json_t *));
	json_t *lines = json_array();
	size_t end = 0;

	for (size_t i = 0; i < count; i++)
		servers[i] = json_array_get(list, i);
	qsort((void *)servers, count, sizeof(json_t *), compare_servers);
	for (size_t first = 0; first < count && json_array_size(lines) < RISKS_REASONS_MAX; first = end) {
		while (end < count && strcmp(out_text(servers[end], "text"), out_text(servers[first], "text")) == 0)
			end++;
		json_array_append_new(lines, describe_group(servers + first, end - first));
	}
	if (end < count)
		json_array_append_new(lines, json_sprintf("%zu more server%s not safe to lose", count - end,
						     count - end == 1 ? " is" : "s are"));
	free((void *)servers);
	return lines;
}

/* ---- problems ---- */

bool risks_are_reported(const json_t *status)
{
	return json_is_array(json_object_get(status, "problems"));
}

static bool is_about_tolerance(enum problem_id id)
{
	return id == PROBLEM_NO_TOLERANCE || id == PROBLEM_TOLERANCE_UNKNOWN;
}

static void add_risk(struct risks *list, const json_t *problem, const json_t *verdict)
{
	const enum problem_id id = problem_parse(out_text(problem, "code"));
	struct risk r = {.code = out_text(problem, "code"),
		.text = out_text(problem, "text"),
		.subject = json_string_value(json_object_get(problem, "subject")),
		.remedy = json_string_value(json_object_get(problem, "remedy")),
		.is_note = strcmp(out_text(problem, "level"), "note") == 0,
		.is_in_verdict = is_about_tolerance(id) || json_is_true(json_object_get(problem, "in_verdict")),
		.is_in_service = json_is_true(json_object_get(problem, "in_service")),
		.is_cause = json_is_true(json_object_get(problem, "is_cause")),
		.is_in_remedies = json_is_true(json_object_get(problem, "in_remedies"))};

	if (id == PROBLEM_MEMBER_OFFLINE)
		return;
	if (is_about_tolerance(id) && strcmp(r.code, out_text(verdict, "code")) != 0) /* the forecast says more */
		return;
	if (json_is_true(json_object_get(problem, "repeats_remedy")))
		r.remedy = NULL;
	list->at[list->count++] = r;
}

struct risks risks_list(const struct top *t)
{
	const json_t *problems = json_object_get(t->status, "problems"),
		     *verdict = json_object_get(t->status, "verdict");
	struct risks list = {0};

	list.at = xcalloc(json_array_size(problems) + 1, sizeof(*list.at));
	for (size_t i = 0; i < json_array_size(problems); i++)
		add_risk(&list, json_array_get(problems, i), verdict);
	return list;
}

void risks_deinit(struct risks *list)
{
	free(list->at);
}

static bool adds_remedy(const struct risk *r, bool has_advice)
{
	if (!r->remedy || r->is_note || r->is_in_remedies || strcmp(r->remedy, REMEDY_EXPLAIN) == 0)
		return false;
	/* The advice of node.explain on these names the server. */
	return !has_advice || !(r->is_in_service || is_about_tolerance(problem_parse(r->code)));
}

json_t *risks_list_sections(const struct top *t)
{
	json_t *problems = json_array(), *notes = json_array(), *remedies = json_array();
	json_t *advice = json_object_get(t->explain, "remedies");
	struct risks list = risks_list(t);

	json_array_extend(remedies, advice);
	for (const struct risk *r = list.at; r < list.at + list.count; r++) {
		if (!r->is_in_verdict && !r->is_cause && (r->is_note || !r->is_in_service))
			json_array_append_new(r->is_note ? notes : problems, json_string(r->text));
		if (adds_remedy(r, json_array_size(advice) > 0))
			json_array_append_new(remedies, json_string(r->remedy));
	}
	json_array_extend(notes, json_object_get(t->explain, "remarks"));
	risks_deinit(&list);
	return json_pack("{s:o, s:o, s:o}", "problems", problems, "notes", notes, "remedies", remedies);
}
