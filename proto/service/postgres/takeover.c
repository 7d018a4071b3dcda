/* SPDX-License-Identifier: Apache-2.0 */
/* takeover.c: the states in which the lease holder's copy becomes the primary.
 *
 * The standby keeps running. It is taken into custody only once it has won, so a refusal costs it nothing. A primary
 * that the service finds is made a standby and promoted like any other, so that it starts a new timeline. */
#include <inttypes.h>

#include "proto/service/postgres/steps.h"

#define FETCH_MS            5000 /* without progress, fetching WAL from another standby has failed */
#define DONOR_MS            5000 /* a copy that lacks WAL waits this long for one that has it */
#define TIMELINE_PROBES_MAX 64   /* a restore_command that finds more timelines in a row is not believed */
#define TIMELINE_SKIP_MAX   1000 /* nor is a copy that reports a timeline further ahead */

static const struct pg_record *get_previous(const struct pg_machine *m)
{
	return m->tenure.has_previous ? &m->tenure.previous : NULL;
}

static bool has_taken_custody(const struct pg_machine *m)
{
	return pg_has_done(m, PG_TAKE_CUSTODY) || pg_has_done(m, PG_RESTART_IN_CUSTODY);
}

/* If the copy is not an open standby, `ret` is the next step. */
static bool is_open_standby(struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret)
{
	if (f->disk.directory != PG_DIRECTORY_USABLE)
		*ret = pg_give_up(m, "%s", f->error.text);
	else if (f->copy.is_writable)
		*ret = pg_give_up(m, "PostgreSQL was promoted outside the service");
	else if (has_taken_custody(m) && !f->server.is_in_custody)
		*ret = pg_give_up(m, "PostgreSQL exited during the takeover");
	else if (f->server.runs == PG_RUNS_STANDBY)
		return true;
	else if (f->server.is_in_custody && f->server.runs == PG_RUNS_STARTUP)
		*ret = pg_wait(PG_POLL_MS, "");
	else
		*ret = pg_give_up(m, "the standby has stopped answering: %s", f->error.text);
	return false;
}

static struct pg_step detach_copy(const struct pg_machine *m)
{
	struct pg_step step = pg_act(PG_DETACH, "detaching for the takeover");

	step.token = m->token;
	return step;
}

/* ---- PREPARING and RESUMING ---- */

/* Was this copy the primary under this very lease? Then there has been no election, and the record still holds. */
static bool can_resume(const struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_record *r = get_previous(m);

	if (!pg_is_recorded_primary(r, &f->copy) || f->cluster.record_token != m->token)
		return false;
	if (r->timeline != f->copy.timeline || r->quorum != m->options.quorum)
		return false;
	/* The recorded standbys may lack the commits that it has accepted since. */
	if (f->copy.was_opened)
		return false;
	/* A promotion that has failed halfway has not written the end of its recovery. */
	if (r->parent != 0 && f->disk.checkpoint < r->fork)
		return false;
	if (!r->is_stopped)
		return true;
	/* A copy that was stopped may have been restored from an older state since. */
	if (f->copy.is_replaced)
		return f->disk.checkpoint + 1 == r->position;
	return f->disk.checkpoint + 1 >= r->position;
}

struct pg_step pg_step_resuming(struct pg_machine *m, const struct pg_facts *f)
{
	bool is_marked = f->copy.is_adopting || (f->copy.is_forced && !f->copy.is_chosen);

	if (!pg_has_done(m, PG_MARK_PRIMARY))
		return pg_act(PG_MARK_PRIMARY, "this copy was the primary under the same lease, and needs no election");
	/* The promotion was interrupted at its end. A copy that stayed forced would win the next election too. */
	if (is_marked && !pg_has_done(m, PG_FINISH_PROMOTION))
		return pg_act_silently(PG_FINISH_PROMOTION);
	if (!pg_has_done(m, PG_BLOCK_COMMITS))
		return pg_act_silently(PG_BLOCK_COMMITS);
	if (!m->tenure.is_stored)
		return pg_act_silently(PG_STORE);
	m->tenure.may_be_writable = true;
	pg_enter(m, PG_PRIMARY);
	return pg_act(PG_START_PRIMARY, "starting PostgreSQL on timeline %" PRIu32, m->record.timeline);
}

