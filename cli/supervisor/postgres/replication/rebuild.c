/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/rebuild.h"

bool pg_advise_rebuild(struct pg_server *s, const char *problem)
{
	/* A report cuts a long reason at its end, where the command is. */
	return pg_fail(s, "%.100s; replace it: p2posctl service postgres rebuild %s", problem, s->datadir);
}
