/* SPDX-License-Identifier: Apache-2.0 */
/* held_metadata.h: the stored metadata of one member: its signed record (proto/p2pos/metadata.h) and the name to
 * display.
 *
 * The record is kept as it was signed, so that it can be forwarded. names.h decides whether the member owns the name in
 * it. */
#ifndef P2POS_MEMBERSHIP_HELD_METADATA_H
#define P2POS_MEMBERSHIP_HELD_METADATA_H

#include "proto/base/clock.h"
#include "proto/p2pos/metadata.h"

struct held_metadata;

/* Copies `sealed`, which has been verified and decoded into `parsed`. The result has no name until
 * held_metadata_set_name() is called. It is released with free(). */
struct held_metadata *held_metadata_new(struct bytes sealed, const struct metadata *parsed);

/* The results of these three are borrowed from `m`. */
struct bytes held_metadata_sealed(const struct held_metadata *m);
struct bytes held_metadata_gaps(const struct held_metadata *m); /* the encoded gap report; may be empty */
void held_metadata_read(const struct held_metadata *m, struct metadata *ret);

uint64_t held_metadata_seq(const struct held_metadata *m);

/* The next three accept NULL, for a member without metadata. */

/* Whether the record replaces `m`. Of two records with the same sequence number, all nodes keep the same one. */
bool held_metadata_is_replaced_by(const struct held_metadata *m, const struct metadata *parsed, struct bytes sealed);
/* Two nodes compare the sums of these values to find out whether they hold the same records. 0 for NULL. */
uint64_t held_metadata_checksum(const struct held_metadata *m);
/* WALL_ZERO if the member is not drained. */
wall_t held_metadata_drained_at(const struct held_metadata *m);

/* A name is contested if another member owns it. `name` must not point into `m`. */
void held_metadata_set_name(struct held_metadata *m, struct bytes name, bool is_contested);
struct bytes held_metadata_name(const struct held_metadata *m);
bool held_metadata_is_contested(const struct held_metadata *m);
/* The name, followed by '?' if it is contested; NULL if there is no name. */
const char *held_metadata_label(const struct held_metadata *m);

/* Whether the record still has to be sent to other members. */
bool held_metadata_is_unsent(const struct held_metadata *m);
void held_metadata_set_unsent(struct held_metadata *m, bool is_unsent);

#endif
