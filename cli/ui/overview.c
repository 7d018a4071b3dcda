/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/overview.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "cli/ui/screen.h"
#include "cli/ui/wrap.h"
#include "proto/base/mem.h"
#include "proto/diagnose/verdict.h"
#include "proto/view/lease.h"

#define STANDBYS_NAMED_MAX 2 /* further ones are counted */

static bool has_text(const json_t *o, const char *key, const char *text)
{
	return strcmp(out_text(o, key), text) == 0;
}

const char *overview_get_label(const json_t *verdict)
{
	if (has_text(verdict, "code", "unconfigured"))
		return "unconfigured";
	if (has_text(verdict, "level", "ok"))
		return "OK";
	return has_text(verdict, "level", "warning") ? "at risk" : "critical";
}

void overview_print_verdict(struct cli *c, const json_t *verdict)
{
	const char *label = overview_get_label(verdict), *color = out_has_color(c) ? out_color(label) : NULL;
	struct buf text = BUF_INIT, lines = BUF_INIT;
	int width, height;

	if (!json_is_object(verdict))
		return;
	if (!c->tty) {
		printf("Verdict   %s: %s\n", out_text(verdict, "level"), out_text(verdict, "text"));
		return;
	}
	screen_size(&width, &height);
	(void)buf_printf(&text, "%c%s: %s.", toupper((unsigned char)label[0]), label + 1, out_text(verdict, "text"));
	wrap_put(&lines, "", buf_cstr(&text), width);
	printf("%s%.*s%s%s", color ? color : "", (int)strlen(label), buf_cstr(&lines), color ? "\033[0m" : "",
		buf_cstr(&lines) + strlen(label));
	buf_deinit(&lines);
	buf_deinit(&text);
}

/* ---- services and leases ---- */

static int decode_services(const struct top *t, struct view_services *ret, struct view_error *ret_error)
{
	*ret = (struct view_services){0};
	return t->services ? view_decode_service_list(t->services, ret, ret_error) : 0;
}

const char *overview_find_witness_problem(const struct top *t)
{
	struct view_status status = {0};
	struct view_services services;
	struct view_error error;
	const char *problem = NULL;

	if (decode_services(t, &services, &error) == 0 && view_decode_status(t->status, &status, &error) == 0)
		problem = verdict_find_witness_problem(&status, &services);
	view_services_deinit(&services);
	view_status_deinit(&status);
	return problem;
}

/* Returns a new string with names in place of peer ids, or null. */
static json_t *name_peers(const struct top *t, const json_t *text)
{
	struct buf named = BUF_INIT;
	json_t *v;

	if (!json_is_string(text))
		return json_null();
	top_put_sentence(t, json_string_value(text), &named);
	v = json_string(buf_cstr(&named));
	buf_deinit(&named);
	return v ? v : json_null();
}

static int rank_level(const json_t *row)
{
	return has_text(row, "level", "critical") ? 0 : has_text(row, "level", "warning") ? 1 : 2;
}

static int compare_rows(const void *a, const void *b)
{
	const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
	int d = rank_level(x) - rank_level(y);

	return d ? d : strverscmp(out_text(x, "name"), out_text(y, "name"));
}

static json_t *sort_rows(json_t *take_rows)
{
	size_t count = json_array_size(take_rows);
	json_t **order = (json_t **)xcalloc(count + 1, sizeof(json_t *)), *sorted = json_array();

	for (size_t i = 0; i < count; i++)
		order[i] = json_array_get(take_rows, i);
	qsort((void *)order, count, sizeof(json_t *), compare_rows);
	for (size_t i = 0; i < count; i++)
		json_array_append(sorted, order[i]);
	free((void *)order);
	json_decref(take_rows);
	return sorted;
}

static json_t *name_standbys(const struct top *t, const json_t *ids)
{
	json_t *rows = json_array(), *v;
	struct buf text = BUF_INIT;
	size_t i, count = json_array_size(ids);

	json_array_foreach(ids, i, v)
		json_array_append_new(rows, json_pack("{s:o}", "name", name_peers(t, v)));
	rows = sort_rows(rows);
	for (i = 0; i < count && i < STANDBYS_NAMED_MAX; i++)
		(void)buf_printf(&text, "%s%s", i ? ", " : "", out_text(json_array_get(rows, i), "name"));
	if (count > STANDBYS_NAMED_MAX)
		(void)buf_printf(&text, " +%zu", count - STANDBYS_NAMED_MAX);
	v = json_string(count ? buf_cstr(&text) : "none");
	buf_deinit(&text);
	json_decref(rows);
	return v;
}

static json_t *make_row(const struct top *t, const json_t *o, const char *name, const char *state,
	const char *level, const json_t *standbys)
{
	char age[32];

	return json_pack("{s:s, s:s, s:o, s:o, s:s, s:s, s:o}", "name", name, "state", state, "holder",
		name_peers(t, json_object_get(o, "holder")), "standbys", name_standbys(t, standbys), "since",
		top_age(t, json_string_value(json_object_get(o, "since")), age), "level", level, "reason",
		strcmp(level, "ok") == 0 ? json_null() : name_peers(t, json_object_get(o, "reason")));
}

