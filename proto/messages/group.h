/* SPDX-License-Identifier: Apache-2.0 */
/* group.h: a name for some members, so that a message reaches all of them: a list that its creator signs
 * (docs/messages.proto).
 *
 * Each node in it has the list, and only a newer one of the same creator takes its place. Who leaves says so to all; the
 * others leave him out from then on, and the creator's next list, too. */
#ifndef P2POS_MESSAGES_GROUP_H
#define P2POS_MESSAGES_GROUP_H

#include "proto/messages/message.h"

#define GROUP_TOPIC       "p2pos.group" /* of messages that carry a list, or, without a body, tell that their sender leaves */
#define GROUP_MEMBERS_MAX 64            /* one bit each in `left` */
#define GROUP_NAME_MAX    MESSAGE_TOPIC_MAX

struct group_list {
	struct message_id id; /* made like a message's */
	struct peer_id creator;
	char name[GROUP_NAME_MAX + 1]; /* of the characters of a topic */
	uint64_t number;               /* grows with each list */
	size_t count;                  /* 0: the group has ended */
	struct peer_id members[GROUP_MEMBERS_MAX]; /* each once, its creator among them */
	uint64_t left;                 /* bit i: members[i] has left since */
};

/* Whether `peer` is in it, and has not left. */
bool group_has(const struct group_list *g, const struct peer_id *peer);
/* False when it was not in it. */
bool group_leave(struct group_list *g, const struct peer_id *peer);
/* Adds them, or takes them out, for the next list. P2P_ERR_FULL. */
int group_change(struct group_list *g, const struct peer_id *peers, size_t count, bool is_add);

/* Appends the list with its creator's signature. */
void group_encode(struct buf *out, const struct group_list *g, const struct key_pair *creator);
/* P2P_ERR_INVALID, P2P_ERR_SIGNATURE. */
int group_parse(struct bytes raw, struct group_list *ret);

/* Does `next` take the place of `held` (NULL: there is none)? */
bool group_is_newer(const struct group_list *held, const struct group_list *next);

#endif
