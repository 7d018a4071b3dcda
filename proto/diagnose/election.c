/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/election.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/multi/peer_id.h"

#define FRESH_MS   2000 /* no other node sends a failover or a failed job this early */
#define RESOLVE_MS 5000 /* for the other nodes to start after a power cut */

enum phase {
	PHASE_NEW,       /* not claimed: not confirmed yet, or behind an earlier incident of its topic */
	PHASE_RESOLVING, /* a start after a crash: the other timelines show whether it ends a total outage */
	PHASE_WAITING,   /* claimed */
	PHASE_SENDING,   /* elected */
	PHASE_BACKOFF,   /* the hook has failed; not claimed, so that another node takes over */
	PHASE_SENT,      /* by this node */
	PHASE_SKIPPED,   /* another node has sent it, or there is nothing to send */
};

struct entry {
	struct incident incident; /* owns a reference to its event */
	enum phase phase;
	mono_t due;        /* of the next step in this phase, or MONO_NEVER */
	mono_t claimed_at; /* when it entered PHASE_WAITING */
	int64_t retry_ms;
};

struct election {
	char self[PEER_ID_TEXT_SIZE];
	json_t *stored; /* {ID: KEY if this node has sent it, otherwise true}; NULL after the first update */
	wall_t claims_since;
	struct entry *entries; /* oldest first; at most one for each event of the timeline */
	size_t count;
};

struct election *election_new(const json_t *done, wall_t claims_since)
{
	struct election *e = xcalloc(1, sizeof(*e));

	e->stored = json_deep_copy(done);
	e->claims_since = claims_since;
	return e;
}

static void free_entries(struct election *e)
{
	for (size_t i = 0; i < e->count; i++)
		json_decref(e->entries[i].incident.event);
	free(e->entries);
}

void election_free(struct election *e)
{
	if (!e)
		return;
	free_entries(e);
	json_decref(e->stored);
	free(e);
}

/* ---- phases ---- */

static bool is_finished(const struct entry *x)
{
	return x->phase == PHASE_SENT || x->phase == PHASE_SKIPPED;
}

static void enter_phase(struct entry *x, enum phase phase, mono_t due)
{
	assert(!is_finished(x));
	x->phase = phase;
	x->due = due;
}

static void claim(struct entry *x, int64_t settle_ms, mono_t now)
{
	enter_phase(x, PHASE_WAITING, mono_add_ms(now, settle_ms));
	x->claimed_at = now;
}

static void back_off(struct entry *x, enum phase phase, mono_t now)
{
	enter_phase(x, phase, mono_add_ms(now, x->retry_ms));
	x->retry_ms = 2 * x->retry_ms < ELECTION_RETRY_MS_MAX ? 2 * x->retry_ms : ELECTION_RETRY_MS_MAX;
}

/* ---- the timeline ---- */

static struct entry make_entry(const struct election *e, const struct incident *incident)
{
	const json_t *stored = json_object_get(e->stored, incident->id);
	struct entry x = {.incident = *incident, .phase = PHASE_NEW, .due = MONO_NEVER, .retry_ms = ELECTION_RETRY_MS};
	bool is_too_old = wall_cmp(incident->at, e->claims_since) < 0 && !incident_predates_claims(incident);

	if (json_is_string(stored)) {
		x.phase = PHASE_SENT;
		(void)text_copy(x.incident.key, sizeof(x.incident.key), bytes_str(json_string_value(stored)));
	} else if (stored || is_too_old) {
		x.phase = PHASE_SKIPPED;
	}
	return x;
}

static const struct entry *find_entry(const struct entry *entries, size_t count, const char *id)
{
	for (size_t i = 0; i < count; i++)
		if (strcmp(entries[i].incident.id, id) == 0)
			return &entries[i];
	return NULL;
}

/* The last notification about a service, a member or the quorum must describe its present state, also after retries. */
static bool must_wait_for_earlier(const struct election *e, const struct entry *x)
{
	for (const struct entry *earlier = e->entries; earlier < x; earlier++)
		if (!is_finished(earlier) && incident_has_same_topic(&earlier->incident, &x->incident))
			return true;
	return false;
}

