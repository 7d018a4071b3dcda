/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/incident.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/diagnose/problem.h"
#include "proto/diagnose/timeline_merge.h"
#include "proto/p2pos/json.h"

#define FLAPPING_LOSSES    3 /* a member is flapping after this many earlier losses within the next time */
#define FLAPPING_WINDOW_MS 600000
#define DID_NOT_LAST       (-1)
#define PROBLEM_SAME_MS    3600000 /* a voter that restarts begins to wait for a problem anew */
#define PEER_SUFFIX_LEN    12      /* of a peer id in a key, where the whole one would not fit */

static const struct incident_rule rules[] = {
	[INCIDENT_NONE] = {"none", 0, 0, false},
	[INCIDENT_FAILOVER] = {"failover", 3000, 0, false},
	[INCIDENT_JOB_FAILED] = {"job_failed", 3000, 0, false},
	[INCIDENT_JOB_UNKNOWN] = {"job_failed", 5000, 0, false},
	[INCIDENT_QUORUM_LOST] = {"quorum_lost", 5000, 15000, false},
	[INCIDENT_OUTAGE] = {"outage", 3000, 0, false},
	[INCIDENT_SERVICE_DOWN] = {"service_down", 2000, 0, true},
	[INCIDENT_SERVICE_UP] = {"service_up", 2000, 0, true},
	[INCIDENT_STANDBY_LOST] = {"standby_lost", 2000, 60000, true},
	[INCIDENT_MEMBER_LOST] = {"member_lost", 2000, 60000, true},
	[INCIDENT_MEMBER_BACK] = {"member_back", 2000, 60000, true},
	[INCIDENT_QUORUM_BACK] = {"quorum_back", 5000, 15000, false},
	[INCIDENT_PROBLEM] = {"problem", 2000, PROBLEM_SAME_MS, true},
	[INCIDENT_PROBLEM_ENDED] = {"problem_ended", 2000, PROBLEM_SAME_MS, true},
};

const struct incident_rule *incident_get_rule(enum incident_kind kind)
{
	return &rules[kind];
}

/* ---- events ---- */

static const char *get_text(const json_t *o, const char *key)
{
	const char *value = json_string_value(json_object_get(o, key));

	return value ? value : "-";
}

static bool has_text(const json_t *o, const char *key, const char *text)
{
	return strcmp(get_text(o, key), text) == 0;
}

static long long get_number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

static int64_t get_time_ms(const json_t *e)
{
	wall_t at = WALL_ZERO;

	(void)message_time(e, "at", &at);
	return wall_to_ms(at);
}

static bool is_unplanned_loss(const json_t *e)
{
	if (!has_text(e, "what", "down"))
		return false;
	return !has_text(e, "reason", "drained") && !has_text(e, "reason", "removed");
}

static enum incident_kind classify(const json_t *e)
{
	if (has_text(e, "from", "healthy") && has_text(e, "to", "degraded"))
		return INCIDENT_QUORUM_LOST;
	if (has_text(e, "outcome", "unknown"))
		return INCIDENT_JOB_UNKNOWN;
	if (has_text(e, "outcome", "failed"))
		return INCIDENT_JOB_FAILED;
	if (has_text(e, "what", "service_moved"))
		return INCIDENT_FAILOVER;
	/* A plain lease that is released in turn, like a lock, has not failed over. */
	if (has_text(e, "what", "lease_moved") && has_text(e, "cause", "expired"))
		return INCIDENT_FAILOVER;
	if (has_text(e, "what", "service_down"))
		return INCIDENT_SERVICE_DOWN;
	if (has_text(e, "what", "service_up"))
		return INCIDENT_SERVICE_UP;
	if (has_text(e, "what", "service_no_standby"))
		return INCIDENT_STANDBY_LOST;
	if (has_text(e, "what", "problem"))
		return INCIDENT_PROBLEM;
	if (has_text(e, "what", "problem_ended"))
		return INCIDENT_PROBLEM_ENDED;
	if (has_text(e, "what", "started") && json_object_get(e, "down_ms"))
		return INCIDENT_OUTAGE;
	if (has_text(e, "to", "healthy"))
		return INCIDENT_QUORUM_BACK;
	if (has_text(e, "what", "up"))
		return INCIDENT_MEMBER_BACK;
	return is_unplanned_loss(e) ? INCIDENT_MEMBER_LOST : INCIDENT_NONE;
}

/* ---- conditions that must last ---- */

/* Each returns the time that is still missing, 0 if the condition has lasted, or DID_NOT_LAST. */

