/* SPDX-License-Identifier: Apache-2.0 */
/* registry_outage.c: keeps the outage record of each service, and notices the loss of its last standby.
 *
 * Each node decides from its own observations whether the service is down (outage.h), so a lost or outdated record can
 * neither hide an outage nor show one of a service that runs. The record lets all members name the same start and
 * cause, also after a restart. The events follow the record. */
#include <string.h>

#include "proto/p2pos/quorum.h"
#include "proto/service/registry/registry_private.h"

/* ---- evidence ---- */

static bool has_quorum(const struct registry *r)
{
	if (!registry_find_link(r, &r->self)) /* it has been removed, or is not approved yet */
		return false;
	return quorum_of(r->voters_online, r->voter_count).is_reached;
}

/* A voter also remembers the token of a request that found no quorum. If it hears no renewals, that token stays above
 * the holder's. So the token of a free lease counts only as far as a candidate has had it. */
bool registry_is_superseded(const struct registry_entry *e)
{
	const struct registry_service *s = e->service;
	const struct record *start = registry_find_record(s, RECORD_START, NULL);
	const uint64_t token = e->record.report.token;

	if (token >= s->lease.token)
		return false;
	if (!peer_id_is_none(&s->lease.holder))
		return true;
	if (start && start->token > token)
		return true;
	for (size_t i = 0; i < s->entry_count; i++) {
		const struct report *other = &s->entries[i]->record.report;

		if (registry_is_candidate(s->entries[i]) && (other->token > token || other->cause_token > token))
			return true;
	}
	return false;
}

/* The report counts and not the lease, because a member may hear no renewals. A holder that loses the lease reports
 * that, or goes offline. */
bool registry_reports_serving(const struct registry_entry *e)
{
	const struct report *report = &e->record.report;
	struct pg_status copy;

	if (!registry_is_candidate(e) || report->state != REPORT_RUNNING)
		return false;
	if (registry_is_superseded(e))
		return false;
	if (report->cause == REPORT_CAUSE_STALLED && report->cause_token == report->token)
		return false;
	if (pg_status_decode(json_string_value(json_object_get(report->details, PG_STATUS_KEY)), &copy))
		return !copy.has_problem[PG_PROBLEM_COMMITS_BLOCKED] && !copy.misses_virtual_ip;
	return true;
}

static bool is_served(const struct registry *r, const struct registry_service *s, const struct registry_view *v)
{
	if (v->is_without_quorum)
		return v->state == REGISTRY_STATE_RUNNING;
	for (size_t i = 0; i < s->entry_count; i++)
		if (registry_reports_serving(s->entries[i]) &&
			registry_is_online_anywhere(r, &s->entries[i]->record.peer))
			return true;
	return false;
}

static bool is_failure(enum report_cause cause)
{
	return cause == REPORT_CAUSE_CHECK_FAILED || cause == REPORT_CAUSE_RESOURCE_FAILED;
}

/* The token of the last attempt that failed on this candidate; 0 if there is none. */
static uint64_t find_failed_token(const struct registry_entry *e)
{
	const struct report *report = &e->record.report;

	return registry_is_candidate(e) && is_failure(report->cause) ? report->cause_token : 0;
}

static const struct record *find_open_record(const struct registry_service *s)
{
	const struct record *record = registry_find_record(s, RECORD_OUTAGE, NULL);

	return record && !record->outage.has_ended ? record : NULL;
}

/* Has it run since it was added, or since an operator stopped it? */
static bool has_served(const struct registry_service *s)
{
	const struct record *start = registry_find_record(s, RECORD_START, NULL);

	return start && start->token != s->ordered_token;
}

/* A first start may take as long as its timeout allows, because no client has lost anything. */
static bool is_first_start(const struct registry_service *s, const struct registry_view *v)
{
	if (v->state != REGISTRY_STATE_STARTING || find_open_record(s))
		return false;
	if (has_served(s))
		return false;
	return s->outage.attempts == 0;
}

static enum outage_evidence find_evidence(
	const struct registry *r, const struct registry_service *s, const struct registry_view *v)
{
	if (!registry_is_listed(s) || !has_quorum(r))
		return OUTAGE_UNKNOWN;
	if (v->is_stopped)
		return OUTAGE_STOPPED;
	if (is_served(r, s, v))
		return OUTAGE_SERVED;
	return is_first_start(s, v) ? OUTAGE_STARTING : OUTAGE_UNSERVED;
}

/* ---- the cause ---- */