static void advance_new(const struct election *e, struct entry *x, wall_t wall, mono_t now)
{
	if (x->incident.confirm_in_ms > 0)
		x->due = mono_add_ms(now, x->incident.confirm_in_ms);
	else if (must_wait_for_earlier(e, x))
		x->due = MONO_NEVER;
	else if (x->incident.kind == INCIDENT_OUTAGE)
		enter_phase(x, PHASE_RESOLVING, mono_add_ms(now, RESOLVE_MS));
	else if (x->incident.is_own && wall_diff_ms(wall, x->incident.at) < FRESH_MS)
		enter_phase(x, PHASE_SENDING, now);
	else
		claim(x, incident_get_rule(x->incident.kind)->settle_ms, now);
}

void election_update(struct election *e, const struct incident_source *s, mono_t now)
{
	struct entry *entries = xcalloc(json_array_size(s->events) + 1, sizeof(*entries));
	size_t count = 0;

	for (size_t i = 0; i < json_array_size(s->events); i++) {
		struct incident incident;
		const struct entry *known;

		if (!incident_read(s, i, &incident) || find_entry(entries, count, incident.id))
			continue;
		known = find_entry(e->entries, e->count, incident.id);
		entries[count] = known ? *known : make_entry(e, &incident);
		entries[count].incident.confirm_in_ms = incident.confirm_in_ms;
		json_incref(entries[count++].incident.event);
	}
	free_entries(e);
	e->entries = entries;
	e->count = count;
	json_decref(e->stored);
	e->stored = NULL;
	(void)text_copy(e->self, sizeof(e->self), bytes_str(s->self));

	for (struct entry *x = entries; x < entries + count; x++) {
		if (x->phase == PHASE_NEW)
			advance_new(e, x, s->now, now);
		else if (x->phase == PHASE_BACKOFF && mono_reached(x->due, now))
			claim(x, 0, now);
	}
}

/* ---- outputs ---- */

static enum claim_state get_claim_state(enum phase phase)
{
	switch (phase) {
	case PHASE_WAITING: return CLAIM_WAITING;
	case PHASE_SENDING: return CLAIM_SENDING;
	case PHASE_SENT: return CLAIM_SENT;
	case PHASE_NEW:
	case PHASE_RESOLVING:
	case PHASE_BACKOFF:
	case PHASE_SKIPPED: return CLAIM_NONE;
	}
	return CLAIM_NONE;
}

json_t *election_make_claims(const struct election *e)
{
	json_t *claims = json_object();
	size_t count = 0;

	for (size_t i = e->count; i-- > 0 && count < CLAIMS_MAX;) {
		const struct entry *x = &e->entries[i];

		if (get_claim_state(x->phase) == CLAIM_NONE)
			continue;
		claims_add(claims, x->incident.key, x->incident.at, get_claim_state(x->phase));
		count++;
	}
	return claims;
}

json_t *election_make_done(const struct election *e)
{
	json_t *done = e->stored ? json_deep_copy(e->stored) : json_object();

	for (const struct entry *x = e->entries; x < e->entries + e->count; x++)
		if (is_finished(x))
			json_object_set_new(done, x->incident.id,
				x->phase == PHASE_SENT ? json_string(x->incident.key) : json_true());
	return done;
}

static bool is_due_in(const struct entry *x, enum phase phase, mono_t now)
{
	return x->phase == phase && mono_reached(x->due, now);
}

static bool has_due(const struct election *e, enum phase phase, mono_t now)
{
	for (size_t i = 0; i < e->count; i++)
		if (is_due_in(&e->entries[i], phase, now))
			return true;
	return false;
}

enum election_step election_next(const struct election *e, mono_t now)
{
	if (has_due(e, PHASE_SENDING, now))
		return ELECTION_SEND;
	/* A collection of claims can take so long that the next one is always due, so it comes last. */
	if (has_due(e, PHASE_RESOLVING, now))
		return ELECTION_COLLECT_HISTORY;
	return has_due(e, PHASE_WAITING, now) ? ELECTION_COLLECT_CLAIMS : ELECTION_IDLE;
}

