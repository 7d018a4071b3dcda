/* SPDX-License-Identifier: Apache-2.0 */
/* metadata_gossip.h: receives, stores and gossips the metadata of members, and tracks who owns the names in it
 * (docs/internals/p2pos.md 3.9). On the wire and in the database, a metadata record is called a card.
 *
 * A node sends its changed record to all connected members. Each node that receives a new record forwards it, so that
 * it reaches members to which its author is not connected. Lost records are found by comparing checksums: on each new
 * connection, and with one member every half minute.
 *
 * Only a member can keep a name from another member (names.h). This rule depends on the current membership alone, so
 * a replacement server gets its name in any order of changes, also on a node that has skipped snapshots.
 *
 * The module encodes the messages and chooses their audience. The owner knows the connections, and sends them. */
#ifndef P2POS_MEMBERSHIP_METADATA_GOSSIP_H
#define P2POS_MEMBERSHIP_METADATA_GOSSIP_H

#include "proto/base/bucket.h"
#include "proto/base/rng.h"
#include "proto/membership/events.h"
#include "proto/membership/held_metadata.h"
#include "proto/membership/names.h"
#include "proto/p2pos/description.h"
#include "proto/p2pos/peers.h"

#define GOSSIP_FANOUT 4 /* the number of members to which another member's record is forwarded */
/* The names of removed members that are remembered; beyond it, those released first are forgotten. */
#define GOSSIP_FORMER_NAMES_MAX 1024

struct gossip_peer;

/* The fields of both structs are private. */
struct gossip {
	const struct key_pair *identity;
	struct rng *rng;
	struct membership_events *events;
	struct gossip_peer *peers; /* in the order in which they were added */
	struct gossip_peer *self;
	struct names names;
	json_t *description; /* owned; may be NULL */
	struct buf own_gaps; /* the encoded report for this node's record; may be empty */
	bool has_matched;    /* a member has had the same checksum during this run */
	unsigned dependents;
	uint64_t checksum; /* the sum of the checksums of all records */
	struct bucket all_rate, broadcast_rate;
};

/* The state of one connection. The owner stores it with the connection, initially zero. */
struct gossip_conn {
	uint64_t sent, acked; /* sequence numbers of this node's record */
	bool is_unsupported;  /* the peer's release does not support metadata */
	bool is_request;      /* its last message was about metadata */
	bool differs;         /* the checksum in that message differs from ours */
};

/* The arguments are borrowed and outlive `g`. */
void gossip_init(struct gossip *g, const struct key_pair *identity, struct rng *rng, struct membership_events *events);
void gossip_deinit(struct gossip *g);
/* Asserts the invariants; for tests. */
void gossip_check(const struct gossip *g);

/* ---- peers ---- */

/* The owner registers each peer that it knows, and limits their number. This node is always registered. */
/* The result points at what gossip_find() returns, until the peer is removed. */
struct held_metadata *const *gossip_add_peer(struct gossip *g, const struct peer_id *id);
void gossip_remove_peer(struct gossip *g, const struct peer_id *id);
/* Records are accepted only from registered peers that are members. A removed member loses its record and releases its
 * name, unless it is this node. */
void gossip_add_member(struct gossip *g, const struct peer_id *id);
void gossip_remove_member(struct gossip *g, const struct peer_id *id, wall_t wall);
/* Passes the names of removed members to the members that use them. Call it after all removals of one snapshot. */
void gossip_finish_removals(struct gossip *g, wall_t wall);

/* A member that has a name in the description owns and uses that one, whatever it claims. Call it after the members
 * have changed, and at the start between the names and the records. */
void gossip_set_description(struct gossip *g, json_t *description, wall_t wall);

/* Restore the result of MEMBERSHIP_STORE_NOTE. Each function ignores the keys of the other. Add the members first, then
 * load all names, then all records. Entries that have expired or are invalid are deleted. */
void gossip_load_name(struct gossip *g, const char *key, struct bytes value, wall_t wall);
void gossip_load_record(struct gossip *g, const char *key, struct bytes value, wall_t wall, mono_t now);

/* ---- local changes ---- */

/* Replaces the gap report (gap_report.h) in this node's record, and sends it at once. A report that is empty or does
 * not fit is left out. The first report is the stored one, or else one without gaps. */