static struct pg_step prepare_writable(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_record *r = get_previous(m);
	struct pg_reason why;

	if (!pg_is_recorded_primary(r, &f->copy) && !pg_is_eligible(r, &f->copy, m->options.max_lag, &why))
		return pg_give_up(m, "refusing to promote: %s", why.text);
	if (!r && !f->copy.is_adopting)
		return pg_act(PG_MARK_ADOPTING, "adopting the database, which starts a new timeline");
	return pg_demote_copy(r, f);
}

struct pg_step pg_step_preparing(struct pg_machine *m, const struct pg_facts *f)
{
	if (f->disk.directory != PG_DIRECTORY_USABLE)
		return pg_give_up(m, "%s", f->error.text);
	if (can_resume(m, f)) {
		m->record = m->tenure.previous;
		m->record.is_stopped = m->record.is_empty = false;
		m->record.unarchived[0] = '\0';
		pg_enter(m, PG_RESUMING);
		return pg_step_resuming(m, f);
	}
	if (f->disk.is_full)
		return pg_give_up(m, PG_IS_FULL);
	if (f->copy.is_writable)
		return prepare_writable(m, f);
	if (pg_has_stray_writes(get_previous(m), &f->copy) && !f->copy.is_forced && !f->copy.is_adopting)
		return pg_give_up(m, "refusing to promote: " PG_HAS_OWN_WRITES);
	pg_enter(m, PG_REPLAYING);
	return detach_copy(m);
}

/* ---- REPLAYING ---- */

/* Returns NULL if the running server will do. */
static const char *find_restart_reason(const struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_recovery *r = &f->server.recovery;
	const struct pg_record *previous = get_previous(m);

	if (has_taken_custody(m) || f->copy.is_writable || f->disk.directory != PG_DIRECTORY_USABLE)
		return NULL;
	if (f->server.runs == PG_RUNS_SILENT)
		return NULL;
	if (f->server.runs != PG_RUNS_STANDBY)
		return "it does not accept connections";
	if (r->has_target)
		return "it has a recovery target";
	if (m->tenure.must_renew)
		return "its program was upgraded, and it cannot fetch WAL";
	if (m->tenure.must_restart && previous && previous->timeline == f->copy.timeline)
		return "the service could not kill it otherwise";
	if (m->tenure.must_restart)
		return "it is not on the recorded timeline";
	if (r->uses_archive && r->link == PG_LINK_NOWHERE)
		return "it still reads the WAL archive";
	if (pg_may_await_archive(r) && m->now_ms - m->progress_ms >= PG_ARCHIVE_MS)
		return "it waits for the WAL archive";
	return NULL;
}

struct pg_step pg_step_replaying(struct pg_machine *m, const struct pg_facts *f)
{
	const char *restart_reason = find_restart_reason(m, f);
	struct pg_step step;

	if (restart_reason && !m->has_no_targets)
		return pg_act_silently(PG_CLEAR_TARGETS);
	if (restart_reason)
		return pg_act(
			PG_RESTART_IN_CUSTODY, "restarting the standby for its promotion, because %s", restart_reason);
	if (!is_open_standby(m, f, &step))
		return step;
	if (!pg_is_detached(m, f, &step))
		return step;
	if (pg_is_replay_held(m, f, &step))
		return step;
	if (!f->server.recovery.is_idle)
		return pg_wait(PG_POLL_MS, "waiting for the end of the replay");
	pg_enter(m, PG_ELECTING);
	return pg_step_electing(m, f);
}

/* ---- ELECTING and FETCHING ---- */