mono_t election_deadline(const struct election *e)
{
	mono_t deadline = MONO_NEVER;

	for (size_t i = 0; i < e->count; i++)
		deadline = mono_min(deadline, e->entries[i].due);
	return deadline;
}

/* ---- the claims of the other nodes ---- */

static double measure_distance_ms(const struct entry *x, wall_t theirs, double ahead_ms)
{
	return fabs((double)wall_diff_ms(theirs, x->incident.at) - ahead_ms);
}

/* If an incident repeats, a claim counts only for the nearest of this node's records. */
static bool is_same_incident(const struct election *e, const struct entry *x, wall_t theirs, double ahead_ms)
{
	int64_t same_ms = incident_get_rule(x->incident.kind)->same_ms;
	double distance_ms = measure_distance_ms(x, theirs, ahead_ms);

	if (same_ms > 0 && distance_ms > (double)same_ms)
		return false;
	for (const struct entry *other = e->entries; other < e->entries + e->count; other++) {
		if (other == x || strcmp(other->incident.key, x->incident.key) != 0)
			continue;
		if (measure_distance_ms(other, theirs, ahead_ms) <= distance_ms)
			return false;
	}
	return true;
}

/* Returns the most advanced claim for the incident in that field of `node`. */
static enum claim_state find_claim(
	const struct election *e, const struct entry *x, const json_t *node, const char *field)
{
	json_t *times = json_object_get(json_object_get(node, field), x->incident.key), *value;
	double ahead_ms = json_number_value(json_object_get(node, "clock_ahead_ms"));
	enum claim_state found = CLAIM_NONE;
	const char *time;

	json_object_foreach (times, time, value) {
		wall_t at;

		if (rfc3339_parse(bytes_str(time), &at) || !is_same_incident(e, x, at, ahead_ms))
			continue;
		if (claim_read_state(value) > found)
			found = claim_read_state(value);
	}
	return found;
}

enum turn { TURN_OURS, TURN_THEIRS, TURN_OVER };

static bool is_non_voting(const json_t *nodes, const char *id)
{
	const json_t *node;
	size_t i;

	json_array_foreach (nodes, i, node) {
		const char *its_id = json_string_value(json_object_get(node, "peer_id"));

		if (its_id && strcmp(its_id, id) == 0)
			return json_is_false(json_object_get(node, "voting"));
	}
	return false;
}

/* Voters come first, because non-voting members do not see each other's claims. */
static bool comes_first(const struct election *e, const json_t *nodes, const json_t *node, const char *id)
{
	bool is_voter = !json_is_false(json_object_get(node, "voting")), is_self_voter = !is_non_voting(nodes, e->self);

	return is_voter == is_self_voter ? strcmp(id, e->self) < 0 : is_voter;
}

static enum turn find_turn(const struct election *e, const struct entry *x, const json_t *nodes)
{
	enum turn turn = nodes ? TURN_OURS : TURN_THEIRS;
	const json_t *node;
	size_t i;

	json_array_foreach (nodes, i, node) {
		const char *id = json_string_value(json_object_get(node, "peer_id"));

		if (find_claim(e, x, node, "receipts") == CLAIM_SENT)
			return TURN_OVER;
		if (!id || strcmp(id, e->self) == 0)
			continue;
		switch (find_claim(e, x, node, "claims")) {
		case CLAIM_NONE: break;
		case CLAIM_WAITING:
			if (comes_first(e, nodes, node, id))
				turn = TURN_THEIRS;
			break;
		case CLAIM_SENDING: turn = TURN_THEIRS; break;
		case CLAIM_SENT: return TURN_OVER;
		}
	}
	return turn;
}

/* An incident that can share a notification does not wait for the end of its own settling time. */
static bool can_join_notice(const struct election *e, const struct entry *x)
{
	if (!incident_get_rule(x->incident.kind)->may_combine)
		return false;
	for (const struct entry *earlier = e->entries; earlier < x; earlier++)
		if (earlier->phase == PHASE_SENDING && incident_is_alike(&earlier->incident, &x->incident))
			return true;
	return false;
}

