/* SPDX-License-Identifier: Apache-2.0 */
/* holder.h: what the lease holder does when its PostgreSQL server crashes, hangs, or is stopped by hand.
 *
 *   SERVING -> CLOSING -> VACANT -> DISPLACED      an operator stops or restarts the server
 *    ^   |                  |           |
 *    |   v                  |           |
 *   RECOVERING <------------+-----------+          the service starts it as the primary, on its timeline
 *        |
 *        v
 *      FAILED                                      the service fails over
 *
 * A package upgrade leads from SERVING directly to DISPLACED.
 *
 * The table in holder.c has every transition. The holder has all commits, so it recovers in place for as long
 * as that is likely to work. A hang needs no transition: `healthy_until_ms` passes, and the service's check fails. */
#ifndef P2POS_SERVICE_POSTGRES_HOLDER_H
#define P2POS_SERVICE_POSTGRES_HOLDER_H

#include <stdbool.h>
#include <stdint.h>

#define PG_VACANT_MS     2000   /* for the second half of `pg_ctl restart`, which should not fail */
#define PG_DISPLACED_MS  5000   /* for that server to open, which `pg_ctl` waits for */
#define PG_RESTARTS_MAX  3      /* the next one is a failover, */
#define PG_RESTARTS_MS   300000 /* unless the last one was this long ago; restarts by hand do not count */
#define PG_SILENT_CHECKS 4      /* a server is hung after this many times --check-timeout, */
#define PG_SILENT_MS_MIN 8000   /* and no sooner than this */

enum pg_phase { PG_SERVING, PG_CLOSING, PG_VACANT, PG_DISPLACED, PG_RECOVERING, PG_FAILED, PG_PHASES };

/* What runs in the data directory. */
enum pg_sighting {
	PG_SEES_PRIMARY,  /* the holder's server, which answers, and whose disk works */
	PG_SEES_SILENCE,  /* the holder's server, which does not */
	PG_SEES_SHUTDOWN, /* the holder's server, which is shutting down */
	PG_SEES_STOPPED,  /* no server, after a clean shutdown */
	PG_SEES_CRASHED,  /* no server, otherwise */
	PG_SEES_STARTUP,  /* another server, which is not open yet */
	PG_SEES_STANDBY,  /* an open server that is not the holder's, or is in recovery */
	PG_SEES_OUTDATED, /* the holder's server, which the caller now stops for a package upgrade */
	PG_SIGHTINGS,
};

/* Begin with the timeouts and PG_RECOVERING, and zero the rest. */
struct pg_holder {
	int64_t check_timeout_ms, start_timeout_ms;
	enum pg_phase phase;
	int64_t since_ms, healthy_until_ms, restarted_ms;
	unsigned restarts;
};

/* Returns true if the caller must stop whatever runs, and start the primary. */
bool pg_holder_step(struct pg_holder *h, enum pg_sighting sighting, int64_t now_ms);

#endif
