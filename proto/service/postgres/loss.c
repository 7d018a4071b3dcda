/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/loss.h"

#include <inttypes.h>

const char *pg_loss_cause(const struct pg_loss *l)
{
	return l->is_forced ? "force" : "rewind";
}

json_t *pg_loss_explain(const struct pg_loss *l)
{
	if (l->is_forced)
		return json_sprintf(
			"was promoted without at least %" PRIu64 " bytes of the last primary's WAL", l->bytes);
	if (l->commits == 0)
		return json_string("was rewound, which discarded an unknown number of commits");
	/* Commits that never reached the old primary's disk cannot be counted. */
	return json_sprintf("was rewound, which discarded at least %" PRIu64 " commit%s that the new primary lacks",
		l->commits, l->commits == 1 ? "" : "s");
}
