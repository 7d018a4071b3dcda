/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/diag/timeline.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/diagnose/timeline_merge.h"
#include "proto/p2pos/json.h"

#define RESPONSE_TIMEOUT_MS 12000 /* the daemon's own timeout is 8 s */

/* ---- parsing ---- */

static int64_t read_us(const json_t *node, const char *key)
{
	double ms = json_number_value(json_object_get(node, key));

	return fabs(ms) < 1e15 ? (int64_t)(ms * 1000) : 0;
}

static struct timeline_node parse_node(const json_t *node)
{
	struct timeline_node n = {.is_compared = json_is_number(json_object_get(node, "clock_ahead_ms")),
		.ahead_us = read_us(node, "clock_ahead_ms"),
		.within_us = read_us(node, "clock_within_ms")};

	(void)message_peer(node, "peer_id", &n.id); /* a node without an id matches no event's subject */
	return n;
}

static size_t count_events(const json_t *nodes)
{
	const json_t *n;
	size_t i, count = 0;

	json_array_foreach(nodes, i, n)
		count += json_array_size(json_object_get(n, "events"));
	return count;
}

/* Returns all events in chronological order. The caller owns the array. */
static struct timeline_event *merge_events(const json_t *nodes, size_t *ret_count)
{
	struct timeline_node *sources = xcalloc(json_array_size(nodes), sizeof(*sources));
	struct timeline_event *events = xcalloc(count_events(nodes), sizeof(*events));
	const json_t *n, *e;
	size_t i, k, count = 0, reporting = 0;

	json_array_foreach(nodes, i, n) {
		sources[i] = parse_node(n);
		reporting += !json_is_string(json_object_get(n, "error"));
		json_array_foreach(json_object_get(n, "events"), k, e) {
			events[count] = (struct timeline_event){.node = i, .item = e};
			count += history_event_read(e, &events[count].e) == 0;
		}
	}
	timeline_merge(sources, json_array_size(nodes), events, count);
	timeline_find_outages(events, count, json_array_size(nodes), reporting);
	free(sources);
	*ret_count = count;
	return events;
}

/* ---- serialization ---- */

static json_t *serialize_time(wall_t t)
{
	char text[RFC3339_SIZE];

	t.nsec -= t.nsec % NS_PER_MS;
	return json_string(rfc3339_text(t, text));
}

static json_t *serialize_node(const json_t *node)
{
	return json_pack("{s:O?, s:O?}", "peer_id", json_object_get(node, "peer_id"), "name", json_object_get(node, "name"));
}

/* The corrected time replaces `at`. The time on the recording node's own clock becomes `clock_at`. */
static json_t *serialize_event(const struct timeline_event *e, const json_t *nodes)
{
	json_t *o = json_pack(
		"{s:o, s:o}", "at", serialize_time(e->at), "node", serialize_node(json_array_get(nodes, e->node)));
	json_t *item = json_copy((json_t *)(uintptr_t)e->item), *clock = json_incref(json_object_get(item, "at"));

	json_object_del(item, "at");
	json_object_update(o, item);
	json_object_set_new(o, "clock_at", clock);
	json_object_set_new(o, "within_ms", json_real((double)e->within_us / 1000.0));
	json_object_set_new(o, "unsure", json_boolean(e->is_unsure));
	if (e->outage_nodes)
		json_object_set_new(o, "outage", timeline_encode_outage(e));
	json_decref(item);
	return o;
}

/* Returns the newest `limit` events between `since` and `until`. */
static json_t *select_events(struct timeline_event *events, size_t count, const json_t *nodes, const json_t *params,
	bool *ret_all)
{
	const size_t limit = (size_t)json_integer_value(json_object_get(params, "limit"));
	json_t *list = json_array();
	wall_t since, until;
	size_t first = 0;

	(void)message_time(params, "since", &since); /* built by this program, so it is valid */
	(void)message_time(params, "until", &until);
	while (count > 0 && !wall_is_zero(until) && wall_cmp(events[count - 1].at, until) > 0)
		count--;
	while (first < count && wall_cmp(events[first].at, since) < 0)
		first++;
	*ret_all = count - first <= limit;
	if (!*ret_all)
		first = count - limit;
	timeline_find_repeats(events + first, count - first);
	for (size_t i = first; i < count; i++) {
		json_t *e = serialize_event(&events[i], nodes);

		json_object_set_new(e, "same_as",
			events[i].first == i - first ? json_null() : json_integer((json_int_t)events[i].first));
		json_array_append_new(list, e);
	}
	return list;
}

