/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/forecast.h"

#include <assert.h>

#include "proto/service/postgres/rules.h"

/* The rules only compare these, so any value will do. */
#define TIMELINE 1
#define POSITION 1

struct scenario {
	const struct pg_outlook_copy *copies, *end;
	const struct pg_outlook_copy *primary, *holder; /* the latter may be NULL */
	uint32_t timeline;                              /* the holder's; 0: unknown */
};

static const struct pg_status *get_status(const struct pg_outlook_copy *c)
{
	static const struct pg_status none;

	return c && c->status ? c->status : &none;
}

/* Only the number of standbys matters to the rules, so they are named in the order in which they are added. */
static struct pg_name add_standby(struct pg_set *set)
{
	struct pg_name name = {{(char)('a' + set->count)}};

	if (set->count < PG_STANDBYS_MAX)
		set->at[set->count++] = name;
	return name;
}

/* ---- evidence ---- */

static bool is_recorded(const struct scenario *s, const struct pg_outlook_copy *c)
{
	const struct pg_status *status = get_status(c);

	if (status->role != PG_STATUS_STANDBY)
		return false;
	/* The report is from before the last promotion. */
	if (s->timeline && status->timeline != s->timeline)
		return false;
	return status->is_synchronous || status->mode.can_answer;
}

static bool receives_no_wal(const struct pg_outlook_copy *c)
{
	const bool *has_problem = get_status(c)->has_problem;

	return has_problem[PG_PROBLEM_NOT_STREAMING] || has_problem[PG_PROBLEM_WAL_MISSING];
}

static bool is_synchronous(const struct scenario *s, const struct pg_outlook_copy *c)
{
	if (!is_recorded(s, c))
		return false;
	return c->status->is_synchronous && !receives_no_wal(c);
}

/* For a recorded standby: would it answer an election, and then follow the winner? */
static bool can_take_part(const struct pg_outlook_copy *c)
{
	if (c->presence != PG_COPY_STAYS)
		return false;
	return c->status->mode.can_answer || !c->status->mode.is_known;
}

static bool can_connect(const struct pg_outlook_copy *from, const struct pg_outlook_copy *to)
{
	/* The others do not try to reach such a copy. */
	if (receives_no_wal(to))
		return false;
	return !pg_status_is_unreachable(get_status(from), to->peer_id);
}

/* ---- the election ---- */

/* Could it have more WAL than the winner, and neither take over nor pass that WAL on? */
static bool may_withhold_wal(const struct scenario *s, const struct pg_outlook_copy *c)
{
	if (c->is_ready)
		return false;
	return !can_connect(s->primary, c) || c->status->port != get_status(s->primary)->port;
}

static bool is_handover(const struct scenario *s)
{
	if (!s->holder || get_status(s->holder)->role != PG_STATUS_PRIMARY)
		return false;
	return s->holder->presence == PG_COPY_STOPS || s->holder->presence == PG_COPY_STAYS;
}

static bool wins_election(const struct scenario *s, const struct pg_mode *mode)
{
	struct pg_record r = {.primary = {"old"},
		.timeline = TIMELINE,
		.position = POSITION,
		.is_stopped = is_handover(s),
		.quorum = mode->recorded_quorum};
	struct pg_copy winner = {.name = {"new"}, .timeline = TIMELINE, .position = POSITION};
	struct pg_answer answers[PG_STANDBYS_MAX];
	struct pg_reason why;
	size_t count = 0;

	if (get_status(s->holder)->has_problem[PG_PROBLEM_ALONE])
		(void)pg_set_add(&r.standbys, &r.primary);
	for (const struct pg_outlook_copy *c = s->copies; c < s->end && r.standbys.count < PG_STANDBYS_MAX; c++) {
		struct pg_name name;

		if (!is_recorded(s, c))
			continue;
		name = add_standby(&r.standbys);
		if (c == s->primary)
			winner.name = name;
		else if (can_take_part(c))
			answers[count++] = (struct pg_answer){name, POSITION + may_withhold_wal(s, c), !c->is_ready};
	}
	while (r.standbys.count < mode->recorded_count && r.standbys.count < PG_STANDBYS_MAX)
		(void)add_standby(&r.standbys);
	return pg_judge_election(&r, &winner, 0, answers, count, &why) == PG_PROMOTE;
}

/* ---- commits ---- */

