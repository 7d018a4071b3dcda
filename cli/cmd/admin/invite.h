/* SPDX-License-Identifier: Apache-2.0 */
/* invite.h: finds the join requests that used an invitation, for `member approve --invite`. */
#ifndef P2POS_CLI_CMD_INVITE_H
#define P2POS_CLI_CMD_INVITE_H

#include <jansson.h>

#include "cli/cli.h"

struct invite_view {
	json_t *reply; /* of invite.list; owns the following pointers */
	const char *id, *state;
	json_t *pending; /* peer IDs */
	size_t uses_left, members;
	bool is_non_voting; /* by the invitation, or by --non-voting */
	bool is_open;       /* it accepts new requests */
	bool is_syncing;    /* the node is catching up with the other members, and withholds the requests */
	bool knows_members; /* false if the daemon is too old to count `members` */
};

/* Fetches the invitation that --invite names, perhaps by a prefix. Returns 0 or the exit code. `ret` needs
 * invite_view_deinit() in either case. */
int invite_fetch(struct cli *c, struct invite_view *ret);
void invite_view_deinit(struct invite_view *v);

/* With more requests than uses, the join string may have been stolen, and the operator must approve them by ID. */
bool invite_has_too_many(const struct invite_view *v);
int invite_fail_too_many(struct cli *c, const struct invite_view *v);

/* Returns 0 and the parameters of member.plan that approve the requests, or the exit code. */
int invite_choose_requests(struct cli *c, json_t **ret_params);

/* Runs --watch (cmd_watch.c), and returns the exit code. */
int invite_watch(struct cli *c);
/* Likewise for --retire. */
int invite_retire_approver(struct cli *c);

#endif