void gossip_publish_gaps(struct gossip *g, struct bytes report, wall_t wall, mono_t now);
struct bytes gossip_get_own_gaps(const struct gossip *g);

/* Signs this node's record; `peer` and `seq` are filled in. Returns false if the content has not changed. */
bool gossip_publish(struct gossip *g, const struct metadata *what, wall_t wall, mono_t now);
/* Assigns a name to a peer that uses it. Returns 0, or P2P_ERR_NOT_FOUND if the peer does not use that name. */
int gossip_accept_name(struct gossip *g, struct bytes name, const struct peer_id *peer, wall_t wall);
/* Resolves the conflicts over names whose reservation has expired. Call it periodically. */
void gossip_review_names(struct gossip *g, wall_t wall);

/* ---- messages; each `out` is an empty buffer ---- */

enum gossip_audience {
	GOSSIP_TO_NONE,
	GOSSIP_TO_SOME, /* GOSSIP_FANOUT connected members, chosen at random */
	GOSSIP_TO_ALL,  /* all connected members; call gossip_note_sent() for each */
};

/* Encodes the records that have not been sent yet. `is_mesh` means that all members connect to each other, and
 * `is_forming` that a large cluster is still starting, so that traffic should be deferred. */
enum gossip_audience gossip_flush(struct gossip *g, bool is_mesh, bool is_forming, struct buf *out, mono_t now);
/* Encodes a request to compare checksums, which includes this node's record; call gossip_note_sent() for it. Returns
 * false if this node is not a member or has no record. */
bool gossip_encode_comparison(const struct gossip *g, struct buf *out);
void gossip_note_sent(const struct gossip *g, struct gossip_conn *conn);

/* Processes a request or a response from a member. Invalid and outdated records are skipped. */
void gossip_receive(struct gossip *g, struct gossip_conn *conn, const struct peers *m, wall_t wall, mono_t now);
/* Encodes the response to the message just received. Returns false if that message was not about metadata. */
bool gossip_encode_response(struct gossip *g, const struct gossip_conn *conn, bool is_forming, struct buf *out,
	mono_t now);
/* The message just received was the response to one of ours. */
void gossip_note_response(struct gossip_conn *conn);
/* So many members have hardly another source. Each raises the rate limit for responses with all records. */
void gossip_set_dependents(struct gossip *g, unsigned count);
uint64_t gossip_checksum(const struct gossip *g);

/* ---- queries ---- */

/* False once a response has shown that the peer does not support metadata. Nothing is sent to it then. */
bool gossip_is_supported(const struct gossip_conn *conn);
/* Whether the peer has acknowledged this node's current record. */
bool gossip_is_acknowledged(const struct gossip *g, const struct gossip_conn *conn);
/* The record of a peer, or NULL. It is borrowed until the next call that takes a non-const `g`. */
const struct held_metadata *gossip_find(const struct gossip *g, const struct peer_id *id);
/* The gap report in that record, or BYTES_NONE; borrowed likewise. Returns false if there is no record, or only a
 * stored one that no member has confirmed during this run. */
bool gossip_find_gaps(const struct gossip *g, const struct peer_id *id, struct bytes *ret);
/* The name to display (held_metadata_label()), or NULL. It is borrowed likewise. */
const char *gossip_find_label(const struct gossip *g, const struct peer_id *id);
/* Writes up to `max` peers that use the name, and returns their number. */
size_t gossip_find_named(const struct gossip *g, struct bytes name, struct peer_id *ret, size_t max);
/* Likewise for a short host name. It matches none if it would select a peer other than the one whose full name it
 * recently was: a repeated removal of "db1" must not go on to remove "db1.example.org". */
size_t gossip_find_short_named(const struct gossip *g, struct bytes word, wall_t wall, struct peer_id *ret, size_t max);
/* Whether a removed member had this name or short host name. */
bool gossip_is_former_name(const struct gossip *g, struct bytes word);
/* Writes the last name that the peer has released. Returns false if none is remembered. */
bool gossip_get_former_name(const struct gossip *g, const struct peer_id *id, char ret[NODE_NAME_SIZE]);
/* The owner of a name, which may be a former member. Returns false if there is none. */
bool gossip_find_owner(const struct gossip *g, struct bytes name, wall_t wall, struct peer_id *ret);

#endif
