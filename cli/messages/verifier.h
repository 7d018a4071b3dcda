/* SPDX-License-Identifier: Apache-2.0 */
/* verifier.h: verifies signed commands for a handler that runs as another user than p2posd, and records their attempts.
 *
 * The record is a file in the handler's state directory. It also keeps the last known cluster, system keys and peer ID,
 * for a node whose configuration p2posd could change, or whose key this user cannot read. Errors are static text. */
#ifndef P2POS_CLI_MESSAGES_VERIFIER_H
#define P2POS_CLI_MESSAGES_VERIFIER_H

#include <limits.h>
#include <sys/socket.h>

#include "cli/cli.h"
#include "proto/messages/signed_command.h"

/* Beyond this, the oldest command is forgotten, and every unknown one that is not newer is refused. */
#define VERIFIER_COMMANDS_MAX 4096

struct verifier {
	char dir[PATH_MAX - 256]; /* the state directory */
	struct ucred daemon;
	struct buf raw;
	struct message command; /* verified; borrows from `raw` */
	struct peer_id admin;
	unsigned attempt;
	bool has_succeeded; /* in an earlier attempt */
};

/* Call it while p2posd is connected. Returns true if that may run as another user. `topic` may be NULL. */
bool verifier_init(struct verifier *v, const struct cli *c, const char *topic);
void verifier_deinit(struct verifier *v);

/* Records whom the node trusts, before any command arrives. */
void verifier_record_trust(struct verifier *v, struct cli *c);
/* Verifies a command, and records an attempt with at least the number `attempt`. Returns NULL if it may run. */
const char *verifier_begin(struct verifier *v, struct cli *c, const char *base64, unsigned attempt, unsigned max);
/* Records that no attempt follows the one that has begun. Returns NULL or an error. */
const char *verifier_finish(const struct verifier *v, bool has_succeeded);
/* Forgets the attempts of a command, unless it has succeeded. Only an operator's own request may cause this call. */
void verifier_allow_retry(const char *topic, const char *id);

#endif