static int64_t measure_missing_ms(int64_t since_ms, int64_t until_ms, int64_t needed_ms)
{
	int64_t lasted_ms = until_ms > since_ms ? until_ms - since_ms : 0;

	return lasted_ms < needed_ms ? needed_ms - lasted_ms : 0;
}

static bool is_voter(const struct incident_source *s, const char *peer)
{
	return !s->voters || json_object_get(s->voters, peer);
}

/* The member's own event has the same time, and follows that of the state. */
static bool is_drain_of_pair(const struct incident_source *s, size_t index)
{
	const json_t *loss = json_array_get(s->events, index), *next = json_array_get(s->events, index + 1);

	return get_number(loss, "members") == 2 && has_text(next, "what", "down") &&
	       has_text(next, "reason", "drained");
}

/* New members count towards the quorum before they have connected. A non-voting member may just have woken up, and a
 * tiebreaker needs a moment to take over. */
static int64_t confirm_quorum_loss(const struct incident_source *s, size_t index)
{
	const json_t *loss = json_array_get(s->events, index);

	if (is_drain_of_pair(s, index) && !s->needs_quorum)
		return DID_NOT_LAST;
	if (!is_drain_of_pair(s, index) && !has_text(loss, "reason", "membership_changed") && is_voter(s, s->self))
		return 0;
	for (size_t i = index + 1; i < json_array_size(s->events); i++) {
		const json_t *e = json_array_get(s->events, i);

		if (has_text(e, "to", "healthy") && is_drain_of_pair(s, index))
			return DID_NOT_LAST; /* needs_quorum is about a later loss */
		if (has_text(e, "to", "healthy"))
			return get_time_ms(e) - get_time_ms(loss) < INCIDENT_JOINING_MS ? DID_NOT_LAST : 0;
	}
	return measure_missing_ms(get_time_ms(loss), wall_to_ms(s->now), INCIDENT_JOINING_MS);
}

static bool had_quorum(const struct incident_source *s, size_t index)
{
	for (size_t i = index; i-- > 0;)
		if (has_text(json_array_get(s->events, i), "kind", "state"))
			return has_text(json_array_get(s->events, i), "to", "healthy");
	for (size_t i = index + 1; i < json_array_size(s->events); i++)
		if (has_text(json_array_get(s->events, i), "kind", "state"))
			return !has_text(json_array_get(s->events, i), "from", "degraded");
	return s->has_quorum;
}

static bool is_flapping(const struct incident_source *s, size_t index)
{
	const json_t *loss = json_array_get(s->events, index);
	int64_t since_ms = get_time_ms(loss) - FLAPPING_WINDOW_MS;
	size_t losses = 0;

	for (size_t i = index; i-- > 0 && losses < FLAPPING_LOSSES;) {
		const json_t *e = json_array_get(s->events, i);

		if (!is_unplanned_loss(e) || !has_text(e, "peer_id", get_text(loss, "peer_id")))
			continue;
		if (get_time_ms(e) < since_ms)
			break;
		losses++;
	}
	return losses == FLAPPING_LOSSES;
}

static bool ends_absence(const json_t *e, const char *member)
{
	if (!has_text(e, "peer_id", member))
		return false;
	return has_text(e, "what", "up") || has_text(e, "what", "drained");
}

/* Only time with quorum counts. A node that is cut off loses every member, and reports the lost quorum instead. */
static int64_t confirm_member_loss(const struct incident_source *s, size_t index)
{
	const json_t *loss = json_array_get(s->events, index);
	int64_t needed_ms = is_flapping(s, index) ? INCIDENT_FLAPPING_MS : INCIDENT_OFFLINE_MS;
	int64_t since_ms = get_time_ms(loss);
	bool has_quorum = had_quorum(s, index);

	if (!is_voter(s, get_text(loss, "peer_id"))) /* it may sleep */
		return DID_NOT_LAST;
	for (size_t i = index + 1; i < json_array_size(s->events); i++) {
		const json_t *e = json_array_get(s->events, i);
		int64_t running_until_ms = get_time_ms(e) - get_number(e, "down_ms");

		if (has_quorum && running_until_ms - since_ms >= needed_ms)
			return 0;
		if (ends_absence(e, get_text(loss, "peer_id")))
			return DID_NOT_LAST;
		if (has_text(e, "what", "stopped") || has_text(e, "what", "started"))
			has_quorum = false;
		if (!has_text(e, "kind", "state"))
			continue;
		if (!has_quorum)
			since_ms = get_time_ms(e);
		has_quorum = has_text(e, "to", "healthy");
	}
	return has_quorum ? measure_missing_ms(since_ms, wall_to_ms(s->now), needed_ms) : needed_ms;
}

