/* SPDX-License-Identifier: Apache-2.0 */
/* answer.c: how a copy detaches from the primary and answers an election (rule 4). */
#include "proto/service/postgres/steps.h"

bool pg_is_detached(const struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret)
{
	const struct pg_recovery *r = &f->server.recovery;

	if (r->link != PG_LINK_NOWHERE)
		*ret = pg_wait(PG_POLL_MS, "");
	else if (r->has_receiver) /* PostgreSQL ends it only when the replay asks for more WAL */
		*ret = pg_repeat(m, PG_STOP_RECEIVER, "stopping the WAL receiver");
	else if (r->received || r->is_idle)
		return true;
	else if (!pg_is_replay_held(m, f, ret))
		*ret = pg_wait(PG_POLL_MS, "waiting for the replay to find the end of the local WAL");
	return false;
}

static bool needs_position(const struct pg_facts *f)
{
	if (f->copy.is_forced || f->copy.is_writable)
		return false;
	/* Without a record, the standbys still replicate as the operator has set them up. */
	return f->cluster.record && f->cluster.record->system == f->copy.system;
}

static struct pg_step report_rank(const struct pg_machine *m, const struct pg_facts *f)
{
	char position[PG_LSN_SIZE];
	struct pg_reason why;
	struct pg_step step;

	if (!pg_is_ready(f->cluster.record, &f->copy, m->options.max_lag, &why))
		return pg_act(PG_ABSTAIN, "%s", why.text);
	if (needs_position(f))
		step = pg_act(PG_ANSWER, "answering the election with %s", pg_lsn_print(f->copy.position, position));
	else
		step = pg_act(PG_ANSWER, "answering the election as the copy that an operator has chosen");
	step.rank = pg_rank(f->cluster.record, &f->copy);
	return step;
}

struct pg_step pg_answer_election(struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_step step;

	if (!f->cluster.is_record_current || f->disk.directory != PG_DIRECTORY_USABLE)
		return pg_act(PG_ABSTAIN, "%s", f->error.text);
	if (!needs_position(f))
		return report_rank(m, f);
	if (f->server.runs != PG_RUNS_STANDBY)
		return pg_act(PG_ABSTAIN, "%s", f->error.text);
	/* The election is over, and this copy may already follow the new primary. */
	if (f->cluster.record_token >= f->election)
		return report_rank(m, f);
	pg_enter(m, PG_DETACHED);
	if (m->action == PG_DETACH && m->error.text[0])
		return pg_act(PG_ABSTAIN, "%s", m->error.text);
	if (m->detached_token != f->election) {
		step = pg_act(PG_DETACH, "detaching from the primary for an election");
		step.token = m->detached_token = f->election;
		return step;
	}
	return pg_is_detached(m, f, &step) ? report_rank(m, f) : step;
}
