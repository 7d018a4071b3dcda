/* SPDX-License-Identifier: Apache-2.0 */
/* events and timeline: what happens, and what has happened. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/diag/timeline.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/p2pos/metadata.h"
#include "proto/rpc/events.h"

static void print_value(const json_t *v)
{
	char *text = json_is_string(v) ? NULL : json_dumps(v, JSON_COMPACT | JSON_ENCODE_ANY);
	struct buf safe = BUF_INIT;

	escape_text(&safe, bytes_str(text ? text : json_string_value(v)), false);
	fputs(buf_cstr(&safe), stdout);
	buf_deinit(&safe);
	free(text);
}

/* TIME  type  key=value …: the time and the type first, the rest as the daemon ordered it. */
static void print_event_as(json_t *e, const char *time_key, const char *type_key)
{
	const char *key;
	json_t *v;

	printf("%s  %s", out_text(e, time_key), out_text(e, type_key));
	json_object_foreach(e, key, v) {
		if (strcmp(key, time_key) == 0 || strcmp(key, type_key) == 0 || strcmp(key, "seq") == 0 ||
			strcmp(key, "subscription") == 0 || strcmp(key, "sentence") == 0 || json_is_null(v))
			continue;
		printf(" %s=", key);
		print_value(v);
	}
	putchar('\n');
}

static void print_event(struct cli *c, json_t *e)
{
	if (!c->tty || !json_is_string(json_object_get(e, "sentence"))) {
		print_event_as(e, "time", "type");
		return;
	}
	printf("%s  %s  ", out_text(e, "time"), out_text(e, "type"));
	print_value(json_object_get(e, "sentence"));
	putchar('\n');
}

/* Asks on a second connection, because the first one carries the events. */
static bool selects_member(const struct cli *c, const char *word, const char *id)
{
	struct cli query = *c;
	json_t *r = NULL;
	char reason[32];
	bool is_selected;

	query.client = NULL;
	(void)rpc_try(&query, "member.get", json_pack("{s:s}", "peer", word), 0, &r, reason);
	is_selected = r && strcmp(out_text(json_object_get(r, "member"), "peer_id"), id) == 0;
	json_decref(r);
	rpc_close(&query);
	return is_selected;
}

/* Only the daemon knows whether a short host name is unambiguous. */
static bool matches_value(const struct cli *c, const json_t *e, const char *key, const char *value)
{
	const char *name = event_name(e, key);

	if (event_has(e, key, value))
		return true;
	if (!name || !metadata_name_has_short_form(bytes_str(name), bytes_str(value)))
		return false;
	return selects_member(c, value, out_text(e, key));
}

/* Each KEY that the option names has one of the values named for it. */
static bool matches_all(struct cli *c, const json_t *e, const char *option)
{
	const char *pair, *other;

	for (int i = 0; (pair = cli_value_at(c, option, i)); i++) {
		size_t len = (size_t)(strchr(pair, '=') - pair);
		char *key = xstrndup(pair, len);
		bool has = false;

		for (int k = 0; !has && (other = cli_value_at(c, option, k)); k++)
			has = strncmp(other, pair, len + 1) == 0 && matches_value(c, e, key, other + len + 1);
		free(key);
		if (!has)
			return false;
	}
	return true;
}

static int check_pairs(struct cli *c, const char *option)
{
	const char *pair;

	for (int i = 0; (pair = cli_value_at(c, option, i)); i++)
		if (!strchr(pair, '=') || pair[0] == '=')
			return out_fail(c, CLI_USAGE, "use a pair such as type=state",
				"--%s: '%s' is not in the form KEY=VALUE", option,
				pair);
	return 0;
}

/* A filter on the type spares the daemon the events that nobody reads; log lines come only that
 * way. */
static json_t *subscription(struct cli *c)
{
	json_t *types = json_array();
	const char *pair;

	for (int i = 0; (pair = cli_value_at(c, "filter", i)); i++)
		if (strncmp(pair, "type=", 5) == 0)
			json_array_append_new(types, json_string(pair + 5));
	if (json_array_size(types))
		return json_pack("{s:o}", "types", types);
	json_decref(types);
	return NULL;
}

