/* SPDX-License-Identifier: Apache-2.0 */
/* values.h: the stored value of each lease. Private to proto/lease.
 *
 * Each value is a CASPaxos register on the voters. Its ballots begin with a fencing token, so a holder's first
 * operation ends every write of the holders before it (L-13).
 *
 *   write   PREPARE, ACCEPT
 *   read    READ; if no quorum agrees, PREPARE and ACCEPT with the newest value
 *
 * values.c is the voter's side, value_ops.c the client's, and value_copy.c brings a voter's table up to date. */
#ifndef P2POS_LEASE_VALUES_H
#define P2POS_LEASE_VALUES_H

#include "proto/base/list.h"
#include "proto/lease/leases.h"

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

	mono_t copy_after; /* every round that it answered before it lost its state has ended by then */
	enum value_copy_state copy_state;
};

/* ---- values.c ---- */

void values_init(struct leases *l, const struct leases_opts *o);
void values_deinit(struct leases *l);
struct value_slot *values_find(const struct leases *l, const char *name);
/* Takes over whatever is newer in `r`. Returns false if there is no room for it. */
bool values_merge(struct leases *l, const struct value_record *r);
/* Starts a write for each record that needs one. */
void values_store(struct leases *l);
bool values_are_stored(const struct leases *l);
void values_handle_request(struct leases *l, uint64_t ref, const struct value_message *m);
void values_handle_stored(struct leases *l, uint64_t id, bool ok);

/* ---- value_copy.c (L-14) ---- */

/* Is this node a voter without a complete copy? */
bool value_copy_is_missing(const struct leases *l);
/* May a FETCH round that begins at `began` supply it? */
bool value_copy_is_due(const struct leases *l, mono_t began);
void value_copy_export(const struct leases *l, struct voters_message *m);
/* Returns false if some records did not fit. */
bool value_copy_merge(struct leases *l, const struct voters_message *m);
/* Looks at the replies of the FETCH round, and starts to store the copy if it is complete. */
void value_copy_check_round(struct leases *l, mono_t now);
/* Returns true at the moment when the copy has reached the disk. */
bool value_copy_finish(struct leases *l);

/* ---- value_ops.c ---- */

void value_ops_handle_reply(struct leases *l, uint64_t id, int err, struct bytes text, mono_t now);
int value_ops_add(struct leases *l, const struct leases_value_op *how, mono_t now);
void value_ops_tick(struct leases *l, mono_t now);
mono_t value_ops_deadline(const struct leases *l);
void value_ops_free(struct leases *l);

#endif
