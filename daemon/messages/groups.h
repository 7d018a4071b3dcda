/* SPDX-License-Identifier: Apache-2.0 */
/* groups.h: the groups to which this node belongs (proto/messages/group.h). It stores their lists, and sends changes
 * to the other members. It keeps a table of the participants, which are the nodes that this node knows only from a
 * group. */
#ifndef P2POS_MESSAGES_GROUPS_H
#define P2POS_MESSAGES_GROUPS_H

#include "daemon/messages/contacts.h"
#include "daemon/messages/messenger.h"
#include "proto/messages/group.h"

#define GROUPS_MAX             256 /* further groups are refused */
#define GROUPS_OF_CONTACT_MAX  16  /* created by one contact; another one is refused */
#define GROUPS_OF_CONTACTS_MAX 128 /* created by all non-members; likewise */

struct groups;

/* All arguments are borrowed. `dialling` is copied for the table of participants. */
struct groups *groups_new(struct messenger *messenger, const struct key_pair *identity, const struct core *core,
	struct contacts *contacts, const struct contacts_opts *dialling);
/* Returns true if `peer` is this node, a member, or a contact that is not blocked. */
bool groups_can_reach(const struct groups *g, const struct peer_id *peer);
/* Like group_has() for one of this node's groups, but a node that was removed from the cluster counts as having left.
 */
bool groups_has_member(const struct groups *g, const struct group_list *list, const struct peer_id *peer);
/* Returns true if `peer` is a participant of the group `id`, or of any group if that is NULL. */
bool groups_is_participant(const struct groups *g, const struct peer_id *peer, const struct message_id *id);
/* Returns true if a group has introduced `peer` under this name. It also knows the names of blocked peers. */
bool groups_has_introduced(const struct groups *g, const struct peer_id *peer, struct bytes name);
struct contacts *groups_participants(const struct groups *g);
/* Returns the table of participants if it has `peer`, and otherwise the table of contacts. */
struct contacts *groups_find_table(const struct groups *g, const struct peer_id *peer);
/* Updates the participants after the contact `changed`, or the membership if that is NULL, has changed. */
void groups_review(struct groups *g, const struct peer_id *changed);
/* Call it after messenger_free(), whose last callbacks use it. Accepts NULL. */
void groups_free(struct groups *g);

/* Returns NULL past the end. Lists returned by this module are valid until control returns to the event loop. */
const struct group_list *groups_at(const struct groups *g, size_t i);
/* Finds a group by its ID or name. Returns 0, P2P_ERR_NOT_FOUND, or P2P_ERR_EXISTS if the name is ambiguous. */
int groups_find(const struct groups *g, struct bytes word, const struct group_list **ret);
/* A group that this node has left keeps its name. Of several with one name, groups_find_former() finds the last. */
const char *groups_get_former_name(const struct groups *g, const char *id);
bool groups_find_former(const struct groups *g, struct bytes name, struct message_id *ret);

/* The functions below call `fn` when the change is on disk, unless they return an error. The other members learn of
 * the change as soon as they are reachable. */

/* Creates a group of this node and `peers`. Returns P2P_ERR_FULL if there are too many members or groups,
 * P2P_ERR_EXISTS if the name is taken, or P2P_ERR_BUSY while the stored groups are being loaded. */
int groups_create(struct groups *g, const char *name, const struct peer_id *peers, size_t count,
	struct message_id *ret_id, msgdb_fn *fn, void *arg);
/* Adds or removes `peers`. Returns P2P_ERR_FULL, P2P_ERR_DENIED if this node is not the creator, or P2P_ERR_INVALID
 * if the creator would be removed. */
int groups_change(struct groups *g, const struct message_id *id, const struct peer_id *peers, size_t count, bool is_add,
	msgdb_fn *fn, void *arg);
/* Leaves a group. If this node is the creator, the group is dissolved. */
void groups_leave(struct groups *g, const struct message_id *id, msgdb_fn *fn, void *arg);

#endif