/* Does the event end a loss that has lasted? That must lie after the previous return. */
static bool ends_loss(const struct incident_source *s, size_t index, enum incident_kind kind)
{
	const char *member = get_text(json_array_get(s->events, index), "peer_id");

	for (size_t i = index; i-- > 0;) {
		const json_t *e = json_array_get(s->events, i);
		enum incident_kind earlier;

		if (kind == INCIDENT_MEMBER_BACK && !has_text(e, "peer_id", member))
			continue;
		earlier = classify(e);
		if (earlier == kind)
			return false;
		if (kind == INCIDENT_QUORUM_BACK && earlier == INCIDENT_QUORUM_LOST)
			return confirm_quorum_loss(s, i) == 0;
		if (kind == INCIDENT_MEMBER_BACK && earlier == INCIDENT_MEMBER_LOST && confirm_member_loss(s, i) == 0)
			return true;
	}
	return false;
}

/* ---- incidents ---- */

bool incident_names_member(enum incident_kind kind)
{
	return kind == INCIDENT_MEMBER_LOST || kind == INCIDENT_MEMBER_BACK;
}

static const char *get_subject(const struct incident *x)
{
	return get_text(x->event, incident_names_member(x->kind) ? "peer_id" : "subject");
}

/* The kind that begins the condition, or INCIDENT_NONE for an incident without an end. */
static enum incident_kind find_beginning(enum incident_kind kind)
{
	if (kind == INCIDENT_SERVICE_DOWN || kind == INCIDENT_SERVICE_UP)
		return INCIDENT_SERVICE_DOWN;
	if (kind == INCIDENT_QUORUM_LOST || kind == INCIDENT_QUORUM_BACK)
		return INCIDENT_QUORUM_LOST;
	if (kind == INCIDENT_PROBLEM || kind == INCIDENT_PROBLEM_ENDED)
		return INCIDENT_PROBLEM;
	return incident_names_member(kind) ? INCIDENT_MEMBER_LOST : INCIDENT_NONE;
}

static bool are_different_problems(const struct incident *a, const struct incident *b)
{
	return find_beginning(a->kind) == INCIDENT_PROBLEM && !has_text(a->event, "cause", get_text(b->event, "cause"));
}

bool incident_is_alike(const struct incident *a, const struct incident *b)
{
	return a->kind == b->kind && !are_different_problems(a, b);
}

/* The full disks of two servers are two incidents, but a broken standby that both see is one. */
static void identify_problem(struct incident *x)
{
	const char *code = get_text(x->event, "cause");
	const char *peer = problem_get(problem_parse(code))->is_local ? get_text(x->event, "peer_id") : "-";

	if (strlen(peer) > PEER_SUFFIX_LEN)
		peer += strlen(peer) - PEER_SUFFIX_LEN;
	(void)snprintf(x->key, sizeof(x->key), "%s %s %s %s", rules[x->kind].name, code, peer, get_subject(x));
	(void)snprintf(x->id, sizeof(x->id), "%s %s %s %s", get_text(x->event, "at"), rules[x->kind].name, code,
		get_subject(x));
}

bool incident_has_same_topic(const struct incident *a, const struct incident *b)
{
	if (find_beginning(a->kind) == INCIDENT_NONE || are_different_problems(a, b))
		return false;
	return find_beginning(a->kind) == find_beginning(b->kind) && strcmp(get_subject(a), get_subject(b)) == 0;
}

bool incident_read(const struct incident_source *s, size_t index, struct incident *ret)
{
	json_t *e = json_array_get(s->events, index);
	struct incident x = {.kind = classify(e), .event = e};
	const char *subject = get_subject(&x);
	bool is_return = x.kind == INCIDENT_MEMBER_BACK || x.kind == INCIDENT_QUORUM_BACK;

	if (x.kind == INCIDENT_NONE || message_time(e, "at", &x.at))
		return false;
	if (wall_cmp(x.at, s->since) < 0)
		return false;
	if (is_return && wall_cmp(x.at, s->returns_since) < 0)
		return false;
	if (is_return && !ends_loss(s, index, x.kind))
		return false;
	if (x.kind == INCIDENT_QUORUM_LOST)
		x.confirm_in_ms = confirm_quorum_loss(s, index);
	if (x.kind == INCIDENT_MEMBER_LOST)
		x.confirm_in_ms = confirm_member_loss(s, index);
	if (x.confirm_in_ms == DID_NOT_LAST)
		return false;
	if (x.kind == INCIDENT_FAILOVER || x.kind == INCIDENT_JOB_FAILED)
		x.is_own = has_text(e, "peer_id", s->self);
	(void)snprintf(x.id, sizeof(x.id), "%s %s %s", get_text(e, "at"), rules[x.kind].name, subject);
	if (x.kind != INCIDENT_OUTAGE)
		(void)snprintf(x.key, sizeof(x.key), "%s %s %lld", rules[x.kind].name, subject, get_number(e, "token"));
	if (find_beginning(x.kind) == INCIDENT_PROBLEM)
		identify_problem(&x);
	*ret = x;
	return true;
}

