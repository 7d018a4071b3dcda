/* SPDX-License-Identifier: Apache-2.0 */
/* invite.h: an invitation that proves itself, and who came by it (features.md N-07; p2pos.md 3.7).
 *
 * A member makes a key for the invitation alone and signs the public half of it, with what the invitation
 * is for. The seed is the secret in the join string (tokens.h). Whoever joins signs its own peer id with it,
 * once, and has no use for the secret any more: it never goes to a node. So any member that knows the list
 * can judge a newcomer, and what a newcomer shows is of no use to another one.
 *
 * It lets nobody in. It says who asks, by whose invitation; an admin's signature decides.
 *
 * JSON: {"cluster_id","key","from","until","uses","tags","by","sig","revoked","knocks":[{"peer_id","at","sig",
 * "name","admitted"}]}; `tags`, `revoked`, `name` and `admitted` are left out when empty or false. Signed texts, whose first
 * words have a character that no cluster_id has:
 *
 *   by `by`:   p2pos/invite|cluster_id|key|from|until|uses|by|tags
 *   by `key`:  p2pos/knock|cluster_id|peer_id|at */
#ifndef P2POS_P2POS_INVITE_H
#define P2POS_P2POS_INVITE_H

#include <jansson.h>

#include "proto/base/clock.h"
#include "proto/base/jsonscan.h"
#include "proto/p2pos/metadata.h"
#include "proto/p2pos/cluster_id.h"
#include "proto/p2pos/signature.h"

#define INVITE_USES_MAX   64                   /* an invitation for more is invalid */
#define INVITE_REQUESTS_MAX (INVITE_USES_MAX + 4) /* of one; a message with more is invalid */
#define INVITE_TAGS_SIZE  257                  /* with its NUL */
#define INVITE_SEC_MAX    (30 * 86400)         /* from `from` to `until`; a longer one is invalid */
#define INVITE_ID_SIZE    13                   /* with its NUL */
#define INVITES_BYTES_MAX (128 * 1024)         /* of a message */
#define INVITES_LIMITS    ((struct json_limits){INVITES_BYTES_MAX, 8192, 512})

/* Somebody came by it. */
struct invite_request {
	struct peer_id peer;
	wall_t at; /* by the newcomer's clock */
	struct signature sig;
	char name[NODE_NAME_SIZE]; /* as it calls itself; "" = not said. As `revoked` below, unsigned */
	bool admitted;             /* it was let in since */
};

/* Zero is empty. */
struct invite {
	char cluster_id[CLUSTER_ID_SIZE];
	struct key_public key;
	wall_t from, until;
	unsigned uses;
	char tags[INVITE_TAGS_SIZE]; /* "role=db,zone=fra1"; "" = none */
	struct peer_id by;
	struct signature sig;
	bool revoked; /* what members tell each other; no signature is behind it */
	size_t knock_count;
	struct invite_request *knocks; /* owned */
};

void invite_deinit(struct invite *i);
/* `ret` need not be initialised. */
void invite_copy(struct invite *ret, const struct invite *from);

/* Tags as a card has them, as NAME=VALUE with commas between them, of letters, digits and . _ - (in a value also
 * : / @ +); or "". */
bool invite_tags_are_valid(struct bytes text);

/* The name that people use: the beginning of the key in hex. `to` has INVITE_ID_SIZE bytes. */
char *invite_id(const struct key_public *key, char *to);

/* Signs it as `k`: cluster_id, key, from, until, uses and tags are there, and by and sig are written.
 * P2P_ERR_INVALID when one of them is out of its bounds. */
int invite_sign(struct invite *i, const struct key_pair *k);

/* Did `by` say so, and is it in bounds? Whether `by` may is the caller's to know. 0, P2P_ERR_INVALID,
 * P2P_ERR_SIGNATURE. */
int invite_verify(const struct invite *i);

/* The first tag in `text`, and what follows it; false at the end. */
bool invite_tag_next(struct bytes *text, struct metadata_tag *ret);

/* Adds that `peer` comes by it, proven with the invitation's own pair `secret`. P2P_ERR_FULL. */
int invite_request_sign(struct invite *i, const struct peer_id *peer, wall_t at, const struct key_pair *secret);

/* P2P_ERR_SIGNATURE. */
int invite_request_verify(const struct invite *i, const struct invite_request *k);

/* The request of a guest without an invitation: an empty list and the guest's name. Parsing returns P2P_ERR_INVALID
 * if there is no valid name. */
int invite_name_print(struct buf *out, struct bytes name);
int invite_name_parse(struct bytes json, char ret[NODE_NAME_SIZE]);

/* Appends the object. P2P_ERR_TOO_LARGE. */
int invite_print(struct buf *out, const struct invite *i);

/* Grammar only. P2P_ERR_INVALID; then nothing is owned. */
int invite_from_json(const json_t *o, struct invite *ret);

/* The message: {"invites":[…]} and a newline. */
struct invite_list {
	size_t count;
	struct invite *at; /* owned */
};
void invite_list_deinit(struct invite_list *l);
int invite_list_print(struct buf *out, const struct invite *const *at, size_t count);
/* P2P_ERR_JSON, P2P_ERR_TRUNCATED, P2P_ERR_TOO_LARGE, P2P_ERR_INVALID. */
int invite_list_parse(struct bytes json, struct invite_list *ret);

#endif