int cmd_events(struct cli *c)
{
	json_t *r, *e;
	bool ends = cli_given(c, "until"), over = false;
	int64_t until = c->timeout_ms ? cli_clock_ms() + c->timeout_ms : -1;
	long long seq = 0;
	int code = check_pairs(c, "filter");

	if (!code && (cli_given(c, "notify") || cli_given(c, "state") || cli_given(c, "on")))
		return events_notify(c);
	if (!code)
		code = check_pairs(c, "until");
	if (!code)
		code = rpc_call(c, "events.subscribe", subscription(c), 0, &r);
	if (code)
		return code;
	json_decref(r);
	while (!over) {
		code = rpc_next_event(c, until < 0 ? -1 : until - cli_clock_ms(), &e);
		if (code == CLI_TEMPFAIL)
			return out_fail_error(c, RPC_ERR_TIMEOUT, "allow more time: --timeout 1m", NULL,
				"timed out waiting for events");
		if (code)
			return code;
		if (out_number(e, "seq") > seq + 1)
			out_note(c, "warning: %lld events were dropped, because the output was not read in time",
				out_number(e, "seq") - seq - 1);
		seq = out_number(e, "seq");
		if (matches_all(c, e, "filter")) {
			over = !out_line(c, e, print_event) || (ends && matches_all(c, e, "until"));
		}
		json_decref(e);
	}
	return CLI_OK;
}

static void print_sentences(struct cli *c, const json_t *events)
{
	struct top names = {0};
	char reason[32];

	(void)rpc_try(c, "node.status", NULL, 0, &names.status, reason); /* without it, ids stand for the names */
	timeline_print_days(c, &names, events);
	top_deinit(&names);
}

static void print_timeline(struct cli *c, json_t *r)
{
	json_t *e;
	size_t i;

	if (c->tty)
		print_sentences(c, json_object_get(r, "events"));
	else
		json_array_foreach(json_object_get(r, "events"), i, e)
			print_event_as(e, "at", "kind");
	if (json_is_false(json_object_get(r, "complete")))
		out_note(c, "older events were omitted; see --limit");
}

static void add_time(json_t *params, const char *name, wall_t at)
{
	char text[RFC3339_SIZE];

	if (!wall_is_zero(at))
		json_object_set_new(params, name, json_string(rfc3339_text(at, text)));
}

int cmd_timeline(struct cli *c)
{
	const char *limit = cli_value(c, "limit"), *service = cli_value(c, "service");
	const bool is_merged = cli_given(c, "cluster") || c->argc > 0;
	wall_t since = WALL_ZERO, until = WALL_ZERO;
	json_t *params, *r = NULL;
	int code = cli_time(c, "since", &since);

	if (!code)
		code = cli_time(c, "until", &until);
	if (code)
		return code;
	if (cli_given(c, "until") && wall_cmp(since, until) > 0)
		return out_fail(c, CLI_USAGE, NULL, "--since is later than --until; a duration counts back from now");
	params = json_pack("{s:o}", "limit", limit ? jsontext_from_word(limit) : json_integer(TIMELINE_EVENTS_MAX));
	add_time(params, "since", since);
	add_time(params, "until", until);
	if (is_merged)
		code = timeline_search_cluster(c, params, &r);
	else if (timeline_has_filter(c))
		code = timeline_search_local(c, params, &r);
	else
		code = rpc_call(c, "timeline.get", params, 0, &r);
	if (code)
		return code;
	if (service && c->argc > 0)
		out_note(c, "a bundle has only the newest lease events and successful runs; for all, use --cluster");
	if (service && json_array_size(json_object_get(r, "events")) == 0)
		out_note(c, "found no event of a service, lease or job named '%s'", service);
	return out_result(c, r, CLI_OK, is_merged ? timeline_print : print_timeline);
}
