/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/rules.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

/* A recorded position can lie inside a WAL record that a crash left incomplete, and replay stops before that record.
 * PostgreSQL flushes and sends a part of a record only up to the end of a page, so that position is aligned. */
#define PAGE_MIN_BYTES 1024
/* More than a checkpoint record and a page header. */
#define CHECKPOINT_BYTES 256
#define CLEAN_TIMELINES  32 /* the bits of pg_record.clean */

bool pg_refuse(struct pg_reason *ret, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(ret->text, sizeof(ret->text), fmt, args);
	va_end(args);
	return false;
}

/* ---- the history of a copy ---- */

bool pg_is_recorded_primary(const struct pg_record *r, const struct pg_copy *c)
{
	if (!r || !pg_name_eq(&c->name, &r->primary))
		return false;
	if (!c->was_primary)
		return false;
	if (!c->is_replaced)
		return true;
	/* An older file copy can pass the recorded position with writes of its own. */
	if (c->is_writable || c->was_opened || c->has_own_writes)
		return false;
	return r->is_stopped;
}

bool pg_has_stray_writes(const struct pg_record *r, const struct pg_copy *c)
{
	if (c->has_own_writes)
		return true;
	if (!r || c->system != r->system)
		return false;
	return c->was_opened && !pg_is_recorded_primary(r, c);
}

/* Two timelines can have the same number. The recorded fork is corrected after the promotion, at most up to `base`. */
static bool is_on_recorded_timeline(const struct pg_record *r, const struct pg_copy *c)
{
	if (c->timeline != r->timeline)
		return false;
	if (r->parent == 0 || c->fork.timeline == 0)
		return true;
	if (c->fork.timeline != r->parent)
		return false;
	if (c->fork.position <= r->fork)
		return c->fork.position == r->fork;
	return c->fork.position <= r->base;
}

/* A promotion by hand takes the same number as the service's next one, and a standby may follow it. */
static bool is_on_other_parent(const struct pg_record *r, const struct pg_copy *c)
{
	if (c->timeline != r->parent)
		return false;
	if (r->parent_fork == 0 || c->fork.timeline == 0)
		return false;
	return c->fork.position != r->parent_fork;
}

static bool has_other_origin(const struct pg_record *r, const struct pg_copy *c)
{
	if (!c->has_origin || r->origin == 0)
		return false;
	/* An earlier release follows a primary without noting its origin. */
	if (c->origin == 0)
		return !is_on_recorded_timeline(r, c);
	return c->origin != r->origin;
}

/* Returns 0 for a timeline that `r->clean` does not cover. */
static uint32_t find_clean_bit(const struct pg_record *r, uint32_t timeline)
{
	if (timeline >= r->timeline || r->timeline - timeline > CLEAN_TIMELINES)
		return 0;
	return UINT32_C(1) << (r->timeline - 1 - timeline);
}

static bool has_ended_cleanly(const struct pg_record *r, uint32_t timeline)
{
	return (r->clean & find_clean_bit(r, timeline)) != 0;
}

static bool is_beyond_clean_parent(const struct pg_record *r, const struct pg_copy *c)
{
	if (c->timeline != r->parent || !has_ended_cleanly(r, r->parent))
		return false;
	return c->position > r->fork + CHECKPOINT_BYTES;
}

bool pg_is_foreign(const struct pg_record *r, const struct pg_copy *c)
{
	if (!r || c->system != r->system)
		return false;
	if (has_other_origin(r, c))
		return true;
	if (is_beyond_clean_parent(r, c))
		return true;
	if (c->timeline < r->timeline)
		return is_on_other_parent(r, c);
	/* Its own promotion may have ended on another timeline or fork than recorded. A restore forks earlier. */
	if (pg_is_recorded_primary(r, c) && c->fork.position >= r->position)
		return false;
	return !is_on_recorded_timeline(r, c);
}

/* ---- eligibility ---- */

static uint64_t measure_lag(const struct pg_record *r, uint64_t position)
{
	return r->position > position ? r->position - position : 0;
}

/* Rule 6. After a clean shutdown, the position alone shows whether a copy has every commit. */
static bool may_lack_own_commits(const struct pg_record *r, const struct pg_copy *c)
{
	if (r->is_stopped)
		return false;
	if (!pg_set_has(&r->standbys, c->name.text))
		return false;
	if (c->is_replaced)
		return true;
	return c->catch_up.timeline == r->timeline && c->position < c->catch_up.position;
}

