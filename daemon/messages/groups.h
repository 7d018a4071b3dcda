/* SPDX-License-Identifier: Apache-2.0 */
/* groups.h: the groups of which this node is a member: their lists on the disk, and what the others are told of them
 * (proto/messages/group.h). */
#ifndef P2POS_MESSAGES_GROUPS_H
#define P2POS_MESSAGES_GROUPS_H

#include "daemon/messages/contacts.h"
#include "daemon/messages/messenger.h"
#include "proto/messages/group.h"

#define GROUPS_MAX 256 /* on one node; another one is refused */
#define GROUPS_OF_CONTACT_MAX  16  /* created by one contact; another one is refused */
#define GROUPS_OF_CONTACTS_MAX 128 /* created by all non-members; likewise */

struct groups;

/* Both are borrowed. */
struct groups *groups_new(struct messenger *messenger, const struct key_pair *identity, const struct core *core,
	const struct contacts *contacts);
/* Is `peer` this node, a member, or a contact that is not blocked? */
bool groups_can_reach(const struct groups *g, const struct peer_id *peer);
/* After messenger_free(): its last answers are for this. NULL is fine. */
void groups_free(struct groups *g);

/* NULL past the end. Good until the loop goes on, as all that is returned here. */
const struct group_list *groups_at(const struct groups *g, size_t i);
/* By its id, or by a name that one alone has. P2P_ERR_NOT_FOUND, P2P_ERR_EXISTS (several have it). */
int groups_find(const struct groups *g, struct bytes word, const struct group_list **ret);

/* `fn` is told when it is on our disk; the others hear of it as soon as each can be reached. Errors: `fn` is not called. */

/* Makes one of this node and `peers`; `ret_id` is its id. P2P_ERR_FULL: too many members, or groups; P2P_ERR_EXISTS: there
 * is one of that name; P2P_ERR_BUSY: the disk has not said yet which there are. */
int groups_create(struct groups *g, const char *name, const struct peer_id *peers, size_t count, struct message_id *ret_id,
	msgdb_fn *fn, void *arg);
/* Its creator adds `peers`, or takes them out. P2P_ERR_FULL; P2P_ERR_DENIED: this node did not make it;
 * P2P_ERR_INVALID: it cannot take itself out. */
int groups_change(struct groups *g, const struct message_id *id, const struct peer_id *peers, size_t count, bool is_add,
	msgdb_fn *fn, void *arg);
/* This node leaves it; one without its creator has ended. */
void groups_leave(struct groups *g, const struct message_id *id, msgdb_fn *fn, void *arg);

#endif
