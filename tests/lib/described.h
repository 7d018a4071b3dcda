/* SPDX-License-Identifier: Apache-2.0 */
/* described.h: signs descriptions for tests. */
#ifndef P2POS_TESTS_LIB_DESCRIBED_H
#define P2POS_TESTS_LIB_DESCRIBED_H

#include "proto/p2pos/snapshot.h"

/* Signs a prepared snapshot, and `wanted` with it unless that is NULL. */
void described_seal(struct snapshot *s, json_t *wanted, const struct key_pair *admin);
/* The same with the description of `parent`, in which one member of `s` gets a tag with this number. */
void described_seal_step(
	struct snapshot *s, const struct snapshot *parent, unsigned step, const struct key_pair *admin);
/* Appends a push or the response to a pull as an older version forwards it. */
void described_strip(struct buf *out, struct bytes message);

#endif
