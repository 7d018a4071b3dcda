/* SPDX-License-Identifier: Apache-2.0 */
/* invite.h: self-contained signed invitations, and the join requests made with them (features.md N-07; p2pos.md 3.7).
 *
 * A member generates a key pair for each invitation, and signs the public key together with the invitation's terms. The
 * seed is the secret in the join string (tokens.h). A joining node signs its own peer id with it once, and never sends
 * the secret to any node. Any member that has the snapshot can therefore verify a join request, and no other node can
 * reuse that request.
 *
 * An invitation does not grant membership. It only shows which node asks to join and which member invited it. An admin
 * must still sign the change.
 *
 * JSON: {"cluster_id","key","from","until","uses","tags","by","sig","revoked","knocks":[{"peer_id","at","sig",
 * "name","admitted"}]}. `knocks` are the join requests. `tags`, `revoked`, `name` and `admitted` are omitted if empty
 * or false. The prefixes of the signed texts contain a character that is invalid in a cluster_id:
 *
 *   signed by `by`:   p2pos/invite|cluster_id|key|from|until|uses|by|tags
 *   signed by `key`:  p2pos/knock|cluster_id|peer_id|at
 *
 * For non-voting members, the first text ends with "|non-voting", and `uses` is named "non_voting_uses". An earlier
 * release therefore cannot read such an invitation, and cannot store it again without the role. */
#ifndef P2POS_P2POS_INVITE_H
#define P2POS_P2POS_INVITE_H

#include <jansson.h>

#include "proto/base/clock.h"
#include "proto/base/jsonscan.h"
#include "proto/p2pos/metadata.h"
#include "proto/p2pos/cluster_id.h"
#include "proto/p2pos/signature.h"

#define INVITE_USES_MAX     1000 /* an invitation with more uses is invalid */
#define INVITE_REQUESTS_MAX (INVITE_USES_MAX + 4) /* per invitation; a message with more is invalid */
#define INVITE_TAGS_SIZE    257 /* including the NUL */
#define INVITE_SEC_MAX      (730 * 86400) /* an invitation with a longer validity is invalid */
#define INVITE_ID_SIZE      13  /* including the NUL */
#define INVITES_BYTES_MAX   (128 * 1024) /* message size */
#define INVITES_LIMITS      ((struct json_limits){INVITES_BYTES_MAX, 8192, 512})
#define INVITE_TABLE_LIMITS ((struct json_limits){2 * 1024 * 1024, 65536, 512}) /* all invitations of a member */

/* A join request that was made with an invitation. */
struct invite_request {
	struct peer_id peer;
	wall_t at; /* by the joining node's clock */
	struct signature sig;
	char name[NODE_NAME_SIZE]; /* the name that the node claims, or ""; not signed */
	bool admitted;             /* the node has since become a member; not signed */
	bool lacks_key; /* set by the receiver: the node does not trust the current system key; not encoded */
};

/* A zeroed struct is empty. */
struct invite {
	char cluster_id[CLUSTER_ID_SIZE];
	struct key_public key;
	wall_t from, until;
	unsigned uses;
	bool is_non_voting; /* the role of the nodes that it admits */
	char tags[INVITE_TAGS_SIZE]; /* such as "role=db,zone=fra1"; may be "" */
	struct peer_id by;
	struct signature sig;
	bool revoked; /* gossiped between members; not signed */
	size_t request_count;
	struct invite_request *requests; /* owned */
};

void invite_deinit(struct invite *i);
/* Makes a deep copy. `ret` need not be initialized. */
void invite_copy(struct invite *ret, const struct invite *from);

/* Accepts "" or comma-separated NAME=VALUE pairs within the limits of metadata.h. Names consist of letters, digits and
 * . _ -, and values may also contain : / @ +. */
bool invite_tags_are_valid(struct bytes text);

/* Writes the id that users see, which is the start of the key in hex. `to` has INVITE_ID_SIZE bytes. */
char *invite_id(const struct key_public *key, char *to);

/* Signs the invitation with `k`, and sets `by` and `sig`. The caller sets cluster_id, key, from, until, uses and tags.
 * Returns P2P_ERR_INVALID if one of them is out of range. */
int invite_sign(struct invite *i, const struct key_pair *k);

/* Verifies the ranges and the signature. The caller must check that `by` is allowed to invite. Returns 0,
 * P2P_ERR_INVALID or P2P_ERR_SIGNATURE. */
int invite_verify(const struct invite *i);

/* Removes the first tag from `text` and returns it in `ret`. Returns false at the end. */
bool invite_tag_next(struct bytes *text, struct metadata_tag *ret);

/* Adds a join request for `peer`, signed with the invitation's key pair `secret`. Returns 0 or P2P_ERR_FULL. */
int invite_request_sign(struct invite *i, const struct peer_id *peer, wall_t at, const struct key_pair *secret);

/* Returns 0 or P2P_ERR_SIGNATURE. */
int invite_request_verify(const struct invite *i, const struct invite_request *k);

/* The request of a guest without an invitation: an empty list and the guest's name. Parsing returns P2P_ERR_INVALID
 * if there is no valid name. */
int invite_name_print(struct buf *out, struct bytes name);
int invite_name_parse(struct bytes json, char ret[NODE_NAME_SIZE]);

/* The request of a guest with an invitation: a list of that one, and "system_pubkey" as in the guest's configuration.
 */
int invite_guest_print(struct buf *out, const struct invite *i, const char *system_keys);
/* Returns whether the request states its keys, and `key` is not among them. Earlier releases state none. */
bool invite_guest_lacks_key(struct bytes json, const struct key_public *key);

/* Appends the JSON object. Returns 0 or P2P_ERR_TOO_LARGE. */
int invite_print(struct buf *out, const struct invite *i);

/* Parses an invitation without verifying signatures. On P2P_ERR_INVALID, there is nothing to free. */
int invite_from_json(const json_t *o, struct invite *ret);

/* The message: {"invites":[…]} and a newline. */
struct invite_list {
	size_t count;
	struct invite *at; /* owned */
};
void invite_list_deinit(struct invite_list *l);
int invite_list_print(struct buf *out, const struct invite *const *at, size_t count);
/* Returns 0, P2P_ERR_JSON, P2P_ERR_TRUNCATED, P2P_ERR_TOO_LARGE or P2P_ERR_INVALID. */
int invite_list_parse(struct bytes json, struct invite_list *ret);

/* A request to compare tables: {"invites":[],"digest":HEX,"final":BOOL}. The response is the message above: empty if
 * the digests are equal, and otherwise the whole table. */
struct invite_comparison {
	uint64_t digest;
	bool is_final; /* it was caused by a comparison, so it must not cause another one */
};
int invite_comparison_print(struct buf *out, const struct invite_comparison *c);
/* Returns P2P_ERR_INVALID for another message of the protocol, or an error of message_load(). */
int invite_comparison_parse(struct bytes json, struct invite_comparison *ret);

#endif
