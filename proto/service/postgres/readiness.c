/* SPDX-License-Identifier: Apache-2.0 */
/* readiness.c: whether a copy without the lease can take over. */
#include <inttypes.h>
#include <string.h>

#include "proto/service/postgres/prerequisites.h"
#include "proto/service/postgres/steps.h"

#define RECORD_VALID_MS 3000 /* a read of the record that fails once must not cost a copy its turn */
#define STREAM_VALID_MS 3000 /* in a move, the stream can end before the holder's report of its stop arrives */

static enum pg_defect find_defect(const struct pg_machine *m, const struct pg_facts *f, struct pg_reason *ret_why)
{
	const char *text;

	if (f->disk.directory == PG_DIRECTORY_UNUSABLE)
		return PG_DEFECT_NONE;
	if (f->disk.directory == PG_DIRECTORY_REWOUND) {
		text = "pg_rewind has not finished";
	} else if (f->copy.is_forced || f->copy.is_writable) {
		return PG_DEFECT_NONE;
	} else if (pg_has_stray_writes(f->cluster.record, &f->copy) && (f->cluster.record || !f->copy.is_adopting)) {
		text = PG_HAS_OWN_WRITES;
	} else if (pg_is_foreign(f->cluster.record, &f->copy)) {
		text = PG_IS_FOREIGN;
	} else {
		*ret_why = m->follower.defect_text;
		return m->follower.defect;
	}
	(void)pg_refuse(ret_why, "%s", text);
	return PG_DEFECT_HISTORY;
}

static bool has_streamed_lately(const struct pg_machine *m)
{
	return m->streamed_ms != 0 && m->now_ms - m->streamed_ms <= STREAM_VALID_MS;
}

/* A primary that works is not stopped for such a copy. Without one, the copy is better than none. */
static bool is_fit_for_move(const struct pg_machine *m, const struct pg_facts *f, struct pg_reason *ret_why)
{
	const struct pg_recovery *r = &f->server.recovery;

	if (r->is_paused && !r->is_delayed)
		return pg_refuse(ret_why, "replay is paused, by hand or by a setting that is lower than the primary's");
	if (r->link != PG_LINK_PRIMARY || f->copy.timeline != f->cluster.record->timeline)
		return pg_refuse(ret_why, "this copy does not follow the primary yet");
	if (!r->is_streaming && !has_streamed_lately(m))
		return pg_refuse(ret_why, "this copy does not stream from the primary");
	if (r->pinned || r->has_target)
		return pg_refuse(ret_why, "this copy was started with a recovery target, and needs a restart");
	if (f->copy.position - r->replayed > PG_BACKLOG_BYTES)
		return pg_refuse(
			ret_why, "this copy has more than %" PRIu64 " MiB of WAL to replay", PG_BACKLOG_BYTES >> 20);
	if (f->cluster.access_error)
		return pg_refuse(ret_why, "%s", f->cluster.access_error);
	if (f->cluster.unfit)
		return pg_refuse(ret_why, "%s", pg_describe_unmet(f->cluster.unfit));
	return true;
}

/* A copy that could not serve the primary's clients still answers the election, and offers its WAL to the winner. */
static bool is_fit_for_failover(const struct pg_facts *f, struct pg_reason *ret_why)
{
	uint64_t unfit = pg_select_unmet(f->cluster.unfit, PG_EFFECT_LAST_RESORT);

	if (unfit == 0 || !f->cluster.has_fit_rival)
		return true;
	if (f->cluster.holds_lease)
		return true;
	return pg_refuse(ret_why, "%s", pg_describe_unmet(unfit));
}

/* The rules name only the fact. What the operator can do depends on whether that primary still runs. */
static bool refuse_after_lone_commits(const struct pg_machine *m, const struct pg_facts *f, struct pg_reason *why)
{
	if (strcmp(why->text, PG_WAS_ALONE) != 0)
		return false;
	if (!f->cluster.is_holder_running)
		return pg_refuse(why, PG_WAS_ALONE "; bring that primary back, or give up those commits on this "
						   "server: p2posctl service postgres force DATADIR");
	if (m->options.no_sync)
		return pg_refuse(why, "this server has --no-sync, and the primary commits without a standby; to move "
				      "the service here, add it here again without that option");
	return pg_refuse(why, "the primary commits without a standby until this copy has caught up");
}