/* Rule 2: is the copy on the parent of a timeline that has no synchronous commit? */
static bool may_skip_timeline(const struct pg_record *r, const struct pg_copy *c)
{
	if (r->base == 0)
		return false;
	if (c->timeline != r->parent || c->is_replaced)
		return false;
	if (r->is_stopped)
		return r->is_empty && c->position >= r->fork;
	if (pg_is_alone(r))
		return false;
	return r->quorum == 0 || r->standbys.count < r->quorum;
}

static bool check_lag(uint64_t lag, uint64_t max_lag, struct pg_reason *ret_why)
{
	if (lag <= max_lag)
		return true;
	return pg_refuse(ret_why, "this copy is %" PRIu64 " bytes behind the last primary, and --max-lag is %" PRIu64,
		lag, max_lag);
}

static bool check_parent_copy(
	const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag, struct pg_reason *ret_why)
{
	if (r->is_stopped)
		return true;
	if (r->quorum > 0 && c->position < r->base)
		return pg_refuse(ret_why,
			"this copy lacks %" PRIu64 " bytes that the last primary had at its promotion",
			r->base - c->position);
	return check_lag(measure_lag(r, c->position < r->fork ? c->position : r->fork), max_lag, ret_why);
}

static bool check_standby(
	const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag, struct pg_reason *ret_why)
{
	uint64_t lag = measure_lag(r, c->position);

	if (may_skip_timeline(r, c))
		return check_parent_copy(r, c, max_lag, ret_why);
	if (c->timeline != r->timeline)
		return pg_refuse(ret_why,
			"this copy is on timeline %" PRIu32 ", and the last primary on timeline %" PRIu32, c->timeline,
			r->timeline);
	if (may_lack_own_commits(r, c))
		return pg_refuse(ret_why, "this copy has replaced a synchronous standby's, and may lack its commits");
	if (pg_is_alone(r) && !r->is_stopped)
		return pg_refuse(ret_why, PG_WAS_ALONE);
	if (!check_lag(lag, max_lag, ret_why))
		return false;
	if (c->position < r->fork || c->position < c->fork.position)
		return pg_refuse(ret_why, "this copy has not received any WAL of the last primary yet");
	if (!r->is_stopped)
		return true;
	if (lag > 0)
		return pg_refuse(
			ret_why, "this copy lacks the last %" PRIu64 " bytes of a primary that shut down cleanly", lag);
	if (c->position - r->position > CHECKPOINT_BYTES)
		return pg_refuse(ret_why, PG_RUNS_OUTSIDE);
	return true;
}

/* For the copy on the node that the record names as the primary. */
static bool check_last_primary(
	const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag, struct pg_reason *ret_why)
{
	bool may_be_torn = !r->is_stopped && r->position % PAGE_MIN_BYTES == 0;
	uint64_t lag = measure_lag(r, c->position);

	/* It must not even answer an election, in which its name would stand for every commit. */
	if (!pg_is_recorded_primary(r, c))
		return pg_refuse(ret_why, "this copy has replaced the last primary's, and may lack its commits");
	/* The promotion was recorded, but did not happen. */
	if (c->timeline == r->parent && r->position == r->fork && lag == 0)
		return true;
	if (c->timeline < r->timeline)
		return check_standby(r, c, max_lag, ret_why);
	/* It was rolled back to a snapshot, or is still replaying its WAL. */
	if (lag > 0 && !may_be_torn)
		return pg_refuse(ret_why, "this copy lacks %" PRIu64 " bytes that it wrote as the primary", lag);
	if (c->is_replaced || lag > PG_TORN_BYTES)
		return check_standby(r, c, max_lag, ret_why);
	/* The position at which an earlier release adopted it can lie inside a record too. */
	if (c->position >= r->fork || r->parent == 0)
		return true;
	return check_standby(r, c, max_lag, ret_why);
}

static bool check_history(const struct pg_record *r, const struct pg_copy *c, struct pg_reason *ret_why)
{
	if (c->system != r->system)
		return pg_refuse(ret_why, "this is another database than the primary's: the system identifiers differ");
	if (c->is_writable)
		return pg_refuse(ret_why, "this copy is not a standby, and the service already has a recorded primary");
	if (pg_has_stray_writes(r, c))
		return pg_refuse(ret_why, PG_HAS_OWN_WRITES);
	if (pg_is_foreign(r, c))
		return pg_refuse(ret_why, PG_IS_FOREIGN);
	return true;
}

