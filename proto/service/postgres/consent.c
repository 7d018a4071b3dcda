/* SPDX-License-Identifier: Apache-2.0 */
/* consent.c: which commits an operator has given up, and which must be kept. */
#include "proto/service/postgres/steps.h"

bool pg_is_force_outdated(const struct pg_facts *f)
{
	const struct pg_cluster_facts *c = &f->cluster;

	/* `adopt` is meant to replace a running primary, and its choice ends with the command. */
	if (!f->copy.is_forced || f->copy.is_chosen)
		return false;
	if (!c->is_record_current || !c->record)
		return false;
	/* Its own promotion has begun, and may need another attempt. */
	if (pg_name_eq(&c->record->primary, &f->copy.name))
		return false;
	/* This also finds a primary that came and went while the copy was offline. */
	if (pg_digest_record(c->record, c->record_token) != f->disk.forced_record)
		return true;
	/* A holder whose server was stopped during a pause may still report that it runs. */
	return c->is_holder_running && !c->record->is_stopped;
}

/* The operator could put the old standby.signal back before the quorum returns. A server that does not run is left
 * alone, because a restore may be under way. */
static bool is_open_unmarked(const struct pg_facts *f)
{
	if (!f->disk.is_managed || f->server.runs != PG_RUNS_PRIMARY)
		return false;
	return f->copy.was_opened && !f->disk.is_marked;
}

bool pg_must_change_marks(const struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret)
{
	if (f->disk.directory != PG_DIRECTORY_USABLE)
		return false;
	if (pg_is_force_outdated(f))
		*ret = pg_repeat(m, PG_END_FORCE, "`force` no longer applies: the service has had a primary since");
	else if (is_open_unmarked(f) && m->action != PG_MARK_OPENED) /* a failure must not keep the server running */
		*ret = pg_act(PG_MARK_OPENED, "this copy was opened by hand, so it will not be rewound");
	else
		return false;
	return true;
}

/* A former primary lacks standby.signal if it has failed during its start. pg_rewind can undo that history. */
static bool has_left_history(const struct pg_record *r, const struct pg_copy *c)
{
	if (!r || pg_is_recorded_primary(r, c))
		return false;
	if (c->was_opened)
		return true;
	if (c->is_replaced || c->is_forced)
		return true;
	return !c->was_primary || c->timeline >= r->timeline;
}

struct pg_step pg_demote_copy(const struct pg_record *r, const struct pg_facts *f)
{
	if (has_left_history(r, &f->copy))
		return pg_act(PG_QUARANTINE, "stopping a server that was restored or opened outside the service");
	return pg_act(PG_DEMOTE, "turning the server into a standby, because only a promotion may make it writable");
}
