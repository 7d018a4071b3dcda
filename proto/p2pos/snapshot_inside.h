/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_inside.h: declarations that are private to the files snapshot*.c. */
#ifndef P2POS_P2POS_SNAPSHOT_INSIDE_H
#define P2POS_P2POS_SNAPSHOT_INSIDE_H

#include "proto/p2pos/snapshot.h"

/* Fills in the members from `count` texts, each trimmed, not empty and ended by NUL: sorted, each
 * once, with their peers and the number of odd ones. */
void snapshot_take_texts(struct snapshot *s, struct buf *take_texts, size_t count);

/* Computes `hash` from the other fields. */
void snapshot_hash(struct snapshot *s);

/* What is wrong with the proof, but for its signature: its fields, or issued_at lies outside its
 * period. */
enum snapshot_reason snapshot_check_proof_fields(const struct snapshot *s, const char *cluster_id);

/* Renews `raw`. After P2P_ERR_TOO_LARGE it is unchanged. */
int snapshot_print_again(struct snapshot *s);
bool snapshot_text_fits(struct bytes text);

void snapshot_read_description(const json_t *o, struct snapshot *s);
bool snapshot_is_description_authentic(const struct snapshot *s);
/* Sets `granted` and `is_kept`. `previous` may be NULL. */
void snapshot_resolve_description(struct snapshot *s, json_t *previous);
/* Appends its members of the JSON object, each after a comma. Returns false if they do not fit. */
bool snapshot_print_description(struct buf *out, const struct snapshot *s);

#endif
