/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/incident.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/diagnose/timeline_merge.h"
#include "proto/p2pos/json.h"

static bool has_text(const json_t *o, const char *key, const char *text)
{
	const char *value = json_string_value(json_object_get(o, key));

	return value && strcmp(value, text) == 0;
}

static bool has_same(const json_t *a, const json_t *b, const char *key)
{
	return json_equal(json_object_get(a, key), json_object_get(b, key));
}

enum incident_kind incident_classify(const json_t *e, const char *self)
{
	if (has_text(e, "from", "healthy") && has_text(e, "to", "degraded"))
		return INCIDENT_QUORUM_LOST;
	if (has_text(e, "outcome", "unknown"))
		return INCIDENT_JOB_UNKNOWN;
	if (!has_text(e, "peer_id", self))
		return INCIDENT_NONE;
	/* A plain lease that is released in turn, like a lock, has not failed over. */
	if (has_text(e, "what", "service_moved") ||
		(has_text(e, "what", "lease_moved") && has_text(e, "cause", "expired")))
		return INCIDENT_FAILOVER;
	if (has_text(e, "outcome", "failed"))
		return INCIDENT_JOB_FAILED;
	return json_object_get(e, "down_ms") ? INCIDENT_OUTAGE : INCIDENT_NONE;
}

const char *incident_kind_name(enum incident_kind kind)
{
	static const char *const names[] = {[INCIDENT_NONE] = "none",
		[INCIDENT_FAILOVER] = "failover",
		[INCIDENT_JOB_FAILED] = "job_failed",
		[INCIDENT_JOB_UNKNOWN] = "job_failed",
		[INCIDENT_QUORUM_LOST] = "quorum_lost",
		[INCIDENT_OUTAGE] = "outage"};

	return names[kind];
}

bool incident_is_shared(enum incident_kind kind)
{
	return kind == INCIDENT_JOB_UNKNOWN || kind == INCIDENT_QUORUM_LOST || kind == INCIDENT_OUTAGE;
}

static bool has_recorded(const json_t *node, const json_t *event, enum incident_kind kind)
{
	double ahead_ms = json_number_value(json_object_get(node, "clock_ahead_ms"));
	wall_t ours, theirs;
	const json_t *e;
	size_t i;

	json_array_foreach (json_object_get(node, "events"), i, e) {
		if (incident_classify(e, "") != kind || message_time(event, "at", &ours) ||
			message_time(e, "at", &theirs))
			continue;
		if (kind == INCIDENT_JOB_UNKNOWN
				? has_same(e, event, "subject") && has_same(e, event, "token")
				: fabs((double)wall_diff_ms(theirs, ours) - ahead_ms) <= INCIDENT_SAME_MS)
			return true;
	}
	return false;
}

/* The first node to start reports an outage. The times are not corrected, so that all nodes find the same one. */
static enum incident_duty elect_for_outage(json_t *start, const char *self, const json_t *nodes)
{
	struct timeline_node *sources = xcalloc(json_array_size(nodes) + 1, sizeof(*sources));
	struct timeline_event *events = NULL;
	enum incident_duty duty = INCIDENT_UNDECIDED;
	size_t i, k, count = 0, reporting = 0;
	const json_t *node, *e;

	json_array_foreach (nodes, i, node) {
		reporting += !json_is_string(json_object_get(node, "error"));
		if (has_text(node, "peer_id", self) && !has_text(node, "state", "degraded"))
			duty = INCIDENT_SKIP;
		json_array_foreach (json_object_get(node, "events"), k, e)
			if (has_text(e, "what", "started")) {
				events = xrealloc(events, (count + 1) * sizeof(*events));
				events[count] = (struct timeline_event){.node = i, .item = e};
				count += history_event_read(e, &events[count].e) == 0;
			}
	}
	if (count > 0) {
		timeline_merge(sources, json_array_size(nodes), events, count);
		timeline_find_outages(events, count, json_array_size(nodes), reporting);
	}
	for (i = 0; i < count; i++)
		if (events[i].outage_nodes && has_same(events[i].item, start, "peer_id") &&
			has_same(events[i].item, start, "seq")) {
			json_object_set_new(start, "outage", timeline_encode_outage(&events[i]));
			duty = INCIDENT_SEND;
		}
	free(events);
	free(sources);
	return duty;
}

enum incident_duty incident_elect(json_t *event, const char *self, const json_t *nodes)
{
	enum incident_kind kind = incident_classify(event, self);
	const json_t *node;
	size_t i;

	if (kind == INCIDENT_OUTAGE)
		return elect_for_outage(event, self, nodes);
	json_array_foreach (nodes, i, node) {
		const char *id = json_string_value(json_object_get(node, "peer_id"));

		if (id && strcmp(id, self) < 0 && has_recorded(node, event, kind))
			return INCIDENT_SKIP;
	}
	return INCIDENT_SEND;
}