bool pg_is_eligible(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag, struct pg_reason *ret_why)
{
	if (c->is_forced)
		return true;
	if (!r && (c->is_writable || c->is_adopting))
		return true;
	if (!r)
		return pg_refuse(ret_why, "no primary is recorded yet; start the service on the current primary");
	if (!check_history(r, c, ret_why))
		return false;
	if (pg_name_eq(&c->name, &r->primary))
		return check_last_primary(r, c, max_lag, ret_why);
	return check_standby(r, c, max_lag, ret_why);
}

/* ---- elections ---- */

bool pg_is_ready(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag, struct pg_reason *ret_why)
{
	if (pg_is_eligible(r, c, max_lag, ret_why))
		return true;
	if (!r || !check_history(r, c, ret_why))
		return false;
	if (r->is_stopped || r->quorum == 0)
		return false;
	if (pg_name_eq(&c->name, &r->primary))
		return false;
	/* It can fetch what it lacks from the copy whose promotion has failed. */
	if (may_skip_timeline(r, c))
		return true;
	if (c->timeline != r->timeline || pg_is_alone(r))
		return false;
	return pg_set_has(&r->standbys, c->name.text) && !may_lack_own_commits(r, c);
}

bool pg_has_final_wal(const struct pg_record *r, const struct pg_copy *c)
{
	return r && r->is_stopped && c->timeline == r->timeline && c->position >= r->position;
}

int64_t pg_rank(const struct pg_record *r, const struct pg_copy *c)
{
	uint64_t position = c->position;

	if (c->is_forced)
		return PG_RANK_FORCED;
	/* WAL that the last promotion left behind must not outrank the commits that followed it. */
	if (r && may_skip_timeline(r, c) && position > r->base)
		position = r->base;
	return position < (uint64_t)PG_RANK_FORCED ? (int64_t)position : PG_RANK_FORCED - 1;
}

/* `base` can include an incomplete record, which a restart drops. The last winner's answer shows what it really has. */
static bool is_eligible_after_answers(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag,
	const struct pg_answer *answers, size_t count, struct pg_reason *ret_why)
{
	for (size_t i = 0; r && i < count; i++) {
		struct pg_record corrected = *r;

		if (!pg_name_eq(&answers[i].name, &r->primary))
			continue;
		corrected.base = (uint64_t)answers[i].rank;
		if (corrected.base >= r->fork && corrected.base < r->base)
			return pg_is_eligible(&corrected, c, max_lag, ret_why);
	}
	return pg_is_eligible(r, c, max_lag, ret_why);
}

/* Rule 8. Copies on the parent timeline are compared with `base` instead. */
static uint64_t measure_missing_commits(const struct pg_record *r, const struct pg_copy *c)
{
	if (r->quorum == 0 || pg_is_alone(r))
		return 0;
	if (c->timeline != r->timeline)
		return 0;
	return measure_lag(r, c->position);
}

/* For a copy that has the most WAL of enough standbys. What the last primary then lacks is an incomplete record. */
static enum pg_verdict judge_best_copy(const struct pg_record *r, const struct pg_copy *c, struct pg_reason *ret_why)
{
	uint64_t missing = measure_missing_commits(r, c);

	if (missing == 0 || pg_is_recorded_primary(r, c))
		return PG_PROMOTE;
	(void)pg_refuse(ret_why, "this copy lacks %" PRIu64 " bytes that the standbys had acknowledged", missing);
	return PG_REFUSE;
}

enum pg_verdict pg_judge_election(const struct pg_record *r, const struct pg_copy *c, uint64_t max_lag,
	const struct pg_answer *answers, size_t count, struct pg_reason *ret_why)
{
	bool has_everything, is_outranked = false;
	size_t answered;

	if (!is_eligible_after_answers(r, c, max_lag, answers, count, ret_why))
		return PG_REFUSE;
	if (!r || c->is_forced)
		return PG_PROMOTE;
	/* No standby has a commit that the recorded primary lacks, unless that was rolled back. */
	if (pg_is_recorded_primary(r, c) && measure_missing_commits(r, c) == 0)
		return PG_PROMOTE;
	has_everything = r->is_stopped;
	answered = pg_set_has(&r->standbys, c->name.text);
	for (size_t i = 0; i < count; i++) {
		bool is_recorded = pg_set_has(&r->standbys, answers[i].name.text);

		if (answers[i].rank > pg_rank(r, c)) {
			if (answers[i].is_failing && !is_recorded)
				continue;
			(void)pg_refuse(ret_why, "the standby %s has more WAL than this copy", answers[i].name.text);
			if (!answers[i].is_failing || answers[i].rank == PG_RANK_FORCED)
				return PG_REFUSE;
			/* It may have gone offline since. Rule 4 needs its answer only if the others are too few. */
			is_outranked = true;
			continue;
		}
		if (pg_name_eq(&answers[i].name, &r->primary) && (uint64_t)answers[i].rank >= r->position)
			has_everything = true;
		answered += is_recorded;
	}
	if (r->quorum == 0 || has_everything || answered + r->quorum > r->standbys.count)
		return judge_best_copy(r, c, ret_why);
	if (is_outranked)
		return PG_REFUSE;
	(void)pg_refuse(ret_why,
		"%zu of the %zu synchronous standbys answered, and %zu are needed to be sure that no commit is lost",
		answered, r->standbys.count, r->standbys.count - r->quorum + 1);
	return PG_NEED_ANSWERS;
}

