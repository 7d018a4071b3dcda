/* SPDX-License-Identifier: Apache-2.0 */
/* value_history.h: checks the reads and writes of one stored value in the lease simulator.
 *
 * Only the holder writes, so the writes have one order, and each writes its number. The history is linearizable if no
 * read returns a smaller number than an operation that had ended before it began. */
#ifndef P2POS_TESTS_LIB_VALUE_HISTORY_H
#define P2POS_TESTS_LIB_VALUE_HISTORY_H

#include "proto/lease/leases.h"

struct value_event {
	bool is_write;
	uint64_t token;  /* of the node that asked, if it held the lease */
	uint64_t number; /* of a write: its own; of a read: the smallest that it may return */
	bool is_void;    /* a write that must never be read */
};

struct value_history {
	struct value_event *events; /* the id of an operation is its index plus 1, and so is the number of a write */
	size_t count;
	uint64_t floor; /* the largest number that has been confirmed or read */
	uint64_t reads, writes;
	enum leases_value_outcome last_outcome;
	uint64_t last_read;
};

/* Returns the id. */
uint64_t value_history_begin(struct value_history *h, bool is_write, uint64_t token);
/* Returns what is wrong with the LEASES_VALUE_DONE, or NULL. */
const char *value_history_end(struct value_history *h, uint64_t id, const struct leases_decision *done);

#endif