static struct pg_record plan_record(const struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_promotion p = {.port = f->server.port,
		.quorum = m->options.quorum,
		.used_timeline = m->tenure.used_timeline,
		.new_origin = f->random,
		.received = m->tenure.received.position};
	uint32_t reported = f->cluster.used_timeline;
	struct pg_copy copy = f->copy;

	if (reported > p.used_timeline && reported <= copy.timeline + TIMELINE_SKIP_MAX)
		p.used_timeline = reported;
	copy.position = f->server.recovery.replayed;
	return pg_record_promotion(get_previous(m), &copy, &p);
}

/* Has a ready standby as much WAL? It then has the same commits, and needs nothing from this copy. */
static bool has_equal_rival(const struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_cluster_facts *c = &f->cluster;

	for (const struct pg_answer *a = c->answers; a < c->answers + c->answer_count; a++)
		if (!a->is_failing && a->rank == pg_rank(get_previous(m), &f->copy))
			return true;
	return false;
}

/* The election is judged again after each of these steps. */
static struct pg_step prepare_winner(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_record *previous = get_previous(m);
	bool is_unreachable = m->is_unreachable;
	struct pg_step step;

	if (f->disk.is_full)
		return pg_give_up(m, PG_IS_FULL);
	m->is_unreachable = false; /* it declines only once, because the other standby may fail too */
	if (is_unreachable && has_equal_rival(m, f))
		return pg_give_up(
			m, "leaving the takeover to another standby, because not all can replicate from this one");
	m->record = plan_record(m, f);
	if (f->server.recovery.has_archive && !m->tenure.has_timeline) {
		step = pg_act(
			PG_FIND_TIMELINE, "looking for timeline %" PRIu32 " in the WAL archive", m->record.timeline);
		step.timeline = m->record.timeline;
		return step;
	}
	if (!pg_has_done(m, PG_BLOCK_COMMITS))
		return pg_act(PG_BLOCK_COMMITS, "this copy has won; loading the settings of a primary");
	if (!f->server.is_in_custody) {
		pg_enter(m, PG_REPLAYING);
		if (previous && previous->timeline == f->copy.timeline)
			return pg_act(PG_TAKE_CUSTODY, "tying the server to the lease");
		/* A standby that has missed a timeline may be heading for it. Only a restart pins it to its own. */
		m->tenure.must_restart = true;
		return pg_wait(0, "");
	}
	if (!f->server.recovery.is_idle)
		return pg_is_replay_held(m, f, &step) ? step : pg_wait(PG_POLL_MS, "");
	m->tenure.has_won = true;
	pg_enter(m, PG_RECORDING);
	return pg_act_silently(PG_MARK_PRIMARY);
}

/* A copy whose promotion has just failed must start again before it can offer the WAL that this one lacks. */
static bool may_find_donor(const struct pg_machine *m, const struct pg_copy *c)
{
	struct pg_reason why;

	if (m->now_ms - m->entered_ms >= DONOR_MS)
		return false;
	if (pg_is_eligible(get_previous(m), c, m->options.max_lag, &why))
		return false;
	return pg_is_ready(get_previous(m), c, m->options.max_lag, &why);
}

static bool should_fetch(const struct pg_machine *m, const struct pg_answer *donor, enum pg_verdict verdict)
{
	if (donor->rank <= m->tenure.best_donor_rank)
		return false;
	if (verdict != PG_PROMOTE)
		return true;
	/* The answer that makes it unnecessary may come from a copy that was rolled back to a snapshot. */
	return pg_set_has(&m->tenure.previous.standbys, donor->name.text);
}

/* The copy with the most WAL may be unreachable. The WAL of the recorded standbys is enough to win, so each gets a try.
 */
