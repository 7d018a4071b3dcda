/* SPDX-License-Identifier: Apache-2.0 */
/* invite.h: finds the join requests that used an invitation, for `member approve --invite`. */
#ifndef P2POS_CLI_CMD_INVITE_H
#define P2POS_CLI_CMD_INVITE_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/view/membership.h"

/* Fetches the invitation that --invite names, perhaps by a prefix. Returns 0 or the exit code. `ret` needs
 * invite_view_deinit() in either case. --non-voting overrides its role. */
int invite_fetch(struct cli *c, struct view_invite *ret);
void invite_view_deinit(struct view_invite *v);

/* With more requests than uses, the join string may have been stolen, and the operator must approve them by ID. */
bool invite_has_too_many(const struct view_invite *v);
int invite_fail_too_many(struct cli *c, const struct view_invite *v);

/* Returns 0 and the parameters of member.plan that approve the requests, or the exit code. */
int invite_choose_requests(struct cli *c, json_t **ret_params);

/* Runs --watch (cmd_watch.c), and returns the exit code. */
int invite_watch(struct cli *c);
/* Likewise for --retire. */
int invite_retire_approver(struct cli *c);

#endif