static bool is_standby_ready(const struct pg_machine *m, const struct pg_facts *f, struct pg_reason *ret_why)
{
	const struct pg_recovery *r = &f->server.recovery;

	if (f->server.runs != PG_RUNS_STANDBY)
		return pg_refuse(ret_why, "%s", m->error.text[0] ? m->error.text : f->error.text);
	/* An election detaches the standby by a reload. */
	if (r->reload_error)
		return pg_refuse(ret_why, "the configuration cannot be reloaded: %s", r->reload_error);
	if (f->cluster.is_primary_opened)
		return pg_refuse(ret_why, PG_WAS_OPENED);
	if (r->follows_outsider)
		return pg_refuse(ret_why, PG_RUNS_OUTSIDE);
	if (!pg_is_ready(f->cluster.record, &f->copy, m->options.max_lag, ret_why))
		return refuse_after_lone_commits(m, f, ret_why);
	if (m->options.no_promote && !pg_is_recorded_primary(f->cluster.record, &f->copy))
		return pg_refuse(ret_why, "this server has --no-promote");
	if (f->cluster.is_holder_running && f->cluster.record)
		return is_fit_for_move(m, f, ret_why);
	return is_fit_for_failover(f, ret_why);
}

bool pg_has_rejoined(const struct pg_machine *m, const struct pg_facts *f)
{
	return m->state == PG_PRIMARY || (m->state == PG_FOLLOWING && f->cluster.is_holder_running);
}

/* Before `service add`, an operator may have started any copy as a primary, and the record would not show it. */
static bool may_miss_outside_primary(const struct pg_facts *f)
{
	if (!f->disk.has_left || f->cluster.is_holder_running)
		return false;
	/* This copy is that primary, or was until the service made it a standby for its promotion. */
	return !f->copy.is_writable && !f->copy.is_adopting && !f->copy.was_opened;
}

static bool is_ready(const struct pg_machine *m, const struct pg_facts *f, struct pg_reason *ret_why)
{
	if (f->disk.directory != PG_DIRECTORY_USABLE)
		return pg_refuse(ret_why, "%s", f->error.text);
	if (m->record_ms == 0 || m->now_ms - m->record_ms > RECORD_VALID_MS)
		return pg_refuse(ret_why, "%s", f->error.text);
	if (f->disk.is_full)
		return pg_refuse(ret_why, PG_IS_FULL);
	if (pg_is_force_outdated(f))
		return pg_refuse(ret_why, "`force` no longer applies");
	/* The takeover starts these itself. */
	if (f->copy.is_forced)
		return true;
	if (may_miss_outside_primary(f))
		return pg_refuse(ret_why, "this copy has not followed a primary since it was added; add the service on "
					  "the current primary, or force the last one if none runs");
	if (f->copy.is_writable || !f->cluster.record)
		return pg_is_ready(f->cluster.record, &f->copy, m->options.max_lag, ret_why);
	return is_standby_ready(m, f, ret_why);
}

/* Does a copy that is not ready, and has no defect, need nothing but time? */
static bool needs_only_time(const struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_recovery *r = &f->server.recovery;

	if (m->options.no_promote || (m->options.no_sync && f->cluster.record && pg_is_alone(f->cluster.record)))
		return false;
	if (f->disk.directory != PG_DIRECTORY_USABLE || f->disk.is_full || pg_is_crash_looping(m))
		return false;
	if (f->cluster.unfit || f->cluster.access_error || f->cluster.is_primary_opened)
		return false;
	if (f->server.runs == PG_RUNS_SILENT || f->server.runs == PG_RUNS_FULL)
		return false;
	if (m->state == PG_STARTING && m->error.text[0])
		return false;
	return !r->is_paused && !r->reload_error && !r->follows_outsider;
}

struct pg_readiness pg_machine_assess(const struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_readiness r = {.is_stalled = m->state == PG_JOINING && pg_is_stalled(m, f)};

	r.defect = find_defect(m, f, &r.reason);
	/* A copy that could not follow the last primary may still have enough WAL to replace it. */
	if (r.defect != PG_DEFECT_NONE && !f->cluster.is_holder_running && is_ready(m, f, &(struct pg_reason){0}))
		r.defect = PG_DEFECT_NONE;
	if (r.defect == PG_DEFECT_NONE)
		r.is_ready = is_ready(m, f, &r.reason);
	if (r.defect == PG_DEFECT_NONE && f->disk.is_managed)
		r.is_opened = f->copy.was_opened;
	if (r.defect == PG_DEFECT_NONE && r.is_stalled && f->cluster.is_holder_running && m->error.text[0])
		r.reason = m->error;
	r.is_joining = !r.is_ready && r.defect == PG_DEFECT_NONE && !r.is_stalled && needs_only_time(m, f);
	if (r.is_ready)
		r.reason.text[0] = '\0';
	return r;
}
