/* SPDX-License-Identifier: Apache-2.0 */
/* activity.h: measures the work of a copy that cannot be queried. It reads only /proc, because the disk may hang. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ACTIVITY_H
#define P2POS_SUPERVISOR_POSTGRES_ACTIVITY_H

#include <stdint.h>
#include <sys/types.h>

#include "proto/service/postgres/machine.h"

/* The bytes that the server in `datadir`, a canonical path, and the programs of the driver have read and written.
 * Processes that have ended, or that the caller may not inspect, do not count. */
uint64_t pg_measure_activity(const char *datadir, pid_t driver);
/* From the titles of the server's processes. Zero with update_process_title = off. */
struct pg_startup pg_read_startup(pid_t postmaster, uint64_t segment_bytes);

#endif
