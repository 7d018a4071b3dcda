/* SPDX-License-Identifier: Apache-2.0 */
/* values_private.h: the state behind values.h. */
#ifndef P2POS_LEASE_VALUES_PRIVATE_H
#define P2POS_LEASE_VALUES_PRIVATE_H

#include "proto/base/list.h"
#include "proto/lease/internal.h"

#define VALUES_ROUND_MS     2000 /* later replies do not count */
#define VALUES_DEFERRED_MAX 256  /* replies that wait for the disk; the next request is answered with "busy" */

struct value_slot {
	struct list node;
	struct value_record record;
	bool is_dirty;     /* the record differs from the last write that was started and has not failed */
	uint64_t store_id; /* of that write, while it is under way */
	uint64_t change;   /* the id of the last write in this run; see watch.h */
};

struct value_reply {
	struct list node;
	uint64_t ref, store_id;
	struct value_message message;
};

/* IDLE -> STORING -> IDLE, or IDLE -> BLOCKED -> STORING -> IDLE. A new epoch returns to IDLE from any state. */
enum value_copy_state {
	VALUE_COPY_IDLE,    /* no copy is missing, or no attempt to fetch it has ended yet */
	VALUE_COPY_BLOCKED, /* the last attempt did not reach enough voters */
	VALUE_COPY_STORING, /* the copy is complete in memory, and is being written */
};

struct values {
	struct list slots;
	size_t slot_count;
	struct list deferred; /* struct value_reply */
	size_t deferred_count;
	struct list ops; /* struct value_op, oldest first */
	size_t op_count;

	/* In the record of the voter set. */
	uint64_t epoch;   /* the last one for which this voter has a complete copy */
	bool has_amnesia; /* it may have accepted values that it no longer has */

	bool is_from_backup; /* it started with amnesia, but knew a voter set */
	mono_t copy_after; /* every round that it answered before it lost its state has ended by then */
	enum value_copy_state copy_state;
};

struct value_slot *values_find(const struct leases *l, const char *name);
/* Takes over whatever is newer in `r`. Returns false if there is no room for it. */
bool values_merge(struct leases *l, const struct value_record *r);
bool values_are_stored(const struct leases *l);
void value_ops_free(struct leases *l);

#endif
