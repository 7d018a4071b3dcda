/* SPDX-License-Identifier: Apache-2.0 */
/* signed_command.h: decides from a command's bytes alone whether an admin has signed it for this handler. It knows
 * nothing of revocations. Pure. */
#ifndef P2POS_MESSAGES_SIGNED_COMMAND_H
#define P2POS_MESSAGES_SIGNED_COMMAND_H

#include "proto/messages/message.h"
#include "proto/trust/system_keys.h"

struct signed_command_rules {
	const char *cluster_id;
	struct system_keys keys;
	struct peer_id recipient;
	struct bytes topic;
	wall_t now;
};

/* Returns NULL, or the reason for a refusal as static text. `ret` borrows from `raw`. */
const char *signed_command_verify(
	struct bytes raw, const struct signed_command_rules *r, struct message *ret, struct peer_id *ret_admin);

#endif
