/* SPDX-License-Identifier: Apache-2.0 */
/* registry_failover.c: finds the cause and the downtime of a failover. */
#include "proto/service/registry/registry_private.h"

/* ---- on the old holder ---- */

void registry_note_crash(struct registry *r, wall_t alive_at)
{
	r->crashed_ms = wall_to_unsigned_ms(alive_at);
}

void registry_complete_cause(const struct registry *r, const struct registry_entry *own, struct report *next)
{
	const struct report *old = &own->record.report;
	bool has_crashed = r->crashed_ms && !mono_is_never(own->resume_by);
	/* The daemon assumed a cause when the connection ended, but the supervisor is back with the same lease. */
	bool is_refuted = old->cause_token == next->token && old->cause != REPORT_CAUSE_STALLED;

	/* A new supervisor does not know the last cause, and one that has stalled knows only that it lost the lease. */
	if ((old->cause_token > next->cause_token && !is_refuted) ||
		(old->cause_token == next->cause_token && old->cause == REPORT_CAUSE_STALLED)) {
		next->cause = old->cause;
		next->cause_token = old->cause_token;
		next->crashed_ms = old->crashed_ms;
	}
	if (!own->is_attached && old->token != next->token && old->token > next->cause_token) {
		next->cause = has_crashed ? REPORT_CAUSE_CRASHED : REPORT_CAUSE_STOPPED;
		next->cause_token = old->token;
		next->crashed_ms = has_crashed ? r->crashed_ms : 0;
	}
}

/* ---- on the new holder ---- */

/* A short lease expires before the failure detector declares its holder dead. A holder whose daemon still runs answers
 * the candidates throughout the term, whereas a dead one is last heard before it misses a renewal. */
static bool fell_silent(const struct registry_service *s, const struct registry_member *m)
{
	return mono_before(m->heard_at, mono_add_ms(s->renewed_at, mono_since_ms(s->stopped_at, s->renewed_at) / 2));
}

enum report_cause registry_find_cause(const struct registry_service *s, const struct record *last)
{
	const struct record *old = last ? registry_find_record(s, RECORD_CANDIDATE, &last->peer) : NULL;

	return old && old->report.cause_token >= last->token ? old->report.cause : REPORT_CAUSE_NONE;
}

void registry_explain_failover(const struct registry *r, const struct registry_service *s, const struct record *last,
	mono_t now, struct failover *f)
{
	const struct record *old = registry_find_record(s, RECORD_CANDIDATE, &last->peer);
	const struct registry_link *link = registry_find_link(r, &last->peer);
	bool was_seen = s->running_token == last->token;
	bool reported_no_stop = old && old->report.state == REPORT_RUNNING && old->report.token == last->token;
	mono_t stopped_at = s->stopped_at;

	f->cause = registry_find_cause(s, last);
	if (f->cause == REPORT_CAUSE_NONE && link &&
		(!link->member.is_online || (was_seen && reported_no_stop && fell_silent(s, &link->member)))) {
		f->cause = REPORT_CAUSE_OFFLINE;
		stopped_at = mono_min(stopped_at, mono_max(s->renewed_at, link->member.heard_at));
	} else if (f->cause == REPORT_CAUSE_NONE && reported_no_stop) {
		f->cause = REPORT_CAUSE_LEASE_LOST;
	}
	if (f->cause == REPORT_CAUSE_CRASHED) /* it was back before its lease had expired */
		stopped_at = mono_min(stopped_at, s->renewed_at);
	f->gap_ms = was_seen ? mono_since_ms(now, stopped_at) : -1;
}

/* The candidate that had the lease last between two starts, without running the service; NULL if there is none. */
static const struct record *find_failed_successor(const struct registry_service *s, uint64_t after, uint64_t before)
{
	const struct record *found = NULL;

	for (size_t i = 0; i < s->entry_count; i++) {
		const struct record *c = &s->entries[i]->record;
		uint64_t token = c->report.token ? c->report.token : c->report.cause_token;

		if (!registry_is_candidate(s->entries[i]) || token <= after || token >= before)
			continue;
		after = token;
		found = c;
	}
	return found;
}

/* This node has handed the service over, and is the next to run it. That counts as a failover from the successor. */
static void explain_return(
	const struct registry *r, const struct registry_service *s, const struct record *last, struct failover *f)
{
	const struct record *failed = find_failed_successor(s, last->token, f->token);

	if (!failed || peer_id_eq(&failed->peer, &r->self))
		return;
	f->from = failed->peer;
	if (failed->report.cause_token > last->token)
		f->cause = failed->report.cause;
	else if (!registry_is_online(r, &failed->peer))
		f->cause = REPORT_CAUSE_OFFLINE;
	f->gap_ms = s->running_before == last->token ? mono_since_ms(s->start_by, s->stopped_at) : -1;
}

static bool is_handover(enum report_cause cause)
{
	return cause == REPORT_CAUSE_MOVED || cause == REPORT_CAUSE_DRAINED || cause == REPORT_CAUSE_FAILBACK;
}

void registry_finish_failover(
	const struct registry *r, const struct registry_service *s, const struct record *last, struct failover *f)
{
	const struct record *old = last ? registry_find_record(s, RECORD_CANDIDATE, &last->peer) : NULL;
	enum report_cause cause = registry_find_cause(s, last);
	bool was_down_too = r->crashed_ms && s->running_before == 0;

	if (!old)
		return;
	if (peer_id_eq(&last->peer, &r->self) && is_handover(cause)) {
		explain_return(r, s, last, f);
		return;
	}
	if (cause != REPORT_CAUSE_NONE)
		f->cause = cause;
	if (was_down_too && (cause == REPORT_CAUSE_CRASHED || (cause == REPORT_CAUSE_NONE && old->report.token)))
		f->cause = REPORT_CAUSE_OUTAGE;
	if (f->gap_ms >= 0)
		f->gap_ms += report_read_detection_ms(&old->report);
	else if (cause == REPORT_CAUSE_CRASHED && old->report.crashed_ms && old->report.crashed_ms < f->time_ms)
		f->gap_ms = (int64_t)(f->time_ms - old->report.crashed_ms);
}