/* Removes names that several nodes share, as after cloning an image, because they identify no node. */
static void drop_shared_names(json_t *nodes)
{
	json_t *seen = json_object(), *n;
	const char *name;
	size_t i;

	json_array_foreach(nodes, i, n)
		if ((name = json_string_value(json_object_get(n, "name"))))
			json_object_set_new(seen, name, json_boolean(json_object_get(seen, name) != NULL));
	json_array_foreach(nodes, i, n)
		if ((name = json_string_value(json_object_get(n, "name"))) && json_is_true(json_object_get(seen, name)))
			json_object_set_new(n, "name", json_null());
	json_decref(seen);
}

static json_t *build_result(json_t *nodes, const json_t *params, const struct history_filter *filter)
{
	size_t count, kept = 0, i;
	struct timeline_event *events = merge_events(nodes, &count);
	bool complete;
	json_t *list, *n;

	drop_shared_names(nodes);
	for (i = 0; i < count; i++)
		if (timeline_passes(filter, events[i].item, json_array_get(nodes, events[i].node)))
			events[kept++] = events[i];
	list = select_events(events, kept, nodes, params, &complete);
	json_array_foreach(nodes, i, n) {
		if (!json_is_string(json_object_get(n, "error")) && json_is_false(json_object_get(n, "complete")))
			complete = false;
		json_object_del(n, "events");
		json_object_del(n, "complete");
	}
	free(events);
	return json_pack("{s:o, s:b, s:O}", "events", list, "complete", complete ? 1 : 0, "nodes", nodes);
}

static int check_limit(struct cli *c, const json_t *params)
{
	if (out_number(params, "limit") >= 1 && out_number(params, "limit") <= TIMELINE_EVENTS_MAX)
		return 0;
	return out_fail(
		c, CLI_USAGE, "use a number such as 100", "--limit must be between 1 and %d", TIMELINE_EVENTS_MAX);
}

/* Sends the query with the filter. The members give the names for --peer their meaning. */
static int query_node(struct cli *c, const char *method, json_t *params, struct history_filter *filter, json_t **ret)
{
	json_t *status = NULL;
	int code = cli_given(c, "peer") ? rpc_call(c, "node.status", NULL, 0, &status) : 0;

	if (!code)
		code = timeline_parse_filter(c, json_object_get(status, "members"), filter);
	json_decref(status);
	if (code)
		return code;
	json_t *query = json_pack(
		"{s:s*, s:s*}", "peer", filter->peer[0] ? filter->peer : NULL, "service", cli_value(c, "service"));

	/* The members also send events that the filter rejects: the context of the merge, or all if they are older. */
	if (json_object_size(query) > 0 && cli_given(c, "cluster"))
		json_object_set_new(query, "limit", json_integer(TIMELINE_EVENTS_MAX));
	json_object_update_missing(query, params);
	return rpc_call(c, method, query, RESPONSE_TIMEOUT_MS, ret);
}

int timeline_search_cluster(struct cli *c, json_t *take_params, json_t **ret)
{
	json_t *answer = NULL, *nodes = NULL;
	struct history_filter filter;
	int code = check_limit(c, take_params);

	if (!code && c->argc > 0) {
		code = timeline_read_bundles(c, &nodes);
		code = code ? code : timeline_parse_filter(c, nodes, &filter);
	} else if (!code) {
		code = query_node(c, "status.nodes", take_params, &filter, &answer);
		nodes = json_incref(json_object_get(answer, "nodes"));
	}
	if (!code)
		*ret = build_result(nodes, take_params, &filter);
	json_decref(nodes);
	json_decref(answer);
	json_decref(take_params);
	return code;
}

int timeline_search_local(struct cli *c, json_t *take_params, json_t **ret)
{
	struct history_filter filter;
	int code = check_limit(c, take_params);

	if (!code)
		code = query_node(c, "timeline.get", take_params, &filter, ret);
	json_decref(take_params);
	return code;
}
