/* SPDX-License-Identifier: Apache-2.0 */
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
	if (c->stored_ms > f->disk.forced_ms)
		return true;
	/* A holder whose server was stopped during a pause may still report that it runs. */
	return c->is_holder_running && !c->record->is_stopped;
}

bool pg_must_change_marks(const struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret)
{
	if (f->disk.directory != PG_DIRECTORY_USABLE)
		return false;
	if (!pg_is_force_outdated(f))
		return false;
	*ret = pg_repeat(m, PG_END_FORCE, "`force` no longer applies, because the service has had a primary since");
	return true;
}
