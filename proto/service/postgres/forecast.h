/* SPDX-License-Identifier: Apache-2.0 */
/* forecast.h: predicts from the statuses of the copies whether clients could commit without some of the servers.
 *
 * It puts the election to pg_judge_election(), and the remaining standbys to pg_sync_step(). A standby counts for
 * commits only while it reports that it is synchronous, so one that lags, hangs or does not stream never does. The
 * winner's own lag is part of its readiness. tests/sim/postgres_forecast.c compares the answers with the outcomes. */
#ifndef P2POS_SERVICE_POSTGRES_FORECAST_H
#define P2POS_SERVICE_POSTGRES_FORECAST_H

#include "proto/base/buf.h"
#include "proto/service/postgres/status.h"

enum pg_presence {
	PG_COPY_STAYS,
	PG_COPY_CUT_OFF, /* its server and PostgreSQL run, but its node has no quorum */
	PG_COPY_STOPS,   /* after a drain */
	PG_COPY_FAILS,
};

struct pg_outlook_copy {
	const char *peer_id;
	const struct pg_status *status; /* NULL: it reports none, or is offline */
	bool is_holder;
	enum pg_presence presence;
	bool is_ready; /* a ready standby that is not drained, so it takes over itself if it has the most WAL */
	bool is_drained;
};

enum pg_outlook {
	PG_OUTLOOK_COMMITS,
	PG_OUTLOOK_UNKNOWN, /* no copy has reported its mode yet */
	PG_OUTLOOK_BLOCKS,
	PG_OUTLOOK_NO_PROMOTION,
};

/* Could clients commit if copies[primary] had the lease? It is the present holder, or a ready standby. Any ready
 * standby may have the most WAL, so a failover is safe only if it is safe with each of them. This allocates nothing. */
enum pg_outlook pg_predict(const struct pg_outlook_copy *copies, size_t count, size_t primary);

#endif