static const struct pg_answer *choose_donor(const struct pg_machine *m, const struct pg_cluster_facts *c,
	const struct pg_copy *copy, enum pg_verdict verdict)
{
	const struct pg_answer *best = pg_find_donor(get_previous(m), copy, c->answers, c->answer_count);

	if (!best || should_fetch(m, best, verdict))
		return best;
	if (verdict != PG_REFUSE || m->tenure.donors.count == PG_STANDBYS_MAX)
		return NULL;
	for (const struct pg_answer *a = c->answers; a < c->answers + c->answer_count; a++) {
		if (!pg_set_has(&m->tenure.previous.standbys, a->name.text))
			continue;
		if (pg_set_has(&m->tenure.donors, a->name.text))
			continue;
		if (pg_find_donor(get_previous(m), copy, a, 1))
			return a;
	}
	return NULL;
}

static struct pg_step await_answers(const struct pg_reason *why)
{
	struct pg_reason text;

	(void)pg_refuse(&text, "%s; bring back the last primary, or repair the missing standby", why->text);
	return pg_wait(PG_TICK_MS, text.text);
}

/* The supervisor has waited only for the nodes that were ready standbys at that moment. Others answer later. */
struct pg_step pg_step_electing(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_cluster_facts *c = &f->cluster;
	struct pg_point *received = &m->tenure.received;
	const struct pg_answer *donor;
	struct pg_copy copy = f->copy;
	enum pg_verdict verdict;
	struct pg_reason why;
	struct pg_step step;

	if (!is_open_standby(m, f, &step))
		return step;
	if (!c->has_view)
		return pg_wait(PG_REPEAT_MS, f->error.text);
	if (c->is_primary_opened && !copy.is_forced)
		return pg_give_up(m, "refusing to promote: " PG_WAS_OPENED);
	if (copy.timeline != received->timeline || copy.position > received->position)
		*received = (struct pg_point){copy.timeline, copy.position};
	copy.position = received->position;
	verdict = pg_judge_election(get_previous(m), &copy, m->options.max_lag, c->answers, c->answer_count, &why);
	donor = choose_donor(m, c, &copy, verdict);
	if (donor) {
		if (donor->rank > m->tenure.best_donor_rank)
			m->tenure.best_donor_rank = donor->rank;
		(void)pg_set_add(&m->tenure.donors, &donor->name);
		m->tenure.donor = *donor;
		pg_enter(m, PG_FETCHING);
		step = pg_act(PG_FETCH, "fetching WAL from the standby %s, which has more and cannot take over",
			donor->name.text);
		step.donor = donor->name;
		return step;
	}
	if (verdict == PG_PROMOTE)
		return prepare_winner(m, f);
	if (verdict == PG_NEED_ANSWERS && m->now_ms - m->entered_ms < PG_ANSWERS_MS)
		return await_answers(&why);
	if (may_find_donor(m, &copy))
		return pg_wait(PG_REPEAT_MS, why.text);
	return pg_give_up(m, "refusing to promote: %s", why.text);
}

/* A replaced program may be unable to load the WAL receiver. It gets one try, because the new one may fail to start.
 * The restart costs no rank, which `received` keeps. */
static void plan_renewal(struct pg_machine *m, const struct pg_facts *f)
{
	if (f->copy.position >= (uint64_t)m->tenure.donor.rank)
		return;
	if (f->server.program != PG_PROGRAM_RENEWABLE)
		return;
	if (has_taken_custody(m))
		return;
	m->tenure.must_renew = true;
	m->tenure.best_donor_rank = 0;
	m->tenure.donors.count = 0;
}

struct pg_step pg_step_fetching(struct pg_machine *m, const struct pg_facts *f)
{
	int64_t active_ms = m->progress_ms > m->entered_ms ? m->progress_ms : m->entered_ms;
	struct pg_step step;

	if (!is_open_standby(m, f, &step))
		return step;
	if (f->copy.position >= (uint64_t)m->tenure.donor.rank || m->now_ms - active_ms >= FETCH_MS) {
		plan_renewal(m, f);
		pg_enter(m, PG_REPLAYING);
		return detach_copy(m);
	}
	if (f->server.recovery.has_receiver)
		return pg_wait(PG_POLL_MS, "");
	return pg_repeat(m, PG_WAKE, "");
}

