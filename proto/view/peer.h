/* SPDX-License-Identifier: Apache-2.0 */
/* peer.h: the identity and the addresses of this node, a peer or a contact.
 * README.md has the rules of all decoders. The results borrow from the reply. */
#ifndef P2POS_VIEW_PEER_H
#define P2POS_VIEW_PEER_H

#include "proto/view/reader.h"

/* An entry of a list of members, join requests, admins or recipients. */
struct view_peer {
	const char *id;                          /* empty if there is none */
	const char *name, *address, *invitation; /* each may be NULL */
	bool is_offline;                         /* only a member can be */
};

struct view_peer view_read_peer(const json_t *entry);

/* The reply to node.id. Each field may be NULL, and the last two need the parameter `share`. */
struct view_identity {
	VIEW_OF(node.id);
	const char *peer_id, *cluster_fingerprint, *address, *only_here;
};

struct view_identity view_read_identity(const json_t *reply);

/* The addresses in the reply to member.get, or the announced ones in that to node.addresses. May be NULL. */
json_t *view_read_addresses(const json_t *reply);

/* The reply to contact.accept or contact.show. Each pointer may be NULL. */
struct view_contact {
	const json_t *json; /* the contact */
	const char *peer_id, *answer, *relay;
	bool needs_answer; /* unless the daemon says that no invitation was used */
};

struct view_contact view_read_contact(const json_t *reply);

#endif