static void set_reason(struct record_outage *o, const struct peer_id *peer, const char *text, const char *detail)
{
	bool has_detail = detail && detail[0];
	json_t *line = json_pack("{s:s++}", "reason", text, has_detail ? ": " : "", has_detail ? detail : "");

	(void)report_read_reason(line, o->reason); /* it is a string */
	json_decref(line);
	o->subject = *peer;
}

static void set_cause(struct record_outage *o, const struct record *candidate, enum report_cause cause)
{
	o->cause = cause;
	set_reason(o, &candidate->peer, report_cause_text(cause), is_failure(cause) ? candidate->report.reason : NULL);
}

/* The next attempt replaces the report that has the cause, so the cause is kept as soon as it is known. */
static void note_cause(const struct registry *r, struct registry_service *s)
{
	const struct record *start = registry_find_record(s, RECORD_START, NULL), *holder = NULL;
	struct record_outage *o = &s->outage.draft;

	if (o->cause != REPORT_CAUSE_NONE)
		return;
	if (has_served(s))
		holder = registry_find_record(s, RECORD_CANDIDATE, &start->peer);
	if (holder && registry_find_cause(s, start) != REPORT_CAUSE_NONE) {
		set_cause(o, holder, holder->report.cause);
		return;
	}
	if (holder && !registry_is_online(r, &holder->peer)) {
		set_cause(o, holder, REPORT_CAUSE_OFFLINE);
		return;
	}
	for (size_t i = 0; s->outage.attempts > 0 && i < s->entry_count; i++)
		if (find_failed_token(s->entries[i]) == s->outage.failed_token)
			set_cause(o, &s->entries[i]->record, s->entries[i]->record.report.cause);
}

/* Without a cause, the present problem has to explain the outage. */
static void note_problem(struct registry_service *s, const struct registry_view *v)
{
	struct record_outage *o = &s->outage.draft;
	const struct peer_id none = PEER_ID_NONE;

	if (o->cause != REPORT_CAUSE_NONE)
		return;
	if (o->reason[0] && v->state == REGISTRY_STATE_STARTING) /* the failure before it says more */
		return;
	if (!peer_id_is_none(&v->copy))
		set_reason(o, &v->copy, v->problem, v->detail);
	else if (v->problem && v->state != REGISTRY_STATE_RUNNING)
		set_reason(o, v->names_holder ? &v->holder : &none, v->problem, v->detail);
}

static void count_attempts(struct registry_service *s)
{
	const struct record *start = registry_find_record(s, RECORD_START, NULL);
	uint64_t counted = s->outage.failed_token;

	/* The failure of the last holder is the cause, and not an attempt. */
	if (start && start->token > counted)
		counted = start->token;
	for (size_t i = 0; i < s->entry_count; i++) {
		uint64_t token = find_failed_token(s->entries[i]);

		if (token > counted)
			s->outage.attempts++;
		if (token > s->outage.failed_token)
			s->outage.failed_token = token;
	}
}

/* ---- standbys ---- */

static bool is_available(enum report_state state)
{
	switch (state) {
	case REPORT_STANDBY:
	case REPORT_ELECTING:
	case REPORT_STARTING:
	case REPORT_RUNNING: return true;
	case REPORT_STOPPED:
	case REPORT_NOT_READY:
	case REPORT_BACKOFF:
	case REPORT_FAILING:
	case REPORT_STOPPING:
	case REPORT_STUCK: break;
	}
	return false;
}

void registry_track_availability(struct registry_entry *e, const struct registry_candidate *c, mono_t now)
{
	if (is_available(c->state) && !c->is_last_choice)
		e->availability = REGISTRY_AVAILABLE;
	else if (c->is_drained) /* an operator expects that */
		e->availability = REGISTRY_UNAVAILABLE;
	else if (e->availability == REGISTRY_AVAILABLE) {
		e->availability = REGISTRY_LOST;
		e->lost_at = now;
	}
}

static void forget_lost_candidates(struct registry_service *s)
{
	for (size_t i = 0; i < s->entry_count; i++)
		if (s->entries[i]->availability == REGISTRY_LOST)
			s->entries[i]->availability = REGISTRY_UNAVAILABLE;
}

static void track_standbys(struct registry_service *s, const struct registry_view *v)
{
	if (v->is_paused || v->is_stopped || s->outage.watch.evidence == OUTAGE_UNKNOWN)
		forget_lost_candidates(s);
	else if (v->state == REGISTRY_STATE_RUNNING && v->standby_count > 0)
		forget_lost_candidates(s);
}

