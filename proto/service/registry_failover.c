/* SPDX-License-Identifier: Apache-2.0 */
/* registry_failover.c: finds the cause and the downtime of a failover. */
#include "proto/service/registry_private.h"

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

void registry_finish_failover(
	const struct registry *r, const struct registry_service *s, const struct record *last, struct failover *f)
{
	const struct record *old = last ? registry_find_record(s, RECORD_CANDIDATE, &last->peer) : NULL;
	enum report_cause cause = registry_find_cause(s, last);
	bool was_down_too = r->crashed_ms && s->running_before == 0;

	if (!old)
		return;
	if (cause != REPORT_CAUSE_NONE)
		f->cause = cause;
	if (was_down_too && (cause == REPORT_CAUSE_CRASHED || (cause == REPORT_CAUSE_NONE && old->report.token)))
		f->cause = REPORT_CAUSE_OUTAGE;
	if (f->gap_ms >= 0)
		f->gap_ms += report_read_detection_ms(&old->report);
	else if (cause == REPORT_CAUSE_CRASHED && old->report.crashed_ms && old->report.crashed_ms < f->time_ms)
		f->gap_ms = (int64_t)(f->time_ms - old->report.crashed_ms);
}
