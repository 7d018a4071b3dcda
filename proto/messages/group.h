/* SPDX-License-Identifier: Apache-2.0 */
/* group.h: a named list of nodes, signed by its creator, so that one message can address all of them
 * (docs/internals/messages.proto).
 *
 * Every member of the group stores the list, and replaces it only with a newer list from the same creator. A node
 * that leaves notifies all the others. They skip it from then on, and the creator's next list omits it. */
#ifndef P2POS_MESSAGES_GROUP_H
#define P2POS_MESSAGES_GROUP_H

#include "proto/messages/message.h"

#define GROUP_TOPIC       "p2pos.group" /* the body is a list; an empty body means that the sender leaves */
#define GROUP_MEMBERS_MAX 64            /* one bit each in `left` */
#define GROUP_NAME_MAX    MESSAGE_TOPIC_MAX

struct group_list {
	struct message_id id; /* generated like a message ID */
	struct peer_id creator;
	char name[GROUP_NAME_MAX + 1];             /* with the same syntax as a topic */
	uint64_t number;                           /* increases with each list */
	size_t count;                              /* 0: the group is dissolved */
	struct peer_id members[GROUP_MEMBERS_MAX]; /* without duplicates; includes the creator */
	uint64_t left;                             /* bit i is set if members[i] has left since the list was signed */
};

/* Returns true if `peer` is in the list and has not left. */
bool group_has(const struct group_list *g, const struct peer_id *peer);
/* Marks `peer` as having left. Returns false if it was not a member. */
bool group_leave(struct group_list *g, const struct peer_id *peer);
/* Adds or removes `peers` in preparation for the next list. Returns 0 or P2P_ERR_FULL. */
int group_change(struct group_list *g, const struct peer_id *peers, size_t count, bool is_add);

/* Appends the list with its creator's signature. */
void group_encode(struct buf *out, const struct group_list *g, const struct key_pair *creator);
/* Parses a list and verifies its signature. Returns 0, P2P_ERR_INVALID or P2P_ERR_SIGNATURE. */
int group_parse(struct bytes raw, struct group_list *ret);

/* Returns true if `next` replaces `held`, which may be NULL. */
bool group_is_newer(const struct group_list *held, const struct group_list *next);

#endif