/* The wait lets a standby restart, and lets the old holder of a failover return as one. */
static mono_t find_no_standby_time(const struct registry_service *s)
{
	mono_t since = s->outage.watch.evidence_at;
	bool has_lost = false;

	if (s->outage.watch.evidence != OUTAGE_SERVED)
		return MONO_NEVER;
	for (size_t i = 0; i < s->entry_count; i++) {
		const struct registry_entry *e = s->entries[i];

		if (!registry_is_candidate(e))
			continue;
		if (!mono_is_never(e->ready_since))
			return MONO_NEVER;
		if (e->availability != REGISTRY_LOST)
			continue;
		has_lost = true;
		since = mono_max(since, e->lost_at);
	}
	return has_lost ? mono_add_ms(since, REGISTRY_NO_STANDBY_MS) : MONO_NEVER;
}

static void report_no_standby(struct registry *r, struct registry_service *s)
{
	const struct record *start = registry_find_record(s, RECORD_START, NULL);

	forget_lost_candidates(s);
	if (start)
		registry_queue(r, REGISTRY_NO_STANDBY, s->name)->failover =
			(struct failover){.token = start->token, .to = start->peer, .gap_ms = -1};
}

/* ---- following the facts ---- */

void registry_track_outage(struct registry *r, struct registry_service *s, const struct registry_view *v, mono_t now)
{
	struct registry_outage *o = &s->outage;
	const struct outage_watch before = o->watch;
	enum outage_evidence evidence;

	if (mono_reached(outage_ends_at(&before), now))
		o->attempts = 0;
	count_attempts(s);
	evidence = find_evidence(r, s, v);
	if (outage_observe(&o->watch, evidence, now)) {
		o->draft = (struct record_outage){0};
		o->is_declared = false;
		o->saw_begin = before.evidence == OUTAGE_SERVED;
	}
	if (evidence == OUTAGE_UNSERVED && !o->is_declared) {
		note_cause(r, s);
		note_problem(s, v);
	}
	track_standbys(s, v);
}

void registry_note_own_stall(struct registry *r, int64_t ms, mono_t now)
{
	for (size_t i = 0; i < r->service_count; i++) {
		struct registry_entry *own = registry_find_entry(r->services[i], RECORD_CANDIDATE, &r->self);

		outage_skip_stall(&r->services[i]->outage.watch, ms, now);
		if (own && !mono_is_never(own->silent_at)) /* the supervisor's calls have not been read yet */
			own->silent_at = mono_add_ms(own->silent_at, ms);
	}
}

/* The members that this node has caught up with may have been away too. The holder knows if an outage has ended. */
static bool awaits_candidate(const struct registry *r, const struct registry_service *s)
{
	for (size_t i = 0; i < s->entry_count; i++) {
		const struct registry_link *link = registry_find_link(r, &s->entries[i]->record.peer);

		if (!link || !registry_is_candidate(s->entries[i]))
			continue;
		if (link->member.conn && link->is_behind)
			return true;
	}
	return false;
}

static bool is_down(
	const struct registry *r, const struct registry_service *s, const struct registry_view *v, mono_t now)
{
	const struct outage_watch *watch = &s->outage.watch;

	if (mono_reached(outage_begins_at(watch), now))
		return true;
	if (!find_open_record(s) || !watch->has_gap)
		return false;
	/* A record from the disk, or from before a partition, may have ended in the meantime. */
	if (registry_is_catching_up(r))
		return false;
	if (!s->outage.is_declared && awaits_candidate(r, s))
		return false;
	/* A former holder that returns still reports `running` for a moment. Only the lease ends an outage at once. */
	if (watch->evidence == OUTAGE_SERVED)
		return v->state != REGISTRY_STATE_RUNNING;
	return watch->evidence == OUTAGE_UNSERVED;
}

void registry_describe_outage(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v)
{
	const struct record *record = find_open_record(s);
	const struct registry_outage *o = &s->outage;
	const struct record_outage *facts = record ? &record->outage : &o->draft;

	if (!is_down(r, s, v, now))
		return;
	v->level = REGISTRY_LEVEL_CRITICAL;
	v->outage = (struct registry_outage_view){.is_down = true,
		.since_ms = facts->since_ms,
		.seen_ms = mono_since_ms(now, o->watch.gap_at),
		.saw_begin = o->saw_begin,
		.cause = facts->cause,
		.subject = facts->subject,
		.reason = facts->reason[0] ? facts->reason : "the cause is unknown",
		.attempts = o->attempts};
}

int64_t registry_measure_outage(const struct registry_outage_view *o, wall_t wall)
{
	int64_t recorded_ms;

	/* The record has the time of another clock, so it counts only where this node has missed the beginning. */
	if (o->saw_begin || o->since_ms == 0)
		return o->seen_ms;
	recorded_ms = wall_diff_ms(wall, wall_from_ms(o->since_ms));
	return recorded_ms > o->seen_ms ? recorded_ms : o->seen_ms;
}