static bool will_stream(const struct scenario *s, const struct pg_outlook_copy *c)
{
	if (c == s->primary)
		return false;
	/* An open connection needs no quorum, but learning of a new primary does. */
	if (s->primary == s->holder)
		return (c->presence == PG_COPY_STAYS || c->presence == PG_COPY_CUT_OFF) && is_synchronous(s, c);
	if (c->presence != PG_COPY_STAYS)
		return false;
	if (!can_connect(c, s->primary))
		return false;
	if (c == s->holder)
		return is_handover(s) && !c->status->mode.no_sync;
	return is_synchronous(s, c) && can_take_part(c);
}

static bool has_enough_standbys(const struct scenario *s, const struct pg_mode *mode)
{
	struct pg_record r = {.primary = {"new"}, .quorum = mode->quorum};
	struct pg_sender senders[PG_STANDBYS_MAX];
	struct pg_observation o = {.senders = senders, .now_ms = 1, .may_be_alone = mode->async_fallback};
	struct pg_sync sync = {.alone_at_ms = o.now_ms}; /* the wait for a standby is over */
	struct pg_set names = {0};

	for (const struct pg_outlook_copy *c = s->copies; c < s->end && o.count < PG_STANDBYS_MAX; c++)
		if (will_stream(s, c))
			senders[o.count++] =
				(struct pg_sender){add_standby(&names), .is_streaming = true, .can_answer = true};
	pg_sync_step(&sync, &r, &o, 0);
	return sync.is_waived || sync.active.count >= r.quorum;
}

/* A standby that is no target for a move still competes in a failover, and wins if it has the most WAL. */
static bool is_unready_rival(const struct scenario *s, const struct pg_outlook_copy *c)
{
	const struct pg_status *status = get_status(c);

	if (c->is_ready || c->is_drained || c->presence != PG_COPY_STAYS)
		return false;
	if (status->role != PG_STATUS_STANDBY || !status->has_lag)
		return false;
	/* It would lack the shutdown checkpoint. */
	if (is_handover(s) && receives_no_wal(c))
		return false;
	return status->mode.may_compete || !status->mode.is_known;
}

static enum pg_outlook predict_in_mode(const struct scenario *s, const struct pg_mode *mode)
{
	struct scenario rival = *s;

	/* A new service commits alone even without --async-fallback. */
	if (s->primary == s->holder && get_status(s->holder)->has_problem[PG_PROBLEM_ALONE])
		return PG_OUTLOOK_COMMITS;
	if (s->primary == s->holder)
		return has_enough_standbys(s, mode) ? PG_OUTLOOK_COMMITS : PG_OUTLOOK_BLOCKS;
	if (!wins_election(s, mode))
		return PG_OUTLOOK_NO_PROMOTION;
	if (!has_enough_standbys(s, mode))
		return PG_OUTLOOK_BLOCKS;
	for (rival.primary = s->copies; rival.primary < s->end; rival.primary++)
		if (is_unready_rival(s, rival.primary) && !has_enough_standbys(&rival, mode))
			return PG_OUTLOOK_BLOCKS;
	return PG_OUTLOOK_COMMITS;
}

/* ---- the mode ---- */

/* The holder writes the record, and the options of the next primary will apply. Any other copy can stand in for them,
 * because it reads the same record and shares the options. */
static struct pg_mode find_mode(const struct scenario *s)
{
	const struct pg_mode *own = &get_status(s->primary)->mode;
	struct pg_mode mode = get_status(s->holder)->mode;

	for (const struct pg_outlook_copy *c = s->copies; c < s->end && !mode.is_known; c++)
		mode = get_status(c)->mode;
	if (own->is_known) {
		mode.quorum = own->quorum;
		mode.async_fallback = own->async_fallback;
	}
	return mode;
}

enum pg_outlook pg_predict(const struct pg_outlook_copy *copies, size_t count, size_t primary)
{
	struct scenario s = {.copies = copies, .end = copies + count, .primary = copies + primary};
	struct pg_mode mode;

	assert(primary < count);
	for (size_t i = 0; i < count; i++)
		if (copies[i].is_holder)
			s.holder = &copies[i];
	s.timeline = get_status(s.holder)->timeline;
	/* A standby that hangs still reports that it streams, so the reports cannot show which of them work. */
	if (get_status(s.holder)->has_problem[PG_PROBLEM_COMMITS_BLOCKED])
		return PG_OUTLOOK_BLOCKS;
	mode = find_mode(&s);
	return mode.is_known ? predict_in_mode(&s, &mode) : PG_OUTLOOK_UNKNOWN;
}