const struct pg_answer *pg_find_donor(
	const struct pg_record *r, const struct pg_copy *c, const struct pg_answer *answers, size_t count)
{
	const struct pg_answer *best = NULL;

	if (!r || c->system != r->system || pg_name_eq(&c->name, &r->primary))
		return NULL;
	if (c->timeline != r->timeline && !may_skip_timeline(r, c))
		return NULL;
	for (size_t i = 0; i < count; i++)
		if (!best || answers[i].rank > best->rank || (answers[i].rank == best->rank && !answers[i].is_failing))
			best = &answers[i];
	return best && best->is_failing && best->rank > pg_rank(r, c) && best->rank != PG_RANK_FORCED ? best : NULL;
}

/* ---- promotions ---- */

/* Rule 7: is all the WAL of the copy known to belong to the history that the other copies have? */
static bool keeps_origin(const struct pg_record *r, const struct pg_copy *c)
{
	if (r && !c->is_forced)
		return true;
	if (c->is_replaced || pg_has_stray_writes(r, c))
		return false;
	if (!r)
		return c->was_primary;
	return c->system == r->system && !pg_is_foreign(r, c);
}

static bool is_at_clean_shutdown(const struct pg_record *r, const struct pg_copy *c)
{
	/* The last promotion has failed. */
	if (c->timeline == r->parent)
		return has_ended_cleanly(r, r->parent) && c->position == r->fork;
	if (c->timeline != r->timeline || !r->is_stopped)
		return false;
	return c->position >= r->position && c->position - r->position <= CHECKPOINT_BYTES;
}

/* The timelines after the winner's are given up, so their copies need a rewind. */
static void note_clean_timelines(struct pg_record *next, const struct pg_record *r, const struct pg_copy *winner)
{
	if (is_at_clean_shutdown(r, winner))
		next->clean = find_clean_bit(next, winner->timeline);
	for (uint32_t age = 1; age < CLEAN_TIMELINES && age < winner->timeline; age++)
		if (has_ended_cleanly(r, winner->timeline - age))
			next->clean |= find_clean_bit(next, winner->timeline - age);
}

struct pg_record pg_record_promotion(const struct pg_record *r, const struct pg_copy *c, const struct pg_promotion *p)
{
	uint32_t used = p->used_timeline > c->timeline ? p->used_timeline : c->timeline;
	struct pg_record next = {.primary = c->name,
		.system = c->system,
		.port = p->port,
		.parent = c->timeline,
		.parent_fork = c->fork.position,
		.fork = c->position,
		.position = c->position,
		.quorum = p->quorum};

	if (r && r->system == c->system && r->timeline > used)
		used = r->timeline;
	next.timeline = used + 1;
	if (!keeps_origin(r, c)) {
		next.origin = p->new_origin;
		next.adopted = next.timeline;
	} else if (!r) {
		next.origin = c->origin;
		next.adopted = next.timeline;
	} else {
		next.origin = r->origin;
		next.adopted = r->adopted;
		next.chosen = r->chosen;
		note_clean_timelines(&next, r, c);
	}
	if (c->is_chosen)
		next.chosen = next.timeline;
	if (p->quorum > 0)
		next.is_new = !r || (r->is_new && pg_name_eq(&c->name, &r->primary));
	/* Otherwise a copy on the parent timeline could bring back what an operator has given up. */
	if (r && !c->is_forced)
		next.base = p->received > c->position ? p->received : c->position;
	return next;
}

bool pg_may_have_diverged(const struct pg_record *r, const struct pg_copy *c)
{
	return c->timeline < r->timeline && (c->timeline != r->parent || c->position > r->fork);
}

bool pg_may_rewind(const struct pg_record *r, uint32_t timeline)
{
	/* The service has not seen that history. */
	if (timeline < r->adopted)
		return false;
	/* It no longer knows how that timeline has ended. */
	if (find_clean_bit(r, timeline) == 0)
		return false;
	return !has_ended_cleanly(r, timeline);
}
