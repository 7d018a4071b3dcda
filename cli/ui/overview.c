/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/overview.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/diagnose/verdict.h"

#define STANDBYS_NAMED_MAX 2 /* further ones are counted */

static bool has_text(const json_t *o, const char *key, const char *text)
{
	return strcmp(out_text(o, key), text) == 0;
}

json_t *overview_get_verdict(const struct top *t)
{
	json_t *verdict = json_object_get(t->status, "verdict");

	return verdict ? json_incref(verdict) : verdict_decide(t->status, json_object_get(t->services, "services"));
}

const char *overview_get_label(const json_t *verdict)
{
	if (has_text(verdict, "code", "unconfigured"))
		return "unconfigured";
	if (has_text(verdict, "level", "ok"))
		return "healthy";
	return has_text(verdict, "level", "warning") ? "at risk" : "critical";
}

/* ---- services and leases ---- */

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

static json_t *make_row(const struct top *t, const json_t *o, const char *key, const char *state, const char *level,
	const json_t *standbys)
{
	char age[32];

	return json_pack("{s:s, s:s, s:o, s:o, s:s, s:s, s:o}", "name", out_text(o, key), "state", state, "holder",
		name_peers(t, json_object_get(o, "holder")), "standbys", name_standbys(t, standbys), "since",
		top_age(t, json_string_value(json_object_get(o, "since")), age), "level", level, "reason",
		strcmp(level, "ok") == 0 ? json_null() : name_peers(t, json_object_get(o, "reason")));
}

static const char *describe_state(const json_t *service)
{
	if (has_text(service, "state", "no_holder"))
		return has_text(service, "level", "warning") ? "unknown" : OVERVIEW_NO_HOLDER;
	if (has_text(service, "state", "stopped"))
		return "stopped";
	if (has_text(service, "state", "failing"))
		return "FAILING";
	if (json_is_true(json_object_get(service, "without_quorum")))
		return "running without quorum";
	return json_is_true(json_object_get(service, "paused")) ? "paused" : out_text(service, "state");
}

json_t *overview_list_services(const struct top *t)
{
	json_t *rows = json_array();
	const json_t *s, *x;
	size_t i, k;

	json_array_foreach(json_object_get(t->services, "services"), i, s) {
		json_t *standbys = json_array();

		json_array_foreach(json_object_get(s, "candidates"), k, x)
			if (has_text(x, "state", "standby") && json_is_true(json_object_get(x, "online")))
				json_array_append(standbys, json_object_get(x, "peer_id"));
		json_array_append_new(rows, make_row(t, s, "service", describe_state(s), out_text(s, "level"), standbys));
		json_decref(standbys);
	}
	return sort_rows(rows);
}

static bool is_listed(const json_t *list, const char *key, const char *name)
{
	const json_t *x;
	size_t i;

	json_array_foreach(list, i, x)
		if (has_text(x, key, name))
			return true;
	return false;
}

json_t *overview_list_leases(const struct top *t)
{
	const json_t *services = json_object_get(t->services, "services"), *l;
	json_t *rows = json_array();
	size_t i;

	json_array_foreach(json_object_get(t->leases, "leases"), i, l) {
		bool is_held = json_is_string(json_object_get(l, "holder"));

		if (!is_listed(services, "service", out_text(l, "lease")))
			json_array_append_new(rows, make_row(t, l, "lease", is_held ? "held" : OVERVIEW_NO_HOLDER,
							    is_held ? "ok" : "critical", json_object_get(l, "waiting")));
	}
	return sort_rows(rows);
}

/* ---- problems of the servers ---- */

bool overview_put_cause(const struct top *t, struct buf *out)
{
	const char *state = out_text(t->explain, "state"), *reason = out_text(t->explain, "reason");
	size_t len = strlen(state);
	char *cause;

	if (!json_is_string(json_object_get(t->explain, "finding")) && strcmp(state, "unconfigured") != 0)
		return false;
	/* The line reads "degraded: CAUSE; 1 of 3 members are online, ...". */
	cause = xstrdup(strncmp(reason, state, len) == 0 && strncmp(reason + len, ": ", 2) == 0 ? reason + len + 2 : reason);
	for (size_t i = strlen(cause); i-- > 2;)
		if (cause[i - 2] == ';' && cause[i - 1] == ' ' && cause[i] >= '0' && cause[i] <= '9') {
			cause[i - 2] = '\0';
			break;
		}
	top_put_sentence(t, cause, out);
	free(cause);
	return true;
}

bool overview_put_offline(const struct top *t, size_t most, struct buf *out)
{
	const json_t *missing = json_object_get(t->explain, "missing"), *m;
	size_t i;

	json_array_foreach(missing, i, m) {
		const char *since = json_string_value(json_object_get(m, "since"));
		size_t before = out->len;
		char age[32];

		(void)buf_put_str(out, i ? ", " : "offline: ");
		top_put_sentence(t, out_text(m, "peer_id"), out);
		if (since)
			(void)buf_printf(out, " for %s", top_age(t, since, age));
		if (out->len + sizeof(" and 99 more") > most && i) {
			buf_truncate(out, before);
			(void)buf_printf(out, " and %zu more", json_array_size(missing) - i);
			break;
		}
	}
	return json_array_size(missing) > 0;
}

bool overview_is_advice(const char *remedy)
{
	/* The last one is the wording of earlier releases. */
	static const char *const counts[] = {"the cluster tolerates", "the node becomes healthy", "it stays healthy"};

	for (size_t i = 0; remedy && i < sizeof(counts) / sizeof(counts[0]); i++)
		if (strncmp(remedy, counts[i], strlen(counts[i])) == 0)
			return false;
	return remedy != NULL;
}

const char *overview_describe_voters(const struct cli *c, const json_t *status, char to[OVERVIEW_VOTERS_SIZE])
{
	const json_t *voters = json_object_get(status, "voters"), *voter;
	bool is_agreed = strcmp(out_text(status, "phase"), "agreed") == 0;
	bool has_old_node = json_is_string(json_object_get(status, "old_node"));
	char peer[OUT_WHO_SIZE];
	size_t i, online = 0;

	json_array_foreach (voters, i, voter)
		online += json_is_true(json_object_get(voter, "online"));
	(void)snprintf(to, OVERVIEW_VOTERS_SIZE, "%zu of %zu voters online, need %lld%s%s%s%s", online,
		json_array_size(voters), out_number(status, "quorum"), is_agreed ? "" : "; ",
		is_agreed ? "" : out_text(status, "phase_text"), has_old_node ? "; not upgraded yet: " : "",
		has_old_node ? out_who(c, status, "old_node", peer) : "");
	return to;
}
