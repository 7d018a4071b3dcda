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

#include "proto/lease/leases.h"

/* ---- values.c ---- */

struct values *values_new(void);
void values_load(struct leases *l, struct bytes lines);
void values_free(struct leases *l);
/* Starts a write for each record that needs one. */
void values_store(struct leases *l);
void values_handle_request(struct leases *l, uint64_t ref, const struct value_message *m);
void values_handle_stored(struct leases *l, uint64_t id, bool ok);
/* For mirrors (watch.h): the id of the last write, and the records that were written with an id from `cursor` on. */
uint64_t values_find_last_change(const struct leases *l);
void values_export_changes(const struct leases *l, uint64_t cursor, struct voters_message *m);

/* ---- value_copy.c (L-14) ---- */

/* The state of the copy is stored in the record of the voter set, and shown in its messages. */
void value_copy_describe(const struct leases *l, struct voters_message *m);
void value_copy_load(struct leases *l, const struct voters_message *record);
/* Call it once, when everything has been loaded. */
void value_copy_start(struct leases *l, mono_t now);
/* This node has lost or dropped its record. */
void value_copy_forget(struct leases *l);
void value_copy_enter_epoch(struct leases *l, bool ends_amnesia);

/* May this voter have accepted values that it no longer has? */
bool value_copy_has_amnesia(const struct leases *l);
/* Did the last attempt to fetch the copy reach too few voters? */
bool value_copy_is_blocked(const struct leases *l);
/* Is the copy complete in memory, and being written? */
bool value_copy_is_storing(const struct leases *l);
/* Is this node a voter without a complete copy? */
bool value_copy_is_missing(const struct leases *l);
/* Is it missing, and does this node know the voters to fetch it from? */
bool value_copy_is_wanted(const struct leases *l);
/* May a FETCH round that begins at `began` supply it? */
bool value_copy_is_due(const struct leases *l, mono_t began);
void value_copy_export(const struct leases *l, struct voters_message *m);
/* Returns false if some records did not fit. */
bool value_copy_merge(struct leases *l, const struct voters_message *m);
/* Looks at the replies of the FETCH round, and starts to store the copy if it is complete. */
void value_copy_check_round(struct leases *l, wall_t wall, mono_t now);
/* Returns true at the moment when the copy has reached the disk. */
bool value_copy_finish(struct leases *l);

/* ---- value_ops.c ---- */

void value_ops_handle_reply(struct leases *l, uint64_t id, int err, struct bytes text, mono_t now);
int value_ops_add(struct leases *l, const struct leases_value_op *how, mono_t now);
size_t value_ops_count(const struct leases *l);
void value_ops_tick(struct leases *l, mono_t now);
mono_t value_ops_deadline(const struct leases *l);

#endif