/* ---- the record ---- */

static mono_t find_declaration_time(const struct registry_service *s)
{
	return s->outage.is_declared ? MONO_NEVER : outage_begins_at(&s->outage.watch);
}

static mono_t find_ending_time(const struct registry *r, const struct registry_service *s)
{
	if (!find_open_record(s))
		return MONO_NEVER;
	if (registry_is_catching_up(r)) /* another member may know when it has ended */
		return MONO_NEVER;
	return outage_end_confirmed_at(&s->outage.watch);
}

/* The number grows by one, so the end of an outage wins over every record of its beginning, whatever the clocks say. */
static void publish_outage(
	struct registry *r, const struct registry_service *s, const struct record_outage *o, mono_t now)
{
	struct record draft = {.kind = RECORD_OUTAGE, .peer = r->self, .seq = 1, .outage = *o};

	memcpy(draft.name, s->name, sizeof(draft.name));
	(void)registry_publish(r, draft, now, now); /* without room, each node still shows what it has observed */
}

/* A node declares each gap only once, so two nodes that disagree do not overwrite each other for ever. */
static void declare_outage(struct registry *r, struct registry_service *s, wall_t wall, mono_t now)
{
	struct registry_outage *o = &s->outage;

	o->is_declared = true;
	o->draft.since_ms = wall_to_unsigned_ms(wall_add_ns(wall, -mono_since_ms(now, o->watch.gap_at) * NS_PER_MS));
	s->has_changed = true;
	if (!find_open_record(s))
		publish_outage(r, s, &o->draft, now);
}

static void end_outage(struct registry *r, struct registry_service *s, wall_t wall, mono_t now)
{
	const struct outage_watch *watch = &s->outage.watch;
	struct record_outage o = find_open_record(s)->outage;
	int64_t gap_ms = wall_diff_ms(wall, wall_from_ms(o.since_ms)) - mono_since_ms(now, watch->evidence_at);

	o.has_ended = true;
	o.was_stopped = watch->evidence == OUTAGE_STOPPED;
	o.gap_ms = gap_ms > 0 ? (uint64_t)gap_ms : 0;
	publish_outage(r, s, &o, now);
}

void registry_tick_outage(struct registry *r, struct registry_service *s, wall_t wall, mono_t now)
{
	if (mono_reached(find_declaration_time(s), now))
		declare_outage(r, s, wall, now);
	if (mono_reached(find_ending_time(r, s), now))
		end_outage(r, s, wall, now);
	if (mono_reached(find_no_standby_time(s), now))
		report_no_standby(r, s);
}

mono_t registry_outage_deadline(const struct registry *r, const struct registry_service *s)
{
	return mono_min(find_declaration_time(s), mono_min(find_ending_time(r, s), find_no_standby_time(s)));
}

/* ---- events ---- */

static void queue_down(struct registry *r, const struct record *record, uint64_t number)
{
	const struct record_outage *o = &record->outage;

	registry_queue(r, REGISTRY_DOWN, record->name)->failover = (struct failover){.token = number,
		.from = o->subject,
		.cause = o->cause,
		.time_ms = o->has_ended ? o->since_ms + OUTAGE_AFTER_MS : 0,
		.gap_ms = -1};
}

static void queue_up(struct registry *r, const struct record *record, uint64_t number)
{
	const struct record *start = registry_find_record(registry_find_service(r, record->name), RECORD_START, NULL);
	const struct record_outage *o = &record->outage;

	registry_queue(r, REGISTRY_UP, record->name)->failover = (struct failover){.token = number,
		.to = start && !o->was_stopped ? start->peer : PEER_ID_NONE,
		.cause = o->was_stopped ? REPORT_CAUSE_STOPPED : REPORT_CAUSE_NONE,
		.time_ms = o->since_ms + o->gap_ms + (o->was_stopped ? 0 : OUTAGE_RECOVERY_MS),
		.gap_ms = (int64_t)o->gap_ms};
}

void registry_queue_outage(struct registry *r, const struct record *old, const struct record *next)
{
	/* An outage is known by the number of the record that began it. */
	uint64_t number = next->outage.has_ended ? next->seq - 1 : next->seq;
	bool knows_begin = old && old->seq >= number;

	if (old && old->seq == next->seq) /* several nodes have noticed the same change */
		return;
	if (!old && next->outage.has_ended) /* this node has joined after it */
		return;
	if (!knows_begin) {
		queue_down(r, next, number);
		registry_get_service(r, next->name)->outages_seen++;
	}
	if (next->outage.has_ended)
		queue_up(r, next, number);
}
