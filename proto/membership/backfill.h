/* SPDX-License-Identifier: Apache-2.0 */
/* backfill.h: fetches the snapshots that this node has missed, on /p2pos/snapshot/1.0.0 (p2pos.md 3.7).
 *
 * A node that was away receives only the newest snapshot. This module follows the chain back from there, and asks the
 * members for each ancestor that the database lacks. An ancestor is only history: it never becomes current.
 *
 *   IDLE --> READ_DUE --> READING --> ASK_DUE --> ASKING --> STORE_DUE --> STORING
 *     ^         ^------------/           ^----------/                        |
 *     |         ^------------------------------------------------------------/
 *     \-- MARK_DUE, at the first snapshot or where an earlier walk began
 *
 * The owner calls backfill_step() until it returns BACKFILL_WAIT: after each result, each new snapshot, and at
 * backfill_deadline(). */
#ifndef P2POS_MEMBERSHIP_BACKFILL_H
#define P2POS_MEMBERSHIP_BACKFILL_H

#include "proto/trust/key_history.h"

#define BACKFILL_SOURCES_MAX  8    /* members that are asked for one snapshot; then the walk pauses */
#define BACKFILL_PAUSE_MS_MIN 1000 /* the pause doubles from this ... */
#define BACKFILL_PAUSE_MS_MAX 3600000
#define BACKFILL_REQUEST_LIMITS {1024, 16, 256} /* initializes a struct json_limits */

enum backfill_state {
	BACKFILL_IDLE,
	BACKFILL_READ_DUE,
	BACKFILL_READING,
	BACKFILL_ASK_DUE,
	BACKFILL_ASKING,
	BACKFILL_STORE_DUE,
	BACKFILL_STORING,
	BACKFILL_MARK_DUE,
};

enum backfill_action {
	BACKFILL_WAIT,
	BACKFILL_READ,  /* look up `wanted` in the database, and call backfill_note_read() */
	BACKFILL_ASK,   /* request `wanted` from source number `source`, and call backfill_note_response() */
	BACKFILL_STORE, /* add `fetched` to the history, and call backfill_note_stored() */
	BACKFILL_MARK,  /* store `complete` for the next start; losing it only costs a walk */
};

/* The owner sets the first four fields, and the others to zero. */
struct backfill {
	size_t count_max, bytes_max;           /* the history that the database keeps; a walk ends there */
	size_t source;                         /* random at first, so that new members ask different ones */
	uint8_t complete[SNAPSHOT_HASH_BYTES]; /* the database has all ancestors of this snapshot; may be zero */

	enum backfill_state state;
	uint8_t wanted[SNAPSHOT_HASH_BYTES];
	struct snapshot fetched;

	/* The remaining fields are private. */
	char cluster_id[CLUSTER_ID_SIZE];
	uint8_t newest[SNAPSHOT_HASH_BYTES]; /* where the walk began */
	struct chain child;                  /* the link that names `wanted` */
	struct key_history keys;
	size_t count, bytes, failures;
	int64_t pause_ms;
	mono_t ask_at;
};

struct backfill_facts {
	const struct snapshot *current; /* without either, nothing is fetched */
	const struct key_public *system;
	size_t source_count; /* connected members that support the protocol; read only in the state ASK_DUE */
	mono_t now;
};

void backfill_deinit(struct backfill *b);
enum backfill_action backfill_step(struct backfill *b, const struct backfill_facts *f);
mono_t backfill_deadline(const struct backfill *b);

/* `json` is empty if the snapshot was not found, or the request has failed. */
void backfill_note_read(struct backfill *b, struct bytes json);
void backfill_note_response(struct backfill *b, struct bytes json);
void backfill_note_stored(struct backfill *b, bool ok, mono_t now);
/* A member has come online, and may have what the others lack. */
void backfill_note_member(struct backfill *b, mono_t now);
/* The database has been replaced by an empty one. */
void backfill_note_loss(struct backfill *b);

/* The response is the snapshot, or an empty object. */
void backfill_print_request(const struct backfill *b, struct buf *out);
bool backfill_parse_request(struct bytes json, uint8_t ret_hash[SNAPSHOT_HASH_BYTES]);

#endif