bool incident_predates_claims(const struct incident *x)
{
	switch (x->kind) {
	case INCIDENT_FAILOVER:
	case INCIDENT_JOB_FAILED: return x->is_own;
	case INCIDENT_JOB_UNKNOWN:
	case INCIDENT_QUORUM_LOST:
	case INCIDENT_OUTAGE: return true;
	case INCIDENT_NONE:
	case INCIDENT_SERVICE_DOWN:
	case INCIDENT_SERVICE_UP:
	case INCIDENT_STANDBY_LOST:
	case INCIDENT_MEMBER_BACK:
	case INCIDENT_QUORUM_BACK:
	case INCIDENT_PROBLEM:
	case INCIDENT_PROBLEM_ENDED:
	case INCIDENT_MEMBER_LOST: return false;
	}
	return false;
}

/* ---- total outages ---- */

/* Returns the starts of all nodes in order. The times are not corrected, so that all nodes find the same first one. */
static struct timeline_event *merge_starts(const json_t *nodes, size_t *ret_count)
{
	struct timeline_node *sources = xcalloc(json_array_size(nodes) + 1, sizeof(*sources));
	struct timeline_event *starts = NULL;
	size_t i, k, count = 0, reporting = 0;
	const json_t *node, *e;

	json_array_foreach (nodes, i, node) {
		reporting += !json_is_string(json_object_get(node, "error"));
		json_array_foreach (json_object_get(node, "events"), k, e)
			if (has_text(e, "what", "started")) {
				starts = xrealloc(starts, (count + 1) * sizeof(*starts));
				starts[count] = (struct timeline_event){.node = i, .item = e};
				count += history_event_read(e, &starts[count].e) == 0;
			}
	}
	if (count > 0) {
		timeline_merge(sources, json_array_size(nodes), starts, count);
		timeline_find_outages(starts, count, json_array_size(nodes), reporting);
	}
	free(sources);
	*ret_count = count;
	return starts;
}

/* Returns the start that ended a total outage while this node was down before `own`, or NULL. */
static const struct timeline_event *find_first_start(
	const struct timeline_event *starts, size_t count, const json_t *own)
{
	const struct timeline_event *first = NULL;

	for (size_t i = 0; i < count; i++) {
		if (starts[i].outage_nodes)
			first = &starts[i];
		if (!has_text(starts[i].item, "peer_id", get_text(own, "peer_id")))
			continue;
		if (get_number(starts[i].item, "seq") == get_number(own, "seq"))
			return first;
		first = NULL; /* that outage belongs to an earlier start of this node */
	}
	return NULL;
}

static bool is_degraded(const json_t *nodes, const char *self)
{
	const json_t *node;
	size_t i;

	json_array_foreach (nodes, i, node)
		if (has_text(node, "peer_id", self))
			return has_text(node, "state", "degraded");
	return true;
}

enum incident_outage incident_resolve_outage(
	struct incident *x, const char *self, const json_t *nodes, json_t **ret_start)
{
	size_t count;
	struct timeline_event *starts = merge_starts(nodes, &count);
	const struct timeline_event *first = find_first_start(starts, count, x->event);
	enum incident_outage result = is_degraded(nodes, self) ? INCIDENT_OUTAGE_UNDECIDED : INCIDENT_OUTAGE_LOCAL;

	if (first) {
		(void)snprintf(x->key, sizeof(x->key), "outage %s %lld", get_text(first->item, "peer_id"),
			get_number(first->item, "seq"));
		*ret_start = json_deep_copy(first->item);
		json_object_set_new(*ret_start, "outage", timeline_encode_outage(first));
		result = INCIDENT_OUTAGE_TOTAL;
	}
	free(starts);
	return result;
}
