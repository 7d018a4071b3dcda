/* SPDX-License-Identifier: Apache-2.0 */
/* slots.h: the physical replication slot that the primary keeps for each standby.
 *
 * A standby that names a missing or invalidated slot cannot stream at all, and a forgotten slot fills the disk. So a
 * slot is normally temporary: it belongs to the service's own session, which advances it to what the standby has
 * flushed. Only PostgreSQL's synchronization of logical slots needs permanent slots that the standbys attach to. */
#ifndef P2POS_SERVICE_POSTGRES_SLOTS_H
#define P2POS_SERVICE_POSTGRES_SLOTS_H

#include <stdbool.h>
#include <stdint.h>

#define PG_SLOTS_SPARE     2 /* temporary slots leave so many free, for pg_basebackup and subscribers */
#define PG_SLOT_WAL_FACTOR 4 /* without max_slot_wal_keep_size, a slot keeps this multiple of max_wal_size */

struct pg_slot {
	bool is_wanted; /* it is named after another candidate */
	bool exists, is_permanent;
	bool is_busy;     /* another session uses it */
	uint64_t restart; /* it keeps the WAL from here on; 0: PostgreSQL has invalidated it */
	uint64_t flushed; /* by its standby; 0: that is not connected */
};

struct pg_slot_limits {
	bool are_permanent;
	uint64_t position; /* of the primary */
	uint64_t keep_bytes;
	uint64_t free_count;
};

enum pg_slot_action { PG_SLOT_KEEP, PG_SLOT_CREATE, PG_SLOT_ADVANCE, PG_SLOT_DROP };

/* A wanted slot that is dropped is created again by the next decision, at the current position. */
enum pg_slot_action pg_slot_decide(const struct pg_slot *slot, const struct pg_slot_limits *limits);

#endif