void election_take_claims(struct election *e, const json_t *nodes, mono_t now)
{
	mono_t next_poll = mono_add_ms(now, ELECTION_POLL_MS); /* for all incidents: members limit the rate */

	for (struct entry *x = e->entries; x < e->entries + e->count; x++) {
		enum turn turn;

		if (x->phase != PHASE_WAITING)
			continue;
		turn = find_turn(e, x, nodes);
		if (turn == TURN_OVER)
			enter_phase(x, PHASE_SKIPPED, MONO_NEVER);
		else if (!mono_reached(x->due, now) && !can_join_notice(e, x))
			x->due = mono_max(x->due, next_poll);
		else if (turn == TURN_OURS || mono_since_ms(now, x->claimed_at) >= ELECTION_WAIT_MS_MAX)
			enter_phase(x, PHASE_SENDING, now);
		else
			x->due = next_poll;
	}
}

void election_take_history(struct election *e, const json_t *nodes, mono_t now)
{
	for (struct entry *x = e->entries; x < e->entries + e->count; x++) {
		json_t *start = NULL;

		if (!is_due_in(x, PHASE_RESOLVING, now))
			continue;
		switch (incident_resolve_outage(&x->incident, e->self, nodes, &start)) {
		case INCIDENT_OUTAGE_TOTAL:
			json_decref(x->incident.event);
			x->incident.event = start;
			x->retry_ms = ELECTION_RETRY_MS;
			claim(x, incident_get_rule(INCIDENT_OUTAGE)->settle_ms, now);
			break;
		case INCIDENT_OUTAGE_LOCAL: enter_phase(x, PHASE_SKIPPED, MONO_NEVER); break;
		case INCIDENT_OUTAGE_UNDECIDED: back_off(x, PHASE_RESOLVING, now); break;
		}
	}
}

/* ---- sending ---- */

struct notice {
	size_t first; /* the index of its oldest entry */
	struct incident oldest;
	bool is_combined; /* it has all elected entries that are alike */
};

static struct notice choose_notice(const struct election *e)
{
	struct notice n = {0};
	size_t count = 0;

	while (n.first < e->count && e->entries[n.first].phase != PHASE_SENDING)
		n.first++;
	assert(n.first < e->count);
	n.oldest = e->entries[n.first].incident;
	for (size_t i = n.first; i < e->count; i++)
		count += e->entries[i].phase == PHASE_SENDING && incident_is_alike(&e->entries[i].incident, &n.oldest);
	n.is_combined = incident_get_rule(n.oldest.kind)->may_combine && count > ELECTION_SINGLES_MAX;
	return n;
}

static bool is_in_notice(const struct election *e, const struct notice *n, size_t index)
{
	if (e->entries[index].phase != PHASE_SENDING)
		return false;
	return n->is_combined ? incident_is_alike(&e->entries[index].incident, &n->oldest) : index == n->first;
}

json_t *election_make_notice(const struct election *e, enum incident_kind *ret_kind)
{
	const struct notice n = choose_notice(e);
	json_t *events = json_array();

	for (size_t i = 0; i < e->count; i++)
		if (is_in_notice(e, &n, i))
			json_array_append(events, e->entries[i].incident.event);
	*ret_kind = n.oldest.kind;
	return events;
}

void election_take_result(struct election *e, bool is_sent, mono_t now)
{
	const struct notice n = choose_notice(e);

	for (size_t i = 0; i < e->count; i++) {
		struct entry *x = &e->entries[i];
		bool was_tried = is_in_notice(e, &n, i);

		if (was_tried && is_sent)
			enter_phase(x, PHASE_SENT, MONO_NEVER);
		else if (was_tried)
			back_off(x, PHASE_BACKOFF, now);
		else if (x->phase == PHASE_SENDING && !is_sent) /* a broken hook must not hold up the other nodes */
			enter_phase(x, PHASE_BACKOFF, mono_add_ms(now, ELECTION_RETRY_MS));
	}
}