/* ---- RECORDING and PROMOTING ---- */

struct pg_step pg_step_recording(struct pg_machine *m, const struct pg_facts *f)
{
	char fork[PG_LSN_SIZE];
	struct pg_step step;

	if (!is_open_standby(m, f, &step))
		return step;
	if (!m->tenure.is_stored) {
		/* Storing can take long. The operator's consent to the loss of commits ends with the command. */
		if (m->record.chosen == m->record.timeline && !f->copy.is_chosen)
			return pg_give_up(m, "`adopt` has ended before this copy was recorded as the primary");
		m->record.has_slots = f->server.has_slots;
		return pg_act(PG_STORE, "storing timeline %" PRIu32 ", which begins at %s", m->record.timeline,
			pg_lsn_print(m->record.fork, fork));
	}
	m->tenure.may_be_writable = true;
	pg_enter(m, PG_PROMOTING);
	return pg_act(PG_PROMOTE_SERVER, "ending the recovery");
}

/* The timeline differs if pg_wal had a history file of the recorded number. The fork is later if the standby was idle
 * only between two attempts to read WAL. No standby is recorded yet, so no commit depends on either. */
static struct pg_step correct_record(struct pg_machine *m, const struct pg_facts *f)
{
	m->record.timeline = f->copy.timeline;
	m->record.fork = m->record.position = f->copy.fork.position;
	return pg_act(PG_STORE, "storing where timeline %" PRIu32 " really begins", m->record.timeline);
}

struct pg_step pg_step_promoting(struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_step step;

	if (!f->server.is_in_custody)
		return pg_give_up(m, "PostgreSQL exited during its promotion");
	if (f->server.runs == PG_RUNS_STANDBY && f->server.recovery.is_blocked && pg_is_replay_held(m, f, &step))
		return step;
	/* A standby that is about to sleep for wal_retrieve_retry_interval misses the request. */
	if (f->server.runs == PG_RUNS_STANDBY)
		return pg_repeat(m, PG_PROMOTE_SERVER, "");
	if (f->server.runs != PG_RUNS_PRIMARY)
		return pg_wait(PG_POLL_MS, "");
	if (!pg_has_done(m, PG_FINISH_PROMOTION))
		return pg_act_silently(PG_FINISH_PROMOTION);
	if (f->disk.directory != PG_DIRECTORY_USABLE)
		return pg_give_up(m, "%s", f->error.text);
	if (f->copy.timeline < m->record.timeline || f->copy.fork.timeline != m->record.parent)
		return pg_give_up(m, "PostgreSQL was promoted to timeline %" PRIu32 " instead of %" PRIu32,
			f->copy.timeline, m->record.timeline);
	if (f->copy.timeline != m->record.timeline || f->copy.fork.position != m->record.fork)
		return correct_record(m, f);
	pg_enter(m, PG_PRIMARY);
	return pg_wait(0, "");
}

/* ---- outcomes ---- */

/* An archive that does not answer must not prevent the takeover. */
static void finish_timeline_search(struct pg_machine *m, enum pg_outcome outcome)
{
	struct pg_tenure *t = &m->tenure;

	if (outcome == PG_DONE)
		t->used_timeline = m->record.timeline;
	t->has_timeline = outcome != PG_DONE || ++t->timeline_probes == TIMELINE_PROBES_MAX;
}

void pg_finish_takeover(struct pg_machine *m, enum pg_outcome outcome, const char *error)
{
	/* pg_rewind needs a checkpoint after a promotion, which PostgreSQL would spread over minutes. */
	if (m->action == PG_FINISH_PROMOTION)
		m->tenure.checkpoint = PG_CHECKPOINT_DUE;
	if (m->action == PG_FIND_TIMELINE)
		finish_timeline_search(m, outcome);
	else if (m->action == PG_TAKE_CUSTODY && outcome == PG_NO)
		m->tenure.must_restart = true;
	else if (outcome == PG_ERROR)
		(void)pg_give_up(m, "%s", error);
}
