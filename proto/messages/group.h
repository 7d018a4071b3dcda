/* SPDX-License-Identifier: Apache-2.0 */
/* group.h: a named list of nodes, signed by its creator, so that one message can address all of them
 * (docs/internals/messages.proto).
 *
 * Every member of the group stores the list, and replaces it only with a newer list from the same creator. A node
 * that leaves notifies all the others. They skip it from then on, and the creator's next list omits it.
 *
 * The list also introduces the creator's contacts to the others, with their names and addresses. A *participant* is a
 * node with which this node exchanges messages only because they share a group. */
#ifndef P2POS_MESSAGES_GROUP_H
#define P2POS_MESSAGES_GROUP_H

#include "proto/messages/contact.h"
#include "proto/messages/message.h"

#define GROUP_TOPIC       "p2pos.group" /* the body is a list; an empty body means that the sender leaves */
#define GROUP_MEMBERS_MAX 64            /* one bit each in `left` */
#define GROUP_NAME_MAX    MESSAGE_TOPIC_MAX
#define GROUP_ADDRS_MAX   4 /* in one introduction; further addresses are omitted */

struct group_list {
	struct message_id id; /* generated like a message ID */
	struct peer_id creator;
	char name[GROUP_NAME_MAX + 1];             /* see group_name_is_valid() */
	uint64_t number;                           /* increases with each list */
	size_t count;                              /* 0: the group is dissolved */
	struct peer_id members[GROUP_MEMBERS_MAX]; /* without duplicates; includes the creator */
	uint64_t left;                             /* bit i is set if members[i] has left since the list was signed */
};

/* A group's name has the syntax of a topic, or that of a contact's name, which may use any script. */
bool group_name_is_valid(struct bytes name);

/* Returns true if `peer` is in the list and has not left. */
bool group_has(const struct group_list *g, const struct peer_id *peer);
/* Marks `peer` as having left. Returns false if it was not a member. */
bool group_leave(struct group_list *g, const struct peer_id *peer);
/* Adds or removes `peers` in preparation for the next list. Returns 0 or P2P_ERR_FULL. */
int group_change(struct group_list *g, const struct peer_id *peers, size_t count, bool is_add);

/* Appends the introduction of one of the creator's contacts, for group_encode(). It has only the name and addresses. */
void group_introduce(struct buf *introductions, const struct contact *c);
/* Finds the introduction of `peer` in an encoded list. Its addresses are in `learned`, and it borrows from `raw`. */
bool group_find_introduction(struct bytes raw, const struct peer_id *peer, struct contact *ret);

/* What the creator of a group is to this node. */
enum group_creator { GROUP_BY_SELF, GROUP_BY_MEMBER, GROUP_BY_CONTACT, GROUP_BY_OTHER };
/* Decides whether a node in the list that is neither a member nor a contact is a participant. */
bool group_admits(enum group_creator creator, bool is_introduced);

/* Appends the list with its creator's signature. */
void group_encode(
	struct buf *out, const struct group_list *g, struct bytes introductions, const struct key_pair *creator);
/* Parses a list and verifies its signature. Returns 0, P2P_ERR_INVALID or P2P_ERR_SIGNATURE. */
int group_parse(struct bytes raw, struct group_list *ret);

/* Returns true if `next` replaces `held`, which may be NULL. */
bool group_is_newer(const struct group_list *held, const struct group_list *next);

#endif
