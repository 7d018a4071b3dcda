/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/holder.h"

enum {
	SERVING = PG_SERVING,
	CLOSING = PG_CLOSING,
	VACANT = PG_VACANT,
	DISPLACED = PG_DISPLACED,
	RESTART = PG_RECOVERING, /* entering this phase starts the server, also from the phase itself */
	STAY = PG_PHASES,
};

/* clang-format off */
static const struct {
	int next[PG_SIGHTINGS];
	int64_t restart_after_ms; /* 0: never */
} transitions[PG_PHASES] = {
	/*                  PRIMARY  SILENCE SHUTDOWN STOPPED  CRASHED  STARTUP    STANDBY  OUTDATED */
	[PG_SERVING]    = {{STAY,    STAY,   CLOSING, VACANT,  RESTART, DISPLACED, RESTART, DISPLACED}, 0},
	[PG_CLOSING]    = {{SERVING, STAY,   STAY,    VACANT,  VACANT,  DISPLACED, RESTART, STAY},      0},
	[PG_VACANT]     = {{STAY,    STAY,   STAY,    STAY,    STAY,    DISPLACED, RESTART, STAY},      PG_VACANT_MS},
	[PG_DISPLACED]  = {{STAY,    STAY,   STAY,    RESTART, RESTART, STAY,      RESTART, STAY},      PG_DISPLACED_MS},
	[PG_RECOVERING] = {{SERVING, STAY,   STAY,    RESTART, RESTART, RESTART,   RESTART, STAY},      0},
	[PG_FAILED]     = {{STAY,    STAY,   STAY,    STAY,    STAY,    STAY,      STAY,    STAY},      0},
};
/* clang-format on */

static bool count_restart(struct pg_holder *h, int64_t now_ms)
{
	if (now_ms - h->restarted_ms >= PG_RESTARTS_MS)
		h->restarts = 0;
	h->restarted_ms = now_ms;
	return ++h->restarts <= PG_RESTARTS_MAX;
}

bool pg_holder_step(struct pg_holder *h, enum pg_sighting sighting, int64_t now_ms)
{
	int64_t limit_ms = transitions[h->phase].restart_after_ms, silent_ms = PG_SILENT_CHECKS * h->check_timeout_ms;
	int next = transitions[h->phase].next[sighting];

	if (next == STAY && limit_ms && now_ms - h->since_ms >= limit_ms)
		next = RESTART;
	if (next == RESTART && (h->phase == PG_SERVING || h->phase == PG_RECOVERING) && !count_restart(h, now_ms))
		next = PG_FAILED;
	if (next != STAY) {
		if (h->phase == PG_SERVING)
			h->healthy_until_ms = now_ms + h->start_timeout_ms;
		h->phase = (enum pg_phase)next;
		h->since_ms = now_ms;
	}
	if (h->phase == PG_SERVING && sighting == PG_SEES_PRIMARY)
		h->healthy_until_ms = now_ms + (silent_ms > PG_SILENT_MS_MIN ? silent_ms : PG_SILENT_MS_MIN);
	return next == RESTART;
}
