/* SPDX-License-Identifier: Apache-2.0 */
/* activity.h: measures the work of a copy that cannot be queried. It reads only /proc, because the disk may hang. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ACTIVITY_H
#define P2POS_SUPERVISOR_POSTGRES_ACTIVITY_H

#include <stdint.h>
#include <sys/types.h>

/* The bytes that the server in `datadir`, a canonical path, and the programs of the driver have read and written.
 * Processes that have ended, or that the caller may not inspect, do not count. */
uint64_t pg_measure_activity(const char *datadir, pid_t driver);

#endif