static json_t *make_invalid_row(const struct view_error *error)
{
	return json_pack("{s:s, s:s, s:s, s:s+}", "name", "-", "state", "unknown", "level", "critical", "reason",
		"invalid reply from p2posd: ", error->text);
}

static const char *describe_state(const struct view_service *s)
{
	if (s->state == REGISTRY_STATE_NO_HOLDER)
		return s->level == REGISTRY_LEVEL_WARNING ? "unknown" : OVERVIEW_NO_HOLDER;
	if (s->state == REGISTRY_STATE_STOPPED)
		return "stopped";
	if (s->state == REGISTRY_STATE_FAILING)
		return "FAILING";
	if (s->outage.is_down)
		return OVERVIEW_DOWN;
	if (s->is_without_quorum)
		return "running without quorum";
	return s->is_paused ? "paused" : s->state_name;
}

json_t *overview_list_services(const struct top *t)
{
	struct view_services services;
	struct view_error error;
	json_t *rows = json_array();

	if (decode_services(t, &services, &error))
		json_array_append_new(rows, make_invalid_row(&error));
	for (size_t i = 0; i < services.count; i++) {
		const struct view_service *s = &services.at[i];
		json_t *standbys = json_array();

		view_each_candidate (s, c)
			if (c->state == REPORT_STANDBY && c->is_online)
				json_array_append_new(standbys, json_string(c->peer_id));
		json_array_append_new(rows,
			make_row(t, s->json, s->name, describe_state(s), registry_level_name(s->level), standbys));
		json_decref(standbys);
	}
	view_services_deinit(&services);
	return sort_rows(rows);
}

json_t *overview_list_leases(const struct top *t)
{
	struct view_services services;
	struct view_error error;
	json_t *rows = json_array();
	const json_t *entry;
	size_t i;

	(void)decode_services(t, &services, &error); /* the rows of the services report an error */
	json_array_foreach (json_object_get(t->leases, "leases"), i, entry) {
		struct view_lease l;

		if (view_decode_lease(entry, &l, &error))
			json_array_append_new(rows, make_invalid_row(&error));
		else if (!view_find_service(&services, l.name))
			json_array_append_new(
				rows, make_row(t, entry, l.name, l.holder_id ? "held" : OVERVIEW_NO_HOLDER,
					      l.holder_id ? "ok" : "critical", json_object_get(entry, "waiting")));
	}
	view_services_deinit(&services);
	return sort_rows(rows);
}

/* ---- problems of the servers ---- */

bool overview_put_cause(const struct top *t, struct buf *out)
{
	const char *cause = json_string_value(json_object_get(t->explain, "diagnosis"));

	if (cause)
		top_put_sentence(t, cause, out);
	return cause != NULL;
}

bool overview_put_offline(const struct top *t, size_t most, struct buf *out)
{
	const json_t *missing = json_object_get(t->explain, "missing");
	size_t count = 0;

	/* The voters come first. The other members are no problem of the cluster. */
	while (count < json_array_size(missing) && roles_is_voting(json_array_get(missing, count)))
		count++;
	for (size_t i = 0; i < count; i++) {
		const json_t *m = json_array_get(missing, i);
		const char *since = json_string_value(json_object_get(m, "since"));
		size_t before = out->len;
		char age[32];

		(void)buf_put_str(out, i ? ", " : "offline: ");
		top_put_sentence(t, out_text(m, "peer_id"), out);
		if (since)
			(void)buf_printf(out, " for %s", top_age(t, since, age));
		if (out->len + sizeof(" and 99 more") > most && i) {
			buf_truncate(out, before);
			(void)buf_printf(out, " and %zu more", count - i);
			break;
		}
	}
	return count > 0;
}

bool overview_is_advice(const struct top *t, const json_t *remedy)
{
	return json_is_string(remedy) && !json_equal(remedy, json_object_get(t->explain, "outlook"));
}

const char *overview_find_advice(const struct top *t)
{
	const json_t *remedy;
	size_t i;

	json_array_foreach (json_object_get(t->explain, "remedies"), i, remedy)
		if (overview_is_advice(t, remedy))
			return json_string_value(remedy);
	return NULL;
}

const char *overview_describe_voters(const json_t *status, char to[OVERVIEW_VOTERS_SIZE])
{
	const json_t *voters = json_object_get(status, "voters"), *voter;
	bool is_agreed = strcmp(out_text(status, "phase"), "agreed") == 0;
	size_t i, online = 0;

	json_array_foreach (voters, i, voter)
		online += json_is_true(json_object_get(voter, "online"));
	(void)snprintf(to, OVERVIEW_VOTERS_SIZE, "%zu of %zu voters online, need %lld%s%s", online,
		json_array_size(voters), out_number(status, "quorum"), is_agreed ? "" : "; ",
		is_agreed ? "" : out_text(status, "phase_text"));
	return to;
}
