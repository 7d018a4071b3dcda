/* SPDX-License-Identifier: Apache-2.0 */
/* guard.c: a primary whose synchronous_standby_names was changed outside the service.
 *
 * It may have acknowledged commits that no standby has. So it blocks commits, which needs no quorum, and records itself
 * as a standby (rule 5). sync.c removes that entry once the setting applies again and the standbys have caught up. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/service/postgres/steps.h"

bool pg_sync_is_covered(const struct pg_record *r, const char *setting)
{
	char start[32];
	size_t len = (size_t)snprintf(start, sizeof(start), "ANY %" PRIu32 " (", r->quorum);

	if (strncmp(setting, start, len) != 0)
		return false;
	setting += len;
	if (strcmp(setting, PG_NAME_PREFIX "none)") == 0)
		return true;
	for (;; setting += len + 1) {
		struct pg_name name;

		len = strcspn(setting, ",)");
		if (!text_copy(name.text, sizeof(name.text), bytes_of(setting, len)))
			return false;
		if (!pg_set_has(&r->standbys, name.text))
			return false;
		if (setting[len] != ',')
			return strcmp(setting + len, ")") == 0;
	}
}

static void distrust_standbys(struct pg_machine *m)
{
	m->sync.barrier = 0;
	m->tenure.enforcement = PG_UNENFORCED;
	if (pg_is_alone(&m->record))
		return;
	if (!pg_set_add(&m->record.standbys, &m->record.primary)) {
		m->sync.active.count = 0;
		m->record.standbys = (struct pg_set){{m->record.primary}, 1};
	}
	m->tenure.is_stored = false;
}

bool pg_is_sync_overridden(struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret)
{
	struct pg_tenure *t = &m->tenure;

	if (m->record.quorum == 0)
		return false;
	if (m->sync.is_waived || !f->server.is_uncovered) {
		t->has_waiver = m->sync.is_waived;
		return false;
	}
	distrust_standbys(m);
	if (t->has_waiver)
		return false;
	/* If that has failed or is slow, the record must still get its turn. */
	if (m->action == PG_BLOCK_COMMITS || m->now_ms < t->block_ms)
		return false;
	t->block_ms = m->now_ms + PG_TICK_MS;
	t->must_set_standbys = true;
	*ret = pg_act(PG_BLOCK_COMMITS, "synchronous_standby_names was changed outside the service; restoring it");
	return true;
}
