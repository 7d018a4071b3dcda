/* SPDX-License-Identifier: Apache-2.0 */
/* feature.h: the state of messages, files, contacts and groups in a node. */
#ifndef P2POS_MESSAGES_FEATURE_H
#define P2POS_MESSAGES_FEATURE_H

#include "daemon/feature.h"
#include "daemon/messages/contacts.h"
#include "daemon/messages/files.h"
#include "daemon/messages/groups.h"
#include "daemon/messages/invitations.h"
#include "daemon/messages/messenger.h"

struct message_feature {
	struct control_node *node;
	struct message_clients *clients; /* NULL once the control socket closes */

	/* All are NULL if this node takes no messages. */
	struct messenger *messenger;
	struct files *files;
	struct contacts *contacts;
	struct invitations *invitations;
	struct groups *groups;
};

extern const struct feature message_feature_table;
extern const struct contact_lookup message_contact_lookup;

static inline struct message_feature *messages_of(const struct control_node *n)
{
	return feature_get(n, FEATURE_MESSAGES);
}

#endif
