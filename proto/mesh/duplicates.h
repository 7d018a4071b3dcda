/* SPDX-License-Identifier: Apache-2.0 */
/* duplicates.h: the records of duplicate identities, that is, of keys that two running processes use (FM-38; R-17).
 *
 * A peer is marked when the cluster has evidence of a second process. The mark expires unless new evidence renews it.
 * It also limits how often the duplicate is alerted and reported. */
#ifndef P2POS_MESH_DUPLICATES_H
#define P2POS_MESH_DUPLICATES_H

#include "proto/base/clock.h"
#include "proto/base/rng.h"
#include "proto/multi/peer_id.h"

#define DUPLICATES_MAX 16     /* marked peers; beyond it, the mark that expires first is evicted */
#define DUPLICATE_MS   120000 /* a mark expires this long after the last evidence */

/* The fields of these three structs are private, except for `count`. Zero is empty. */
struct duplicate {
	struct peer_id peer;
	mono_t until;
	mono_t alerted_at, reported_at; /* MONO_ZERO = never */
	bool is_barred;                 /* public: the key has lost its vote and its leases */
};

struct duplicates {
	struct duplicate *marks; /* owned; room for DUPLICATES_MAX, or NULL before the first */
	size_t count;
};

/* Recent events with one peer that hint at a duplicate identity. */
struct duplicate_hints {
	uint32_t first; /* mono_sec() of the first event in the window */
	uint8_t rejections, sightings;
};

struct duplicate_change {
	struct peer_id evicted; /* none unless the table was full */
};

void duplicates_deinit(struct duplicates *t);

/* Sets or renews the mark of `peer`. The result is borrowed until the table changes again. */
struct duplicate *duplicates_mark(struct duplicates *t, const struct peer_id *peer, mono_t now,
	struct duplicate_change *ret_change);
bool duplicates_has(const struct duplicates *t, const struct peer_id *peer);
/* Removes one expired mark. Returns false if none has expired. */
bool duplicates_pop_expired(struct duplicates *t, mono_t now, struct peer_id *ret_peer);
/* When the next mark expires; MONO_NEVER if there is none. */
mono_t duplicates_deadline(const struct duplicates *t);

/* These two return whether an alert, or a report to the other members, is due. If so, it counts as done. */
bool duplicate_take_alert(struct duplicate *d, mono_t now);
bool duplicate_take_report(struct duplicate *d, mono_t now);
/* Another member has sent a report, which postpones that of this node. */
void duplicate_note_report(struct duplicate *d, mono_t now);

/* A peer without an instance id has connected from a second host. Returns true if that has happened often enough to
 * count as evidence. */
bool duplicate_hints_note_sighting(struct duplicate_hints *h, mono_t now);
/* The peer has closed our connection in favour of another one with our key. Returns how long to wait before the next
 * dial. */
int64_t duplicate_hints_note_rejection(struct duplicate_hints *h, struct rng *rng, mono_t now);

#endif
