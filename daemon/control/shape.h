/* SPDX-License-Identifier: Apache-2.0 */
/* shape.h: the shapes that several results share (rpc-methods.md), and the values in them. */
#ifndef P2POS_CONTROL_SHAPE_H
#define P2POS_CONTROL_SHAPE_H

#include <jansson.h>

#include "daemon/control/face.h"
#include "daemon/control/long_list.h"

#define SHAPE_HASH_SIZE (2 * SNAPSHOT_HASH_BYTES + 1)

/* WALL_ZERO for MONO_ZERO and MONO_NEVER. */
wall_t shape_wall(const struct control_node *n, mono_t t);

/* Each makes a new JSON value. */
json_t *shape_text(const char *text);         /* null for NULL and "" */
json_t *shape_bytes(struct bytes text);       /* a stranger's text, made printable; null when empty */
json_t *shape_file_name(const char *name);    /* unescaped if it is UTF-8, so that a client can open the file */
json_t *shape_time(wall_t t);  /* to the millisecond; null for WALL_ZERO */
json_t *shape_stamp(wall_t t); /* exact, for what is signed; null for WALL_ZERO */
json_t *shape_mono(const struct control_node *n, mono_t t); /* as wall time; null for MONO_ZERO */
json_t *shape_peer(const struct peer_id *id); /* null for none */
json_t *shape_peers(const struct peer_id *ids, size_t count);
json_t *shape_addr(const struct maddr *a);    /* null for none */
json_t *shape_relay(const struct maddr *a);   /* who carries what is sent there; null for nobody */
json_t *shape_addrs(const struct maddr *addrs, size_t count);
json_t *shape_announced(const struct control_node *n); /* the addresses that this node advertises */
json_t *shape_ms(int64_t ns);                 /* milliseconds with three digits; null for <= 0 */
json_t *shape_err(int err);                   /* its sentence; null for 0 */
json_t *shape_hash(const uint8_t hash[SNAPSHOT_HASH_BYTES]);
char *shape_hash_text(const uint8_t hash[SNAPSHOT_HASH_BYTES], char to[SHAPE_HASH_SIZE]);

/* SNAPINFO; null for NULL. `source` may be NULL. */
json_t *shape_snapinfo(const struct snapshot *s, const char *source);
/* SNAPINFO of the snapshot in force. */
json_t *shape_snapinfo_now(const struct core_view *view);
/* Adds the fields of VoterCounts, and returns the object. */
json_t *shape_with_voters(const struct core_view *view, json_t *take_object);

/* MEMBER, and an array of all: this node first, then in order of peer id. */
/* The paths of a connection on several networks, or an empty array. */
json_t *shape_network_paths(const struct control_node *n, uint64_t conn);
json_t *shape_member(const struct control_node *n, const struct core_member *m);
json_t *shape_tags(const struct control_node *n, const struct peer_id *peer);
/* An item of a long list. An invalid entry of the snapshot has no peer, and is found by its index. */
struct member_ref {
	struct peer_id peer;
	size_t at;
};
/* False if it has been removed since. */
bool shape_find_member(const struct control_node *n, const struct member_ref *ref, struct core_member *ret);
struct long_list shape_members(const struct core_view *view);

/* PEER. */
json_t *shape_conn(const struct control_node *n, const struct swarm_conn *c);

/* PENDING. */
json_t *shape_join_request(const struct control_node *n, const struct join_request *k);

/* FAILED. */
json_t *shape_failed(const struct peer_id *peer, int err);

/* RECORDs of a status answer. */
struct long_list shape_records(const struct status_answer *a);

/* FAULTs of a report, errors or warnings. */
json_t *shape_faults(const struct config_report *report, bool errors);

/* Adds the Authorships of an author_list under `key`, if it has any. `node` is the default server. Returns `object`. */
json_t *shape_add_authors(json_t *object, const char *key, struct bytes list, const struct peer_id *node);

#endif
